namespace RaftStore.Verification.Coordination;

/// <summary>The history of one lease, session or lock acquisition, as its client saw it.</summary>
/// <param name="TtlUs">The lease's time to live, in microseconds.</param>
/// <param name="Calls">
/// The client's requests in order, beginning with the acknowledged grant. Each request was sent after the previous
/// request completed or was abandoned.
/// </param>
public sealed record Lifetime(long TtlUs, IReadOnlyList<CoordinationCall> Calls)
{
    /// <summary>
    /// The allowed clock error. The margin allows for clock drift between nodes and clients, and for the 10 ms
    /// resolution of cluster time (1 % of the shortest lease).
    /// </summary>
    private const int ClockErrorPercent = 5;

    /// <summary>The request that granted the lease, the session or the lock.</summary>
    public CoordinationCall Grant => Calls[0];

    /// <summary>The TTL minus the allowed clock error.</summary>
    internal long SafeTtlUs => TtlUs * (100 - ClockErrorPercent) / 100;

    /// <summary>The earliest time at which the lease or the lock ownership may end.</summary>
    /// <remarks>
    /// The TTL starts at the send time of the last acknowledged grant or renewal. A lease or lock may also end as soon
    /// as its client sends a release request, unless the cluster refuses the release. The calculation uses only the
    /// times at which requests were sent, so a slow response cannot be mistaken for a violation.
    /// </remarks>
    internal long SafeUntilUs() =>
        Math.Min(
            Calls.Last(call => call is { Kind: CallKind.Grant or CallKind.Renewal, IsDone: true }).SentUs + SafeTtlUs,
            Calls
                .FirstOrDefault(call =>
                    call is { Kind: CallKind.Release, Outcome: CallOutcome.Done or CallOutcome.Unknown }
                )
                ?.SentUs
                ?? long.MaxValue
        );
}
