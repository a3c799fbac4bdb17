using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>An entry that is applied in pieces.</summary>
public sealed class KvStorePiecesTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(64)]
    public void Entries_AppliedInPieces_GiveSameState(int versionsAtOnce)
    {
        KvLimits limits = new() { HistoryAgeMs = 300, MinHistoryRevisions = 5 };
        KvStore whole = new(new KvState(limits));
        KvStore pieces = new(new KvState(limits));
        RandomCommands commands = new(seed: 21) { CompactOneIn = 20, TransactOneIn = 4 };
        int inSeveral = 0;
        for (int index = 1; index <= 1_000; index++)
        {
            byte[] command = commands.Next(whole.Current.Revision, out _);
            KvResult expected = whole.Apply(index, commands.ClusterTimeMs, command);

            pieces.Begin(index, commands.ClusterTimeMs, command);
            KvResult result;
            int calls = 1;
            while (!pieces.Continue(versionsAtOnce, out result))
            {
                calls++;
            }

            inSeveral += calls > 1 ? 1 : 0;
            Assert.Equal(
                (expected.Status, expected.Revision, expected.Version, expected.Deleted),
                (result.Status, result.Revision, result.Version, result.Deleted)
            );
            whole.Publish();
            pieces.Publish();
            Assert.Equal(whole.Current.Hash, pieces.Current.Hash);
        }

        Assert.Equal(whole.Steps, pieces.Steps);
        Assert.Equal(versionsAtOnce < 64, inSeveral > 0);
    }

    [Fact]
    public void RangeDelete_ThousandsOfKeys_RespectsLimitPerCall()
    {
        KvStore store = new();
        for (int index = 1; index <= 5_000; index++)
        {
            store.Apply(index, 0, PutCommand.Encode(Encoding.ASCII.GetBytes($"key{index:D5}"), "v"u8));
        }

        store.Publish();
        store.Begin(5_001, 0, DeleteRangeCommand.Encode(KvRange.Prefix("key"u8.ToArray())));
        KvResult result;
        int calls = 0;
        for (long before = store.Steps; !store.Continue(100, out result); before = store.Steps)
        {
            calls++;
            Assert.Equal(100, store.Steps - before);
            Assert.Throws<KvInvariantException>(store.Publish);
        }

        Assert.Equal(5_000, result.Deleted);
        Assert.InRange(calls, 49, 51);
        Assert.Equal(5_000, store.Current.KeyCount);
        store.Publish();
        Assert.Equal(0, store.Current.KeyCount);
    }

    [Fact]
    public void Entry_PreviousNotFinished_IsRefused()
    {
        KvStore store = new();
        store.Begin(1, 0, PutCommand.Encode("a"u8, "v"u8));

        Assert.Throws<KvInvariantException>(() => store.Begin(2, 0, PutCommand.Encode("b"u8, "v"u8)));
        Assert.True(store.Continue(1, out _));
        Assert.Throws<KvInvariantException>(() => store.Continue(1, out _));
    }
}
