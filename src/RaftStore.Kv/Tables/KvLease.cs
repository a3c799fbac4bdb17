using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>
/// A lease keeps its keys alive for at least <see cref="TtlMs"/> after each renewal. When the lease ends, its keys are
/// deleted together.
/// </summary>
/// <param name="Id">Never 0. Ids that the store chooses are positive.</param>
/// <param name="TtlMs">How long the lease lives after each renewal, in milliseconds of cluster time.</param>
/// <param name="RenewedMs">
/// The cluster time at which the lease was created or last renewed, as far as the log tells.
/// </param>
/// <param name="IsSingleKey">
/// True if a put with a time to live created the lease. A single-key lease belongs only to the put's key, and is
/// removed with that key.
/// </param>
public sealed record KvLease(long Id, long TtlMs, long RenewedMs, bool IsSingleKey)
{
    /// <summary>
    /// The shortest time to live, in milliseconds. With a shorter TTL, a lease could expire during an election even if
    /// its holder sends renewals on time.
    /// </summary>
    public const long MinTtlMs = 1000;

    /// <summary>The longest time to live, in milliseconds, as in etcd: 285 years.</summary>
    public const long MaxTtlMs = 9_000_000_000_000;

    /// <summary>The attached keys, in byte order.</summary>
    public IReadOnlyCollection<byte[]> Keys => KeySet;

    /// <summary>The memory of <see cref="Keys"/>, in bytes.</summary>
    public long KeyBytes => KeySet.Bytes;

    /// <summary>The same keys as <see cref="Keys"/>, in the packed form that the apply thread uses.</summary>
    internal PackedKeySet KeySet { get; init; } = PackedKeySet.Empty;

    /// <summary>The account that granted the lease; 0 if the caller was anonymous.</summary>
    public long Owner { get; init; }

    /// <summary>
    /// True if the lease was opened as a session: a lease under which a client numbers its writes, so that each is
    /// executed at most once. Unlike an ordinary lease without keys, a session cannot be revoked by other users.
    /// </summary>
    public bool IsSession { get; init; }

    /// <summary>
    /// If a lock request created the lease, the label that it gave its holder, which may be empty; otherwise null. It
    /// is unrelated to <see cref="Owner"/>. It is kept here, because an election uses the value of the claim's key.
    /// </summary>
    public string? LockOwner { get; init; }

    /// <summary>
    /// False if the lease was created for a lock whose key has been deleted. Its holder learns of the loss when its
    /// next renewal fails.
    /// </summary>
    public bool IsRenewable => LockOwner is null || HasClaim;

    /// <summary>
    /// If a lock request created the lease, the fencing token of that request's claim (<see cref="Locks.LockClaim"/>);
    /// otherwise 0. The lease may get other claims, to which the label does not apply.
    /// </summary>
    internal long LockToken { get; init; }

    /// <summary>True while the claim with <see cref="LockToken"/> exists. It is derived from the keys.</summary>
    internal bool HasClaim { get; init; }

    /// <summary>The memory of the keys and the label, in bytes.</summary>
    internal long VariableBytes => KeySet.Bytes + (sizeof(char) * (LockOwner?.Length ?? 0));

    /// <summary>
    /// True if the leader may have renewed the lease since <see cref="RenewedMs"/>, without a log entry. Such a lease
    /// cannot expire until a <see cref="Commands.CheckpointLeasesCommand"/> gives the time of its last renewal.
    /// </summary>
    public bool IsRenewedInMemory { get; internal init; }

    /// <summary>
    /// The lease's kind, as encoded in snapshots and the state hash: 1 for a single-key lease, 2 for a session,
    /// otherwise 0.
    /// </summary>
    internal uint Kind
    {
        get
        {
            if (IsSingleKey)
            {
                return 1;
            }

            return IsSession ? 2U : 0;
        }
    }

    /// <summary>
    /// The sequence number up to which the session's results may have been discarded. Writes up to this sequence number
    /// must not be executed, because they may already have run.
    /// </summary>
    internal long SettledUpTo { get; init; }

    /// <summary>
    /// The time by which the lease is sorted in the expiry queue; see <see cref="LeaseTable"/>. This time is not
    /// replicated.
    /// </summary>
    internal long QueuedExpiryMs { get; init; }

    /// <summary>True if a lease can have this time to live.</summary>
    public static bool IsTtl(long ttlMs) => ttlMs is >= MinTtlMs and <= MaxTtlMs;

    /// <summary>
    /// Whether a caller may renew or revoke the lease, or attach a key. The caller needs write permission for all its
    /// keys. If the lease is a session, the caller must also be the session's owner or root.
    /// </summary>
    public bool MayBeControlledBy(long account, AccountPermissions permissions)
    {
        if (IsSession && !IsOwnedBy(account) && !permissions.IsUnrestricted)
        {
            return false;
        }

        return permissions.IsUnrestricted || KeySet.IsWithin(permissions.Writable);
    }

    /// <summary>Whether a caller may read all keys of the lease.</summary>
    public bool MayBeReadBy(AccountPermissions permissions) => KeySet.IsWithin(permissions.Readable);

    /// <summary>The cost of ending the lease: by the number of its keys, or by their length if that is more.</summary>
    internal long CostToEnd(int moreKeys = 0) =>
        Math.Max(CostMeter.RevokeCost * (KeySet.Count + moreKeys), KeyBytes / CostMeter.KeyBytesPerCost);

    private bool IsOwnedBy(long account) => Owner != 0 && Owner == account;
}
