using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.History;

/// <summary>The proof that lets a watch skip the history that the store has dropped by itself.</summary>
public sealed class DroppedChangeTests
{
    private static readonly KvRange Config = KvRange.Prefix(Bytes.Of("app/config/"));

    private KvStore _store = Bytes.Store(new KvLimits { HistoryAgeMs = 0, MinHistoryRevisions = 3 });

    [Fact]
    public void Proof_OnlyOtherKeysWerePutAndDeleted_Holds()
    {
        Put("app/config/kept");
        Put("app/config/removed");
        long seen = Delete("app/config/removed");
        for (int i = 0; i < 1_000; i++)
        {
            Put($"app/locks/job/{i}");
            Delete($"app/locks/job/{i}");
        }

        // A change that history still has is no obstacle.
        Put("app/config/kept");

        Assert.True(HasNoDroppedChange(Config, seen));
        Assert.True(HasNoDroppedChange(KvRange.Only(Bytes.Of("app/config/kept")), seen));
        Assert.False(HasNoDroppedChange(Config, seen - 1));
        _store = SnapshotBytes.Reload(_store);
        Assert.True(HasNoDroppedChange(Config, seen));
        Assert.False(HasNoDroppedChange(Config, seen - 1));
    }

    [Theory]
    [InlineData("nothing", true)]
    [InlineData("deleted in the history that is left", true)]
    [InlineData("put", false)]
    [InlineData("deleted", false)]
    [InlineData("deleted and put again", false)]
    public void Proof_ForOneKeyBesideDeletedRivals_FollowsThatKey(string change, bool holds)
    {
        const string Election = "/services/billing/production/leader/";
        long seen = Put(Election + "a");
        Put(Election + "c");
        Delete(Election + "c");
        if (change is "deleted" or "deleted and put again")
        {
            Delete(Election + "a");
        }

        if (change is "put" or "deleted and put again")
        {
            Put(Election + "a");
        }

        DropHistory();
        if (change is "deleted in the history that is left")
        {
            Delete(Election + "a");
        }

        Assert.Equal(holds, HasNoDroppedChange(KvRange.Only(Bytes.Of(Election + "a")), seen));
    }

    [Fact]
    public void Proof_AKeyCameAndWent_Fails()
    {
        long seen = Put("app/config/kept");
        Put("app/config/brief");
        Delete("app/config/brief");
        DropHistory();

        Assert.False(HasNoDroppedChange(Config, seen));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Proof_BeforeACompactionOrABump_Fails(bool isBump)
    {
        long seen = Put("app/config/kept");
        Put("other");
        long compacted = Put("other");
        _store.ApplyNext(isBump ? new BumpRevisionCommand(1).ToBytes() : CompactCommand.Encode(compacted));
        DropHistory();

        Assert.False(HasNoDroppedChange(Config, seen));
        Assert.True(HasNoDroppedChange(Config, compacted));
        Assert.False(HasNoDroppedChange(KvRange.Only(Bytes.Of("app/config/kept")), seen));
        Assert.True(HasNoDroppedChange(KvRange.Only(Bytes.Of("app/config/kept")), compacted));
    }

    [Fact]
    public void Proof_RandomChangesAndRestarts_NeverHidesAChange()
    {
        string[] prefixes = ["", "a", "a/", "a/b", "a/b/long-name-of-a-directory/with-another/", "b", "b/", "c/c/c/c/"];
        Random random = new(1);
        List<(byte[] Key, long Revision)> changes = [];
        int proofs = 0;
        for (int step = 0; step < 20_000; step++)
        {
            // Most prefixes are quiet for a while.
            string busy = prefixes[(step / 200 + random.Next(2)) % prefixes.Length];
            string key = busy + random.Next(300);
            long before = _store.Current.Revision;
            long revision = random.Next(4) == 0 ? Delete(key) : Put(key);
            if (revision > before)
            {
                changes.Add((Bytes.Of(key), revision));
            }

            if (random.Next(500) == 0)
            {
                _store = SnapshotBytes.Reload(_store);
            }

            byte[] start = Bytes.Of(prefixes[random.Next(prefixes.Length)]);
            KvRange range = random.Next(3) switch
            {
                0 => KvRange.Prefix(start),
                1 => KvRange.Only((byte[])[.. start, .. Bytes.Of($"{random.Next(300)}")]),
                _ => KvRange.Between(start, Bytes.Of(prefixes[random.Next(prefixes.Length)] + "5")),
            };
            long first = _store.Current.FirstChange;
            long after = Math.Max(0, first - 1 - random.Next(500));
            if (HasNoDroppedChange(range, after))
            {
                proofs++;
                Assert.DoesNotContain(changes.TakeLast(600), change =>
                    change.Revision > after && change.Revision < first && range.Contains(change.Key)
                );
            }
        }

        Assert.InRange(proofs, 4_000, 16_000);
    }

    private long Put(string key) => Apply(PutCommand.Encode(Bytes.Of(key), "v"u8));

    private long Delete(string key) => Apply(DeleteCommand.Encode(Bytes.Of(key)));

    private long Apply(byte[] command)
    {
        _store.ApplyNext(command);
        _store.Reclaim(maxVersions: 100, isMemoryShort: false);
        return _store.Current.Revision;
    }

    private void DropHistory()
    {
        for (int i = 0; i < 10; i++)
        {
            Put("other");
        }
    }

    private bool HasNoDroppedChange(KvRange range, long after)
    {
        using KvReader reader = _store.OpenReader()!;
        Assert.True(after < reader.View.FirstChange);
        return reader.HasNoDroppedChange(range, after);
    }
}
