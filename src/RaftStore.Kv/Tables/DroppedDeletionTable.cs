using System.Runtime.InteropServices;

namespace RaftStore.Kv.Tables;

/// <summary>
/// Remembers where history has dropped deletions, so that a node can prove that a range had none. A put needs no such
/// record, because its key keeps the revision until it is deleted.
/// </summary>
/// <remarks>
/// The table is a count-min sketch (Cormode and Muthukrishnan, 2005) that keeps maximums instead of sums. It has a row
/// for each of several lengths of a key's prefix. The prefix's hash picks a cell in that row, which holds the newest
/// revision that deleted such a key. Prefixes share cells, so a cell may be too high, but never too low. The table's
/// size is fixed, and it holds no keys.
/// </remarks>
internal sealed class DroppedDeletionTable : StateTable
{
    private readonly long[] _revisions = new long[DroppedDeletionView.CellCount];
    private DroppedDeletionView? _view = DroppedDeletionView.Empty;

    /// <summary>The table is not charged, because dropping history must never use up the quota.</summary>
    internal override long StoredBytes => 0;

    /// <summary>Records a deletion that history drops.</summary>
    internal void Add(ReadOnlySpan<byte> key, long revision)
    {
        ReadOnlySpan<int> lengths = DroppedDeletionView.PrefixLengths;
        for (int row = 0; row < lengths.Length && lengths[row] <= key.Length; row++)
        {
            Raise(DroppedDeletionView.CellOf(row, key[..lengths[row]]), revision);
        }
    }

    /// <summary>Acts as if the revision had deleted every key, so that nothing before it can be proved.</summary>
    internal void AddAll(long revision)
    {
        for (int cell = 0; cell < _revisions.Length; cell++)
        {
            Raise(cell, revision);
        }
    }

    internal override TableView Freeze() => _view ??= new DroppedDeletionView([.. _revisions]);

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (record.Length != _revisions.Length * sizeof(long) || _view != DroppedDeletionView.Empty)
        {
            return false;
        }

        MemoryMarshal.Cast<byte, long>(record).CopyTo(_revisions);
        _view = null;
        return true;
    }

    private void Raise(int cell, long revision)
    {
        if (revision > _revisions[cell])
        {
            _revisions[cell] = revision;
            _view = null;
        }
    }
}

/// <summary>Holds one record with an i64 for each cell, row by row. It is empty until a cell is set.</summary>
internal sealed class DroppedDeletionView(long[] revisions) : TableView
{
    /// <summary>A power of two, because dividing 128 bits is slow.</summary>
    private const int CellsPerRow = 32;

    internal static readonly DroppedDeletionView Empty = new([]);

    /// <summary>The length of the prefix for each row, in bytes.</summary>
    internal static ReadOnlySpan<int> PrefixLengths => [0, 1, 2, 3, 4, 6, 8, 12, 16, 20, 24, 32];

    internal static int CellCount => PrefixLengths.Length * CellsPerRow;

    internal override uint Id => 13;

    internal override UInt128 Hash { get; } = Hash128.Of(MemoryMarshal.AsBytes(revisions.AsSpan()));

    internal override long Count => revisions.Length > 0 ? 1 : 0;

    /// <summary>
    /// The last revision that <see cref="DroppedDeletionTable.AddAll"/> was given. Nothing else raises every cell,
    /// because the first row has only one prefix.
    /// </summary>
    internal long Floor => revisions.Length > 0 ? revisions.Min() : 0;

    internal static int CellOf(int row, ReadOnlySpan<byte> prefix) =>
        (row * CellsPerRow) + (int)(Hash128.Of(prefix) & (CellsPerRow - 1));

    /// <summary>False only if history has certainly dropped no deletion in the range after the revision.</summary>
    internal bool MayHaveAny(KvRange range, long after)
    {
        if (revisions.Length == 0)
        {
            return false;
        }

        for (int row = 0; row < PrefixLengths.Length && PrefixLengths[row] <= range.Start.Length; row++)
        {
            ReadOnlyMemory<byte> prefix = range.Start[..PrefixLengths[row]];
            if (KvRange.Prefix(prefix).Contains(range) && revisions[CellOf(row, prefix.Span)] <= after)
            {
                return false;
            }
        }

        return true;
    }

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        revisions.Length > 0 ? [MemoryMarshal.AsBytes(revisions.AsSpan()).ToArray()] : [];
}
