using CsCheck;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Tables;

/// <summary>The quotas of prefixes.</summary>
public sealed class QuotaTests : IDisposable
{
    private readonly KvStore _store = new();

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Apply_AnyLog_RefusesExactlyTheWritesThatExceedAQuota()
    {
        Gen<byte[]> key = Gen.OneOf("a", "a\0", "a\0b", "ab", "b", "bb", "c")
            .Select(Bytes.Of)
            .Select(bytes => bytes is [(byte)'c'] ? [255, 255] : bytes);
        Gen<byte[]> operation = Gen.Frequency(
            (6, Gen.Select(key, Gen.Int[0, 6], (name, length) => PutCommand.Encode(name, new byte[length]))),
            (1, key.Select(name => new PutCommand(name, default) { KeepsValue = true }.ToBytes())),
            (1, key.Select(name => PutCommand.Encode(name, [], lease: LeaseBinding.WithTtl(KvLease.MinTtlMs)))),
            (1, key.Select(name => DeleteCommand.Encode(name))),
            (1, key.Select(prefix => DeleteRangeCommand.Encode(KvRange.Prefix(prefix)))),
            (
                1,
                Gen.Select(key, key, Gen.Bool, (start, end, hasEnd) =>
                    DeleteRangeCommand.Encode(Bytes.Range(start, hasEnd ? end : null))
                )
            )
        );
        Gen<byte[]> transaction = Gen.Frequency((4, operation), (1, operation.Array[1, 3].Select(Transaction)))
            .Array[1, 5]
            .Select(Transaction);
        Gen<byte[]> commands = Gen.Frequency(
            (2, CommandGenerators.Quota),
            (3, operation),
            (4, transaction),
            (1, CommandGenerators.Small.Any)
        );
        int refusals = 0;

        Step.Logs(commands, Gen.Const(false)).Sample(Check, iter: 200, threads: 1, print: Step.Print);

        Assert.InRange(refusals, 100, int.MaxValue);

        void Check(Step[] log) => refusals += CheckLog(log);
    }

    [Fact]
    public void Put_NestedQuotas_IsRefusedByTheOneThatIsFull()
    {
        Array.ForEach([Set("t/", 20), Set("t/a/", 12), Put("t/a/1", 7)], Succeed);

        Assert.Equal(("t/a/", 12L, 12L), RefusalOf(Put("t/a/2", 0)));
        Assert.Equal(("t/", 12L, 20L), RefusalOf(Put("t/b/1", 4)));
        Array.ForEach([Put("t/b/1", 3), Put("t", 99), Put("u", 99)], Succeed);
        Assert.Equal([1L, 1L], _store.Current.Table<QuotasView>().All.Select(quota => quota.Refusals));
        Assert.False(_store.Current.IsFull);
    }

    [Fact]
    public void Set_BelowTheUsage_RefusesGrowthOnly()
    {
        Array.ForEach([Put("a1", 50), Put("a2", 50), Put("a3", 50), Set("a", maxBytes: 10, maxKeys: 1)], Succeed);

        Assert.Equal(("a", 156L, 10L), RefusalOf(Put("a1", 51)));
        Assert.Equal(("a", 156L, 10L), RefusalOf(Transaction([Put("a1", 0), Put("a4", 0)])));
        Array.ForEach(
            [
                Put("a1", 50),
                Put("a1", 40),
                DeleteCommand.Encode("a2"u8),
                Transaction([Put("a4", 50), DeleteCommand.Encode("a3"u8)]),
            ],
            Succeed
        );
    }

    [Fact]
    public void Put_SlowChurn_CountsNoHistoryAndRefusesNobodyElse()
    {
        Array.ForEach([StoreWriting.Setting("quotaBytes", 16 << 10), Set("a", 1001), Set("b", 1001)], Succeed);

        for (int i = 0; i < 100; i++)
        {
            Assert.Equal(KvStatus.Done, new Step(Put("a", 1000), ElapsedMs: 300_000).ApplyTo(_store).Status);
        }

        Succeed(Put("b", 1000));
    }

    [Fact]
    public void Idempotent_RefusedByAQuota_PassesWithTheSameKeyOnceThereIsSpace()
    {
        byte[] once = Guards.Once("key", Put("a", 9)).ToArray();
        Succeed(Set("a", 9));

        Assert.Equal(("a", 0L, 9L), RefusalOf(once));
        Array.ForEach([Set("a", 10), once, Set("a", 0), once], Succeed);
        Assert.Equal(2, _store.Current.Revision);
    }

