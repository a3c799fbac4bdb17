using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Index;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Versions;

namespace RaftStore.Kv.Transactions;

/// <summary>What a transaction would write, delete and return. Everything is checked against the limits before anything changes.</summary>
/// <param name="rules">The rules in force.</param>
/// <param name="limits">The limits in force.</param>
/// <param name="readable">The revisions that can be read.</param>
/// <param name="leases">All leases; null for a transaction that only reads.</param>
/// <param name="account">Who asks for it; 0 for nobody.</param>
internal sealed class TransactionCost(RulesVersion rules, KvLimits limits, RevisionLimits readable, LeaseTable? leases = null, long account = 0)
{
    /// <summary>The keys to put so far, each with the size of its item in a result.</summary>
    private readonly List<(byte[] Key, long ResultBytes)> _puts = [];

    /// <summary>The keys to delete so far.</summary>
    private readonly List<KeyRange> _deletes = [];

    /// <summary>The lease of each key that gets another one.</summary>
    private readonly List<long> _leased = [];

    /// <summary>Keys of ranges to compare, to delete and to return. Operations on one key are few, because a transaction has few operations.</summary>
    private long _rangeKeys;
    private long _resultBytes;

    /// <summary>Bytes of the keys and values to write.</summary>
    internal long PutBytes { get; private set; }

    /// <summary>How many leases the puts add.</summary>
    internal int MoreLeases { get; private set; }

    /// <summary>Counts the keys that the comparisons look at.</summary>
    /// <returns>Why the transaction must be refused, or <see cref="KvStatus.Done"/>.</returns>
    internal KvStatus AddComparisons(TransactionPlan plan, TreeRoot root)
    {
        foreach (KvCompare compare in plan.Compares)
        {
            _rangeKeys += compare.Range is { } range ? root.CountLive(range) : 0;
        }

        foreach (PlannedOperation operation in plan.Success.Concat(plan.Failure))
        {
            if (operation.Nested is { } nested)
            {
                AddComparisons(nested, root);
            }
        }

        return _rangeKeys > limits.RangeKeysMax ? KvStatus.RangeTooLarge : KvStatus.Done;
    }

    /// <summary>Adds a branch.</summary>
    /// <returns>Why the transaction must be refused, or <see cref="KvStatus.Done"/>.</returns>
    internal KvStatus Add(ChosenBranch branch, TreeRoot root)
    {
        _resultBytes += BytesOf(branch.Seen);
        foreach ((ReadOnlyMemory<byte> command, ChosenBranch? nested) in branch.Operations)
        {
            KvStatus status = nested is not null ? Add(nested, root) : Add(command.Span, root);
            if (status != KvStatus.Done)
            {
                return status;
            }
        }

        return _rangeKeys > limits.RangeKeysMax || _resultBytes > KvCommand.ResultBytesMax ? KvStatus.RangeTooLarge : KvStatus.Done;
    }

    /// <summary>Several puts may share a lease, which must have room for all their keys.</summary>
    private KvStatus AddLease(in PutCommand put, VersionedKey was)
    {
        KvStatus status = put.Check(leases!, was);
        MoreLeases += put.Lease.More(leases!, account, was);
        if (status != KvStatus.Done || !put.Lease.IsMove(was))
        {
            return status;
        }

        long id = put.Lease.Number;
        _leased.Add(id);
        return leases!.Find(id)!.KeySet.Count + _leased.Count(other => other == id) > KvLease.KeysMax ? KvStatus.LeaseFull : KvStatus.Done;
    }

    private static long BytesOf(KeyVersion? version) => version is null ? 0 : KvResult.ItemBytes + version.StoredBytes;

    private KvStatus Add(ReadOnlySpan<byte> command, TreeRoot root)
    {
        if (CommandLayout.TryRead(command, out PutCommand put))
        {
            VersionedKey was = root.Find(put.Key);
            PutBytes += put.StoredBytes(was);
            _puts.Add((put.Key.ToArray(), KvResult.ItemBytes + put.Key.Length + put.ValueFor(was).Length));
            _resultBytes += put.WantsPrevious ? BytesOf(was.Live) : 0;
            return put.Key.Length > limits.KeyBytesMax || put.Value.Length > limits.ValueBytesMax ? KvStatus.TooLarge : AddLease(put, was);
        }

        if (CommandLayout.TryRead(command, out DeleteCommand delete))
        {
            _deletes.Add(KeyRange.Only(delete.Key.ToArray()));
            _resultBytes += delete.WantsPrevious ? BytesOf(root.Find(delete.Key).Live) : 0;
        }
        else if (CommandLayout.TryRead(command, out DeleteRangeCommand deleteRange))
        {
            _deletes.Add(deleteRange.Range);
            _rangeKeys += root.CountLive(deleteRange.Range);
            _resultBytes += deleteRange.WantsPrevious ? root.CountResultBytes(deleteRange.Range, KvCommand.RangeKeysMax, KvCommand.ResultBytesMax) : 0;
        }
        else if (CommandLayout.TryRead(command, out ReadRangeCommand read))
        {
            return AddRead(read.Query, root);
        }

        return KvStatus.Done;
    }

    private KvStatus AddRead(in RangeQuery query, TreeRoot root)
    {
        if (query.Revision != 0 && !readable.Allow(query.Revision))
        {
            return query.Revision > readable.Max ? KvStatus.FutureRevision : KvStatus.AlreadyCompacted;
        }

        // A read of the latest revision also sees what the transaction itself has put.
        KeyRange range = query.Range;
        List<(byte[] Key, long ResultBytes)> seen = query.Revision == 0 && !query.CountOnly ? _puts.FindAll(put => range.Contains(put.Key)) : [];
        _resultBytes += seen.Sum(put => put.ResultBytes);
        long limit = query.CountOnly ? 0 : query.Limit == 0 ? long.MaxValue : query.Limit;

        // A read that is not simple looks at every key of its range.
        _rangeKeys += query.IsSimple
            ? Math.Min(limit, root.CountLive(range) + seen.Count)
            : seen.Count + root.VersionsIn(range, query.Revision == 0 ? long.MaxValue : query.Revision).Take(limits.RangeKeysMax + 1).Count();
        if (_rangeKeys > limits.RangeKeysMax)
        {
            // The end of the branch refuses it.
            return KvStatus.Done;
        }

        // Other keys move up into the limit in place of those that the transaction has changed. Rules version 1 overlooks that.
        KeyUnion? changed = rules >= RulesVersion.V2 && query.Revision == 0 ? new([.. _deletes, .. seen.Select(put => KeyRange.Only(put.Key))]) : null;
        _resultBytes += rules < RulesVersion.V2 && query.IsSimple
            ? root.CountResultBytes(range, limit, KvCommand.ResultBytesMax)
            : root.Answer(query, except: changed).Items.Sum(item => (long)KvResult.ItemBytes + item.Key.Length + item.Value.Length);
        return KvStatus.Done;
    }
}
