namespace RaftStore.Raft;

/// <summary>
/// This node's log lacks entries that it reported to the current leader as durable. The node's disk was restored from
/// an older copy, or has lost synced data. A node that has lost entries must stop, because it could vote for a leader
/// that lacks committed entries.
/// </summary>
/// <remarks>
/// Lost entries cannot be detected after a leader change, because the new leader does not know which entries this node
/// had acknowledged.
/// </remarks>
public sealed class LostEntriesException : Exception
{
    internal LostEntriesException(NodeId leader, long term, long acknowledgedIndex, long durableIndex)
        : base(
            $"this node told node {leader}, the leader of term {term}, that its log was durable to entry {acknowledgedIndex}, but the log ends at entry "
                + $"{durableIndex}"
        ) { }
}
