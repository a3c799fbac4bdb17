using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Commands;

public sealed class KvCommandTests
{
    private const string SenderHex = "0300000000000000" + "0400000000000000" + "0500000000000000";

    private static readonly Credential Sender = new(Account: 3, SecretRevision: 4, ExpiresMs: 5);

    private static readonly byte[][] Leases =
    [
        new GrantLeaseCommand(0, 1000).ToBytes(),
        new RenewLeasesCommand([1, 2]).ToBytes(),
        new RevokeLeaseCommand(1).ToBytes(),
        new ExpireLeasesCommand(1).ToBytes(),
        new AcquireLockCommand(Bytes.Of("job"), "me", 1000, Waits: true).ToBytes(),
        new AcquireLockCommand(Bytes.Of("job"), "", 0, Waits: false)
        {
            Lease = 5,
            Value = [9],
            MustExist = true,
        }
            .Encode()
            .ToArray(),
        new ReleaseLockCommand(Bytes.Of("job"), 7).ToBytes(),
        new ExpireLeasesCommand(1, Work: 16).ToBytes(),
        new ExpireLeasesCommand(1, CutoffMs: 2).ToBytes(),
        new CheckpointLeasesCommand([(1, 2), (3, -1)]).ToBytes(),
        new IncrementCommand(Bytes.Of("k"), Amount: -2, InitialTtlMs: 1000).ToBytes(),
        GuardedCommand
            .Encode(Sender, DeleteCommand.Encode("k"u8), new WriteGuard("5.2", Acknowledged: 1, "job", Token: 7))
            .ToArray(),
        new LeaveLockCommand(Bytes.Of("job/5"), 7, 9).ToBytes(),
    ];

    private static readonly byte[][] Samples =
    [
        PutCommand.Encode("key"u8, "value"u8),
        PutCommand.Encode(
            "k"u8,
            [],
            new KvCondition(KvConditionKind.ModRevisionIs, 0x0102030405060708),
            wantsPrevious: true
        ),
        DeleteCommand.Encode("key"u8, new KvCondition(KvConditionKind.Exists, 0), wantsPrevious: true),
        DeleteCommand.Encode("k"u8, new KvCondition(KvConditionKind.NotExists, 0)),
        DeleteRangeCommand.Encode(Bytes.Range("ab", "c")),
        DeleteRangeCommand.Encode(Bytes.Range("", null)),
        CompactCommand.Encode(0x0102030405060708),
        CompactCommand.Encode(0),
        SettingsCommand.Encode([Change("historyAge", 60_000), Change("quotaBytes", 1L << 30)]),
        PutCommand.Encode("key"u8, "value"u8, lease: LeaseBinding.Of(0x0102030405060708)),
        PutCommand.Encode("k"u8, [], wantsPrevious: true, lease: LeaseBinding.WithTtl(1000)),
        .. Leases,
        (
            new AuthChange(3, IsEnabled: true)
            {
                Puts =
                [
                    new AuthRole(
                        "r",
                        [new KeyPermission(Bytes.Range("a", null), KeyAccess.Read)],
                        AdminPermissions.Members
                    ),
                ],
                Removals = [new AuthAccount("u", IsToken: false, 5, "", 0, 0, [])],
            }
        ).ToBytes(),
        new LoginCommand(new Kv.Tables.LoginSession(1, 2, 3, 4), 5).ToBytes(),
        new SetRetentionCommand("a/"u8.ToArray(), AgeMs: 1, MaxBytes: 258).ToBytes(),
        new CompactCommand(Revision: 258, "a/"u8.ToArray()).ToBytes(),
        GuardedCommand
            .Encode(default, DeleteCommand.Encode("k"u8), new WriteGuard(null, 0, null, 0, "wh\u00FF"))
            .ToArray(),
        new SetClockCommand(TimeMs: 0x0102030405, IdleMs: 3).ToBytes(),
        new RevertCommand("a/"u8.ToArray(), To: 1, UnchangedSince: 258, RevertScope.Key).ToBytes(),
        new SetQuotaCommand("a/"u8.ToArray(), MaxBytes: 258).ToBytes(),
    ];

    public static TheoryData<int> SampleNumbers => [.. Enumerable.Range(0, Samples.Length)];