    [Fact]
    public void Set_PrefixWithManyKeys_IsMeasuredInSlicesAndOnlyOnce()
    {
        const int Keys = 3200;
        Array.ForEach(
            [.. Enumerable.Range(0, Keys).Select(number => PutCommand.Encode(Bytes.Numbered("a", number), "v"u8))],
            Succeed
        );

        Assert.InRange(SlicesOf(Set("a", 1)), 100, 110);
        Assert.Equal(1, SlicesOf(Set("a", 2)));
        Assert.Equal(
            (8L * Keys, Keys),
            _store.Current.Table<QuotasView>().All.Select(quota => (quota.UsedBytes, (int)quota.UsedKeys)).Single()
        );

        int SlicesOf(byte[] command)
        {
            int slices = 0;
            for (_store.Begin(_store.Current.AppliedIndex + 1, 0, command); !_store.Continue(maxVersions: 1, out _); )
            {
                slices++;
            }

            _store.Publish();
            return Math.Max(1, slices);
        }
    }

    [Fact]
    public void Set_TooManyQuotas_RefusesOnlyNewOnes()
    {
        Array.ForEach([.. Enumerable.Range(0, PrefixQuota.MaxCount).Select(number => Set($"{number:D4}", 1))], Succeed);

        Assert.Equal(KvStatus.TooManyQuotas, new Step(Set("new", 1)).ApplyTo(_store).Status);
        Array.ForEach([Set("0001", 2), Set("0002"), Set("new", 1)], Succeed);
        Assert.Equal(_store.Current.Hash, SnapshotBytes.Reload(_store).Current.Hash);
    }

    [Fact]
    public void Set_NoAdministrator_IsRefused()
    {
        Succeed(CommandGenerators.EnableAuth);

        Assert.Equal(KvStatus.Forbidden, new Step(Guards.As(3, Set("a")).ToArray()).ApplyTo(_store).Status);
    }

    [Fact]
    public void Overwrites_UnderAQuota_AreNeverRefusedAndShareTheHistory()
    {
        using KvStore store = new();
        byte[] put = PutCommand.Encode("t/k"u8, Incompressible.Bytes(8000));
        byte[][] log =
        [
            StoreWriting.Setting("quotaBytes", 1 << 20),
            Set("t/", 10_000),
            PutCommand.Encode("other"u8, "v"u8),
            .. Enumerable.Repeat(put, 100),
        ];

        Assert.All(log, command => Assert.Equal(KvStatus.Done, new Step(command).ApplyTo(store).Status));

        Assert.Equal(8003, store.Current.Table<QuotasView>().All[0].UsedBytes);
        Assert.InRange(store.Current.HistoryBytes, 1, store.Current.Limits.MaxHistoryBytes);
        Assert.True(store.Current.CompactedRevision > 2);
    }

    [Fact]
    public void Snapshot_WithTheFieldsThatOnlyRc1Used_LoadsWithItsHash()
    {
        using KvStore store = new();
        store.State.Quotas.Set(new PrefixQuota("t/"u8.ToArray(), 100, 2) { Reserved = new UInt128(6, 5) });
        new Step(SettingsCommand.Encode([new KvSettingChange(KvSetting.Find(11)!, 1 << 20)])).ApplyTo(store);

        using KvStore loaded = SnapshotBytes.Load(SnapshotBytes.Write(store.Current));

        Assert.Equal(store.Current.Hash, loaded.Current.Hash);
        Assert.Equal(100, Assert.Single(loaded.Current.Table<QuotasView>().All).MaxBytes);
    }

    [Fact]
    public void Result_WithAQuota_HasGoldenBytesAndIsRefusedIfTruncated()
    {
        PrefixQuota quota = new("a/"u8.ToArray(), 1, 2, 3, 4) { Reserved = new UInt128(6, 5) };
        byte[] bytes = Bytes.Of(new KvResult(KvStatus.PrefixQuotaReached, 7, 0, 0, null) { Quota = quota });

        Assert.Equal(
            "01150300"
                + "00000000"
                + "0700000000000000"
                + "0000000000000000"
                + "0000000000000000"
                + "0100000000000000"
                + "0200000000000000"
                + "0300000000000000"
                + "0400000000000000"
                + "0500000000000000"
                + "0600000000000000"
                + "02000000"
                + "612F",
            Convert.ToHexString(bytes)
        );
        Assert.True(KvResult.TryRead(bytes, out KvResult read));
        Assert.Equal(bytes, Bytes.Of(read));
        Assert.All(Enumerable.Range(0, bytes.Length), length =>
            Assert.False(KvResult.TryRead(bytes.AsSpan(0, length), out _))
        );
    }

