namespace RaftStore.Node;

/// <summary>What the leader knows about some leases.</summary>
/// <param name="Term">The leader's term. A newer leader may exist already.</param>
/// <param name="Leases">One element for each requested lease, in the same order.</param>
public sealed record LeaseReport(long Term, IReadOnlyList<LeaseTime> Leases)
{
    /// <summary>
    /// The leader dates a renewal in memory this many milliseconds ahead. So the lease lives for its TTL after the
    /// response, provided that the client gets its response within this time of the request to the leader.
    /// </summary>
    public const int ResponseTimeMs = 250;
}

/// <summary>What the leader knows about one lease.</summary>
/// <param name="LoggedMs">
/// If the leader renews the lease in memory, its <see cref="Kv.Tables.KvLease.RenewedMs"/>; otherwise -1.
/// </param>
/// <param name="RemainingMs">
/// How long the lease lives without another renewal, in milliseconds; 0 if it has ended.
/// </param>
public readonly record struct LeaseTime(long LoggedMs, long RemainingMs);