    [Fact]
    public void Put_Encoded_HasGoldenBytes()
    {
        Assert.Equal(
            "01010000" + "03000000" + "0000000000000000" + "05000000" + "6B6579" + "76616C7565",
            Convert.ToHexString(Samples[0])
        );
        Assert.Equal("01010101" + "01000000" + "0807060504030201" + "00000000" + "6B", Convert.ToHexString(Samples[1]));
    }

    [Fact]
    public void RetentionErasureAndMessage_Encoded_HaveGoldenBytes() =>
        Assert.Equal(
            [
                "1B010000" + "02000000" + "0100000000000000" + "0201000000000000" + "612F",
                "04010000" + "02000000" + "0201000000000000" + "612F",
                "0F012000"
                    + "0000000000000000"
                    + "0400"
                    + "7768C3BF"
                    + Convert.ToHexString(DeleteCommand.Encode("k"u8)),
            ],
            Samples[^6..^3].Select(Convert.ToHexString)
        );

    [Fact]
    public void Delete_Encoded_HasGoldenBytes()
    {
        Assert.Equal("02010102" + "03000000" + "0000000000000000" + "6B6579", Convert.ToHexString(Samples[2]));
        Assert.Equal("02010003" + "01000000" + "0000000000000000" + "6B", Convert.ToHexString(Samples[3]));
    }

    [Fact]
    public void DeleteRange_Encoded_HasGoldenBytes()
    {
        Assert.Equal("03010100" + "02000000" + "01000000" + "6162" + "63", Convert.ToHexString(Samples[4]));
        Assert.Equal("03010000" + "00000000" + "00000000", Convert.ToHexString(Samples[5]));
    }

    [Fact]
    public void Compact_Encoded_HasGoldenBytes()
    {
        Assert.Equal("04010000" + "00000000" + "0807060504030201", Convert.ToHexString(Samples[6]));
        Assert.Equal("04010000" + "00000000" + "0000000000000000", Convert.ToHexString(Samples[7]));
    }

    [Fact]
    public void ChangeSettings_Encoded_HasGoldenBytesOrderedById() =>
        Assert.Equal(
            "05010000" + "02000000" + "01000000" + "0000004000000000" + "05000000" + "60EA000000000000",
            Convert.ToHexString(Samples[8])
        );

    [Fact]
    public void PutWithLease_Encoded_HasGoldenBytes()
    {
        Assert.Equal(
            "01010200" + "03000000" + "0000000000000000" + "05000000" + "0807060504030201" + "6B6579" + "76616C7565",
            Convert.ToHexString(Samples[9])
        );
        Assert.Equal(
            "01010500" + "01000000" + "0000000000000000" + "00000000" + "E803000000000000" + "6B",
            Convert.ToHexString(Samples[10])
        );
    }

    [Fact]
    public void Leases_Encoded_HaveGoldenBytes()
    {
        Assert.Equal("08010000" + "02000000" + "0000000000000000" + "E803000000000000", Convert.ToHexString(Leases[0]));
        Assert.Equal("09010000" + "02000000" + "0100000000000000" + "0200000000000000", Convert.ToHexString(Leases[1]));
        Assert.Equal("0A010000" + "01000000" + "0100000000000000", Convert.ToHexString(Leases[2]));
        Assert.Equal(
            "0B010000" + "03000000" + "0100000000000000" + "E803000000000000" + "FFFFFFFFFFFFFF7F",
            Convert.ToHexString(Leases[3])
        );
        Assert.Equal(
            "0B010000" + "03000000" + "0100000000000000" + "1000000000000000" + "FFFFFFFFFFFFFF7F",
            Convert.ToHexString(Leases[7])
        );
        Assert.Equal(
            "0B010000" + "03000000" + "0100000000000000" + "E803000000000000" + "0200000000000000",
            Convert.ToHexString(Leases[8])
        );
        Assert.Equal(
            "19010000" + "04000000" + "0100000000000000" + "0200000000000000" + "0300000000000000" + "FFFFFFFFFFFFFFFF",
            Convert.ToHexString(Leases[9])
        );
    }

