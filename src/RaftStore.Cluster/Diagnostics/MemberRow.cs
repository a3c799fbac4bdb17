using RaftStore.Contracts;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>Why a node's status is unknown.</summary>
/// <param name="IsDenied">True if the caller may not ask the node, which says nothing about its health.</param>
internal sealed record QueryFailure(string Message, bool IsDenied, bool IsCertificateExpired = false);

/// <summary>One node of a <see cref="ClusterSurvey"/>.</summary>
/// <param name="Name">
/// The member's name; null for an endpoint that did not respond and belongs to no known member.
/// </param>
/// <param name="Endpoint">The member's client address.</param>
/// <param name="Status">What the member reports; null if it did not respond.</param>
/// <param name="Member">What the cluster reports about the member; null if unknown.</param>
/// <param name="IsFromLeader">Whether the information in <paramref name="Member"/> was reported by the leader. Only the
/// leader knows the health of the other members.</param>
/// <param name="Failure">Why the member did not respond; null if it responded or was not queried.</param>
internal sealed record MemberRow(
    string? Name,
    Uri? Endpoint,
    NodeStatus? Status,
    ClusterMember? Member,
    bool IsFromLeader,
    QueryFailure? Failure
)
{
    /// <summary>The maximum lag, in entries. Even under load, a healthy follower lags by only a few batches.</summary>
    public const long MaxLag = 10_000;

    /// <summary>How far the member's clock is ahead of this machine's, at least; negative if it is behind.</summary>
    public TimeSpan ClockAhead { get; init; }

    /// <summary>Null also for a node that is still starting, which reports only its name.</summary>
    public NodeStatus? RunningStatus => Status?.Role is null ? null : Status;

    /// <summary>
    /// The member's program version. For a member that is down, this property returns the version that its peers last
    /// saw.
    /// </summary>
    public string? Version => Status?.Version ?? Member?.Version;

    /// <summary>The newest rules version that the member supports; null if it is down or loading.</summary>
    public int? MaxRulesVersion => Status is { Role: not null, Revision: > 0 } ? Status.MaxRulesVersion : null;

    /// <summary>The role to display. To Raft, a read replica and a spare are learners.</summary>
    public string? Role =>
        Member switch
        {
            { ReadReplica: true } => "read replica",
            { Spare: true } => "spare",
            _ => Status?.Role ?? Member?.Role,
        };

    /// <summary>The client address, without the scheme.</summary>
    public string? Address => Endpoint?.Authority;

    /// <summary>
    /// The member's health, in a word or two: its gravest failing check, or else what only others can see.
    /// </summary>
    public string Health =>
        (Status, Member) switch
        {
            (null, _) when IsUnknown && Failure is { IsDenied: true } => "unknown",
            (null, { Healthy: false }) => "down",
            (null, _) => "unreachable",
            ({ Phase: { } phase and not "running" }, _) => phase,
            (_, { Snapshot: { } snapshot }) => Describe(snapshot),
            _ when GravestFault is { Check: not "linearizable_read" } fault => fault.Check switch
            {
                "disk_io" => "disk stuck",
                "disk_space" => "disk full",
                "memory" => "low on memory",
                "quota" => Status.Quota?.ReadOnly == true ? "read-only" : "store full or nearly so",
                _ => "out of service",
            },
            (_, { Healthy: false }) when IsFromLeader => "cut off from leader",
            ({ Role: not null, Leader: null }, _) => "has no leader",
            _ when GravestFault is not null => "out of service",
            (_, { TooSmall: true }) => "too little memory",
            (_, { Stalled: true }) => "stalled",
            (_, { Lag: > MaxLag, MatchIndex: > 0 }) => "lagging",
            _ when InjectedFaults.Disables(Status) => "injected fault",
            ({ Problems: [var problem, ..] }, _) => $"warning: {problem.Check.Replace('_', ' ')}",
            _ => "healthy",
        };

    /// <summary>True if the member may well work, but could not be asked.</summary>
    public bool IsUnknown =>
        Status is null && (Member?.Healthy == true || (!IsFromLeader && Failure is { IsDenied: true }));

    /// <summary>True if the member is known to store the leader's entries, and could take over from it.</summary>
    public bool CanWrite =>
        Member is { Healthy: true, Stalled: not true, TooSmall: not true, Snapshot: null }
        && Status is { Phase: null or "running", Leader: not null }
        && Status.Quota?.ReadOnly != true
        && !(Status.Quota?.UsedBytes >= Status.Quota?.LimitBytes)
        && GravestFault is null or { Check: "quota" }
        && !InjectedFaults.Disables(Status);

    /// <summary>The gravest failing check, unless that is only a warning.</summary>
    public HealthProblem? GravestFault =>
        Status?.Problems is [{ Impact: not HealthImpacts.Warning } problem, ..] ? problem : null;

    /// <summary>
    /// True if either member reports that its link to the other is broken, by accident or on purpose.
    /// </summary>
    public bool IsCutFrom(MemberRow other) => CannotReach(other) || other.CannotReach(this);

    /// <summary>
    /// The status text for a member that is receiving a snapshot, because it lags too far to catch up from the log.
    /// </summary>
    public static string Describe(SnapshotTransfer snapshot) =>
        $"receiving snapshot, {snapshot.HeldBytes * 100 / Math.Max(1, snapshot.Bytes)} %";

    /// <summary>How many committed entries the member still lacks; null if the member does not respond.</summary>
    /// <remarks>
    /// A new leader reports a match index of 0 until it reaches the member, so the member's own applied index is used
    /// instead.
    /// </remarks>
    public long? LagBehind(long commitIndex)
    {
        if (RunningStatus is not { } status)
        {
            return null;
        }

        return Member is { MatchIndex: not 0, Lag: { } lag } ? lag : Math.Max(0, commitIndex - status.AppliedIndex);
    }

    private bool CannotReach(MemberRow other) =>
        Status is not null
        && (Status.DisconnectedPeers?.Contains(other.Name) == true || InjectedFaults.Cuts(Status, other.Name));
}
