using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>A change in the usage of a quota; negative if the usage shrinks.</summary>
internal readonly record struct QuotaUsageDelta(long Bytes, long Keys)
{
    /// <summary>Computes the change in usage for one key. Each size is the length of key plus value, or 0 if the key does not exist.</summary>
    internal static QuotaUsageDelta Of(int bytesBefore, int bytesAfter) => new(bytesAfter - bytesBefore, Math.Sign(bytesAfter) - Math.Sign(bytesBefore));

    public static QuotaUsageDelta operator +(QuotaUsageDelta left, QuotaUsageDelta right) => new(left.Bytes + right.Bytes, left.Keys + right.Keys);
}

/// <summary>The quotas of prefixes, and their usage.</summary>
/// <remarks>The quotas are sorted by prefix, and each links to its nearest enclosing quota. One binary search is enough to find all quotas that apply to a key.
/// Writing a key only updates the quotas' usage counters, and allocates nothing. The table's immutable view is updated only when <see cref="Freeze"/> is
/// called.</remarks>
internal sealed class QuotaTable : StateTable
{
    /// <summary>Sorts a quota before those that enclose it.</summary>
    internal static readonly Comparer<QuotaUsageMeter> InnermostFirst = Comparer<QuotaUsageMeter>.Create((left, right) => right.Position - left.Position);

    private readonly List<QuotaUsageMeter> _meters = [];
    private readonly List<QuotaUsageMeter> _changed = [];
    private QuotasView _view = new([], 0);
    private long _storedBytes;

    internal int Count => _meters.Count;

    /// <summary>How many quotas have a <see cref="PrefixQuota.DebtBytes"/> above 0.</summary>
    internal int Debtors { get; private set; }

    /// <summary>The sum of all debts.</summary>
    internal long DebtBytes { get; private set; }

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    /// <summary>The quota of exactly this prefix, or null.</summary>
    internal PrefixQuota? Find(ReadOnlySpan<byte> prefix) => Search(prefix) is >= 0 and int position ? _meters[position].Read() : null;

    /// <summary>Finds the quota with the longest matching prefix, or null. To find the other quotas that apply to the key, follow the
    /// <see cref="QuotaUsageMeter.Outer"/> links.</summary>
    internal QuotaUsageMeter? Innermost(ReadOnlySpan<byte> key)
    {
        int position = Search(key);
        return position >= 0 ? _meters[position] : Enclosing(~position, key);
    }

    /// <summary>Checks the change of one key against all of its quotas.</summary>
    /// <returns>The quota that refuses the change, or null.</returns>
    internal PrefixQuota? Check(ReadOnlySpan<byte> key, QuotaUsageDelta growth)
    {
        for (QuotaUsageMeter? meter = Innermost(key); meter is not null; meter = meter.Outer)
        {
            if (!meter.Allows(growth))
            {
                return Refuse(meter);
            }
        }

        return null;
    }

    /// <summary>Counts a refused write, and returns the quota to report to the client.</summary>
    internal PrefixQuota Refuse(QuotaUsageMeter meter)
    {
        meter.Refusals++;
        MarkChanged(meter);
        return meter.Read();
    }

    /// <summary>Adds the change of one key to the usage of all of its quotas.</summary>
    /// <param name="historyBytes">The history that the change adds. Only the innermost quota owes it, or a tenant would slow its neighbours.</param>
    internal void Charge(ReadOnlySpan<byte> key, QuotaUsageDelta growth, long historyBytes)
    {
        if (Innermost(key) is not { } innermost)
        {
            return;
        }

        SetDebt(innermost, innermost.DebtBytes + historyBytes);
        for (QuotaUsageMeter? meter = innermost; meter is not null && growth != default; meter = meter.Outer)
        {
            meter.Used += growth;
            MarkChanged(meter);
        }
    }