    [Fact]
    public void LocksFencesAndKeys_Encoded_HaveGoldenBytes()
    {
        Assert.Equal(
            "0C010100"
                + "03000000"
                + "E803000000000000"
                + "0000000000000000"
                + "02000000"
                + "00000000"
                + "6A6F62"
                + "6D65",
            Convert.ToHexString(Leases[4])
        );
        Assert.Equal(
            "0C010600"
                + "03000000"
                + "0000000000000000"
                + "0500000000000000"
                + "00000000"
                + "01000000"
                + "6A6F62"
                + "09",
            Convert.ToHexString(Leases[5])
        );
        Assert.Equal(
            "0D010000" + "05000000" + "0700000000000000" + "0900000000000000" + "6A6F622F35",
            Convert.ToHexString(Leases[^1])
        );
        Assert.Equal("0E010000" + "03000000" + "0700000000000000" + "6A6F62", Convert.ToHexString(Leases[6]));
        Assert.Equal(
            "0F010100" + SenderHex + "FF",
            Convert.ToHexString(GuardedCommand.Encode(Sender, new byte[] { 0xFF }).Span)
        );
        Assert.Equal(
            "0F011100" + SenderHex + "0900000000000000" + "0000000000000000" + "FF",
            Convert.ToHexString(GuardedCommand.Encode(Sender with { Login = 9 }, new byte[] { 0xFF }).Span)
        );
        Assert.Equal(
            "0F010700"
                + SenderHex
                + "0100000000000000"
                + "0300"
                + "352E32"
                + "0700000000000000"
                + "0300"
                + "6A6F62"
                + "FF",
            Convert.ToHexString(
                GuardedCommand
                    .Encode(Sender, new byte[] { 0xFF }, new WriteGuard("5.2", Acknowledged: 1, "job", Token: 7))
                    .Span
            )
        );
    }

    [Fact]
    public void SetQuota_Encoded_HasGoldenBytes() =>
        Assert.Equal(
            "16010000" + "02000000" + "0201000000000000" + "0000000000000010" + "612F",
            Convert.ToHexString(Samples[^1])
        );

    [Fact]
    public void SetClockAndRevert_Encoded_HaveGoldenBytes()
    {
        Assert.Equal(
            "17010000" + "02000000" + "0300000000000000" + "0504030201000000",
            Convert.ToHexString(Samples[^3])
        );
        Assert.Equal(
            "18010000" + "02000000" + "0100000000000000" + "0201000000000000" + "0100000000000000" + "612F",
            Convert.ToHexString(Samples[^2])
        );
    }

    [Fact]
    public void Request_OnlyForTheLeaderOrATransaction_IsRefused()
    {
        Assert.Null(KvCommand.CheckRequest(Samples[0]));
        Assert.NotNull(KvCommand.CheckRequest(new ExpireLeasesCommand(1).Encode().Span));
        Assert.NotNull(KvCommand.CheckRequest(RangeQueryCodec.Encode(new RangeQuery(Bytes.Range("", null)))));
        Assert.NotNull(KvCommand.CheckRequest(new SetClockCommand(1, 1).Encode().Span));
        Assert.NotNull(KvCommand.CheckRequest(new CheckpointLeasesCommand([(1, 0)]).Encode().Span));
        Assert.NotNull(KvCommand.CheckRequest([]));
    }

    // Defect: a node stopped when it reported a no-op as slow, such as one that dropped the history of 100,000 keys.
    [Fact]
    public void AccountOf_NoOp_IsNone() => Assert.Equal(0, KvCommand.AccountOf([]));

    [Fact]
    public void ChangeSettings_InvalidChanges_AreRefused()
    {
        Assert.Throws<ArgumentException>(() => SettingsCommand.Encode([]));
        Assert.Throws<ArgumentException>(() =>
            SettingsCommand.Encode([Change("historyAge", 1), Change("historyAge", 2)])
        );
        foreach (KvSetting setting in KvSetting.All)
        {
            Assert.Null(KvCommand.Check(SettingsCommand.Encode([new KvSettingChange(setting, setting.Min)])));
            Assert.Null(KvCommand.Check(SettingsCommand.Encode([new KvSettingChange(setting, setting.Max)])));
            Assert.Throws<ArgumentException>(() =>
                SettingsCommand.Encode([new KvSettingChange(setting, setting.Min - 1)])
            );
            Assert.Throws<ArgumentException>(() =>
                SettingsCommand.Encode([new KvSettingChange(setting, setting.Max + 1)])
            );
        }
    }

