namespace RaftStore.Node.Messages;

/// <summary>A member's state hash at an applied index.</summary>
/// <param name="State">The index and the hash.</param>
/// <param name="WantsResponse">True if the receiver should respond with its own hash for the same log index.</param>
internal sealed record StateHashReport(NodeId From, NodeId To, long Term, StateHash State, bool WantsResponse)
    : Message(From, To, Term);
