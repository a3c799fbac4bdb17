using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>
/// Finds out, in steps, whether the deletion of a range at a reader's revision could be undone right afterwards. Not
/// thread-safe.
/// </summary>
public sealed class DeletionPreview
{
    private readonly KvView _view;
    private readonly RangeScan _scan;
    private long _keys;
    private long _freedBytes;

    /// <summary>Begins a preview.</summary>
    /// <exception cref="Auth.AccessDeniedException">The reader may not read the whole range.</exception>
    public DeletionPreview(KvReader reader, KvRange range)
    {
        _view = reader.View;
        _view.Demand(range);
        _scan = new RangeScan(reader.Store, range, ChangeId.EndOf(_view.Revision));
    }

    /// <summary>The keys with a lease, which an undo leaves alone.</summary>
    public long Leased { get; private set; }

    /// <summary>What the undo would cost; see <see cref="KvLimits.MaxRequestCost"/>.</summary>
    public long UndoCost { get; private set; }

    /// <summary>
    /// True if the history could keep the deleted values, and the store could hold them twice during the undo.
    /// </summary>
    public bool HasRoomForUndo
    {
        get
        {
            long freeBytes = _view.Limits.EffectiveQuotaBytes - (_view.UsedBytes - _view.HistoryBytes - _freedBytes);
            long roomBytes = Math.Clamp(freeBytes, 0, _view.Limits.MaxHistoryBytes);
            long addedBytes = _freedBytes + (_keys * KvLimits.TombstoneBytes);
            long historyBytes = Math.Min(_view.HistoryBytes + addedBytes, roomBytes);
            return addedBytes <= roomBytes
                && _freedBytes <= RevertCheck.MaxPutBytes(_view.Limits, freeBytes - historyBytes);
        }
    }

    /// <summary>Examines a few hundred keys.</summary>
    /// <returns>False if the preview is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        _scan.VisitBatch(Add);
        return !_scan.IsOver;
    }

    private bool Add(in KvItemSpan item)
    {
        _keys++;
        _freedBytes += item.ChargedBytes + KvLimits.VersionOverheadBytes;
        Leased += item.Lease == 0 ? 0 : 1;

        // An undo pays 1 to find each change of its revision.
        UndoCost += 1 + RevertCheck.CostOf(item.Length);
        return true;
    }
}