    [Theory]
    [InlineData("612FC3A9", "a/é")]
    [InlineData("61FFC3A9", "a%FF%C3%A9")]
    [InlineData("000A2225275C", "%00%0A%22%25%27%5C")]
    public void Name_AnyPrefix_IsPrintable(string hex, string name) =>
        Assert.Equal(name, new PrefixQuota(Convert.FromHexString(hex), 1, 1).Name);

    internal static byte[] Set(string prefix, long maxBytes = KvLimits.None, long maxKeys = KvLimits.None) =>
        new SetQuotaCommand(Bytes.Of(prefix), maxBytes, maxKeys).ToBytes();

    internal static void AssertExactUsage(KvView view) =>
        Assert.All(view.Table<QuotasView>().All, quota =>
            Assert.Equal(UsageOf(quota, view), (quota.UsedBytes, quota.UsedKeys))
        );

    private static (long Bytes, long Keys) UsageOf(PrefixQuota quota, KvView view)
    {
        StoredItem[] items =
        [
            .. view.ItemsAt(view.Revision).Where(item => item.Key.Span.StartsWith(quota.Prefix.Span)),
        ];
        return (items.Sum(item => item.Key.Length + item.Value.Length), items.Length);
    }

    private static bool HasOutgrown(PrefixQuota before, KvView after) =>
        UsageOf(before, after) is var (bytes, keys)
        && (bytes > Math.Max(before.MaxBytes, before.UsedBytes) || keys > Math.Max(before.MaxKeys, before.UsedKeys));

    /// <summary>
    /// Judges by the keys alone, so it needs to know no command. A refused write is tried on a copy without quotas.
    /// </summary>
    /// <returns>The number of refusals.</returns>
    private static int CheckLog(Step[] log)
    {
        using KvStore store = new();
        int refusals = 0;
        foreach (Step step in log)
        {
            IReadOnlyList<PrefixQuota> before = store.Current.Table<QuotasView>().All;
            KvResult result = step.ApplyTo(store, sliceVersions: 2);
            AssertExactUsage(store.Current);
            Assert.DoesNotContain(before, quota => HasOutgrown(quota, store.Current));
            if (result.Status == KvStatus.PrefixQuotaReached)
            {
                using KvStore unlimited = SnapshotBytes.Reload(store);
                Assert.All(before, quota =>
                    Assert.Equal((quota.UsedBytes, quota.UsedKeys), UsageOf(quota, unlimited.Current))
                );
                Assert.All(before, quota =>
                    unlimited.State.Quotas.Set(new PrefixQuota(quota.Prefix, KvLimits.None, KvLimits.None))
                );
                bool isApplied =
                    new Step(step.Command).ApplyTo(unlimited).Status is KvStatus.Done or KvStatus.ComparisonFailed;
                Assert.True(
                    !isApplied || HasOutgrown(result.Quota!, unlimited.Current),
                    "a write was refused although it fits"
                );
                refusals++;
            }
        }

        return refusals;
    }

    private static byte[] Transaction(byte[][] operations) => CommandGenerators.EncodeTransaction([], [operations], []);

    private static byte[] Put(string key, int valueBytes) => PutCommand.Encode(Bytes.Of(key), new byte[valueBytes]);

    private void Succeed(byte[] command) => Assert.Equal(KvStatus.Done, new Step(command).ApplyTo(_store).Status);

    private (string Prefix, long UsedBytes, long MaxBytes) RefusalOf(byte[] command)
    {
        long revision = _store.Current.Revision;
        KvResult result = new Step(command).ApplyTo(_store);
        Assert.Equal((KvStatus.PrefixQuotaReached, revision), (result.Status, _store.Current.Revision));
        return (result.Quota!.Name, result.Quota.UsedBytes, result.Quota.MaxBytes);
    }
}
