using RaftStore.Kv.Commands;

namespace RaftStore.Kv.Tests.Support;

/// <summary>A transaction with its equivalent for the naive store.</summary>
/// <param name="Command">The transaction for the real store.</param>
/// <param name="Compares">What must hold for the first list of operations.</param>
internal sealed record NaiveTransaction(
    KvTransaction Command,
    IReadOnlyList<Func<NaiveStore, bool>> Compares,
    IReadOnlyList<NaiveOperation> Success,
    IReadOnlyList<NaiveOperation> Failure
);

/// <summary>One operation of a <see cref="NaiveTransaction"/>.</summary>
/// <param name="PutBytes">Bytes of the key and the value that it puts.</param>
/// <param name="Do">Carries it out; null for a nested transaction.</param>
/// <param name="Nested">The nested transaction, if it is one.</param>
/// <param name="PutKey">The key that it puts, if it is a put.</param>
internal sealed record NaiveOperation(
    int PutBytes,
    Action<NaiveStore>? Do,
    NaiveTransaction? Nested = null,
    byte[]? PutKey = null
);

/// <summary>
/// Makes random transactions: comparisons of every kind that hold about half of the time, and operations that often
/// meet at the same keys.
/// </summary>
internal sealed class RandomTransactions(Random random, Func<byte[]> nextKey, Func<KvRange> nextRange)
{
    /// <summary>Makes a transaction that keeps the rules.</summary>
    /// <param name="revision">The store's revision, to compare with ones near it.</param>
    internal NaiveTransaction Next(long revision)
    {
        while (true)
        {
            NaiveTransaction made = Make(revision, depthLeft: 2);
            if (made.Command.Check() is null)
            {
                return made;
            }
        }
    }

    private NaiveTransaction Make(long revision, int depthLeft)
    {
        List<KvCompare> compares = [];
        List<Func<NaiveStore, bool>> naive = [];
        for (int i = random.Next(3); i > 0; i--)
        {
            KvCompare compare = NextCompare(revision);
            compares.Add(compare);
            naive.Add(store => Holds(compare, store));
        }

        KvOperations success = new();
        KvOperations failure = new();
        List<NaiveOperation> ifHolds = Fill(success, revision, depthLeft);
        List<NaiveOperation> ifNot = Fill(failure, revision, depthLeft);
        return new NaiveTransaction(new KvTransaction(compares, success, failure), naive, ifHolds, ifNot);
    }

    private List<NaiveOperation> Fill(KvOperations operations, long revision, int depthLeft)
    {
        List<NaiveOperation> naive = [];
        for (int i = random.Next(5); i > 0; i--)
        {
            byte[] key = nextKey();
            KvRange range = nextRange();
            switch (random.Next(8))
            {
                case 0:
                    operations.Delete(new DeleteCommand(key));
                    naive.Add(new NaiveOperation(0, store => store.Delete(key, KvCondition.None)));
                    break;
                case 1:
                    operations.Delete(new DeleteRangeCommand(range));
                    naive.Add(new NaiveOperation(0, store => store.DeleteRange(range)));
                    break;
                case 2:
                    int limit = random.Next(10);
                    operations.Read(new RangeQuery(range) { Limit = limit, CountOnly = limit == 0 });
                    naive.Add(new NaiveOperation(0, store => store.Read(range, limit)));
                    break;
                case 3 when depthLeft > 0:
                    NaiveTransaction nested = Make(revision, depthLeft - 1);
                    operations.Transact(nested.Command);
                    naive.Add(new NaiveOperation(0, Do: null, nested));
                    break;
                default:
                    byte[] value = Bytes.Random(random, 0, 40);
                    operations.Put(new PutCommand(key, value));
                    naive.Add(
                        new NaiveOperation(
                            key.Length + value.Length,
                            store => store.Put(key, value, KvCondition.None),
                            PutKey: key
                        )
                    );
                    break;
            }
        }

        return naive;
    }

    private KvCompare NextCompare(long revision)
    {
        KvCompareTarget target = (KvCompareTarget)random.Next(6);
        KvCompareOperator how = (KvCompareOperator)random.Next(4);
        long number = target is KvCompareTarget.CreateRevision or KvCompareTarget.ModRevision
            ? Math.Max(0, revision - random.Next(40))
            : random.Next(3);
        byte[] value = target == KvCompareTarget.Value ? Bytes.Random(random, 0, 2) : [];
        KvRange? range = random.Next(4) == 0 ? nextRange() : null;
        return new KvCompare(range?.Start ?? nextKey(), range, target, how, number, value);
    }

    private static bool Holds(KvCompare compare, NaiveStore store)
    {
        if (compare.Range is not { } range)
        {
            return Holds(compare, store.LiveAt(compare.Key.ToArray(), store.Revision));
        }

        List<NaiveVersion> found = store.List(range, store.Revision);
        return found.Count == 0 ? Holds(compare, live: null) : found.TrueForAll(version => Holds(compare, version));
    }

    private static bool Holds(KvCompare compare, NaiveVersion? live)
    {
        if (compare.Target == KvCompareTarget.Value && live is null)
        {
            return false;
        }

        int order = compare.Target switch
        {
            KvCompareTarget.Version => (live?.Version ?? 0).CompareTo(compare.Number),
            KvCompareTarget.CreateRevision => (live?.CreateRevision ?? 0).CompareTo(compare.Number),
            KvCompareTarget.ModRevision => (live?.ModRevision ?? 0).CompareTo(compare.Number),
            KvCompareTarget.Lease => 0L.CompareTo(compare.Number),
            KvCompareTarget.Exists => (live is null ? 0L : 1L).CompareTo(compare.Number),
            _ => Bytes.Order.Compare(live!.Value, compare.Value.ToArray()),
        };
        return compare.Operator switch
        {
            KvCompareOperator.Equal => order == 0,
            KvCompareOperator.NotEqual => order != 0,
            KvCompareOperator.Less => order < 0,
            _ => order > 0,
        };
    }
}
