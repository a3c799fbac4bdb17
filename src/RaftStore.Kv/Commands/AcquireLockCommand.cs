using System.Text.Unicode;
using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Acquires a lock, or joins its queue.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Owner">A name that the client chooses. If a claim with this non-empty owner exists, that claim is renewed with the new TTL.</param>
/// <param name="TtlMs">How long the claim lives after each renewal of its lease, in milliseconds.</param>
/// <param name="Ticket">A unique id of the request, above 0. <see cref="LeaveLockCommand"/> uses this id to cancel the request's claim, unless a later request
/// by the same owner has renewed the claim.</param>
/// <param name="Waits">True to join the queue if another owner holds the lock.</param>
/// <param name="Exists">True to renew the owner's existing claim, and never create a new claim.</param>
/// <remarks><see cref="KvResult.Lease"/> holds the claim's lease. The result reuses <see cref="KvResult.Version"/> for the fencing token, which is 0 while the
/// claim waits.
/// <code>
///  0  kind 12, format 1, flags (bit 0: waits, bit 1: exists), 0
///  4  u32  bytes of the name
///  8  i64  time to live in milliseconds
/// 16  u32  bytes of the owner
/// 20  i64  the ticket
/// 28  the name and the owner, as UTF-8
/// </code>
/// </remarks>
public readonly record struct AcquireLockCommand(string Name, string Owner, long TtlMs, long Ticket, bool Waits, bool Exists = false)
    : ICommand<AcquireLockCommand>, IKvCommand
{
    /// <summary>Maximum number of claims on one lock.</summary>
    public const int MaxClaims = 10_000;

    private const int HeaderBytes = 28;
    private const byte WaitsFlag = 1;
    private const byte ExistsFlag = 2;

    static byte ICommand<AcquireLockCommand>.Kind => 12;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] name = Encoding.UTF8.GetBytes(Name);
        byte[] owner = Encoding.UTF8.GetBytes(Owner);
        byte[] command = [.. new byte[HeaderBytes], .. name, .. owner];
        CommandLayout.WriteStart(command, 12, (byte)((Waits ? WaitsFlag : 0) | (Exists ? ExistsFlag : 0)));
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), name.Length);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(8), TtlMs);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(16), owner.Length);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(20), Ticket);
        return command;
    }

    static string? ICommand<AcquireLockCommand>.Read(ReadOnlySpan<byte> bytes, out AcquireLockCommand command)
    {
        command = default;
        if (!LockName.TryRead(bytes, HeaderBytes, out string name, out ReadOnlySpan<byte> owner) || bytes[2] > (WaitsFlag | ExistsFlag) || !Utf8.IsValid(owner)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[16..]) != owner.Length)
        {
            return FormattableString.Invariant($"{bytes.Length} bytes with flags {bytes[2]} do not claim a lock");
        }

        command = new AcquireLockCommand(
            name,
            Encoding.UTF8.GetString(owner),
            TtlMs: BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]),
            Ticket: BinaryPrimitives.ReadInt64LittleEndian(bytes[20..]),
            Waits: (bytes[2] & WaitsFlag) != 0,
            Exists: (bytes[2] & ExistsFlag) != 0);
        return LockClaim.IsOwner(command.Owner) && KvLease.IsTtl(command.TtlMs) && command.Ticket >= 0
            ? null : "a claim has a wrong owner, time to live or ticket";
    }

    /// <remarks>If the owner already has a claim, the command resets the TTL of the claim's lease. A new TTL changes when the lease's keys expire, so the
    /// caller also needs permission to renew the lease.</remarks>
    bool ICommand<AcquireLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => LockClaim.IsAllowed(Name, permissions)
        && (state is null || state.Locks.Find(Name, Owner) is not { } own || state.MayControlLease(own.Lease, permissions));

    KvResult ICommand<AcquireLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        LockQueue queue = state.Locks.Find(Name) ?? LockQueue.Empty;
        if (state.Locks.Find(Name, Owner) is { } own && (own.Token > 0 || Waits))
        {
            state.Leases.Renew(state.Leases.Find(own.Lease)!, state.ClusterTimeMs, TtlMs);
            state.Locks.Change(own with { Ticket = own.Token == 0 ? Ticket : own.Ticket > 0 ? -Ticket : 0 });
            return Result(entry, own, TtlMs);
        }

        if (Exists)
        {
            return entry.Unchanged(KvStatus.LeaseNotFound);
        }

        bool isFree = queue.Claims.IsEmpty;
        if (!isFree && (!Waits || queue.Claims.Count >= MaxClaims))
        {
            return entry.Unchanged(KvStatus.LockHeld) with { Previous = LockName.Describe(queue.Holder) };
        }

        if (!state.Leases.Allow(state.Limits, state.Account))
        {
            return entry.Unchanged(KvStatus.TooManyLeases);
        }

        // A lock's queue is ordered by lease id, so the new claim needs a higher lease id than the last claim in the queue. Lease ids are normally derived from
        // the log index. The last claim's lease id can be higher than the derived id, because the store skips ids that clients have already taken.
        long lease = Math.Max(state.AppliedIndex * GrantLeaseCommand.IdsPerEntry, queue.LastLease + 1);
        LockClaim added = new(Name, Owner, state.Leases.FreeIdFrom(lease), Ticket, Token: 0) { SinceMs = state.Attribution.TimeMs };
        if (!state.HasCapacityFor(added.StoredBytes + LeasesView.StoredBytesEach))
        {
            return entry.Unchanged(KvStatus.QuotaReached);
        }

        if (isFree)
        {
            state.BeginRevision();
            added = added with { Token = state.Revision, Ticket = -Ticket };
        }

        GrantLeaseCommand.Grant(state, added.Lease, TtlMs, isSingleKey: false);
        state.Locks.Add(added);
        return Result(entry, added, TtlMs);
    }

    private static KvResult Result(ApplyContext entry, LockClaim claim, long ttlMs) =>
        new(KvStatus.Done, entry.State.Revision, claim.Token, 0, null) { Lease = new LeaseGrant(claim.Lease, ttlMs) };
}
