using System.Collections;
using System.Runtime.CompilerServices;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Chooses a transaction's branch, and computes how much the branch would write, delete and return. Everything is
/// checked against the limits before anything changes.
/// </summary>
/// <param name="store">The keys.</param>
/// <param name="asOf">The state before the transaction.</param>
/// <param name="limits">The active limits.</param>
/// <param name="readable">The revisions that can be read.</param>
/// <param name="meter">The request's meter.</param>
/// <param name="state">
/// The state that the transaction changes; null for a read-only transaction that bypasses the log.
/// </param>
internal sealed class TransactionCost(
    VersionStore store,
    ChangeId asOf,
    KvLimits limits,
    HistoryBounds readable,
    CostMeter meter,
    KvState? state = null
)
{
    /// <summary>
    /// One log entry may write this many bytes, or 1/16 of the quota if that is more. An entry's writes must be
    /// limited, because overwritten versions stay in memory until the entry is fully applied.
    /// </summary>
    private const long MaxPutBytes = 32 << 20;

    /// <summary>
    /// The maximum number of bytes that a deferred read adds to a result, not counting the encoded query.
    /// </summary>
    private const int DeferredBytes = 64;

    // The totals of the chosen branch, which Add sums up: the size of the result, the bytes that the puts write, and
    // their net growth of the live data. The two flags tell Check which of its further passes are needed.
    private long _resultBytes;
    private long _putBytes;
    private long _growthBytes;
    private int _newLeases;
    private int _operations;
    private bool _needsOldVersions;
    private bool _hasRanges;

    /// <summary>How many keys the puts attach to each existing lease; null if there are none.</summary>
    private SortedDictionary<long, int>? _attachedKeys;

    /// <summary>
    /// After <see cref="Check"/>: why the transaction must be refused, or <see cref="KvStatus.Done"/>.
    /// </summary>
    internal KvStatus Status { get; private set; }

    /// <summary>
    /// After <see cref="Check"/>: the result if a prefix quota refuses the transaction; otherwise null.
    /// </summary>
    internal KvResult? QuotaRefusal { get; private set; }

    /// <summary>After <see cref="Check"/>: true if a put of the chosen branch has a compressed value.</summary>
    internal bool HasCompressedValues { get; private set; }

    /// <summary>
    /// The budget for the items that range operations return inline in the result. Valid only after
    /// <see cref="Check"/>.
    /// </summary>
    internal ResultSizeBudget Inline =>
        ResultSizeBudget.Default with
        {
            Bytes = Math.Min(ResultSizeBudget.Default.Bytes, HardLimits.MaxResultBytes - _resultBytes),
        };

    /// <inheritdoc cref="MaxPutBytes"/>
    internal static long PutBytesLimit(KvLimits limits) => Math.Max(MaxPutBytes, limits.EffectiveQuotaBytes / 16);

    /// <summary>
    /// Chooses the branch and checks it against the limits. The work is done lazily, so the caller can pause at each
    /// yield.
    /// </summary>
    /// <param name="chosen">A new object in which this method records the chosen branch.</param>
    internal IEnumerable Check(TransactionBranch chosen)
    {
        StrongBox<long> maxSeenBytes = new(HardLimits.MaxResultBytes);
        foreach (object? pause in chosen.Choose(store, asOf, readable, meter, maxSeenBytes))
        {
            yield return pause;
        }

        Status = Add(chosen);

        // Each of the following passes runs only if the branch has passed so far, and has operations that need it.
        if (Status == KvStatus.Done && _hasRanges && state is not null)
        {
            foreach (object? pause in ChargeRanges(chosen))
            {
                yield return pause;
            }
        }

        if (
            Status == KvStatus.Done
            && _needsOldVersions
            && ChangesNeededKey(chosen, new SortedSet<byte[]>(KeyOrder.Instance))
        )
        {
            Status = KvStatus.KeyNotFound;
        }

        if (Status == KvStatus.Done && _putBytes > 0 && state is { Quotas.Count: > 0 })
        {
            TransactionQuotaCheck quotas = new(state, meter);
            foreach (object? pause in quotas.Check(chosen))
            {
                yield return pause;
            }

            QuotaRefusal = quotas.Refusal;
            Status = QuotaRefusal?.Status ?? KvStatus.Done;
        }

        if (meter.IsExceeded)
        {
            Status = KvStatus.TooCostly;
        }
        else if (Status == KvStatus.Done)
        {
            Status = CheckWrites();
        }
    }

    private static long BytesOf(KeyVersion? version) => version is { } live ? KvResult.ItemBytes + live.StoredBytes : 0;

    /// <summary>
    /// Charges the meter for the branch's range reads and range deletes. A change cannot be undone, so a transaction
    /// pays before it writes.
    /// </summary>
    private IEnumerable ChargeRanges(TransactionBranch chosen)
    {
        List<KvRange> deleted = [];
        long puts = 0;
        foreach (ReadOnlyMemory<byte> command in chosen.Commands())
        {
            if (command.Span[0] == PutCommand.Kind)
            {
                puts++;
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteRangeCommand delete))
            {
                deleted.Add(delete.Range);
            }
            else if (CommandLayout.TryRead(command.Span, out ReadRangeCommand read) && !read.Query.Range.IsOneKey)
            {
                // The transaction's earlier puts may lie in the range. So may the changes that a read of the past must
                // undo.
                meter.Charge(read.Query.KeysToRead(store.CountLive(read.Query.Range) + puts));
                if (read.Query.Revision != 0)
                {
                    meter.Charge(store.Events.End - store.FindEventAfter(ChangeId.EndOf(read.Query.Revision)));
                }

                yield return null;
            }
        }

        // Overlapping deletes are merged, because a key is deleted only once.
        foreach (KvRange range in new RangeSet(deleted).Within(KvRange.From(default)))
        {
            store.ChargeDelete(range, meter);
            yield return null;
        }
    }

    /// <summary>
    /// True if a put depends on the key's previous version. A put that keeps the key's value or lease must read them
    /// from the key's previous version. A put that specifies an existing single-key lease also depends on the previous
    /// version, because changing the key ends that lease.
    /// </summary>
    private bool NeedsOldVersion(in PutCommand put) =>
        put.KeepsValue
        || put.Lease.Kind == LeaseBindingKind.Kept
        || (
            put.Lease.Kind == LeaseBindingKind.Existing && state!.Leases.Find(put.Lease.Number) is { IsSingleKey: true }
        );

    /// <summary>
    /// True if a put depends on its key's previous version, and an earlier operation in the transaction changes the
    /// same key. The up-front checks see only the state before the transaction, so they cannot validate a put that
    /// depends on an earlier operation.
    /// </summary>
    /// <param name="needed">
    /// The keys whose current value or lease a later put depends on. This method adds the keys that this branch's puts
    /// depend on.
    /// </param>
    private bool ChangesNeededKey(TransactionBranch branch, SortedSet<byte[]> needed)
    {
        // Walk backwards, so that each operation sees what the later puts need.
        foreach ((ReadOnlyMemory<byte> command, TransactionBranch? nested) in Enumerable.Reverse(branch.Operations))
        {
            bool isPut = CommandLayout.TryRead(command.Span, out PutCommand put);
            bool changesNeededKey;
            if (nested is not null)
            {
                changesNeededKey = ChangesNeededKey(nested, needed);
            }
            else if (isPut)
            {
                changesNeededKey = needed.Contains(put.Key.ToArray());
            }
            else
            {
                changesNeededKey = DeletesAny(command.Span, needed);
            }

            if (changesNeededKey)
            {
                return true;
            }

            if (isPut && NeedsOldVersion(put))
            {
                needed.Add(put.Key.ToArray());
            }
        }

        return false;
    }

    private static bool DeletesAny(ReadOnlySpan<byte> command, SortedSet<byte[]> keys)
    {
        if (CommandLayout.TryRead(command, out DeleteCommand delete))
        {
            return keys.Contains(delete.Key.ToArray());
        }

        return CommandLayout.TryRead(command, out DeleteRangeCommand deleteRange)
            && ContainsAny(deleteRange.Range, keys);
    }

    /// <summary>Only the first key at or after the range's start needs to be tested.</summary>
    private static bool ContainsAny(KvRange range, SortedSet<byte[]> keys) =>
        keys.Max is { } last
        && range.Start.Span.SequenceCompareTo(last) <= 0
        && range.Contains(keys.GetViewBetween(range.Start.ToArray(), last).Min);

    private KvStatus CheckWrites()
    {
        if (state is null || _putBytes == 0)
        {
            return KvStatus.Done;
        }

        if (!state.HasCapacityFor(_growthBytes))
        {
            return KvStatus.QuotaReached;
        }

        if (!state.Leases.Allow(limits, state.Account, _newLeases))
        {
            return KvStatus.TooManyLeases;
        }

        if (_attachedKeys?.All(lease => state.Leases.HasRoom(limits, lease.Key, lease.Value)) == false)
        {
            return KvStatus.LeaseFull;
        }

        return _putBytes > PutBytesLimit(limits) ? KvStatus.RangeTooLarge : KvStatus.Done;
    }

    /// <summary>
    /// Adds a branch's operations to the totals. Returns the first reason to refuse it, or <see cref="KvStatus.Done"/>.
    /// </summary>
    private KvStatus Add(TransactionBranch branch)
    {
        _resultBytes += branch.SeenBytes;
        if (state is not null)
        {
            branch.Prefetch(store);
        }

        for (int i = 0; i < branch.Operations.Length; i++)
        {
            (ReadOnlyMemory<byte> command, TransactionBranch? nested) = branch.Operations[i];

            // KvResult.MaxBytes has extra room for the headers of the first FreeResultHeaders operations.
            _operations++;
            _resultBytes += _operations > HardLimits.FreeResultHeaders ? KvResult.HeaderBytes : 0;
            KvStatus status = nested is not null ? Add(nested) : Add(command.Span, branch.LikelyLeaves?[i]);
            if (status != KvStatus.Done)
            {
                return status;
            }
        }

        return _resultBytes > HardLimits.MaxResultBytes ? KvStatus.RangeTooLarge : KvStatus.Done;
    }

    private KvStatus Add(ReadOnlySpan<byte> command, IndexNode? likelyLeaf)
    {
        if (CommandLayout.TryRead(command, out PutCommand put))
        {
            return AddPut(put, store.Find(put.Key, likelyLeaf), state!);
        }

        if (CommandLayout.TryRead(command, out DeleteCommand delete))
        {
            _resultBytes += delete.WantsPrevious ? BytesOf(store.Find(delete.Key).Live) : 0;
            return KvStatus.Done;
        }

        // What remains is a read or a range delete. Its items may be deferred, so only room for the query is reserved.
        _hasRanges = true;
        _resultBytes += command.Length + DeferredBytes;
        return CommandLayout.TryRead(command, out ReadRangeCommand read) ? CheckRead(read.Query) : KvStatus.Done;
    }

    private KvStatus AddPut(in PutCommand put, in KeyLookupResult was, KvState changed)
    {
        _needsOldVersions |= NeedsOldVersion(put);
        HasCompressedValues |= put.Value.IsCompressed;
        _putBytes += put.StoredBytes(was);
        _growthBytes += put.GrowthBytes(was);
        _resultBytes += put.WantsPrevious ? BytesOf(was.Live) : 0;
        _newLeases += put.Lease.More(changed.Leases, changed.Account, was);
        if (put.Lease.IsMove(was))
        {
            _attachedKeys ??= [];
            _attachedKeys[put.Lease.Number] = _attachedKeys.GetValueOrDefault(put.Lease.Number) + 1;
        }

        return put.Key.Length > limits.MaxKeyBytes || put.Value.Length > limits.MaxValueBytes
            ? KvStatus.TooLarge
            : put.Check(changed, was);
    }

    private KvStatus CheckRead(in RangeQuery query)
    {
        if (
            query.Revision != 0
            && readable.Of(query.Range, query.Revision, isShared: true) != RevisionAvailability.Readable
        )
        {
            return query.Revision > readable.Revision ? KvStatus.FutureRevision : KvStatus.AlreadyCompacted;
        }

        return KvStatus.Done;
    }
}
