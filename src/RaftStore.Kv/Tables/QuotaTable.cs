using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>A change in the usage of a quota; negative if the usage shrinks.</summary>
internal readonly record struct QuotaUsageDelta(long Bytes, long Keys)
{
    /// <summary>
    /// Computes the change in usage for one key. Each size is the length of key plus value, or 0 if the key does not
    /// exist.
    /// </summary>
    internal static QuotaUsageDelta Of(int bytesBefore, int bytesAfter) =>
        new(bytesAfter - bytesBefore, Math.Sign(bytesAfter) - Math.Sign(bytesBefore));

    public static QuotaUsageDelta operator +(QuotaUsageDelta left, QuotaUsageDelta right) =>
        new(left.Bytes + right.Bytes, left.Keys + right.Keys);
}

/// <summary>The quotas of prefixes, and their usage.</summary>
/// <remarks>
/// The quotas are sorted by prefix, and each links to its nearest enclosing quota. One binary search is enough to find
/// all quotas that apply to a key. Writing a key only updates the quotas' usage counters, and allocates nothing. The
/// table's immutable view is updated only when <see cref="Freeze"/> is called.
/// </remarks>
internal sealed class QuotaTable : StateTable
{
    /// <summary>Sorts a quota before those that enclose it.</summary>
    internal static readonly Comparer<QuotaUsageMeter> InnermostFirst = Comparer<QuotaUsageMeter>.Create(
        (left, right) => right.Position - left.Position
    );

    private readonly List<QuotaUsageMeter> _meters = [];

    // The meters that have changed since the last Freeze.
    private readonly List<QuotaUsageMeter> _changed = [];
    private QuotasView _view = new([], 0);
    private long _storedBytes;

    internal int Count => _meters.Count;

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    /// <summary>The quota of exactly this prefix, or null.</summary>
    internal PrefixQuota? Find(ReadOnlySpan<byte> prefix) =>
        Search(prefix) is >= 0 and int position ? _meters[position].Read() : null;

    /// <summary>
    /// Finds the quota with the longest matching prefix, or null. To find the other quotas that apply to the key,
    /// follow the <see cref="QuotaUsageMeter.Outer"/> links.
    /// </summary>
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
    internal void Charge(ReadOnlySpan<byte> key, QuotaUsageDelta growth)
    {
        for (QuotaUsageMeter? meter = Innermost(key); meter is not null && growth != default; meter = meter.Outer)
        {
            meter.Used += growth;
            MarkChanged(meter);
        }
    }

    /// <summary>A running count of the calls of <see cref="Set"/>. Not replicated.</summary>
    internal long LimitChanges { get; private set; }

    /// <summary>
    /// Adds or replaces a quota, including its usage. Setting a quota that has no limits removes the prefix's quota.
    /// </summary>
    internal void Set(PrefixQuota quota)
    {
        // Bring the view up to date first, because it is edited below.
        Freeze();
        ImmutableList<PrefixQuota> all = _view.Items;
        UInt128 hash = _view.Hash;
        int position = Search(quota.Prefix.Span);
        if (position >= 0)
        {
            hash = unchecked(hash - all[position].Hash());
            all = all.RemoveAt(position);
            _meters.RemoveAt(position);
            _storedBytes -= TableView.RecordHeaderBytes + quota.EncodedBytes;
        }
        else
        {
            position = ~position;
        }

        if (quota.HasLimit)
        {
            hash = unchecked(hash + quota.Hash());
            all = all.Insert(position, quota);
            _meters.Insert(position, new QuotaUsageMeter(quota));
            _storedBytes += TableView.RecordHeaderBytes + quota.EncodedBytes;
        }

        // The meters from here on may have moved, or got another enclosing quota. Earlier ones cannot lie in this one.
        for (; position < _meters.Count; position++)
        {
            QuotaUsageMeter meter = _meters[position];
            meter.Outer = Enclosing(position, meter.Prefix.Span);
            meter.Position = position;
        }

        _view = new QuotasView(all, hash);
        LimitChanges++;
    }

    internal override QuotasView Freeze()
    {
        if (_changed.Count > 0)
        {
            ImmutableList<PrefixQuota> all = _view.Items;
            UInt128 hash = _view.Hash;
            foreach (QuotaUsageMeter meter in _changed)
            {
                PrefixQuota quota = meter.Read();
                hash = unchecked(hash - all[meter.Position].Hash() + quota.Hash());
                all = all.SetItem(meter.Position, quota);
                meter.IsChanged = false;
            }

            _changed.Clear();
            _view = new QuotasView(all, hash);
        }

        return _view;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        // The records are sorted, so each prefix must be new and belong at the end: Search must return ~Count.
        if (
            PrefixQuota.Read(ref record) is not { } quota
            || !record.IsEmpty
            || Count == PrefixQuota.MaxCount
            || Search(quota.Prefix.Span) != ~Count
        )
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
        for (int high = _meters.Count; low < high; )
        {
            int middle = (low + high) >> 1;
            int order = _meters[middle].Prefix.Span.SequenceCompareTo(prefix);
            if (order == 0)
            {
                return middle;
            }

            if (order < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return ~low;
    }

    /// <summary>Finds the innermost quota of a key, given the key's insertion point in the sorted list.</summary>
    /// <remarks>
    /// In sorted order, all strings with the same prefix are adjacent. A quota that covers the key must either sort
    /// immediately before the key, or enclose the quota that does.
    /// </remarks>
    private QuotaUsageMeter? Enclosing(int position, ReadOnlySpan<byte> key)
    {
        QuotaUsageMeter? meter = position > 0 ? _meters[position - 1] : null;
        while (meter is not null && !key.StartsWith(meter.Prefix.Span))
        {
            meter = meter.Outer;
        }

        return meter;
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

        internal long Refusals { get; set; } = quota.Refusals;

        /// <summary>True if the table's view is out of date for this quota.</summary>
        internal bool IsChanged { get; set; }

        /// <summary>
        /// True if the change fits the limits. A decrease always fits, so that a prefix over its quota can shrink.
        /// </summary>
        internal bool Allows(QuotaUsageDelta growth) =>
            (growth.Bytes <= 0 || Used.Bytes + growth.Bytes <= quota.MaxBytes)
            && (growth.Keys <= 0 || Used.Keys + growth.Keys <= quota.MaxKeys);

        internal PrefixQuota Read() => quota with { UsedBytes = Used.Bytes, UsedKeys = Used.Keys, Refusals = Refusals };
    }
}

/// <summary>The quotas of prefixes as of one applied index. Each <see cref="PrefixQuota"/> is one record.</summary>
public sealed class QuotasView : TableView
{
    internal QuotasView(ImmutableList<PrefixQuota> items, UInt128 hash)
    {
        Items = items;
        Hash = hash;
    }

    /// <summary>The quotas, ordered by prefix.</summary>
    public IReadOnlyList<PrefixQuota> All => Items;

    internal ImmutableList<PrefixQuota> Items { get; }

    internal override uint Id => 9;

    /// <summary>The sum of the quotas' hashes, modulo 2^128.</summary>
    internal override UInt128 Hash { get; }

    internal override long Count => Items.Count;

    /// <summary>
    /// Returns a copy with all usage set to 0. The copy describes only the configured limits, so writing keys does not
    /// change its hash.
    /// </summary>
    internal QuotasView WithoutUsage()
    {
        // Reserved holds leftover bytes of 1.0.0-rc.1, which the hash covers too.
        ImmutableList<PrefixQuota> limits = Items.ConvertAll(quota =>
            quota with
            {
                UsedBytes = 0,
                UsedKeys = 0,
                Reserved = 0,
            }
        );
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
