using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>The cluster's settings: an entry changes them, and they apply to the entries after it.</summary>
public sealed class KvStoreSettingsTests
{
    private readonly KvStore _store = new();

    [Fact]
    public void ChangeSettings_Some_CreatesNoRevision()
    {
        Apply(PutCommand.Encode("a"u8, "1"u8));
        string before = _store.Current.Hash;
        KvView untouched = _store.Current;

        KvResult result = Change(("keyBytesMax", 3), ("historyAge", 60_000));

        Assert.Equal(new KvResult(KvStatus.Done, 2, 0, 0, null), result);
        Assert.Equal(KvLimits.Default with { MaxKeyBytes = 3, HistoryAgeMs = 60_000 }, _store.Current.Limits);
        Assert.Equal(KvLimits.Default, untouched.Limits);
        Assert.Equal(before, untouched.Hash);
        Assert.Equal(KvStatus.TooLarge, Apply(PutCommand.Encode("abcd"u8, "1"u8)).Status);
        Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("abc"u8, "1"u8)).Status);
    }

    [Fact]
    public void Hash_OneSettingDiffers_Differs()
    {
        HashSet<string> hashes = [];
        foreach (KvSetting setting in KvSetting.All)
        {
            KvStore store = new();
            long value = setting.ValueIn(new KvLimits()) == setting.Min ? setting.Max : setting.Min;
            store.Apply(1, 0, SettingsCommand.Encode([new KvSettingChange(setting, value)]));
            store.Publish();
            Assert.Equal(value, setting.ValueIn(store.Current.Limits));
            Assert.True(hashes.Add(store.Current.Hash), setting.Name);
        }

        KvStore untouched = new();
        untouched.Apply(1, 0, []);
        untouched.Publish();
        Assert.True(hashes.Add(untouched.Current.Hash));
    }

    [Fact]
    public void Snapshot_ChangedSettings_IncludesThem()
    {
        Change([.. KvSetting.All.Select(setting => (setting.Name, setting.Min))]);
        KvView loaded = SnapshotBytes.Reload(_store).Current;

        Assert.All(KvSetting.All, setting => Assert.Equal(setting.Min, setting.ValueIn(loaded.Limits)));
        Assert.Equal(_store.Current.Hash, loaded.Hash);
    }

    [Fact]
    public void Quota_LoweredBelowUsage_RefusesPuts()
    {
        byte[] half = new byte[600_000];
        Apply(PutCommand.Encode("a"u8, half));
        Apply(PutCommand.Encode("b"u8, half));
        Change(("quotaBytes", 1 << 20));

        Assert.Equal(KvStatus.QuotaReached, Apply(PutCommand.Encode("c"u8, "x"u8)).Status);
        Assert.Equal(1, Apply(DeleteCommand.Encode("a"u8)).Deleted);
        Change(("quotaBytes", 2 << 20));
        Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("c"u8, "x"u8)).Status);
    }

    [Fact]
    public void History_SettingsLowered_IsDroppedInSlices()
    {
        for (int i = 0; i < 200; i++)
        {
            Apply(PutCommand.Encode("a"u8, "x"u8));
        }

        Assert.Equal(0, _store.Current.CompactedRevision);
        Change(("historyRevisionsMin", 0), ("historyPercent", 0));
        long atFirst = _store.Current.CompactedRevision;
        Assert.InRange(atFirst, 1, 20);
        for (int i = 0; i < 500 && _store.Current.CompactedRevision < 200; i++)
        {
            Apply([]);
        }

        Assert.Equal(200, _store.Current.CompactedRevision);
    }

    private KvResult Change(params (string Name, long Value)[] changes) =>
        Apply(
            SettingsCommand.Encode([
                .. changes.Select(change => new KvSettingChange(KvSetting.Find(change.Name)!, change.Value)),
            ])
        );

    private KvResult Apply(byte[] command) => _store.ApplyNext(command);
}
