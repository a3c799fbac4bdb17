using System.Buffers.Binary;
using System.Text;
using CsCheck;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Properties;

/// <summary>
/// Generates encoded commands of every kind. Each field comes from a few ordinary values, so that commands meet, and
/// from its extremes.
/// </summary>
/// <param name="key">The keys.</param>
/// <param name="value">The values.</param>
internal sealed class CommandGenerators(Gen<byte[]> key, Gen<byte[]> value)
{
    internal const long Root = 2;

    private static readonly Gen<long> Extreme = Gen.OneOf(
        long.MinValue,
        long.MinValue + 1,
        int.MinValue,
        -1L,
        0L,
        int.MaxValue,
        uint.MaxValue,
        long.MaxValue - 1,
        long.MaxValue
    );

    private static readonly Gen<long> Number = Gen.Frequency((3, Gen.Long[1, 6]), (1, Extreme));
    private static readonly Gen<long> Positive = Gen.Frequency(
        (3, Gen.Long[1, 4]),
        (1, Gen.OneOf(int.MaxValue, long.MaxValue - 1, long.MaxValue))
    );
    private static readonly Gen<long> Optional = Gen.Frequency((8, Gen.Const(0L)), (1, Number));
    private static readonly Gen<long> Ttl = Gen.OneOf(KvLease.MinTtlMs, Idempotency.RememberedMs, KvLease.MaxTtlMs);
    private static readonly Gen<string> Lock = Gen.Frequency(
        (6, "a"),
        (2, "b"),
        (1, new string('é', LockClaim.MaxTextBytes / 2))
    );
    private static readonly Gen<string> Name = Gen.OneOf(
        "a",
        "b",
        AuthRole.Root,
        new string('z', AuthRecord.MaxNameLength)
    );

    /// <summary>Ids that clients choose, and those that the store chooses in the first entries.</summary>
    private static readonly Gen<long> LeaseId = Gen.Frequency(
        (4, Gen.Long[1, 2]),
        (3, Gen.Long[3, 6].Select(index => index * GrantLeaseCommand.IdsPerEntry)),
        (1, Extreme)
    );

    private static readonly Gen<KvCondition> NoCondition = Gen.Const(KvCondition.None);
    private static readonly Gen<KvCondition> Condition = Gen.Frequency(
        (6, NoCondition),
        (1, Gen.OneOf(KvConditionKind.Exists, KvConditionKind.NotExists).Select(kind => new KvCondition(kind, 0))),
        (1, Positive.Select(revision => new KvCondition(KvConditionKind.ModRevisionIs, revision)))
    );

    private static readonly Gen<LeaseBinding> Lease = Gen.Frequency(
        (5, Gen.Const(LeaseBinding.None)),
        (1, Gen.Const(LeaseBinding.Kept)),
        (1, Ttl.Select(LeaseBinding.WithTtl)),
        (5, LeaseId.Where(id => id != 0).Select(LeaseBinding.Of))
    );

    /// <summary>Short values, under the first, the last and the longest key among others.</summary>
    internal static CommandGenerators Small { get; } =
        new(
            Gen.Frequency(
                (6, Bytes.Of("a")),
                (3, Bytes.Of("a\0")),
                (6, Bytes.Of("b")),
                (3, Bytes.Of("c")),
                (1, [0]),
                (1, [.. Enumerable.Repeat(byte.MaxValue, HardLimits.MaxKeyBytes)])
            ),
            Gen.Frequency((4, []), (4, Bytes.Of("x")), (4, Bytes.Of("y")), (1, new byte[Idempotency.MaxResultBytes]))
        );

    /// <summary>
    /// Sets and removes quotas on nested and binary prefixes, with limits that the small keys and values reach.
    /// </summary>
    internal static Gen<byte[]> Quota { get; } =
        Gen.Select(
            Gen.OneOf("", "a", "a\0", "b", "\0", "\u00FF").Select(text => Encoding.Latin1.GetBytes(text)),
            Gen.OneOf(Gen.Const(KvLimits.None), Gen.Long[0, 12]),
            Gen.OneOf(Gen.Const(KvLimits.None), Gen.Long[0, 3]),
            (prefix, maxBytes, maxKeys) => new SetQuotaCommand(prefix, maxBytes, maxKeys).ToBytes()
        );

