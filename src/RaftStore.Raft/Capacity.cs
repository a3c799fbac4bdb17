namespace RaftStore.Raft;

/// <summary>Whether a node has log space and memory left. Followers report it in every heartbeat response.</summary>
/// <param name="InLog">True if the node's log has space for any entry. If false, the log accepts only a few more entries, which must free space.</param>
/// <param name="InMemory">True if the node's process has memory for a growing state.</param>
public readonly record struct Capacity(bool InLog, bool InMemory)
{
    /// <summary>The node has enough log space and enough memory.</summary>
    public static readonly Capacity Enough = new(true, true);

    /// <summary>True if the node has both log space and memory. Such a node is preferred as leader, because it need not refuse writes.</summary>
    public bool IsEnough => InLog && InMemory;
}