    /// <summary>Pays off debts in equal parts. What a small debt does not need goes to the larger ones.</summary>
    /// <param name="maxDebtBytes">Any debt above this is forgiven first.</param>
    internal void PayOff(long bytes, long maxDebtBytes)
    {
        int left = Debtors;
        foreach (QuotaUsageMeter meter in _meters.Where(meter => meter.DebtBytes > 0).OrderBy(meter => meter.DebtBytes))
        {
            long debtBytes = Math.Min(meter.DebtBytes, maxDebtBytes);
            long paidBytes = Math.Min(debtBytes, Math.Max(1, bytes / left));
            SetDebt(meter, debtBytes - paidBytes);
            bytes -= paidBytes;
            left--;
        }
    }

    /// <summary>A running count of the calls of <see cref="Set"/>. Not replicated.</summary>
    internal long LimitChanges { get; private set; }

    /// <summary>Adds or replaces a quota, including its usage. Setting a quota that has no limits removes the prefix's quota.</summary>
    internal void Set(PrefixQuota quota)
    {
        Freeze();
        (ImmutableList<PrefixQuota> all, UInt128 hash) = (_view.Items, _view.Hash);
        int position = Search(quota.Prefix.Span);
        if (position >= 0)
        {
            (all, hash) = (all.RemoveAt(position), unchecked(hash - all[position].Hash()));
            CountDebt(_meters[position].DebtBytes, newBytes: 0);
            _meters.RemoveAt(position);
            _storedBytes -= TableView.RecordHeaderBytes + quota.EncodedBytes;
        }

        position = position >= 0 ? position : ~position;
        if (quota.HasLimit)
        {
            (all, hash) = (all.Insert(position, quota), unchecked(hash + quota.Hash()));
            _meters.Insert(position, new QuotaUsageMeter(quota));
            CountDebt(oldBytes: 0, quota.DebtBytes);
            _storedBytes += TableView.RecordHeaderBytes + quota.EncodedBytes;
        }

        for (; position < _meters.Count; position++)
        {
            QuotaUsageMeter meter = _meters[position];
            (meter.Position, meter.Outer) = (position, Enclosing(position, meter.Prefix.Span));
        }

        _view = new QuotasView(all, hash);
        LimitChanges++;
    }

    internal override QuotasView Freeze()
    {
        if (_changed.Count > 0)
        {
            (ImmutableList<PrefixQuota> all, UInt128 hash) = (_view.Items, _view.Hash);
            foreach (QuotaUsageMeter meter in _changed)
            {
                PrefixQuota quota = meter.Read();
                (all, hash) = (all.SetItem(meter.Position, quota), unchecked(hash - all[meter.Position].Hash() + quota.Hash()));
                meter.IsChanged = false;
            }

            _changed.Clear();
            _view = new QuotasView(all, hash);
        }

        return _view;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (PrefixQuota.Read(ref record) is not { } quota || !record.IsEmpty || Count == PrefixQuota.MaxCount || Search(quota.Prefix.Span) != ~Count)
        {
            return false;
        }

        Set(quota);
        return true;
    }