    /// <summary>
    /// Turns permissions on. Root has all; account 3 has the prefix a, 4 has b, 5 may only write, and 6 may only read.
    /// </summary>
    internal static byte[] EnableAuth { get; } =
        new AuthChange(0, IsEnabled: true)
        {
            Puts =
            [
                new AuthAccount("root", IsToken: false, Root, "", 0, 0, [AuthRole.Root]),
                .. UserWithRole(3, "a", KeyAccess.Read | KeyAccess.Write),
                .. UserWithRole(4, "b", KeyAccess.Read | KeyAccess.Write),
                .. UserWithRole(5, "", KeyAccess.Write),
                .. UserWithRole(6, "", KeyAccess.Read),
            ],
        }.ToBytes();

    /// <summary>
    /// Any command that can be decoded. Some have an extreme number written over any of their bytes, which also reaches
    /// fields that are added later.
    /// </summary>
    internal Gen<byte[]> Any =>
        Gen.Frequency(
                (9, WellFormed),
                (1, Gen.Select(WellFormed, Gen.Int[2, 200], Extreme, Gen.OneOf(1, 4, 8), Overwrite))
            )
            .Where(command => KvCommand.Check(command) is null);

    /// <summary>Sets, changes and deletes retentions that are soon too small, and erases prefixes.</summary>
    private static Gen<byte[]> Retention =>
        Gen.Select(
            Gen.OneOf("", "a", "a\0", "b").Select(Bytes.Of),
            Gen.Long[0, 8],
            Gen.Bool,
            (prefix, number, erases) =>
                erases
                    ? new CompactCommand(number, prefix).ToBytes()
                    : new SetRetentionCommand(prefix, AgeMs: number * 1000, MaxBytes: number * 50).ToBytes()
        );

    /// <summary>Requests about leases, locks and their keys.</summary>
    internal Gen<byte[]> Coordination =>
        Gen.Frequency(
            (4, Put(Condition)),
            (
                1,
                Gen.Select(key, Number, Gen.OneOf(Ttl, Gen.Const(0L)), (counter, amount, ttlMs) =>
                    new IncrementCommand(counter, amount, ttlMs).ToBytes()
                )
            ),
            (
                2,
                Gen.Select(LeaseId, Ttl, Gen.Bool, (id, ttlMs, isSession) =>
                    new GrantLeaseCommand(id, ttlMs, isSession).ToBytes()
                )
            ),
            (
                1,
                Gen.Frequency((20, LeaseId.Array[1, 3]), (1, LeaseId.Array[RenewLeasesCommand.MaxCount]))
                    .Select(ids => new RenewLeasesCommand(ids).ToBytes())
            ),
            (1, LeaseId.Select(id => new RevokeLeaseCommand(id).ToBytes())),
            (
                3,
                Gen.Select(Lock, Gen.OneOf(Lock, Gen.Const("")), Ttl, Gen.Bool, (name, owner, ttlMs, waits) =>
                    new AcquireLockCommand(Bytes.Of(name), owner, ttlMs, waits).ToBytes()
                )
            ),
            (
                1,
                Gen.Select(Lock, LeaseId, value, Gen.Bool, (name, lease, candidate, mustExist) =>
                    new AcquireLockCommand(Bytes.Of(name), "", KvLease.MinTtlMs, Waits: true)
                    {
                        Lease = lease,
                        Value = candidate,
                        MustExist = mustExist,
                    }.ToBytes()
                )
            ),
            (
                2,
                Gen.Select(LeaseId, Gen.Long[1, 3], (lease, token) =>
                    new LeaveLockCommand(LockClaim.KeyOf("a"u8, lease), token, Request: 0).ToBytes()
                )
            ),
            (1, Gen.Select(Lock, Positive, (name, token) => new ReleaseLockCommand(Bytes.Of(name), token).ToBytes()))
        );

