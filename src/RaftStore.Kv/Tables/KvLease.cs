using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>A lease: a promise that its keys exist for at least <see cref="TtlMs"/> after each renewal. When it ends, they are deleted together.</summary>
/// <param name="Id">Identifies it; not 0. Those that the store chooses are above 0.</param>
/// <param name="TtlMs">How long it lives after each renewal, in milliseconds of cluster time.</param>
/// <param name="RenewedMs">Cluster time of its last renewal, or of its creation.</param>
/// <param name="IsSingleKey">True if a put with a time to live created it. It belongs to that key alone, and is removed with it.</param>
public sealed record KvLease(long Id, long TtlMs, long RenewedMs, bool IsSingleKey)
{
    /// <summary>The shortest time to live, in milliseconds. Below it, an election could end a lease that its holder renews in time.</summary>
    public const long MinTtlMs = 1000;

    /// <summary>The longest time to live, in milliseconds, as in etcd: 285 years.</summary>
    public const long MaxTtlMs = 9_000_000_000_000;

    /// <summary>Maximum number of keys of one lease before rules version 3.</summary>
    public const int MaxKeys = HardLimits.MaxRangeKeys;

    /// <summary>Its keys, in byte order.</summary>
    public IReadOnlyCollection<byte[]> Keys => KeySet;

    /// <summary>The same set, for the applying thread.</summary>
    internal PackedKeySet KeySet { get; init; } = PackedKeySet.Empty;

    /// <summary>The account that made it; 0 if nobody with an account did.</summary>
    public long Owner { get; init; }

    /// <summary>True if it was opened as a session. Other users may end an ordinary lease without keys, as in etcd, but not a session.</summary>
    public bool IsSession { get; init; }

    /// <summary>As snapshots and the state hash have it: 1 for the lease of one key, 2 for a session, 0 for any other.</summary>
    internal uint Kind => IsSingleKey ? 1U : IsSession ? 2U : 0;

    /// <summary>For a lease that serves as a session: idempotency keys up to this sequence number are settled, so a late repetition must not be carried
    /// out.</summary>
    internal long SettledUpTo { get; init; }

    /// <summary>Its place in the order in which leases end; see <see cref="LeaseTable"/>. Not part of the replicated state.</summary>
    internal long PlaceMs { get; init; }

    /// <summary>True if a lease can have this time to live.</summary>
    public static bool IsTtl(long ttlMs) => ttlMs is >= MinTtlMs and <= MaxTtlMs;

    /// <summary>Whether somebody may renew or end it, or attach a key. They must be allowed to take the lock, and to write all the keys. A session is only
    /// for its owner and root.</summary>
    /// <param name="lockName">The lock that it holds or waits for; null for none.</param>
    public bool MayBeControlledBy(long account, AccountPermissions permissions, string? lockName)
    {
        if ((IsSession && !IsOwnedBy(account) && !permissions.IsUnrestricted) || (lockName is not null && !LockClaim.IsAllowed(lockName, permissions)))
        {
            return false;
        }

        // Usually one right covers all keys. Then there is no need to look at each.
        return KeySet.Count == 0 || permissions.IsUnrestricted || permissions.MayWrite(KeySet.Bounds) || KeySet.All(key => permissions.MayWrite(key));
    }

    internal bool IsOwnedBy(long account) => Owner != 0 && Owner == account;
}
