using System.Text.Unicode;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Puts the caller's key, its claim, into the queue of a lock; see <see cref="LockClaim"/>. If the caller is in the
/// queue already, it keeps its place, and its key is written only if the value changes.
/// </summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Owner">The label of a new lease; see <see cref="KvLease.LockOwner"/>.</param>
/// <param name="TtlMs">
/// The time to live of the claim's lease, in milliseconds. With a <see cref="Lease"/>, 0 leaves that lease as it is.
/// </param>
/// <param name="Waits">True to join the queue if somebody else holds the lock.</param>
/// <remarks>A transaction could not do this in one entry, because the key contains the id of a lease that does not
/// exist yet.
/// <para>
/// Read a successful result with <see cref="ClaimOf"/>, <see cref="IsHolder"/> and <see cref="RequestOf"/>.
/// </para>
/// <code>
///  0  kind 12, format 1, flags (bit 0: waits, 1: must exist, 2: has a value), 0
///  4  u32  bytes of the name
///  8  i64  time to live in milliseconds
/// 16  i64  the lease
/// 24  u32  bytes of the owner
/// 28  u32  bytes of the value
/// 32  the name, the owner as UTF-8, and the value
/// </code>
/// </remarks>
public readonly record struct AcquireLockCommand(byte[] Name, string Owner, long TtlMs, bool Waits)
    : ICommand<AcquireLockCommand>,
        IKvCommand
{
    private const int HeaderBytes = 32;
    private const byte WaitsFlag = 1;
    private const byte MustExistFlag = 2;
    private const byte HasValueFlag = 4;

    /// <inheritdoc/>
    public static byte Kind => 12;

    /// <summary>The id of the claim's lease; 0 for a new one.</summary>
    public long Lease { get; init; }

    /// <summary>
    /// The key's value. Null gives a new key the owner as its value, and keeps the value of an existing key.
    /// </summary>
    public byte[]? Value { get; init; }

    /// <summary>
    /// True to refuse the command with <see cref="KvStatus.KeyNotFound"/> unless the caller is in the queue already.
    /// </summary>
    public bool MustExist { get; init; }

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Name.Length + LockClaim.MaxSuffixBytes);

    /// <inheritdoc/>
    public int ValueBytes => Value?.Length ?? 0;

    /// <summary>The caller's claim, without its owner.</summary>
    public static LockClaim ClaimOf(in KvResult result)
    {
        StoredItem key = result.Previous!.Value;
        return new LockClaim(key.Key, key.Lease, key.CreateRevision, key.ModRevision);
    }

    /// <summary>
    /// True if the caller holds the lock. The result's version is then the fencing token, and otherwise 0.
    /// </summary>
    public static bool IsHolder(in KvResult result) => result.Version > 0;

    /// <summary>
    /// Identifies a request among several that share one claim. Returns 0 for the request that created the claim, and
    /// the log index for any later request. A later request's result has one extra part: its version is that index, and
    /// its revision is the one at which the request found the claim.
    /// </summary>
    public static long RequestOf(in KvResult result) => result.Parts.Count == 0 ? 0 : result.Parts[0].Version;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] owner = Encoding.UTF8.GetBytes(Owner);
        byte[] command = [.. new byte[HeaderBytes], .. Name, .. owner, .. Value ?? []];
        int flags = 0;
        if (Waits)
        {
            flags |= WaitsFlag;
        }

        if (MustExist)
        {
            flags |= MustExistFlag;
        }

        if (Value is not null)
        {
            flags |= HasValueFlag;
        }

        CommandLayout.WriteStart(command, Kind, (byte)flags);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), Name.Length);
        command.AsSpan(8).WriteFields(TtlMs, Lease);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(24), owner.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(28), ValueBytes);
        return command;
    }

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out AcquireLockCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] > (WaitsFlag | MustExistFlag | HasValueFlag) || bytes[3] != 0)
        {
            return "a lock request has no valid header";
        }

        long nameBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]);
        long ownerBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[24..]);
        long valueBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[28..]);
        bool hasValue = (bytes[2] & HasValueFlag) != 0;
        if (HeaderBytes + nameBytes + ownerBytes + valueBytes != bytes.Length || (valueBytes > 0 && !hasValue))
        {
            return $"the parts of a lock request do not add up to its {bytes.Length} bytes";
        }

        ReadOnlySpan<byte> owner = bytes.Slice(HeaderBytes + (int)nameBytes, (int)ownerBytes);
        if (owner.Length > LockClaim.MaxTextBytes || !Utf8.IsValid(owner))
        {
            return "a lock request has no valid owner";
        }

        command = new AcquireLockCommand(
            bytes.Slice(HeaderBytes, (int)nameBytes).ToArray(),
            Encoding.UTF8.GetString(owner),
            TtlMs: BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]),
            Waits: (bytes[2] & WaitsFlag) != 0
        )
        {
            Lease = BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]),
            Value = hasValue ? bytes[^(int)valueBytes..].ToArray() : null,
            MustExist = (bytes[2] & MustExistFlag) != 0,
        };
        bool keepsTtl = command is { Lease: not 0, TtlMs: 0 };
        return keepsTtl || KvLease.IsTtl(command.TtlMs) ? null : "a lock request has no valid time to live";
    }

    /// <remarks>
    /// A new TTL changes when the keys of an existing lease expire, so the caller must also be allowed to renew that
    /// lease.
    /// </remarks>
    bool ICommand<AcquireLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayWrite(LockClaim.RangeOf(Name))
        && (state is null || state.MayControlLease(FindLease(state), permissions));

    KvResult ICommand<AcquireLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        long lease = FindLease(state);
        bool isQueued = lease != 0 && state.Versions.Find(LockClaim.KeyOf(Name, lease)).Live?.Stamp.Lease == lease;
        if (MustExist && !isQueued)
        {
            return entry.Unchanged(KvStatus.KeyNotFound);
        }

        // A full queue refuses a newcomer like one that does not want to wait.
        bool mayWait = Waits && (isQueued || state.Locks.QueueLength(Name) < LockIndex.MaxQueueLength);
        if (!mayWait && state.Locks.Holder(Name) is { } holder && holder.Lease != lease)
        {
            return entry.Refused(KvStatus.LockHeld, holder);
        }

        if (lease == 0)
        {
            return JoinWithNewLease(entry);
        }

        KvResult result = Join(entry, lease, isQueued);
        if (result.Status == KvStatus.Done && TtlMs > 0)
        {
            state.Leases.Renew(state.Leases.Find(lease)!, state.ClusterTimeMs, TtlMs);
        }

        return result;
    }

    /// <summary>
    /// The lease that the command names; 0 if a new lease is needed. Under the rules of version 19, a request shares
    /// the claim that has its owner.
    /// </summary>
    private long FindLease(KvState state)
    {
        if (Lease != 0 || state.Rules >= RulesVersion.V20)
        {
            return Lease;
        }

        return state.Locks.FindOwned(Name, Owner)?.Lease ?? 0;
    }

    private KvResult JoinWithNewLease(ApplyContext entry)
    {
        KvState state = entry.State;
        if (!state.Leases.Allow(state.Limits, state.Account))
        {
            return entry.Unchanged(KvStatus.TooManyLeases);
        }

        long lease = GrantLeaseCommand.Grant(state, id: 0, TtlMs, isSingleKey: false, lockOwner: Owner).Id;
        KvResult result = Join(entry, lease, isQueued: false);
        if (result.Status != KvStatus.Done)
        {
            // A refused command must leave nothing behind.
            state.Leases.Remove(state.Leases.Find(lease)!);
        }

        return result;
    }

    private KvResult Join(ApplyContext entry, long lease, bool isQueued)
    {
        KvState state = entry.State;
        byte[] key = LockClaim.KeyOf(Name, lease);

        // Built before the put, so that it has the revision at which this request found the claim.
        KvResult before = entry.Unchanged(KvStatus.Done);
        KeyVersion? existing = isQueued ? state.Versions.Find(key).Live : null;
        if (existing is null || (Value is not null && !existing.Value.Value.SequenceEqual(Value)))
        {
            // An ordinary key with the same name must not become the claim. Its old create revision would put it ahead
            // of the holder.
            KvCondition condition = isQueued ? KvCondition.None : new KvCondition(KvConditionKind.NotExists, 0);
            KvResult put = new PutCommand(
                key,
                Value ?? Encoding.UTF8.GetBytes(Owner),
                condition,
                lease: LeaseBinding.Of(lease)
            ).Execute(entry);
            if (put.Status != KvStatus.Done)
            {
                return put;
            }
        }

        KeyVersion claim = state.Versions.Find(key).Live!.Value;
        bool isHolder = state.Locks.Holder(Name)!.Lease == lease;
        KvResult result = entry.Unchanged(KvStatus.Done) with
        {
            Version = isHolder ? claim.Stamp.CreateRevision : 0,
            Previous = claim.AsSpan().WithoutValue().ToItem(),
            Lease = new LeaseGrant(lease, TtlMs > 0 ? TtlMs : state.Leases.Find(lease)!.TtlMs),
        };
        if (!isQueued)
        {
            return result;
        }

        // Several requests share the claim now. Only the last of them may withdraw it, so record which one that is.
        state.SharedClaims.Set(claim.Stamp.CreateRevision, lease, state.AppliedIndex);

        // RequestOf reads this part.
        return result with
        {
            Parts = [before with { Version = state.AppliedIndex }],
        };
    }
}
