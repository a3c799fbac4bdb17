using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>Counts what a <see cref="RevertCommand"/> would do at a reader's revision, in steps. Not thread-safe.</summary>
public sealed class RevertPreview
{
    /// <summary>The most keys in <see cref="LeasedKeys"/>.</summary>
    public const int MaxLeasedKeys = 100;

    private const int MaxLeasedKeyBytes = 64 << 10;

    private readonly DiffScan _scan;
    private readonly List<byte[]> _leasedKeys = [];
    private int _leasedKeyBytes;

    /// <summary>Begins a preview.</summary>
    /// <param name="to">A readable revision.</param>
    /// <exception cref="Auth.AccessDeniedException">The reader may not read the whole prefix.</exception>
    public RevertPreview(KvReader reader, ReadOnlyMemory<byte> prefix, long to)
    {
        reader.View.Demand(KeyRange.Prefix(prefix));
        Revision = reader.View.Revision;
        To = to;
        _scan = new DiffScan(reader.Store, KeyRange.Prefix(prefix), to, Revision);
    }

    /// <summary>The revision that the preview describes.</summary>
    public long Revision { get; }

    /// <summary>The revision to return to.</summary>
    public long To { get; }

    /// <summary>The keys that were written after <see cref="To"/>. The command examines each of them.</summary>
    public long Written { get; private set; }

    /// <summary>The command's work, in written keys. Passing an unchanged key takes about an eighth as long as writing one.</summary>
    public long Cost => Written + ((_scan.Examined - Written) / 8);

    /// <summary>The size of the written keys and their values at <see cref="To"/>. The command compares or copies each of them.</summary>
    public long WrittenBytes { get; private set; }

    /// <summary>The keys that would get their old value back.</summary>
    public long Puts { get; private set; }

    /// <summary>What the new versions of those keys would add to the store's size, in bytes.</summary>
    public long PutBytes { get; private set; }

    /// <summary>The keys that would be deleted.</summary>
    public long Deletes { get; private set; }

    /// <summary>The keys that differ, but would be left alone because of a lease.</summary>
    public long Leased { get; private set; }

    /// <summary>The first of the keys that <see cref="Leased"/> counts.</summary>
    public IReadOnlyList<byte[]> LeasedKeys => _leasedKeys;

    /// <summary>Examines a few hundred keys.</summary>
    /// <returns>False if the preview is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        _scan.VisitBatch(Add);
        return !_scan.IsOver;
    }

    private bool Add(KeyVersion? target, KeyVersion current)
    {
        (Written, WrittenBytes) = (Written + 1, WrittenBytes + (target?.StoredBytes ?? 0));
        if (RevertCheck.IsReverted(target, current))
        {
            (Puts, Deletes) = target is null ? (Puts, Deletes + 1) : (Puts + 1, Deletes);
            PutBytes += target?.StoredBytes + KvLimits.VersionOverheadBytes ?? 0;
        }
        else if (DiffScan.HasLease(target, current) && DiffScan.Differs(target, current) && ++Leased <= MaxLeasedKeys && _leasedKeyBytes < MaxLeasedKeyBytes)
        {
            _leasedKeys.Add(current.Key.ToArray());
            _leasedKeyBytes += current.Key.Length;
        }

        return true;
    }
}
