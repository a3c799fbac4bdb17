namespace RaftStore.Node.Messages;

/// <summary>A member's state hash at an applied index.</summary>
/// <param name="State">The index and the hash.</param>
/// <param name="WantsResponse">True if the receiver should respond with its own hash for the same log index.</param>
internal sealed record StateHashReport(NodeId From, NodeId To, long Term, StateHash State, bool WantsResponse) : Message(From, To, Term);

/// <summary>Asks the leader of the given term for a snapshot, to repair the sender's corrupt state.</summary>
/// <param name="MinIndex">The last entry that the sender has applied; the sender cannot use an older snapshot.</param>
internal sealed record RepairSnapshotRequest(NodeId From, NodeId To, long Term, long MinIndex) : Message(From, To, Term);
