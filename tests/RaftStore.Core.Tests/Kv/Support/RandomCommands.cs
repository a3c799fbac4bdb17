using RaftStore.Kv.Commands;

namespace RaftStore.Kv.Tests.Support;

/// <summary>
/// A random stream of log entries of every kind over few keys, so that keys are often rewritten, deleted and recreated.
/// </summary>
internal sealed class RandomCommands(int seed, int keys = 24)
{
    private readonly Random _random = new(seed);

    /// <summary>One command in this many is a compaction; 0 for none.</summary>
    internal int CompactOneIn { get; init; }

    /// <summary>One command in this many is a transaction; 0 for none.</summary>
    internal int TransactOneIn { get; init; }

    /// <summary>Maximum cluster time between two entries, in milliseconds.</summary>
    internal int MaxPauseMs { get; init; } = 39;

    /// <summary>Cluster time of the last entry.</summary>
    internal long ClusterTimeMs { get; private set; }

    /// <summary>The next entry's command, and its equivalent for the naive store.</summary>
    internal byte[] Next(long revision, out Func<NaiveStore, KvStatus> naive)
    {
        ClusterTimeMs += _random.Next(0, MaxPauseMs + 1);
        if (CompactOneIn > 0 && _random.Next(CompactOneIn) == 0)
        {
            long target = Math.Max(0, revision + 3 - _random.Next(40));
            naive = store => store.Compact(target);
            return CompactCommand.Encode(target);
        }

        if (TransactOneIn > 0 && _random.Next(TransactOneIn) == 0)
        {
            NaiveTransaction transaction = new RandomTransactions(_random, Key, Range).Next(revision);
            naive = store => store.Transact(transaction);
            return transaction.Command.Encode().ToArray();
        }

        byte[] key = Key();
        KvCondition condition = Condition(revision);
        bool wantsPrevious = _random.Next(2) == 0;
        switch (_random.Next(20))
        {
            case 0:
                naive = _ => KvStatus.Done;
                return [];
            case <= 5:
                naive = store => store.Delete(key, condition);
                return DeleteCommand.Encode(key, condition, wantsPrevious);
            case 6:
                KvRange range = Range();
                naive = store => store.DeleteRange(range);
                return DeleteRangeCommand.Encode(range);
            default:
                byte[] value = Bytes.Random(_random, 0, 40);
                naive = store => store.Put(key, value, condition);
                return PutCommand.Encode(key, value, condition, wantsPrevious);
        }
    }

    internal KvRange Range()
    {
        byte[] start = _random.Next(5) == 0 ? [] : Bytes.Numbered("k", _random.Next(keys));
        byte[]? end = _random.Next(5) == 0 ? null : Bytes.Numbered("k", _random.Next(keys));
        return _random.Next(4) == 0
            ? KvRange.Prefix(start.AsMemory(0, Math.Min(start.Length, 6)))
            : Bytes.Range(start, end);
    }

    private byte[] Key() => Bytes.Numbered("k", _random.Next(keys));

    private KvCondition Condition(long revision) =>
        _random.Next(8) switch
        {
            0 => new KvCondition(KvConditionKind.Exists, 0),
            1 => new KvCondition(KvConditionKind.NotExists, 0),
            2 => new KvCondition(KvConditionKind.ModRevisionIs, 0),
            3 => new KvCondition(KvConditionKind.ModRevisionIs, Math.Max(0, revision - _random.Next(20))),
            _ => KvCondition.None,
        };
}
