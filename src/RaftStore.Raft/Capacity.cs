namespace RaftStore.Raft;

/// <summary>What a node has room for.</summary>
/// <param name="InLog">True if its log accepts any entry. If not, it accepts only a few more, to free space.</param>
/// <param name="InMemory">True if its process has memory for a growing state.</param>
public readonly record struct Capacity(bool InLog, bool InMemory)
{
    /// <summary>Room for everything.</summary>
    public static readonly Capacity Enough = new(true, true);

    /// <summary>True if nothing is short. Such a node leads better than one that has to refuse writes.</summary>
    public bool IsEnough => InLog && InMemory;
}
