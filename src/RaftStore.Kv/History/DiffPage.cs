using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>Where a page of a diff begins. It tells nothing about keys that the reader may not read.</summary>
/// <param name="Head">The page's first key. A key that is too long for a URL is cut off.</param>
/// <param name="Skipped">How many keys of the earlier pages begin with the head.</param>
public readonly record struct DiffCursor(byte[] Head, long Skipped)
{
    /// <summary>True if a diff of this range can have this cursor.</summary>
    public bool BelongsTo(KvRange range) => range.Contains(Head) || range.Start.Span.StartsWith(Head);
}

/// <summary>
/// Finds one page of the keys that differ between two revisions, in key order and in steps. A key differs if it exists
/// at only one revision, or has two values. The page shows only the keys that the reader may read. Not thread-safe.
/// </summary>
public sealed class DiffPage
{
    /// <summary>The most that <see cref="Items"/> holds, in bytes.</summary>
    public const int MaxCopiedBytes = 256 << 10;

    /// <summary>The size of a page's keys, which are held in memory.</summary>
    private const int MaxKeyBytes = 256 << 10;

    /// <summary>The size of a page's values, which the caller reads one by one.</summary>
    private const int MaxValueBytes = 4 << 20;

    private const int MaxHeadBytes = 2048;

    private readonly DiffCursor _start;
    private readonly Queue<DiffScan> _scans;
    private readonly int _maxKeys;
    private readonly bool _keysOnly;
    private readonly List<byte[]> _keys = [];
    private readonly List<(StoredItem? From, StoredItem? To)> _items = [];
    private readonly bool _isBackwards;
    private long _skipped;
    private long _keyBytes;
    private long _valueBytes;
    private (long Created, long Changed, long Deleted) _counts;

    /// <summary>Begins a page.</summary>
    /// <param name="revisions">Two readable revisions, in any order.</param>
    /// <param name="maxKeys">The most keys on the page; above 0.</param>
    /// <param name="keysOnly">True if the caller will not read the values.</param>
    /// <param name="cursor">Where the page begins; null for the first page.</param>
    /// <exception cref="Auth.AccessDeniedException">The reader may read nothing in the range.</exception>
    public DiffPage(
        KvReader reader,
        KvRange range,
        (long From, long To) revisions,
        int maxKeys,
        bool keysOnly,
        DiffCursor? cursor = null
    )
    {
        _maxKeys = maxKeys;
        _keysOnly = keysOnly;
        _isBackwards = revisions.From > revisions.To;
        _start = cursor ?? new DiffCursor([], 0);
        if (range.Contains(_start.Head))
        {
            range = range with { Start = _start.Head };
        }

        long older = Math.Min(revisions.From, revisions.To);
        long newer = Math.Max(revisions.From, revisions.To);
        _scans = new Queue<DiffScan>(
            reader.View.ReadableParts(range).Select(part => new DiffScan(reader.Store, part, older, newer))
        );
    }

    /// <summary>The keys found so far.</summary>
    public IReadOnlyList<byte[]> Keys => _keys;

    /// <summary>The first keys' items at both revisions. They save the caller two searches for each key.</summary>
    public IReadOnlyList<(StoredItem? From, StoredItem? To)> Items => _items;

    /// <summary>True to examine the whole range for <see cref="Counts"/>, and to list no key.</summary>
    public bool CountsOnly { get; init; }

    /// <summary>With <see cref="CountsOnly"/>: the keys found so far, by what happened to them.</summary>
    public (long Created, long Changed, long Deleted) Counts => _counts;

    /// <summary>The longest key with its value at either revision, in bytes; 0 if only keys are read.</summary>
    public int LongestBytes { get; private set; }

    /// <summary>After the last step: where the next page begins; null if no page follows.</summary>
    public DiffCursor? Next { get; private set; }

    /// <summary>Examines a few hundred keys.</summary>
    /// <returns>False if the page is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        // There is one scan for each readable part of the range. Add stops it, and sets Next, once the page is full.
        DiffScan scan = _scans.Peek();
        bool hasRoom = scan.VisitBatch(Add);
        if (hasRoom && scan.IsOver)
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

        KeyVersion? present = newer.IsTombstone ? null : newer;
        KeyVersion? from = _isBackwards ? present : older;
        KeyVersion? to = _isBackwards ? older : present;
        if (CountsOnly)
        {
            _counts.Created += from is null ? 1 : 0;
            _counts.Deleted += to is null ? 1 : 0;
            _counts.Changed += from is not null && to is not null ? 1 : 0;
            return true;
        }

        if (_skipped < _start.Skipped)
        {
            _skipped++;
            return true;
        }

        if (_keys.Count == _maxKeys || _keyBytes >= MaxKeyBytes || _valueBytes >= MaxValueBytes)
        {
            // The page is full. If the head is cut off, keys of this page and of earlier ones may begin with it too,
            // and the next page must skip them.
            byte[] head = newer.Key[..Math.Min(newer.Key.Length, MaxHeadBytes)].ToArray();
            long skippedBefore = head.AsSpan().SequenceEqual(_start.Head) ? _skipped : 0;
            Next = new DiffCursor(head, skippedBefore + _keys.Count(key => key.AsSpan().StartsWith(head)));
            return false;
        }

        int olderBytes = _keysOnly ? 0 : older?.StoredBytes ?? 0;
        int newerBytes = _keysOnly ? 0 : newer.StoredBytes;
        _keys.Add(newer.Key.ToArray());
        _keyBytes += _keys[^1].Length;
        _valueBytes += olderBytes + newerBytes;
        LongestBytes = Math.Max(LongestBytes, Math.Max(olderBytes, newerBytes));
        if ((_keysOnly ? 2 * _keyBytes : _valueBytes) <= MaxCopiedBytes)
        {
            _items.Add((Copy(from), Copy(to)));
        }

        return true;
    }

    private StoredItem? Copy(KeyVersion? version) =>
        _keysOnly ? version?.AsSpan().WithoutValue().ToItem() : version?.ToItem();
}
