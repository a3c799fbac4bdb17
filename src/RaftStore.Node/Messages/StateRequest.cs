using RaftStore.Raft;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Messages;

/// <summary>A member with a wrong state asks the leader of that term for a snapshot.</summary>
/// <param name="LeastIndex">The last entry that the sender has applied; it has no use for an older snapshot.</param>
internal sealed record StateRequest(NodeId From, NodeId To, long Term, long LeastIndex) : Message(From, To, Term);
