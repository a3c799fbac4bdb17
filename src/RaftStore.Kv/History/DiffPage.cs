using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>Names a key by one of its changes, because a key may be too long for a URL.</summary>
/// <param name="Revision">A revision that changed the key.</param>
/// <param name="Offset">The number of earlier changes in that revision.</param>
public readonly record struct DiffCursor(long Revision, long Offset);

/// <summary>Finds one page of the keys that differ between two revisions, in key order and in steps. A key differs if it exists at only one revision, or has
/// two values. The page shows only the keys that the reader may read. Not thread-safe.</summary>
public sealed class DiffPage
{
    /// <summary>The size of a page's keys, which are held in memory.</summary>
    private const int MaxKeyBytes = 256 << 10;

    /// <summary>The size of a page's values, which the caller reads one by one.</summary>
    private const int MaxValueBytes = 4 << 20;

    private readonly KvReader _reader;
    private readonly Queue<DiffScan> _scans;
    private readonly int _maxKeys;
    private readonly bool _keysOnly;
    private readonly List<byte[]> _keys = [];
    private long _keyBytes;
    private long _valueBytes;

    /// <summary>Begins a page.</summary>
    /// <param name="revisions">Two readable revisions, in any order.</param>
    /// <param name="maxKeys">The most keys on the page; above 0.</param>
    /// <param name="keysOnly">True if the caller will not read the values.</param>
    /// <param name="firstKey">The page begins with this key, from <see cref="FindKey"/>; null for the first page.</param>
    /// <exception cref="Auth.AccessDeniedException">The reader may read nothing in the range.</exception>
    public DiffPage(KvReader reader, KeyRange range, (long From, long To) revisions, int maxKeys, bool keysOnly, byte[]? firstKey = null)
    {
        (_reader, _maxKeys, _keysOnly) = (reader, maxKeys, keysOnly);
        (long older, long newer) = (Math.Min(revisions.From, revisions.To), Math.Max(revisions.From, revisions.To));
        _scans = new Queue<DiffScan>(reader.View.ReadableParts(firstKey is null ? range : range with { Start = firstKey })
            .Select(part => new DiffScan(reader.Store, part, older, newer)));
    }

    /// <summary>The keys found so far.</summary>
    public IReadOnlyList<byte[]> Keys => _keys;

    /// <summary>The longest key with its value at either revision, in bytes; 0 if only keys are read.</summary>
    public int LongestBytes { get; private set; }

    /// <summary>After the last step: where the next page begins; null if no page follows.</summary>
    public DiffCursor? Next { get; private set; }

    /// <summary>Finds the key at which a page begins.</summary>
    /// <returns>Null if the cursor names no readable key of the range.</returns>
    public static byte[]? FindKey(KvReader reader, KeyRange range, DiffCursor cursor)
    {
        if (cursor.Revision <= reader.View.CompactedRevision || cursor.Revision > reader.View.Revision || cursor.Offset < 0)
        {
            return null;
        }

        ChangeId before = ChangeId.EndOf(cursor.Revision - 1);
        using StoreLock.LockScope scope = reader.Store.EnterRead(before);
        long first = reader.Store.FindEventAfter(before);
        return cursor.Offset < reader.View.ChangeCount - first && reader.Store.EventAt(first + cursor.Offset).Key is var key
            && range.Contains(key) && reader.View.Permissions.Readable.Contains(key) ? key.ToArray() : null;
    }

    /// <summary>Examines a few hundred keys.</summary>
    /// <returns>False if the page is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        if (_scans.Peek().VisitBatch(Add) && _scans.Peek().IsOver)
        {
            _scans.Dequeue();
        }

        return Next is null && _scans.Count > 0;
    }

    private bool Add(KeyVersion? older, KeyVersion newer)
    {
        if (!DiffScan.Differs(older, newer))
        {
            return true;
        }

        if (_keys.Count == _maxKeys || _keyBytes >= MaxKeyBytes || _valueBytes >= MaxValueBytes)
        {
            VersionStore store = _reader.Store;
            long position = store.FindEventAfter(newer.Stamp.Id, newer.Key) - 1;
            Next = new DiffCursor(newer.ModRevision, position - store.FindEventAfter(ChangeId.EndOf(newer.ModRevision - 1)));
            return false;
        }

        (int olderBytes, int newerBytes) = _keysOnly ? default : (older?.StoredBytes ?? 0, newer.StoredBytes);
        _keys.Add(newer.Key.ToArray());
        (_keyBytes, _valueBytes) = (_keyBytes + _keys[^1].Length, _valueBytes + olderBytes + newerBytes);
        LongestBytes = Math.Max(LongestBytes, Math.Max(olderBytes, newerBytes));
        return true;
    }
}
