using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// The lease that a put attaches its key to: none, the key's current lease, an existing lease, or a new lease for this
/// key alone.
/// </summary>
public readonly record struct LeaseBinding
{
    /// <summary>No lease. The key is detached from its current lease, if any.</summary>
    public static readonly LeaseBinding None;

    /// <summary>The key's current lease.</summary>
    public static readonly LeaseBinding Kept = new(LeaseBindingKind.Kept, 0);

    private LeaseBinding(LeaseBindingKind kind, long number)
    {
        Kind = kind;
        Number = number;
    }

    internal LeaseBindingKind Kind { get; }

    /// <summary>For an existing lease, the id; for a new lease, the time to live in milliseconds.</summary>
    internal long Number { get; }

    internal bool IsNew => Kind == LeaseBindingKind.New;

    internal int EncodedBytes => Kind == LeaseBindingKind.None ? 0 : sizeof(long);

    /// <summary>True if a command may contain this value.</summary>
    internal bool IsWellFormed =>
        Kind switch
        {
            LeaseBindingKind.Existing => Number != 0,
            LeaseBindingKind.New => KvLease.IsTtl(Number),
            _ => Number == 0,
        };

    /// <summary>Attaches the key to an existing lease. The id must not be 0.</summary>
    public static LeaseBinding Of(long id) => new(LeaseBindingKind.Existing, id);

    /// <summary>
    /// A new lease that expires this many milliseconds after the put. The lease is removed when the key is deleted or
    /// put again.
    /// </summary>
    public static LeaseBinding WithTtl(long ttlMs) => new(LeaseBindingKind.New, ttlMs);

    internal static LeaseBinding Read(LeaseBindingKind kind, long number) => new(kind, number);

    /// <summary>True if the key moves to an existing lease.</summary>
    internal bool IsMove(KeyLookupResult was) => Kind == LeaseBindingKind.Existing && was.Live?.Stamp.Lease != Number;

    /// <summary>
    /// Whether the caller may attach a key to this lease. The caller must be allowed to renew the lease. Renewal needs
    /// write access to all attached keys. If anyone could attach keys, an attacker could block a lease's renewal by
    /// attaching a key that the holder may not write.
    /// </summary>
    internal bool IsAllowed(AccountPermissions permissions, KvState state) =>
        Kind != LeaseBindingKind.Existing || state.MayControlLease(Number, permissions);

    /// <summary>Checks whether the put's key can be attached to the requested lease.</summary>
    /// <returns><see cref="KvStatus.Done"/> if the put is allowed; otherwise the reason to refuse it.</returns>
    internal KvStatus Check(KvState state, KeyLookupResult was)
    {
        if (!IsMove(was))
        {
            return Kind == LeaseBindingKind.Kept && !was.IsLive ? KvStatus.KeyNotFound : KvStatus.Done;
        }

        return state.Leases.Find(Number) is { IsSingleKey: false } ? KvStatus.Done : KvStatus.LeaseNotFound;
    }

    /// <summary>
    /// How many leases the put adds to the account: 0 or 1. A new lease is not counted if it replaces one of the
    /// account's own single-key leases.
    /// </summary>
    /// <param name="leases">All leases.</param>
    /// <param name="account">The account that puts the key.</param>
    /// <param name="was">The key's state before the put.</param>
    internal int More(LeaseTable leases, long account, KeyLookupResult was)
    {
        if (!IsNew)
        {
            return 0;
        }

        KvLease? old = leases.Find(was.Live?.Stamp.Lease ?? 0);
        bool replacesOwnLease = old is { IsSingleKey: true } && old.Owner == account;
        return replacesOwnLease ? 0 : 1;
    }

    /// <summary>
    /// Returns the id of the key's lease after the put, or 0 for none. Creates the lease if the put asks for a new one.
    /// </summary>
    internal long Take(KvState state, KeyLookupResult was) =>
        Kind switch
        {
            LeaseBindingKind.New => GrantLeaseCommand.Grant(state, id: 0, Number, isSingleKey: true).Id,
            LeaseBindingKind.Kept => was.Newest!.Value.Stamp.Lease,
            _ => Number,
        };
}

/// <summary>How a put command specifies its key's lease.</summary>
internal enum LeaseBindingKind
{
    /// <summary>No lease.</summary>
    None = 0,

    /// <summary>An existing lease.</summary>
    Existing = 1,

    /// <summary>A new lease for this key alone.</summary>
    New = 2,

    /// <summary>The key keeps its current lease (etcd's <c>ignore_lease</c>).</summary>
    Kept = 3,
}
