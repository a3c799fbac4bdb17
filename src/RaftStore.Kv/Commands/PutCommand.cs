using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Sets the value of a key.</summary>
/// <remarks>
/// <code>
///  0  kind 1, format 1, flags (bit 0: the previous item is wanted in the result, 1 and 2: the lease, see
///     <see cref="LeaseBindingKind"/>, 3: keep the value, 4: the value is compressed), condition
///  4  u32  bytes of the key, at least 1
///  8  i64  the condition's revision; 0 unless the condition is "mod revision is"
/// 16  u32  bytes of the value as it is stored
/// 20  i64  the lease's id, or the time to live of a new one in milliseconds; only if the key has a lease
///     the key
///     the value, or its block; see <see cref="StoredValue"/>
/// </code>
/// </remarks>
public readonly ref struct PutCommand : ICommand<PutCommand>, IKvCommand
{
    /// <summary>The length of a put without its key, value and lease.</summary>
    public const int HeaderBytes = 20;

    private const int ValueBytesAt = 16;

    private const int LeaseShift = 1;

    private const byte LeaseFlags = 3 << LeaseShift;

    private const byte KeepsValueFlag = 8;

    private const byte CompressedFlag = 16;

    /// <summary>Creates a put.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="condition">The condition for the put.</param>
    /// <param name="wantsPrevious">True if the result should contain the previous item.</param>
    /// <param name="lease">The key's lease.</param>
    public PutCommand(
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        KvCondition condition = default,
        bool wantsPrevious = false,
        LeaseBinding lease = default
    )
    {
        Key = key;
        Value = new StoredValue(value);
        Condition = condition;
        WantsPrevious = wantsPrevious;
        Lease = lease;
    }

    /// <inheritdoc/>
    public static byte Kind => 1;

    /// <inheritdoc/>
    public static bool IsOperation => true;

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Key.Length);

    /// <inheritdoc/>
    public int ValueBytes => Value.Length;

    /// <summary>The number of bytes that the put writes, with its value uncompressed.</summary>
    internal int StoredBytes(KeyLookupResult was) => Key.Length + ValueFor(was).Length + NewLeaseBytes;

    /// <summary>
    /// The approximate increase in <see cref="KvState.LiveBytes"/>. A key counts twice if it has a lease, because the
    /// lease stores its own copy of the key.
    /// </summary>
    internal int GrowthBytes(KeyLookupResult was)
    {
        int bytes = Key.Length + ValueFor(was).ChargedBytes + NewLeaseBytes;
        bytes += was.Live is { } live ? -live.ChargedBytes : KvLimits.VersionOverheadBytes;
        bool hadLease = (was.Live?.Stamp.Lease ?? 0) != 0;
        bool getsLease = Lease.Kind is LeaseBindingKind.New or LeaseBindingKind.Existing;
        return getsLease && !hadLease ? bytes + Key.Length : bytes;
    }

    /// <summary>The combined size of the key and its value after the put.</summary>
    internal int BytesAfter(int bytesBefore) => KeepsValue ? bytesBefore : Key.Length + Value.Length;

    /// <summary>The key's value after the put.</summary>
    internal StoredValue ValueFor(KeyLookupResult was) =>
        KeepsValue && was.Live is { } live ? live.AsSpan().StoredValue : Value;

    /// <summary>Checks the put against the key's current version.</summary>
    /// <returns>The reason to refuse the put, or <see cref="KvStatus.Done"/>.</returns>
    internal KvStatus Check(KvState state, KeyLookupResult was) =>
        KeepsValue && !was.IsLive ? KvStatus.KeyNotFound : Lease.Check(state, was);

    internal ReadOnlySpan<byte> Key { get; }

    /// <summary>The value. Only a decoded put may have a compressed one.</summary>
    internal StoredValue Value { get; private init; }

    internal KvCondition Condition { get; }

    /// <summary>True if the result should contain the previous item.</summary>
    internal bool WantsPrevious { get; }

    internal LeaseBinding Lease { get; }

    /// <summary>
    /// True to keep the key's current value. If this flag is set, the key must exist and <see cref="Value"/> must be
    /// empty.
    /// </summary>
    public bool KeepsValue { get; init; }

    private int NewLeaseBytes => Lease.IsNew ? LeasesView.StoredBytesEach : 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] command = Encode(Key, KeepsValue ? [] : Value.Bytes, Condition, WantsPrevious, Lease);
        command[2] |= KeepsValue ? KeepsValueFlag : (byte)0;
        return command;
    }

    /// <summary>Encodes the whole command, and compresses its value if that is worthwhile.</summary>
    /// <exception cref="ArgumentException">
    /// The key, the value, the condition or the lease is not allowed in a command.
    /// </exception>
    public static byte[] Encode(
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        KvCondition condition = default,
        bool wantsPrevious = false,
        LeaseBinding lease = default
    )
    {
        CommandLayout.CheckKey(key);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(value.Length, HardLimits.MaxValueBytes);
        if (!lease.IsWellFormed)
        {
            throw new ArgumentException($"{lease} is not a lease that a key can have.", nameof(lease));
        }

        byte[] buffer = StoredValue.RentBuffer(value.Length);
        byte[] command = EncodeStored(key, StoredValue.Compress(value, buffer), condition, wantsPrevious, lease);
        ArrayPool<byte>.Shared.Return(buffer);
        return command;
    }

    /// <summary>Encodes the whole command, with a value as it is to be stored.</summary>
    internal static byte[] EncodeStored(
        ReadOnlySpan<byte> key,
        StoredValue value,
        KvCondition condition = default,
        bool wantsPrevious = false,
        LeaseBinding lease = default
    )
    {
        int keyAt = HeaderBytes + lease.EncodedBytes;
        byte[] command = GC.AllocateUninitializedArray<byte>(keyAt + key.Length + value.Bytes.Length);
        int flags = (int)lease.Kind << LeaseShift;
        flags |= wantsPrevious ? CommandLayout.WantsPreviousFlag : 0;
        flags |= value.IsCompressed ? CompressedFlag : 0;
        CommandLayout.WriteKeyWrite(command, Kind, key.Length, condition, (byte)flags);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(ValueBytesAt), value.Bytes.Length);
        if (lease.EncodedBytes > 0)
        {
            BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(HeaderBytes), lease.Number);
        }

        key.CopyTo(command.AsSpan(keyAt));
        value.Bytes.CopyTo(command.AsSpan(keyAt + key.Length));
        return command;
    }

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out PutCommand command)
    {
        command = default;
        const byte flags = CommandLayout.WantsPreviousFlag | LeaseFlags | KeepsValueFlag | CompressedFlag;
        string? error = CommandLayout.ReadKeyWrite(
            bytes,
            HeaderBytes,
            flags,
            out long keyBytes,
            out KvCondition condition
        );
        if (error is not null)
        {
            return error;
        }

        long valueBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[ValueBytesAt..]);
        ReadOnlySpan<byte> rest = bytes[HeaderBytes..];
        if (!TryReadLease(bytes[2], ref rest, out LeaseBinding lease))
        {
            return "a put names a lease that no key can have";
        }

        bool keepsValue = (bytes[2] & KeepsValueFlag) != 0;
        if (keyBytes == 0 || keyBytes + valueBytes != rest.Length || (keepsValue && valueBytes > 0))
        {
            return $"a put claims a key of {keyBytes} bytes and a value of {valueBytes}, but {rest.Length} bytes follow";
        }

        StoredValue value = new(rest[(int)keyBytes..], isCompressed: (bytes[2] & CompressedFlag) != 0);
        if (!value.HasValidLength)
        {
            return $"a put has a compressed value of {valueBytes} bytes that states an impossible length";
        }

        command = new PutCommand(
            rest[..(int)keyBytes],
            value: [],
            condition,
            (bytes[2] & CommandLayout.WantsPreviousFlag) != 0,
            lease
        )
        {
            Value = value,
            KeepsValue = keepsValue,
        };
        return null;
    }

    /// <summary>The key of a put command; empty for any other command.</summary>
    internal static ReadOnlyMemory<byte> KeyOf(ReadOnlyMemory<byte> command) =>
        CommandLayout.TryRead(command.Span, out PutCommand put)
            ? command.Slice(command.Length - put.Value.Bytes.Length - put.Key.Length, put.Key.Length)
            : default;

    /// <inheritdoc/>
    /// <remarks>With either flag, the put copies the stored value, which may be far longer than the command.</remarks>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) =>
        (bytes[2] & (KeepsValueFlag | CommandLayout.WantsPreviousFlag)) != 0;

    /// <inheritdoc/>
    public static long UncompressedLength(ReadOnlySpan<byte> bytes)
    {
        if ((bytes[2] & CompressedFlag) == 0)
        {
            return bytes.Length;
        }

        _ = Read(bytes, out PutCommand put);
        return bytes.Length - put.Value.Bytes.Length + put.Value.Length;
    }

    /// <inheritdoc/>
    public static UInt128 Digest(ReadOnlySpan<byte> bytes)
    {
        _ = Read(bytes, out PutCommand put);
        ReadOnlySpan<byte> keyAndValue = bytes[^(put.Key.Length + put.Value.Bytes.Length)..];

        // Leave out the two fields of the header that depend on the compression.
        Span<byte> header = stackalloc byte[bytes.Length - keyAndValue.Length];
        bytes[..header.Length].CopyTo(header);
        header[2] &= byte.MaxValue ^ CompressedFlag;
        header.Slice(ValueBytesAt, sizeof(uint)).Clear();

        // A put whose block does not decode is refused, so any digest will do for it.
        KvItemSpan item = new(keyAndValue, put.Key.Length, stamp: default, put.Value.IsCompressed);
        return Hash128.Combine(Hash128.Of(header), item.HashKeyAndValue() ?? 0);
    }

    bool ICommand<PutCommand>.IsAllowed(AccountPermissions permissions, KvState? state)
    {
        // The previous item and the outcome of a condition both tell the caller about the key.
        bool readsKey = WantsPrevious || Condition.Kind != KvConditionKind.None;
        return permissions.MayWrite(Key)
            && (!readsKey || permissions.MayRead(Key))
            && (state is null || Lease.IsAllowed(permissions, state));
    }

    KvResult ICommand<PutCommand>.Apply(ApplyContext entry) => Execute(entry);

    /// <summary>
    /// Executes the put, or refuses it before anything has changed. The caller has checked the permissions.
    /// </summary>
    internal KvResult Execute(ApplyContext entry)
    {
        KvState state = entry.State;
        if (Key.Length > state.Limits.MaxKeyBytes || Value.Length > state.Limits.MaxValueBytes)
        {
            return entry.Unchanged(KvStatus.TooLarge);
        }

        KeyLookupResult was = state.Versions.Find(Key, entry.LikelyLeaf);
        if (!Condition.Holds(was.Live))
        {
            return entry.Unchanged(KvStatus.ConditionFailed, was.Live);
        }

        KvStatus status = Check(state, was);
        if (status != KvStatus.Done)
        {
            return entry.Unchanged(status);
        }

        // A transaction has checked the following five things for all its puts together.
        // Check the prefix's quota first, so that a tenant's oversized put never marks the whole store as full.
        if (state.Quotas.Count > 0 && !entry.HasCheckedOperations && CheckQuotas(state, was) is { } exceeded)
        {
            return entry.Unchanged(KvStatus.PrefixQuotaReached) with { Quota = exceeded };
        }

        if (!entry.HasCheckedOperations && !state.HasCapacityFor(GrowthBytes(was)))
        {
            return entry.Unchanged(KvStatus.QuotaReached);
        }

        if (
            !entry.HasCheckedOperations
            && !state.Leases.Allow(state.Limits, state.Account, Lease.More(state.Leases, state.Account, was))
        )
        {
            return entry.Unchanged(KvStatus.TooManyLeases);
        }

        if (
            !entry.HasCheckedOperations
            && Lease.IsMove(was)
            && !state.Leases.HasRoom(state.Limits, Lease.Number, moreKeys: 1)
        )
        {
            return entry.Unchanged(KvStatus.LeaseFull);
        }

        if (!entry.HasCheckedOperations && !entry.TryDecode(Key, Value))
        {
            return entry.Unchanged(KvStatus.DamagedValue);
        }

        KeyVersion version = state.Put(was, Key, ValueFor(was), Lease.Take(state, was), entry.TakeHash(Value));
        return new KvResult(
            KvStatus.Done,
            state.Revision,
            version.Version,
            Previous: WantsPrevious ? was.Live?.ToItem() : null
        );
    }

    private PrefixQuota? CheckQuotas(KvState state, in KeyLookupResult was)
    {
        int bytesBefore = was.Live?.StoredBytes ?? 0;
        return state.Quotas.Check(Key, QuotaUsageDelta.Of(bytesBefore, BytesAfter(bytesBefore)));
    }

    private static bool TryReadLease(byte flags, ref ReadOnlySpan<byte> rest, out LeaseBinding lease)
    {
        LeaseBindingKind kind = (LeaseBindingKind)((flags & LeaseFlags) >> LeaseShift);
        lease = default;
        if (kind == LeaseBindingKind.None)
        {
            return true;
        }

        if (rest.Length < sizeof(long))
        {
            return false;
        }

        lease = LeaseBinding.Read(kind, BinaryPrimitives.ReadInt64LittleEndian(rest));
        rest = rest[sizeof(long)..];
        return lease.IsWellFormed;
    }
}
