namespace RaftStore.Raft;

/// <summary>A leadership transfer that this node started.</summary>
/// <param name="Reason">One of <see cref="Reasons"/>.</param>
/// <param name="Target">The voter that should lead.</param>
/// <param name="RoundTripMs">
/// This node's round trip to a quorum when the transfer started, in milliseconds, rounded down to a tick; -1 if
/// unknown.
/// </param>
/// <param name="TargetRoundTripMs">The target's round trip to a quorum, rounded up to a tick; -1 if unknown.</param>
public sealed record TransferAttempt(StepDownReason Reason, NodeId Target, long RoundTripMs, long TargetRoundTripMs)
{
    /// <summary>The reasons for which a leader starts a transfer.</summary>
    public static IReadOnlyList<StepDownReason> Reasons { get; } =
    [StepDownReason.Transfer, StepDownReason.NoCapacity, StepDownReason.SlowLinks, StepDownReason.Priority];
}
