namespace RaftStore.Kv.Tables;

/// <summary>Records when a new leader extended all leases.</summary>
internal readonly record struct LeaseExtension(long Term, long RenewedMs)
{
    /// <summary>
    /// The grace period for lease holders to reconnect, in milliseconds. A lease's grace period is never longer than
    /// its TTL.
    /// </summary>
    internal const long GraceMs = 10_000;

    /// <summary>
    /// The cluster time at which a lease ends, unless it is renewed again; <see cref="long.MaxValue"/> while it is
    /// renewed in memory.
    /// </summary>
    /// <remarks>
    /// All extensions since a lease's last renewal add at most <see cref="GraceMs"/>. So a lease ends however often the
    /// leader changes.
    /// </remarks>
    internal long EndOf(KvLease lease)
    {
        long endMs = lease.RenewedMs + lease.TtlMs;
        long extendedMs = RenewedMs + Math.Min(lease.TtlMs, GraceMs);
        return lease.IsRenewedInMemory ? long.MaxValue : Math.Clamp(extendedMs, endMs, endMs + GraceMs);
    }
}
