using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>The lease of a key that is put: none, the one that it has, an existing one, or a new one for this key alone.</summary>
public readonly record struct PutLease
{
    /// <summary>The key has no lease. If it had one, it is detached from it.</summary>
    public static readonly PutLease None;

    /// <summary>The key's current lease.</summary>
    public static readonly PutLease Kept = new(PutLeaseKind.Kept, 0);

    private PutLease(PutLeaseKind kind, long number)
    {
        Kind = kind;
        Number = number;
    }

    internal PutLeaseKind Kind { get; }

    /// <summary>The lease's id, or the time to live of a new lease in milliseconds.</summary>
    internal long Number { get; }

    internal bool IsNew => Kind == PutLeaseKind.New;

    internal int EncodedBytes => Kind == PutLeaseKind.None ? 0 : sizeof(long);

    /// <summary>True if a command may contain it.</summary>
    internal bool IsWellFormed => Kind switch
    {
        PutLeaseKind.Existing => Number != 0,
        PutLeaseKind.New => KvLease.IsTtl(Number),
        _ => Number == 0,
    };

    /// <summary>The existing lease with that id, which must not be 0.</summary>
    public static PutLease Of(long id) => new(PutLeaseKind.Existing, id);

    /// <summary>A new lease, which ends this many milliseconds after the put. It is removed with the key, and when the key is put again.</summary>
    public static PutLease WithTtl(long ttlMs) => new(PutLeaseKind.New, ttlMs);

    /// <summary>The lease that a command contains.</summary>
    internal static PutLease Read(PutLeaseKind kind, long number) => new(kind, number);

    /// <summary>True if the key moves to an existing lease.</summary>
    internal bool IsMove(VersionedKey was) => Kind == PutLeaseKind.Existing && was.Live?.Stamp.Lease != Number;

    /// <summary>Whether the caller may attach a key to this lease. It must be allowed to renew the lease, because the new key could stop others from doing
    /// so.</summary>
    internal bool IsAllowed(AccountPermissions permissions, KvState state) =>
        Kind != PutLeaseKind.Existing || state.MayControlLease(Number, permissions);

    /// <summary>Whether the key can have this lease.</summary>
    /// <returns>Why not, or <see cref="KvStatus.Done"/>.</returns>
    internal KvStatus Check(KvState state, VersionedKey was)
    {
        if (!IsMove(was))
        {
            return Kind == PutLeaseKind.Kept && !was.IsLive ? KvStatus.KeyNotFound : KvStatus.Done;
        }

        return state.Leases.Find(Number) switch
        {
            null or { IsSingleKey: true } => KvStatus.LeaseNotFound,
            { KeySet.Count: >= KvLease.MaxKeys } when state.Rules < RulesVersion.V3 => KvStatus.LeaseFull,
            _ => KvStatus.Done,
        };
    }

    /// <summary>How many leases the put adds to the account: 0 or 1. A key's new single-key lease replaces its old one.</summary>
    /// <param name="leases">All leases.</param>
    /// <param name="account">Who puts the key.</param>
    /// <param name="was">The key before.</param>
    internal int More(LeaseTable leases, long account, VersionedKey was) =>
        IsNew && !(leases.Find(was.Live?.Stamp.Lease ?? 0) is { IsSingleKey: true } old && old.Owner == account) ? 1 : 0;

    /// <summary>Creates the lease if it is a new one.</summary>
    /// <returns>The id; 0 for none.</returns>
    internal long Take(KvState state, VersionedKey was) => Kind switch
    {
        PutLeaseKind.New => GrantLeaseCommand.Grant(state, id: 0, Number, isSingleKey: true).Id,
        PutLeaseKind.Kept => was.Newest!.Value.Stamp.Lease,
        _ => Number,
    };
}

/// <summary>The lease of a key that is put, as a command contains it.</summary>
internal enum PutLeaseKind
{
    /// <summary>None.</summary>
    None = 0,

    /// <summary>An existing lease.</summary>
    Existing = 1,

    /// <summary>A new lease for this key alone.</summary>
    New = 2,

    /// <summary>The key keeps its current lease (etcd's <c>ignore_lease</c>).</summary>
    Kept = 3,
}
