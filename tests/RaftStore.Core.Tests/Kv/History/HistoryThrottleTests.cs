using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Kv.Tests.Tables;

namespace RaftStore.Kv.Tests.History;

/// <summary>A prefix with a quota cannot push out the history of other keys (ADR 51).</summary>
public sealed class HistoryThrottleTests : IDisposable
{
    private readonly KvStore _store = new();

    public HistoryThrottleTests()
    {
        Apply(SettingsCommand.Encode([new KvSettingChange(KvSetting.Find("quotaBytes")!, 1 << 20)]));
        Apply(QuotaTests.Set("t/", 500_000));
        Apply(QuotaTests.Set("t/ada/", 10_000));
        Apply(QuotaTests.Set("t/bob/", 10_000));
        Apply(Put("t/bob/k", 10));
        Apply(Put("t/ada/k", 7000));
    }

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("overwrite")]
    [InlineData("keep the value")]
    [InlineData("put and delete")]
    [InlineData("transaction")]
    [InlineData("revert")]
    public void Flood_ForFiveMinutes_NeitherDropsHistoryNorSlowsANeighbour(string way)
    {
        byte[] delete = DeleteCommand.Encode("t/ada/k"u8);
        byte[][] commands = way switch
        {
            "overwrite" => [Put("t/ada/k")],
            "keep the value" => [new PutCommand("t/ada/k"u8, default) { KeepsValue = true }.ToBytes()],
            "put and delete" => [Put("t/ada/k"), delete],
            "transaction" => [CommandGenerators.EncodeTransaction([], [[Put("t/ada/k"), delete]], [])],
            _ => [delete, new RevertCommand(Bytes.Of("t/ada/"), _store.Current.Revision).ToBytes()],
        };
        List<KvStatus> outcomes = [];

        for (int second = 0; second < 300; second++)
        {
            outcomes.AddRange(commands.Select(command => Apply(command)));
            Assert.Equal(KvStatus.Done, Apply(Put("t/bob/k", 10), elapsedMs: 1000));
        }

        Assert.Contains(KvStatus.PrefixThrottled, outcomes);
        Assert.Equal(0, _store.Current.CompactedRevision);
    }

    [Fact]
    public void Put_AtAModestRateForHours_IsNeverRefused()
    {
        Assert.All(Enumerable.Range(0, 500), _ => Assert.Equal(KvStatus.Done, Apply(Put("t/ada/k"), elapsedMs: 20_000)));

        Assert.NotEqual(0, _store.Current.CompactedRevision);
    }

    [Fact]
    public void Delete_OfMoreThanHistorysShare_KeepsTheHistoryAndNamesTheWait()
    {
        Apply(QuotaTests.Set("t/ada/", 60_000));
        Fill("t/ada/", keys: 4400, valueBytes: 0);

        Apply(DeleteRangeCommand.Encode(KeyRange.Prefix(Bytes.Of("t/ada/"))));
        Assert.Equal(KvStatus.Done, Apply(Put("t/bob/k", 10), elapsedMs: 300_000));

        Assert.Equal(0, _store.Current.CompactedRevision);
        Assert.True(_store.Current.HistoryBytes > _store.Current.Limits.MaxHistoryBytes);
        long waitSeconds = new Step(Put("t/ada/k"), ElapsedMs: 1000).ApplyTo(_store).Version;
        Assert.Equal(KvStatus.PrefixThrottled, Apply(Put("t/ada/k"), elapsedMs: (waitSeconds - 2) * 1000));
        Assert.Equal(KvStatus.Done, Apply(Put("t/ada/k"), elapsedMs: 2000));
    }

    [Fact]
    public void Replace_AllOfATenantsData_IsSlowedOnlyTheSecondTime()
    {
        byte[] deleteAll = DeleteRangeCommand.Encode(KeyRange.Prefix(Bytes.Of("big/")));
        Apply(QuotaTests.Set("big/", 30_000));
        Fill("big/", keys: 2000, valueBytes: 5);

        Apply(deleteAll);
        Fill("big/", keys: 2000, valueBytes: 5);
        Apply(deleteAll);

        Assert.Equal(KvStatus.PrefixThrottled, Apply(Put("big/k")));
        Assert.Equal(0, _store.Current.CompactedRevision);
    }

    [Fact]
    public void Flood_OfTenantsWhoseQuotasExceedTheStore_DropsNoHistory()
    {
        foreach (string prefix in new[] { "a/", "b/", "c/" })
        {
            Apply(QuotaTests.Set(prefix, 1 << 30));
            Fill(prefix, keys: 15, valueBytes: 10_000);
            Assert.Contains(KvStatus.PrefixThrottled, Enumerable.Range(0, 200).Select(_ => Apply(Put(prefix))));
        }

        Assert.Equal(KvStatus.Done, Apply(Put("t/bob/k", 10)));
        Assert.Equal(0, _store.Current.CompactedRevision);
    }

    [Fact]
    public void Flood_OfOneKeyUnderALargeQuota_IsSlowedAsSoonAsUnderASmallOne()
    {
        Apply(QuotaTests.Set("t/ada/", 1 << 30));

        Assert.Contains(KvStatus.PrefixThrottled, Enumerable.Range(0, 12).Select(_ => Apply(Put("t/ada/k"))));
    }

    [Fact]
    public void Flood_InAClusterWithoutHistory_IsNeitherSlowedNorKept()
    {
        Apply(SettingsCommand.Encode([new KvSettingChange(KvSetting.Find("historyPercent")!, 0)]));

        Assert.All(Enumerable.Range(0, 50), _ => Assert.Equal(KvStatus.Done, Apply(Put("t/ada/k"))));

        Assert.Equal(0, _store.Current.HistoryBytes);
    }

    [Fact]
    public void Throttled_AfterAWaitOrACompaction_WritesAgain()
    {
        Flood();
        Assert.Equal(KvStatus.Done, Apply(Put("t/ada/k"), elapsedMs: 20_000));

        Flood();
        Assert.Equal(KvStatus.Done, Apply(DeleteCommand.Encode("t/ada/k"u8)));
        Apply(CompactCommand.Encode(_store.Current.Revision), elapsedMs: 10);
        Assert.Equal(KvStatus.Done, Apply(Put("t/ada/k")));
    }

    [Fact]
    public void Throttled_OnANodeRestoredFromASnapshot_HasTheSameOutcomes()
    {
        Flood();
        using KvStore restored = SnapshotBytes.Reload(_store);
        Step put = new(Put("t/ada/k"), ElapsedMs: 700);

        Assert.All(Enumerable.Range(0, 100), _ => Assert.Equal(put.ApplyTo(_store).Status, put.ApplyTo(restored, sliceVersions: 1).Status));

        Assert.Equal(_store.Current.Hash, restored.Current.Hash);
    }

    private static byte[] Put(string key, int valueBytes = 8000) => PutCommand.Encode(Bytes.Of(key), new byte[valueBytes]);

    private KvStatus Apply(byte[] command, long elapsedMs = 0) => new Step(command, elapsedMs).ApplyTo(_store).Status;

    private void Fill(string prefix, int keys, int valueBytes) =>
        Assert.All(Enumerable.Range(0, keys), key => Assert.Equal(KvStatus.Done, Apply(Put(prefix + key, valueBytes))));

    private void Flood() => Assert.Contains(KvStatus.PrefixThrottled, Enumerable.Range(0, 20).Select(_ => Apply(Put("t/ada/k"))));
}