    /// <summary>Transactions that write, and then read a few times or as often as they may.</summary>
    internal Gen<byte[]> Batch =>
        Gen.Select(
                Gen.Frequency((2, Put(NoCondition)), (12, Delete(NoCondition)), (1, DeleteRange)).Array[0, 6],
                Repeat(Read, Gen.OneOf(1, 2, KvTransaction.MaxOperationsBeforeV20 - 6)),
                (writes, reads) => EncodeTransaction([], [writes, reads], [])
            )
            .Where(command => KvCommand.Check(command) is null);

    private Gen<byte[]> WellFormed =>
        Gen.Frequency(
            (
                32,
                Guarded(
                    Gen.Frequency(
                        (8, Coordination),
                        (1, Delete(Condition)),
                        (1, DeleteRange),
                        (3, Transaction(depth: 2)),
                        (1, Administration),
                        (1, Revert),
                        (1, Retention)
                    )
                )
            ),
            (1, Read),
            (
                2,
                Gen.Select(
                    Gen.OneOf(-1, 0, 5000, Attribution.MaxTimeMs),
                    Gen.OneOf(1, 5000, 1L << 40, Attribution.MaxTimeMs),
                    (idleMs, timeMs) => new SetClockCommand(timeMs, idleMs < 0 ? null : idleMs).ToBytes()
                )
            ),
            (
                3,
                Gen.Select(Positive, Gen.OneOf(1, ExpireLeasesCommand.MaxWork), (term, work) =>
                    new ExpireLeasesCommand(term, work).ToBytes()
                )
            ),
            (
                1,
                Gen.Select(LeaseId, Gen.OneOf(-KvLease.MinTtlMs, 0, KvLease.MaxTtlMs))
                    .Array[1, 3]
                    .Select(leases => new CheckpointLeasesCommand(leases).ToBytes())
            ),
            (1, Gen.Const(new UpgradeRulesCommand(RulesVersion.Latest).ToBytes()))
        );

    private Gen<KvRange> Range =>
        Gen.OneOf(
            Gen.Const(KvRange.From(default)),
            key.Select(start => KvRange.From(start)),
            key.Select(prefix => KvRange.Prefix(prefix)),
            Gen.Select(key, key, (start, end) => KvRange.Between(start, end))
        );

    private Gen<byte[]> DeleteRange => Gen.Select(Range, Gen.Bool, DeleteRangeCommand.Encode);

    private Gen<byte[]> Revert =>
        Gen.Select(
            Gen.OneOf(key, Gen.Const(Array.Empty<byte>())),
            Gen.Frequency((6, Gen.Long[0, 6]), (1, Positive)),
            Gen.OneOf(Gen.Const(long.MaxValue), Positive),
            Gen.Enum<RevertScope>(),
            (prefix, to, unchangedSince, scope) =>
                scope == RevertScope.Revision
                    ? RevertCommand.Undo(prefix, Math.Max(1, to)).ToBytes()
                    : new RevertCommand(prefix, to, Math.Max(to, unchangedSince), scope).ToBytes()
        );

    private Gen<byte[]> Read =>
        Gen.Select(
            Range,
            Gen.OneOf(0, 1, 2, int.MaxValue),
            Gen.OneOf(Gen.Const(RangeSortOrder.Key), Gen.Enum<RangeSortOrder>()),
            Gen.Int[0, 9],
            Optional.Array[5],
            (range, limit, order, form, revisions) =>
                RangeQueryCodec.Encode(
                    new RangeQuery(range)
                    {
                        Limit = limit,
                        Order = order,
                        IsDescending = form is 6 or 7,
                        KeysOnly = form == 8,
                        CountOnly = form == 9,
                        Revision = Math.Max(0, revisions[0]),
                        Created = new RevisionBounds(revisions[1], revisions[2]),
                        Modified = new RevisionBounds(revisions[3], revisions[4]),
                    }
                )
        );

