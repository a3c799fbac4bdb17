using RaftStore.Cluster.Hosting;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Cluster.Tests.Hosting;

/// <summary>The warning before the store is full.</summary>
public sealed class QuotaAlarmTests
{
    [Fact]
    public void Store_FillsAndIsEmptied_IsLoggedOnceEach()
    {
        using LineLogger log = new();
        QuotaAlarm alarm = new(log, ownBytes: 0);
        KvStore store = new();
        Apply(store, StoreWriting.Setting("quotaBytes", 1 << 20));
        Apply(store, StoreWriting.Setting("historyPercent", 90));

        Apply(store, PutCommand.Encode("a"u8, new byte[800 << 10]));
        alarm.Check(store.Current);
        Assert.False(QuotaUsage.Of(store.Current, ownBytes: 0).IsNearlyFull);
        Apply(store, PutCommand.Encode("b"u8, new byte[130 << 10]));
        Assert.True(QuotaUsage.Of(store.Current, ownBytes: 0).IsNearlyFull);
        alarm.Check(store.Current);
        alarm.Check(store.Current);
        Apply(store, DeleteCommand.Encode("a"u8));
        Apply(store, CompactCommand.Encode(store.Current.Revision));
        while (store.CompactionBlocker == CompactionBlocker.Entries)
        {
            Apply(store, []);
        }

        alarm.Check(store.Current);

        Assert.Equal(
            ["nearly full", "has space again"],
            log.Lines.Select(line =>
                line.Contains("nearly full") ? "nearly full"
                : line.Contains("has space again") ? "has space again"
                : line
            )
        );
    }

    [Fact]
    public void History_CompactedToMakeSpace_IsLoggedOnce()
    {
        using LineLogger log = new();
        QuotaAlarm alarm = new(log, ownBytes: 0);
        KvStore store = new();
        Apply(store, StoreWriting.Setting("quotaBytes", 4 << 20));

        for (int i = 0; i < 1500; i++)
        {
            Apply(store, PutCommand.Encode("a"u8, Incompressible.Bytes(1000)));
            alarm.Check(store.Current);
            Assert.Equal(store.Current.CompactedRevision == 0, log.Lines.IsEmpty);
        }

        Assert.Contains("historyPercent", Assert.Single(log.Lines));
    }

    [Fact]
    public void Logins_EndedForLackOfSpace_AreLoggedOnce()
    {
        using LineLogger log = new();
        QuotaAlarm alarm = new(log, ownBytes: 0);
        KvStore store = new();
        Apply(store, StoreWriting.Setting("quotaBytes", 1 << 20));

        for (uint token = 1; token <= 1010; token++)
        {
            Apply(
                store,
                new LoginCommand(new LoginSession(token, Account: 3, SecretRevision: 0, ExpiresMs: 1000), NowMs: 1)
                    .Encode()
                    .Span
            );
            alarm.Check(store.Current);
            Assert.Equal(token <= 1000, log.Lines.IsEmpty);
        }

        Assert.Contains("has 1000 logins", Assert.Single(log.Lines));
    }

    private static void Apply(KvStore store, ReadOnlySpan<byte> command)
    {
        KvResult result = store.Apply(store.Current.AppliedIndex + 1, 0, command);
        store.Publish();
        Assert.Equal(KvStatus.Done, result.Status);
    }
}
