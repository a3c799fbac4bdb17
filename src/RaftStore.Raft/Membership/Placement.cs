namespace RaftStore.Raft.Membership;

/// <summary>Where a member runs, and how much it is preferred as leader. A member publishes both together.</summary>
/// <param name="Zone">The failure domain that the member runs in (<c>--zone</c>); empty if it has none.</param>
/// <param name="LeaderPriority">
/// The healthy voter with the highest priority is preferred as leader (<c>--leader-priority</c>).
/// </param>
public sealed record Placement(string Zone = "", int LeaderPriority = 0)
{
    /// <summary>No zone, and the default priority.</summary>
    public static Placement None { get; } = new();
}
