using RaftStore.Verification;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>The result of a run. Immutable.</summary>
internal sealed record CheckSummary
{
    public required CheckRunOptions Options { get; init; }

    public required IReadOnlyList<CheckTargetNode> Nodes { get; init; }

    /// <summary>The members that got no requests.</summary>
    public IReadOnlyList<SkippedMember> Skipped { get; init; } = [];

    /// <summary>The version of the nodes; null if unknown.</summary>
    public required string? Version { get; init; }

    public required DateTime StartedUtc { get; init; }

    /// <summary>How long the clients ran, in microseconds.</summary>
    public required long DurationUs { get; init; }

    public required IReadOnlyList<Operation> History { get; init; }

    public required IReadOnlyList<FaultInterval> Faults { get; init; }

    /// <summary>
    /// Whether a fault could not be injected or healed, for example because a node had died by itself.
    /// </summary>
    public bool HasFailedFaults { get; init; }

    /// <summary>The leaders during the run; empty if no response named a leader.</summary>
    public IReadOnlyList<LeaderTerm> Leaders { get; init; } = [];

    public required CheckResult Result { get; init; }

    public required StateComparison States { get; init; }

    /// <summary>Whether a watch missed, repeated or reordered a write, or reported one that no client sent.</summary>
    public bool IsWatchWrong { get; init; }

    /// <summary>The number of watch events received.</summary>
    public int WatchedChanges { get; init; }

    /// <summary>The result of checking leases, sessions and locks.</summary>
    public CoordinationResult Coordination { get; init; } = new([], [], []);

    /// <summary>Problems other than violations.</summary>
    public required IReadOnlyList<string> Problems { get; init; }

    /// <summary>
    /// The longest interval without an acknowledged write while the clients ran, in microseconds since the run began.
    /// </summary>
    public (long FromUs, long ToUs) LongestGap { get; private init; }

    /// <summary>
    /// One word for scripts: linearizable, not-linearizable, coordination-wrong, undecided, watch-wrong, states-differ
    /// or states-unknown.
    /// </summary>
    public string Verdict =>
        Result.Verdict switch
        {
            Verification.Verdict.NotLinearizable => "not-linearizable",
            _ when Coordination.RuleViolations.Count > 0 => "coordination-wrong",
            Verification.Verdict.GaveUp => "undecided",
            _ when IsWatchWrong => "watch-wrong",
            _ => States.AreEqual switch
            {
                true => "linearizable",
                false => "states-differ",
                null => "states-unknown",
            },
        };

    /// <summary>Whether everything was checked and correct.</summary>
    public bool IsSuccess => Verdict == "linearizable";

    /// <summary>True if faults were requested, but none was injected.</summary>
    public bool LacksFaults => Options.Faults.Count > 0 && Faults.Count == 0;

    /// <summary>The number of operations with the given outcome.</summary>
    public int CountOf(OperationOutcome outcome) => History.Count(operation => operation.Outcome == outcome);

    /// <summary>Returns a copy of this summary in which <c>LongestGap</c> is computed.</summary>
    public CheckSummary WithGap()
    {
        IEnumerable<long> writeTimes = History
            .Where(operation => operation.IsWrite && operation.Outcome == OperationOutcome.Ok)
            .Select(operation => operation.CompletedAt)
            .Where(at => at <= DurationUs)
            .Order();
        long last = 0;
        (long From, long To) longest = (0, 0);
        foreach (long at in writeTimes.Append(DurationUs))
        {
            if (at - last > longest.To - longest.From)
            {
                longest = (last, at);
            }

            last = at;
        }

        return this with
        {
            LongestGap = longest,
        };
    }
}
