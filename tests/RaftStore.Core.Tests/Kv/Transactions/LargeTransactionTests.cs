using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Transactions;

/// <summary>What rules version 20 adds to transactions: their size, and the comparison with a past revision.</summary>
public sealed class LargeTransactionTests
{
    private readonly KvStore _store = new();

    [Fact]
    public void Transaction_WithFullLists_IsOneRevision()
    {
        byte[][] keys = [.. Enumerable.Range(0, KvTransaction.MaxOperations).Select(i => Bytes.Numbered("k", i))];
        KvOperations puts = new();
        KvOperations deletes = new();
        foreach (byte[] key in keys)
        {
            puts.Put(new PutCommand(key, "1"u8));
            deletes.Delete(new DeleteRangeCommand(Bytes.Range("k", "l")));
        }

        KvTransaction transaction = new(
            [.. keys.Select(key => KvCompare.Of(key, KvCompareTarget.Exists, KvCompareOperator.Equal, 0))],
            puts,
            deletes
        );

        Assert.Null(transaction.Check());
        Assert.Equal(KvStatus.Done, _store.ApplyNext(transaction.ToBytes()).Status);
        Assert.Equal(KvStatus.ComparisonFailed, _store.ApplyNext(transaction.ToBytes()).Status);
        Assert.Equal(keys.Length, _store.Current.ItemsAt(2).Count);
        Assert.Empty(_store.Current.ItemsAt(3));
    }

    [Fact]
    public void Transaction_WithThousandsOfTtls_LeavesLaterEntriesTheirLeaseIds()
    {
        KvOperations puts = new();
        for (int i = 0; i < KvTransaction.MaxOperations; i++)
        {
            puts.Put(new PutCommand(Bytes.Numbered("k", i), "1"u8, lease: LeaseBinding.WithTtl(1000)));
        }

        _store.ApplyNext(puts.ToTransaction().ToBytes());
        KvResult next = _store.ApplyNext(new GrantLeaseCommand(0, 1000).Encode().ToArray());

        Assert.Equal(KvTransaction.MaxOperations, _store.Current.ItemsAt(2).DistinctBy(item => item.Lease).Count());
        Assert.Equal(_store.Current.AppliedIndex * GrantLeaseCommand.IdsPerEntry, next.Lease!.Value.Id);
    }

    [Fact]
    public void Check_RandomNesting_FindsAConflictExactlyIfOnePathHasOne()
    {
        Random random = new(110);
        int conflicts = 0;
        for (int round = 0; round < 3000; round++)
        {
            (KvTransaction transaction, List<Change[]> paths) = Draw(random, depthLeft: 2);
            bool hasConflict = paths.Exists(path =>
                path.Any(put => put.IsPut && path.Count(other => other.From <= put.From && put.From < other.To) > 1)
            );

            Assert.Equal(hasConflict, transaction.Check() is not null);
            conflicts += hasConflict ? 1 : 0;
        }

        Assert.InRange(conflicts, 300, 2700);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("+a +c", true)]
    [InlineData("+b/new", false)]
    [InlineData("+b/old", false)]
    [InlineData("-b/old", false)]
    [InlineData("+b/new -b/new", false)]
    [InlineData("+a compact", false)]
    [InlineData("compact +a", true)]
    public void UnchangedSince_AfterChanges_HoldsOnlyIfTheHistoryShowsNoneInTheRange(string steps, bool holds)
    {
        long since = _store.ApplyNext(PutCommand.Encode("b/old"u8, "1"u8).ToArray()).Revision;
        foreach (string step in steps.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            ReadOnlyMemory<byte> command = step[0] switch
            {
                '+' => PutCommand.Encode(Bytes.Of(step[1..]), "1"u8),
                '-' => new DeleteCommand(Bytes.Of(step[1..])).Encode(),
                _ => CompactCommand.Encode(_store.Current.Revision),
            };
            _store.ApplyNext(command.ToArray());
        }

        Assert.Equal(holds, _store.ApplyNext(Guarded(since).ToBytes()).Status == KvStatus.Done);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(2)]
    [InlineData(long.MaxValue)]
    public void UnchangedSince_RevisionThatTheStoreNeverHad_Fails(long since) =>
        Assert.Equal(KvStatus.ComparisonFailed, _store.ApplyNext(Guarded(since).ToBytes()).Status);

    [Fact]
    public void UnchangedSince_TooOftenOrNested_IsRefused()
    {
        KvOperations nested = new();
        nested.Transact(Guarded(1));

        Assert.Null(Guarded(1, comparisons: 32).Check());
        Assert.Contains("32 comparisons unchangedSince", Guarded(1, comparisons: 33).Check());
        Assert.Contains("a nested one none", nested.ToTransaction().Check());
    }

    [Theory]
    [InlineData(128, 0, false)]
    [InlineData(129, 0, true)]
    [InlineData(1, 1, true)]
    public void NeedsV20_BeyondWhatVersion19Decodes_IsTrue(int operations, int comparisons, bool needsV20) =>
        Assert.Equal(needsV20, Guarded(1, comparisons, operations).NeedsV20);

    private static KvTransaction Guarded(long since, int comparisons = 1, int operations = 1)
    {
        KvRange range = KvRange.Prefix(Bytes.Of("b/"));
        KvCompare guard = new(
            range.Start,
            range,
            KvCompareTarget.UnchangedSince,
            KvCompareOperator.Equal,
            since,
            default
        );
        KvOperations puts = new();
        for (int i = 0; i < operations; i++)
        {
            puts.Put(new PutCommand(Bytes.Numbered("z", i), "1"u8));
        }

        return new KvTransaction([.. Enumerable.Repeat(guard, comparisons)], puts, new KvOperations());
    }

    /// <returns>A transaction, and the changes on each path that it can take.</returns>
    private static (KvTransaction Transaction, List<Change[]> Paths) Draw(Random random, int depthLeft)
    {
        KvOperations[] branches = [new(), new()];
        List<Change[]> all = [];
        foreach (KvOperations branch in branches)
        {
            List<Change[]> paths =
            [
                [],
            ];
            for (int i = random.Next(4); i > 0; i--)
            {
                byte key = (byte)random.Next(1, 12);
                List<Change[]> next =
                [
                    [new Change(IsPut: true, key, key + 1)],
                ];
                switch (random.Next(4))
                {
                    case 0 when depthLeft > 0:
                        (KvTransaction nested, next) = Draw(random, depthLeft - 1);
                        branch.Transact(nested);
                        break;
                    case 1:
                        branch.Delete(
                            new DeleteRangeCommand(KvRange.Between(new[] { key }, new[] { (byte)(key + 2) }))
                        );
                        next =
                        [
                            [new Change(IsPut: false, key, key + 2)],
                        ];
                        break;
                    default:
                        branch.Put(new PutCommand([key], "1"u8));
                        break;
                }

                paths = [.. paths.SelectMany(path => next.Select(rest => path.Concat(rest).ToArray()))];
            }

            all.AddRange(paths);
        }

        return (new KvTransaction([], branches[0], branches[1]), all);
    }

    private sealed record Change(bool IsPut, int From, int To);
}
