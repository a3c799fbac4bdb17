using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Creates a lease.</summary>
/// <param name="Id">The lease's id; 0 to let the store choose one.</param>
/// <param name="TtlMs">The lease's time to live in milliseconds; see <see cref="KvLease.IsTtl"/>.</param>
/// <param name="IsSession">True to open the lease as a session; see <see cref="KvLease.IsSession"/>.</param>
/// <remarks>
/// <code>
///  0  kind 8, format 1, flags (1: a session), 0
///  4  u32  how many numbers follow
///  8  i64  the id
/// 16  i64  the time to live
/// </code>
/// </remarks>
public readonly record struct GrantLeaseCommand(long Id, long TtlMs, bool IsSession = false)
    : ICommand<GrantLeaseCommand>,
        IKvCommand
{
    /// <summary>
    /// The number of lease ids set aside for each log entry. An entry's lease ids start at the entry's log index
    /// multiplied by this constant, so a new id rarely collides with the id of an existing lease.
    /// </summary>
    internal const int IdsPerEntry = 1024;

    /// <summary>The start of the ids for large transactions. A double still holds them exactly.</summary>
    private const long FurtherIds = 1L << 52;

    private const byte SessionFlag = 1;

    /// <inheritdoc/>
    public static byte Kind => 8;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] command = CommandLayout.EncodeNumbers(Kind, Id, TtlMs);
        command[2] = IsSession ? SessionFlag : default;
        return command;
    }

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out GrantLeaseCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 2, SessionFlag) is { } error)
        {
            return error;
        }

        command = new GrantLeaseCommand(
            Id: CommandLayout.NumberAt(bytes, 0),
            TtlMs: CommandLayout.NumberAt(bytes, 1),
            bytes[2] == SessionFlag
        );
        return KvLease.IsTtl(command.TtlMs) ? null : $"a lease cannot have a time to live of {command.TtlMs} ms";
    }

    bool ICommand<GrantLeaseCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.IsAuthenticated;

    KvResult ICommand<GrantLeaseCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (state.Leases.Find(Id) is not null)
        {
            return entry.Unchanged(KvStatus.LeaseExists);
        }

        if (!state.Leases.Allow(state.Limits, state.Account))
        {
            return entry.Unchanged(KvStatus.TooManyLeases);
        }

        return state.HasCapacityFor(LeasesView.StoredBytesEach)
            ? entry.Unchanged(KvStatus.Done) with
            {
                Lease = Grant(state, Id, TtlMs, isSingleKey: false, IsSession),
            }
            : entry.Unchanged(KvStatus.QuotaReached);
    }

    /// <summary>Creates a lease. <c>id</c> must be unused, or 0 to let the store choose an id.</summary>
    internal static LeaseGrant Grant(
        KvState state,
        long id,
        long ttlMs,
        bool isSingleKey,
        bool isSession = false,
        string? lockOwner = null
    )
    {
        long chosen = id != 0 ? id : state.Leases.FreeIdFrom(NextIdOf(state));
        state.Leases.Add(
            new KvLease(chosen, ttlMs, state.ClusterTimeMs, isSingleKey)
            {
                Owner = state.Account,
                IsSession = isSession,
                LockOwner = lockOwner,

                // The same entry puts the claim's key.
                LockToken = lockOwner is null ? 0 : state.Revision + 1,
            }
        );
        return new LeaseGrant(chosen, ttlMs);
    }

    /// <summary>
    /// Where the search for a free id begins. A large transaction takes its further ids from a range of their own, so
    /// that it neither searches its earlier ones nor uses up those of later entries.
    /// </summary>
    private static long NextIdOf(KvState state) =>
        ++state.LeasesOfEntry <= KvTransaction.MaxOperationsBeforeV20
            ? state.AppliedIndex * IdsPerEntry
            : FurtherIds + (state.AppliedIndex * KvTransaction.MaxOperations) + state.LeasesOfEntry;
}