    private Gen<KvCompare> Compare =>
        Gen.Select(
            Range,
            Gen.Bool,
            Gen.Enum<KvCompareTarget>(),
            Gen.Enum<KvCompareOperator>(),
            Number,
            value,
            (range, isRange, target, how, number, operand) =>
                new KvCompare(
                    range.Start,
                    isRange || range.Start.IsEmpty ? range : null,
                    target,
                    how,
                    number,
                    target == KvCompareTarget.Value ? operand : []
                )
        );

    private Gen<AuthRecord> Record =>
        Gen.OneOf(
            Gen.Select(
                Name,
                Gen.Select(Range, Gen.Int[1, 3], (keys, access) => new KeyPermission(keys, (KeyAccess)access)).Array[
                    0,
                    3
                ],
                Gen.Enum<AdminPermissions>(),
                AuthRecord (name, permissions, admin) => new AuthRole(name, permissions, admin)
            ),
            Gen.Select(
                Name,
                Gen.Bool,
                Positive.Array[3],
                Name,
                Name.Array[0, 2],
                AuthRecord (name, isToken, numbers, secret, roles) =>
                    new AuthAccount(name, isToken, numbers[0], secret, numbers[1], numbers[2], roles)
            )
        );

    private Gen<byte[]> Administration =>
        Gen.OneOf(
            Quota,
            Positive.Select(revision => CompactCommand.Encode(revision)),
            Gen.OneOf(1, 6, BumpRevisionCommand.MaxRevision)
                .Select(revision => new BumpRevisionCommand(revision).ToBytes()),
            Gen.Select(Gen.OneOf([.. KvSetting.All]), Gen.Int[0, 2], (setting, end) =>
                SettingsCommand.Encode([new KvSettingChange(setting, end == 2 ? setting.Max : setting.Min + end)])
            ),
            Gen.Select(
                Gen.Long[0, 2],
                Gen.Bool,
                Record.Array[0, 4],
                Record.Array[0, 1],
                (revision, isEnabled, puts, removals) =>
                    new AuthChange(revision, isEnabled) { Puts = puts, Removals = removals }.ToBytes()
            ),
            Gen.Select(Gen.OneOf(UInt128.Zero, UInt128.MaxValue), Positive.Array[4], (hash, numbers) =>
                new LoginCommand(new LoginSession(hash, numbers[0], numbers[1], numbers[2]), numbers[3]).ToBytes()
            )
        );

    /// <summary>Root's command that deletes a user of <see cref="EnableAuth"/>.</summary>
    internal static byte[] RemoveUser(KvView view, string name) =>
        Guards
            .As(
                Root,
                new AuthChange(view.Table<AuthView>().Revision, IsEnabled: true)
                {
                    Removals = [new AuthAccount(name, IsToken: false, 0, "", 0, 0, [])],
                }.ToBytes()
            )
            .ToArray();

    /// <summary>Wraps some requests in a fence, an idempotency key and an account.</summary>
    internal static Gen<byte[]> Guarded(Gen<byte[]> request)
    {
        Gen<string> keys = Gen.Frequency(
            (1, Name.Where(Idempotency.IsKey)),
            (3, Gen.Select(LeaseId, Positive, (session, sequence) => new SessionKey(session, sequence).ToString()))
        );
        Gen<long> accounts = Gen.Frequency(
            (5, Gen.Const(Root)),
            (4, Gen.Const(3L)),
            (4, Gen.Long[1, 7]),
            (1, Positive)
        );
        Gen<byte[]> fenced = Gen.Frequency(
            (10, request),
            (
                2,
                Gen.Select(
                    request,
                    Gen.OneOf("x", new string('\u00E9', ChangeNote.MaxMessageBytes / 2)),
                    (inner, message) => Guards.Saying(message, inner).ToArray()
                )
            ),
            (
                1,
                Gen.Select(request, Lock, Positive, (inner, name, token) => Guards.Fenced(name, token, inner).ToArray())
            )
        );
        Gen<byte[]> once = Gen.Frequency(
            (3, fenced),
            (
                1,
                Gen.Select(fenced, keys, Gen.Bool, (inner, key, acknowledges) =>
                    Guards.Once(key, inner, acknowledges ? (SessionKey.Parse(key)?.Sequence ?? 1) - 1 : 0).ToArray()
                )
            )
        );
        return Gen.Frequency(
            (1, once),
            (6, Gen.Select(once, accounts, (inner, account) => Guards.As(account, inner).ToArray()))
        );
    }