    [Fact]
    public void Commands_AsObjects_HaveTheSameBytes()
    {
        KvCondition condition = new(KvConditionKind.Exists, 0);
        KvRange range = KvRange.Between("a"u8.ToArray(), "b"u8.ToArray());
        KvSettingChange[] changes = [Change("valueBytesMax", 9), Change("quotaBytes", 1 << 20)];

        AssertSame(
            PutCommand.Encode("k"u8, "v"u8, condition, wantsPrevious: true),
            new PutCommand("k"u8, "v"u8, condition, wantsPrevious: true),
            1
        );
        AssertSame(
            DeleteCommand.Encode("k"u8, condition, wantsPrevious: true),
            new DeleteCommand("k"u8, condition, wantsPrevious: true)
        );
        AssertSame(DeleteRangeCommand.Encode(range), new DeleteRangeCommand(range));
        AssertSame(
            DeleteRangeCommand.Encode(KvRange.From("a"u8.ToArray())),
            new DeleteRangeCommand(KvRange.From("a"u8.ToArray()))
        );
        AssertSame(CompactCommand.Encode(3), new CompactCommand(3));
        AssertSame(SettingsCommand.Encode(changes), new SettingsCommand(changes));

        static void AssertSame<TCommand>(byte[] expected, TCommand command, int valueBytes = 0)
            where TCommand : IKvCommand, allows ref struct
        {
            Assert.Equal(expected, command.Encode().ToArray());
            Assert.Equal((true, valueBytes), (command.HasValidKeys, command.ValueBytes));
        }
    }