    /// <returns>The position of the prefix if found; otherwise the bitwise complement of its insertion point.</returns>
    private int Search(ReadOnlySpan<byte> prefix)
    {
        int low = 0;
        for (int high = _meters.Count; low < high;)
        {
            int middle = (low + high) >> 1;
            int order = _meters[middle].Prefix.Span.SequenceCompareTo(prefix);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        return ~low;
    }

    /// <summary>Finds the innermost quota of a key, given the key's insertion point in the sorted list.</summary>
    /// <remarks>In sorted order, all strings with the same prefix are adjacent. A quota that covers the key must either sort immediately before the key, or
    /// enclose the quota that does.</remarks>
    private QuotaUsageMeter? Enclosing(int position, ReadOnlySpan<byte> key)
    {
        QuotaUsageMeter? meter = position > 0 ? _meters[position - 1] : null;
        while (meter is not null && !key.StartsWith(meter.Prefix.Span))
        {
            meter = meter.Outer;
        }

        return meter;
    }

    private void SetDebt(QuotaUsageMeter meter, long bytes)
    {
        CountDebt(meter.DebtBytes, bytes);
        meter.DebtBytes = bytes;
        long sizeBytes = meter.Used.Bytes + (meter.Used.Keys * (KvLimits.VersionOverheadBytes + KvLimits.TombstoneBytes));
        meter.PeakBytes = bytes == 0 ? 0 : Math.Max(meter.PeakBytes, sizeBytes);
        MarkChanged(meter);
    }

    private void CountDebt(long oldBytes, long newBytes)
    {
        Debtors += Math.Sign(newBytes) - Math.Sign(oldBytes);
        DebtBytes += newBytes - oldBytes;
    }

    private void MarkChanged(QuotaUsageMeter meter)
    {
        if (!meter.IsChanged)
        {
            meter.IsChanged = true;
            _changed.Add(meter);
        }
    }

    /// <summary>One quota with its current usage. Only <see cref="QuotaTable"/> may modify this object.</summary>
    internal sealed class QuotaUsageMeter(PrefixQuota quota)
    {
        internal ReadOnlyMemory<byte> Prefix { get; } = quota.Prefix;

        /// <summary>The quota with the longest prefix that encloses this quota's prefix, or null.</summary>
        internal QuotaUsageMeter? Outer { get; set; }

        /// <summary>This quota's index in the sorted list.</summary>
        internal int Position { get; set; }

        internal QuotaUsageDelta Used { get; set; } = new(quota.UsedBytes, quota.UsedKeys);

        internal long DebtBytes { get; set; } = quota.DebtBytes;

        internal long PeakBytes { get; set; } = quota.PeakBytes;

        internal long Refusals { get; set; } = quota.Refusals;

        /// <summary>True if the table's view is out of date for this quota.</summary>
        internal bool IsChanged { get; set; }

        /// <summary>True if the change fits the limits. A decrease always fits, so that a prefix over its quota can shrink.</summary>
        internal bool Allows(QuotaUsageDelta growth)
            => (growth.Bytes <= 0 || Used.Bytes + growth.Bytes <= quota.MaxBytes) && (growth.Keys <= 0 || Used.Keys + growth.Keys <= quota.MaxKeys);

        internal PrefixQuota Read() =>
            quota with { UsedBytes = Used.Bytes, UsedKeys = Used.Keys, DebtBytes = DebtBytes, PeakBytes = PeakBytes, Refusals = Refusals };
    }
}

/// <summary>The quotas of prefixes as of one applied index. Each <see cref="PrefixQuota"/> is one record.</summary>
public sealed class QuotasView : TableView
{
    internal QuotasView(ImmutableList<PrefixQuota> items, UInt128 hash) => (Items, Hash) = (items, hash);

    /// <summary>The quotas, ordered by prefix.</summary>
    public IReadOnlyList<PrefixQuota> All => Items;

    internal ImmutableList<PrefixQuota> Items { get; }

    internal override uint Id => 9;

    /// <summary>The sum of the quotas' hashes, modulo 2^128.</summary>
    internal override UInt128 Hash { get; }

    internal override long Count => Items.Count;

    /// <summary>Returns a copy with all usage set to 0. The copy describes only the configured limits, so writing keys does not change its hash.</summary>
    internal QuotasView WithoutUsage()
    {
        ImmutableList<PrefixQuota> limits = Items.ConvertAll(quota => quota with { UsedBytes = 0, UsedKeys = 0, DebtBytes = 0, PeakBytes = 0 });
        return new QuotasView(limits, limits.Aggregate(UInt128.Zero, (sum, quota) => unchecked(sum + quota.Hash())));
    }

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        foreach (PrefixQuota quota in Items)
        {
            byte[] record = new byte[quota.EncodedBytes];
            quota.Write(record);
            yield return record;
        }
    }
}