    /// <summary>Transactions that nest up to this depth. An operation may be repeated, up to the limits.</summary>
    private Gen<byte[]> Transaction(int depth)
    {
        Gen<byte[][]> run = Gen.Frequency(
            (2, Put(NoCondition).Array[1]),
            (2, Gen.OneOf(Delete(NoCondition), DeleteRange).Array[1]),
            (3, Repeat(Read, Gen.Frequency((4, 1), (2, 2), (1, KvTransaction.MaxOperationsBeforeV20 - 8)))),
            (1, depth == 0 ? Read.Array[1] : Repeat(Transaction(depth - 1), Gen.OneOf(1, 3)))
        );
        return Gen.Select(
                Gen.OneOf(Compare.Array[0], Compare.Array[0, 2]),
                run.Array[0, 3],
                run.Array[0, 1],
                EncodeTransaction
            )
            .Where(command => KvCommand.Check(command) is null);
    }

    private Gen<byte[]> Put(Gen<KvCondition> conditions) =>
        Gen.Select(
            key,
            value,
            conditions,
            Gen.Bool,
            Lease,
            Gen.Int[0, 9],
            (name, content, condition, wantsPrevious, lease, keeps) =>
                new PutCommand(name, content, condition, wantsPrevious, lease) { KeepsValue = keeps == 9 }.ToBytes()
        );

    private Gen<byte[]> Delete(Gen<KvCondition> conditions) =>
        Gen.Select(key, conditions, Gen.Bool, (name, condition, wantsPrevious) =>
            DeleteCommand.Encode(name, condition, wantsPrevious)
        );

    private static Gen<byte[][]> Repeat(Gen<byte[]> operation, Gen<int> counts) =>
        Gen.Select(operation, counts, (command, count) => Enumerable.Repeat(command, count).ToArray());

    private static AuthRecord[] UserWithRole(long number, string prefix, KeyAccess access) =>
        [
            new AuthRole(
                $"role{number}",
                [new KeyPermission(KvRange.Prefix(Bytes.Of(prefix)), access)],
                AdminPermissions.None
            ),
            new AuthAccount($"user{number}", IsToken: false, number, "", 0, 0, [$"role{number}"]),
        ];

    /// <summary>Encodes a transaction of encoded operations, which come in runs.</summary>
    internal static byte[] EncodeTransaction(KvCompare[] compares, byte[][][] success, byte[][][] failure)
    {
        List<byte> command = [.. new KvTransaction(compares, new KvOperations(), new KvOperations()).ToBytes()];
        foreach (byte[] operation in success.Concat(failure).SelectMany(run => run))
        {
            command.AddRange(BitConverter.GetBytes(operation.Length));
            command.AddRange(operation);
        }

        byte[] bytes = [.. command];
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(8), success.Sum(run => run.Length));
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(12), failure.Sum(run => run.Length));
        return bytes;
    }

    private static byte[] Overwrite(byte[] command, int offset, long number, int width)
    {
        byte[] changed = [.. command];
        Span<byte> target = changed.AsSpan(offset % changed.Length);
        BitConverter.GetBytes(number).AsSpan(0, Math.Min(width, target.Length)).CopyTo(target);
        return changed;
    }
}
