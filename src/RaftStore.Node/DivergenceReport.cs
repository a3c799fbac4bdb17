namespace RaftStore.Node;

/// <summary>Why a node's state is known to differ from the others'.</summary>
/// <param name="Index">The applied index at which the hashes were compared.</param>
/// <param name="OwnHash">The hash of this node's state.</param>
/// <param name="OtherHash">The hash of a majority's states or, without a majority, of one other member's.</param>
/// <param name="HasMajority">False if no majority agreed, so that it is unknown which state is right.</param>
public sealed record DivergenceReport(long Index, string OwnHash, string OtherHash, bool HasMajority);