    [Fact]
    public void HasValidKeys_KeyEmptyOrTooLong_IsFalse()
    {
        byte[] tooLong = new byte[HardLimits.MaxKeyBytes + 1];

        Assert.False(new PutCommand([], "v"u8).HasValidKeys);
        Assert.False(new PutCommand(tooLong, "v"u8).HasValidKeys);
        Assert.False(new DeleteCommand(tooLong).HasValidKeys);
        Assert.False(new DeleteRangeCommand(KvRange.From(tooLong)).HasValidKeys);
        Assert.False(new DeleteRangeCommand(KvRange.Between("a"u8.ToArray(), tooLong)).HasValidKeys);
        Assert.True(new DeleteCommand(tooLong.AsSpan(1)).HasValidKeys);
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void Check_ValidCommand_IsAccepted(int number)
    {
        byte[] sample = Samples[number];
        Assert.Null(KvCommand.Check(sample));
        Assert.Equal(
            sample,
            sample[0] switch
            {
                1 => Put(sample),
                2 => Delete(sample),
                3 => DeleteRange(sample),
                4 => Compact(sample),
                5 => Settings(sample),
                8 => Read<GrantLeaseCommand>(sample).ToBytes(),
                9 => Read<RenewLeasesCommand>(sample).ToBytes(),
                10 => Read<RevokeLeaseCommand>(sample).ToBytes(),
                12 => Read<AcquireLockCommand>(sample).ToBytes(),
                13 => Read<LeaveLockCommand>(sample).ToBytes(),
                14 => Read<ReleaseLockCommand>(sample).ToBytes(),
                15 => GuardedCommand
                    .Encode(
                        Read<GuardedCommand>(sample).Credential,
                        Read<GuardedCommand>(sample).Inner.ToArray(),
                        Read<GuardedCommand>(sample).Guard
                    )
                    .ToArray(),
                17 => sample,
                18 => Read<LoginCommand>(sample).ToBytes(),
                22 => Read<SetQuotaCommand>(sample).ToBytes(),
                23 => Read<SetClockCommand>(sample).ToBytes(),
                24 => Read<RevertCommand>(sample).ToBytes(),
                25 => Read<CheckpointLeasesCommand>(sample).ToBytes(),
                26 => Read<IncrementCommand>(sample).ToBytes(),
                27 => Read<SetRetentionCommand>(sample).ToBytes(),
                _ => Read<ExpireLeasesCommand>(sample).ToBytes(),
            }
        );

        static byte[] Put(byte[] sample)
        {
            PutCommand put = Read<PutCommand>(sample);
            return PutCommand.EncodeStored(put.Key, put.Value, put.Condition, put.WantsPrevious, put.Lease);
        }

        static byte[] Delete(byte[] sample)
        {
            DeleteCommand delete = Read<DeleteCommand>(sample);
            return DeleteCommand.Encode(delete.Key, delete.Condition, delete.WantsPrevious);
        }

        static byte[] DeleteRange(byte[] sample)
        {
            DeleteRangeCommand delete = Read<DeleteRangeCommand>(sample);
            return DeleteRangeCommand.Encode(
                Bytes.Range(delete.Start.ToArray(), delete.HasEnd ? delete.End.ToArray() : null)
            );
        }

        static byte[] Compact(byte[] sample) => Read<CompactCommand>(sample).ToBytes();

        static byte[] Settings(byte[] sample)
        {
            KvLimits limits = Read<SettingsCommand>(sample).ApplyTo(KvLimits.Default);
            return SettingsCommand.Encode([
                Change("quotaBytes", limits.QuotaBytes),
                Change("historyAge", limits.HistoryAgeMs),
            ]);
        }
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void Apply_TruncatedCommand_IsUnknown(int number)
    {
        for (int length = 1; length < Samples[number].Length; length++)
        {
            AssertUnknown(Samples[number][..length]);
        }
    }

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void Apply_ExtraByte_IsUnknown(int number) => AssertUnknown([.. Samples[number], 0]);

    [Theory]
    [MemberData(nameof(SampleNumbers))]
    public void Apply_AnyByteChanged_IsUnknownOrValid(int number)
    {
        int understood = 0;
        for (int at = 0; at < Samples[number].Length; at++)
        {
            for (int change = 1; change < 256; change++)
            {
                byte[] changed = [.. Samples[number]];
                changed[at] ^= (byte)change;
                if (KvCommand.Check(changed) is null)
                {
                    understood++;
                    new KvStore().Apply(1, 0, changed);
                }
                else
                {
                    AssertUnknown(changed);
                }
            }
        }

        // A changed key, value or number is another valid command; a changed frame is hardly ever valid, except that
        // some kinds have the same layout.
        const int alike = 4;
        Assert.True(
            understood <= ((Samples[number].Length - 8) * 255) + alike,
            $"{understood} changes were understood"
        );
    }

    [Theory]
    [InlineData("01010000FFFFFFFF0000000000000000FFFFFFFF6B")]
    [InlineData("01010000000000000000000000000000010000006B")]
    [InlineData("01010000010000000000000000000000FFFFFFFF6B")]
    [InlineData("02010000FFFFFFFF00000000000000006B")]
    [InlineData("020100000000000000000000000000006B")]
    [InlineData("0301010001000000FFFFFFFF6B")]
    [InlineData("03010000000000000100000063")]
    [InlineData("0301000100000000000000")]
    [InlineData("01010001010000000000000000000080000000006B")]
    [InlineData("01010004010000000000000000000000000000006B")]
    [InlineData("01010002010000000100000000000000000000006B")]
    [InlineData("01010200010000000000000000000000000000006B")]
    [InlineData("01020000010000000000000000000000000000006B")]
    [InlineData("00010000")]
    [InlineData("04010000")]
    [InlineData("04010000000000000000000000000080")]
    [InlineData("04010000000000010500000000000000")]
    [InlineData("04010100000000000500000000000000")]
    [InlineData("04010001000000000500000000000000")]
    [InlineData("04020000000000000500000000000000")]
    [InlineData("05010000")]
    [InlineData("06010000")]
    [InlineData("0501000000000000")]
    [InlineData("05010000010000000A000000" + "0100000000000000")]
    [InlineData("050100000100000000000000" + "0100000000000000")]
    [InlineData("050100000100000004000000" + "0000000000000000")]
    [InlineData("050100000200000005000000" + "0100000000000000" + "04000000" + "0100000000000000")]
    [InlineData("050100010100000004000000" + "0100000000000000")]
    [InlineData("1701000002000000" + "FEFFFFFFFFFFFFFF" + "0100000000000000")]
    [InlineData("1701000002000000" + "0100000000000000" + "0000000000000000")]
    [InlineData("1701000002000000" + "0100000000000000" + "0000000000000100")]
    [InlineData("1801000000000000" + "FFFFFFFFFFFFFFFF" + "0100000000000000" + "0000000000000000")]
    [InlineData("1801000000000000" + "0200000000000000" + "0100000000000000" + "0000000000000000")]
    [InlineData("1801000000000000" + "0100000000000000" + "0300000000000000" + "0200000000000000")]
    [InlineData("1801000000000000" + "0100000000000000" + "0200000000000000" + "0300000000000000")]
    public void Apply_InvalidHeader_IsUnknown(string hex) => AssertUnknown(Convert.FromHexString(hex));

    [Fact]
    public void Check_CommandAboveClusterLimits_IsAccepted()
    {
        // Limits are replicated and checked when a command is applied; lowering one must not make an old entry unknown.
        byte[] put = [.. Convert.FromHexString("0101000001200000000000000000000000000000"), .. new byte[0x2001]];
        Assert.Null(KvCommand.Check(put));
        Assert.Equal(KvStatus.TooLarge, Bytes.Store(new KvLimits { MaxKeyBytes = 0x2000 }).Apply(1, 0, put).Status);
    }

    [Fact]
    public void Check_AnyCommand_AllocatesNothing()
    {
        _ = Decode();
        long before = GC.GetAllocatedBytesForCurrentThread();
        int decoded = Decode();
        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);
        Assert.Equal(100 * Samples.Length, decoded);

        static int Decode()
        {
            int count = 0;
            for (int i = 0; i < 100; i++)
            {
                foreach (byte[] sample in Samples)
                {
                    // A renewal needs memory for its list of leases, a change of roles for them, and the others for a
                    // name, key or prefix.
                    count +=
                        sample[0] is 4 or 9 or 12 or 13 or 14 or 15 or 17 or 22 or 24 or 26 or 27
                        || KvCommand.Check(sample) is null
                            ? 1
                            : 0;
                }
            }

            return count;
        }
    }

    [Fact]
    public void Encoders_InvalidArguments_Throw()
    {
        byte[] tooLong = new byte[HardLimits.MaxKeyBytes + 1];
        Assert.Throws<ArgumentOutOfRangeException>(() => PutCommand.Encode([], "v"u8));
        Assert.Throws<ArgumentOutOfRangeException>(() => PutCommand.Encode(tooLong, "v"u8));
        Assert.Throws<ArgumentOutOfRangeException>(() => DeleteCommand.Encode(tooLong));
        Assert.Throws<ArgumentOutOfRangeException>(() => DeleteRangeCommand.Encode(KvRange.From(tooLong)));
        Assert.Throws<ArgumentOutOfRangeException>(() =>
            DeleteRangeCommand.Encode(KvRange.Between("a"u8.ToArray(), tooLong))
        );
        Assert.Throws<ArgumentOutOfRangeException>(() =>
            PutCommand.Encode("k"u8, new byte[HardLimits.MaxValueBytes + 1])
        );
        Assert.Throws<ArgumentException>(() => DeleteCommand.Encode("k"u8, new KvCondition(KvConditionKind.Exists, 1)));
        Assert.Throws<ArgumentException>(() =>
            DeleteCommand.Encode("k"u8, new KvCondition(KvConditionKind.ModRevisionIs, -1))
        );
        Assert.Throws<ArgumentException>(() => DeleteCommand.Encode("k"u8, new KvCondition((KvConditionKind)4, 0)));
        Assert.Throws<ArgumentOutOfRangeException>(() => CompactCommand.Encode(-1));
        Assert.Null(KvCommand.Check(PutCommand.Encode(tooLong.AsSpan(1), "v"u8)));
    }

    private static TCommand Read<TCommand>(byte[] bytes)
        where TCommand : struct, ICommand<TCommand>, allows ref struct
    {
        Assert.Null(TCommand.Read(bytes, out TCommand command));
        return command;
    }

    private static KvSettingChange Change(string name, long value) => new(KvSetting.Find(name)!, value);

    private static void AssertUnknown(byte[] command)
    {
        Assert.NotNull(KvCommand.Check(command));
        KvStore store = new();
        Assert.Throws<UnknownCommandException>(() => store.Apply(1, 0, command));
        store.Publish();
        Assert.Equal(0, store.Current.AppliedIndex);
    }
}
