namespace RaftStore.Kv.Tables;

/// <summary>Records when a new leader extended all leases.</summary>
internal readonly record struct LeaseExtension(long Term, long RenewedMs, LeaseExtensionKind Kind)
{
    /// <summary>The grace period for lease holders to reconnect, in milliseconds. A lease's grace period is never longer than its TTL.</summary>
    internal const long GraceMs = 10_000;

    /// <summary>The cluster time at which a lease ends, unless it is renewed again; <see cref="long.MaxValue"/> while it is renewed in memory.</summary>
    internal long EndOf(KvLease lease)
    {
        long endMs = lease.RenewedMs + lease.TtlMs;
        long extendedMs = RenewedMs + (Kind == LeaseExtensionKind.FullTtl ? lease.TtlMs : Math.Min(lease.TtlMs, GraceMs));
        long latestMs = Kind == LeaseExtensionKind.BoundedGrace ? endMs + GraceMs : long.MaxValue;
        return lease.IsRenewedInMemory ? long.MaxValue : Math.Clamp(extendedMs, endMs, latestMs);
    }
}

/// <summary>How long leases live after a change of leader. The numbers are stored in snapshots.</summary>
internal enum LeaseExtensionKind
{
    /// <summary>Their full TTL, as before rules version 4. Only the snapshot of an upgraded cluster can still hold such an extension.</summary>
    FullTtl = 0,

    /// <summary>Their remaining TTL, but at least the grace period.</summary>
    Grace = 1,

    /// <summary>As for <see cref="Grace"/>, but all extensions since a lease's last renewal add at most <see cref="LeaseExtension.GraceMs"/>. So a lease ends
    /// however often the leader changes.</summary>
    BoundedGrace = 2,
}
