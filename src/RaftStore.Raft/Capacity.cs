namespace RaftStore.Raft;

/// <summary>Whether a node has log space and memory left. Followers report it in every heartbeat response.</summary>
/// <param name="InLog">True if its log accepts any entry. If not, it accepts only a few more, to free space.</param>
/// <param name="InMemory">True if its process has memory for a growing state.</param>
public readonly record struct Capacity(bool InLog, bool InMemory)
{
    /// <summary>Neither log space nor memory is short.</summary>
    public static readonly Capacity Enough = new(true, true);

    /// <summary>True if nothing is short. Such a node is preferred as leader, because it need not refuse writes.</summary>
    public bool IsEnough => InLog && InMemory;
}
