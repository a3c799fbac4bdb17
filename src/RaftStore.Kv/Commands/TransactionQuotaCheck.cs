using System.Collections;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Checks a transaction's net effect against the prefix quotas, before anything changes. The order of operations
/// matters only if several change the same key.
/// </summary>
internal sealed class TransactionQuotaCheck(KvState state, CostMeter cost)
{
    private static readonly Comparer<KeySizeChange> ByKey = Comparer<KeySizeChange>.Create(
        (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span)
    );

    /// <summary>
    /// The transaction's puts whose keys are covered by a prefix quota. A put is removed from this set if a later
    /// operation overwrites or deletes its key.
    /// </summary>
    private readonly SortedSet<KeySizeChange> _puts = new(ByKey);
    private readonly List<KvRange> _deletes = [];

    /// <summary>After <see cref="Check"/>: the result if a quota refuses the transaction; otherwise null.</summary>
    internal KvResult? Refusal { get; private set; }

    /// <summary>
    /// Checks the chosen branch lazily, one step per yield. Deleted keys are measured only if the puts alone would
    /// exceed a quota.
    /// </summary>
    internal IEnumerable Check(TransactionBranch branch)
    {
        Add(branch);
        RangeSet deleted = new(_deletes);
        foreach ((QuotaTable.QuotaUsageMeter meter, QuotaUsageDelta ofPuts) in GrowthOfPuts(deleted))
        {
            if (meter.Allows(ofPuts))
            {
                continue;
            }

            // The puts alone exceed this quota. Subtract the deleted keys, but only until the rest fits.
            QuotaUsageDelta growth = ofPuts;
            ItemVisitor subtract = (in KvItemSpan item) =>
            {
                growth += QuotaUsageDelta.Of(item.Length, bytesAfter: 0);
                return true;
            };

            foreach (
                KvRange range in deleted.Within(KvRange.Prefix(meter.Prefix)).TakeWhile(_ => !meter.Allows(growth))
            )
            {
                RangeScan scan = new(state.Versions, range, ChangeId.Latest) { Meter = cost };
                while (!scan.IsOver && !meter.Allows(growth) && !cost.IsExceeded)
                {
                    scan.VisitBatch(subtract, RangeScan.KeysPerStep);
                    yield return null;
                }
            }

            if (cost.IsExceeded)
            {
                yield break;
            }

            if (!meter.Allows(growth))
            {
                Refusal = new KvResult(KvStatus.PrefixQuotaReached, state.Revision)
                {
                    Quota = state.Quotas.Refuse(meter),
                };
                yield break;
            }
        }
    }

    /// <summary>
    /// The usage that the puts add to each quota. If the transaction deletes a key and then puts it, this method counts
    /// the key as new. <see cref="Check"/> later subtracts the sizes of the deleted keys from this usage.
    /// </summary>
    private SortedDictionary<QuotaTable.QuotaUsageMeter, QuotaUsageDelta> GrowthOfPuts(RangeSet deleted)
    {
        SortedDictionary<QuotaTable.QuotaUsageMeter, QuotaUsageDelta> sums = new(QuotaTable.InnermostFirst);
        foreach (KeySizeChange put in _puts)
        {
            QuotaUsageDelta growth = QuotaUsageDelta.Of(
                deleted.Contains(put.Key.Span) ? 0 : put.BytesBefore,
                put.BytesAfter
            );
            for (
                QuotaTable.QuotaUsageMeter? meter = state.Quotas.Innermost(put.Key.Span);
                meter is not null;
                meter = meter.Outer
            )
            {
                sums[meter] = sums.GetValueOrDefault(meter) + growth;
            }
        }

        return sums;
    }

    private void Add(TransactionBranch branch)
    {
        for (int i = 0; i < branch.Operations.Length; i++)
        {
            (ReadOnlyMemory<byte> command, TransactionBranch? nested) = branch.Operations[i];
            if (nested is not null)
            {
                Add(nested);
            }
            else if (
                CommandLayout.TryRead(command.Span, out PutCommand put) && state.Quotas.Innermost(put.Key) is not null
            )
            {
                int bytesBefore = state.Versions.Find(put.Key, branch.LikelyLeaves?[i]).Live?.StoredBytes ?? 0;
                KeySizeChange written = new(PutCommand.KeyOf(command), bytesBefore, put.BytesAfter(bytesBefore));

                // The set compares only keys, so this replaces an earlier put of the same key.
                _puts.Remove(written);
                _puts.Add(written);
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteCommand delete))
            {
                AddDelete(KvRange.Only(delete.Key.ToArray()));
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteRangeCommand deleteRange))
            {
                AddDelete(deleteRange.Range);
            }
        }
    }

    /// <summary>Records a delete, and forgets the earlier puts in its range.</summary>
    private void AddDelete(KvRange range)
    {
        _deletes.Add(range);
        KeySizeChange start = new(range.Start, BytesBefore: 0, BytesAfter: 0);
        while (_puts.Count > 0 && ByKey.Compare(start, _puts.Max) <= 0)
        {
            KeySizeChange first = _puts.GetViewBetween(start, _puts.Max).Min;
            if (!range.Contains(first.Key.Span))
            {
                break;
            }

            _puts.Remove(first);
        }
    }

    /// <summary>A key, and the size of its key and value before and after the transaction.</summary>
    private readonly record struct KeySizeChange(ReadOnlyMemory<byte> Key, int BytesBefore, int BytesAfter);
}
