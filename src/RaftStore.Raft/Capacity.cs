namespace RaftStore.Raft;

/// <summary>
/// Whether a node has log space and memory left. Followers report their capacity in every heartbeat response.
/// </summary>
/// <param name="InLog">
/// True if the node's log has space for entries of all kinds. Even a full log keeps a small reserve for commands that
/// free space, such as deletions.
/// </param>
/// <param name="InMemory">True if the node's process has enough memory to store more data.</param>
public readonly record struct Capacity(bool InLog, bool InMemory)
{
    /// <summary>The node has enough log space and enough memory.</summary>
    public static readonly Capacity Enough = new(true, true);

    /// <summary>
    /// True if the node has both log space and memory. A node with enough capacity is preferred as leader, because it
    /// need not refuse writes.
    /// </summary>
    public bool IsEnough => InLog && InMemory;
}
