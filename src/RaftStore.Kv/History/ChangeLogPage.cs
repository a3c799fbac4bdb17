using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;

namespace RaftStore.Kv.History;

/// <summary>One change of a key.</summary>
/// <param name="Version">The key's new version; 0 for a deletion.</param>
/// <param name="Lease">The key's lease, or the lease whose expiry deleted the key; 0 for none.</param>
public readonly record struct LoggedChange(byte[] Key, long Version, int ValueBytes, long Lease)
{
    /// <summary>What a put wrote; null unless values were asked for, and this one is short.</summary>
    public (byte[] Value, long CreateRevision)? Put { get; init; }
}

/// <summary>What one revision changed in a range.</summary>
/// <param name="Changes">The first few changes, in the order in which they were made.</param>
public sealed record LoggedRevision(
    long Revision,
    Attribution Attribution,
    long Puts,
    long Deletes,
    IReadOnlyList<LoggedChange> Changes
)
{
    /// <summary>The longest prefix that all counted keys share; null if <see cref="Changes"/> lists them all.</summary>
    public byte[]? CommonPrefix { get; init; }
}

/// <summary>
/// Reads one page of the revisions that changed a range, newest first, in steps. The page shows only the keys that the
/// reader may read, and no erased change. Not thread-safe.
/// </summary>
/// <remarks>
/// The page walks the events backwards, which is quick if the range has many of them. While it meets other keys'
/// events, it also searches the index for the range's revisions, which is quick if there are few. Once that search is
/// complete, the walk visits only those. So a page costs at most about twice the range's own changes.
/// </remarks>
public sealed class ChangeLogPage
{
    /// <summary>
    /// A page ends at the next revision once it has examined this many changes of its range, even if filters leave it
    /// empty. That takes a few milliseconds.
    /// </summary>
    private const int MaxExamined = 100_000;

    /// <summary>
    /// The size of a page's keys and values. Each change and each revision counts <see cref="OverheadBytes"/> more.
    /// </summary>
    private const int MaxBytes = 256 << 10;

    private const int OverheadBytes = 100;

    private const int MaxValueBytes = 64 << 10;

    /// <summary>How many revisions the search of the index keeps: more than the largest page.</summary>
    private const int MaxFound = 1024;

    private readonly KvReader _reader;
    private readonly RangeSet _keys;
    private readonly KvRange _range;
    private readonly long _since;
    private readonly int _maxRevisions;
    private readonly int _maxChanges;
    private readonly List<LoggedRevision> _revisions = [];

    // The positions of the earliest changes seen in the current revision, latest first.
    private readonly Queue<long> _listed = new();

    // The search of the index: the scans that are left, the newest revisions found, and whether it left out older ones.
    private readonly Queue<VersionScan> _scans;
    private readonly SortedSet<long> _found = [];
    private bool _hasFoundMore;

    // The walk: the newest revision that is not done, and its log. The next change is at _position - 1.
    private long _until;
    private EventLog _log;
    private long _position;
    private long _examined;
    private long _bytes;
    private bool _hasMetOthers;

    // The revision that is being read, and its counts so far; null between revisions.
    private VersionMetadata? _current;
    private (long Puts, long Deletes) _counts;

    // The common prefix of the current revision's keys, as the first bytes of one of them.
    private (long Position, int Length) _shared;

    /// <summary>Begins a page.</summary>
    /// <param name="since">Only later revisions are listed. It must be readable.</param>
    /// <param name="until">The newest revision to list; at most the reader's.</param>
    /// <param name="maxRevisions">The most revisions on the page; above 0.</param>
    /// <param name="maxChanges">The most changes to list for each revision. All are counted.</param>
    /// <exception cref="Auth.AccessDeniedException">The reader may read nothing in the range.</exception>
    public ChangeLogPage(KvReader reader, KvRange range, long since, long until, int maxRevisions, int maxChanges)
    {
        _reader = reader;
        KvRange[] parts = reader.View.ReadableParts(range);
        _keys = new RangeSet(parts);
        _scans = new(parts.Select(part => new VersionScan(reader.Store, part, since, until)));
        _range = range;
        _since = since;
        _until = until;
        _log = reader.Store.Events;
        _maxRevisions = maxRevisions;
        _maxChanges = maxChanges;
    }

    /// <summary>Leaves out the revisions that deleted fewer keys than this.</summary>
    public long MinDeletes { get; init; }

    /// <summary>Leaves out the revisions whose <see cref="History.Author.Name"/> is another; null for none.</summary>
    public string? Author { get; init; }

    /// <summary>True to copy the values of up to 64 KiB.</summary>
    public bool HasValues { get; init; }

    /// <summary>The revisions found so far, newest first.</summary>
    public IReadOnlyList<LoggedRevision> Revisions => _revisions;

    /// <summary>After the last step: the <c>until</c> of the next page; null if no page follows.</summary>
    public long? Next { get; private set; }

    /// <summary>Examines a few hundred changes.</summary>
    /// <returns>False if the page is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        if (_hasMetOthers && _scans.TryPeek(out VersionScan? scan))
        {
            _hasMetOthers = false;
            using StoreLock.LockScope scope = _reader.Store.EnterRead(ChangeId.EndOf(_since), _range);
            if (!scan.Step(AddFound))
            {
                _scans.Dequeue();
            }
        }

        if (_current is null && _scans.Count == 0)
        {
            SortedSet<long> rest = _found.GetViewBetween(0, _until);
            if (rest.Max == 0)
            {
                Next = _hasFoundMore ? _until : null;
                return false;
            }

            _until = rest.Max;
        }

        return _until > _since && Walk();
    }

    private void AddFound(KeyVersion change)
    {
        if (_found.Count == MaxFound && change.ModRevision < _found.Min)
        {
            _hasFoundMore = true;
        }
        else if (_found.Add(change.ModRevision) && _found.Count > MaxFound)
        {
            _hasFoundMore = _found.Remove(_found.Min);
        }
    }

    /// <returns>False if the page is full.</returns>
    private bool Walk()
    {
        VersionStore store = _reader.Store;
        HistoryBounds past = _reader.View.Past;
        bool isShared = _until > past.Dropped;
        long end = isShared ? Math.Max(_since, past.Dropped) : _since;
        _log = isShared ? store.Events : past.RetentionOf(_range)!.Events;
        using StoreLock.LockScope scope = store.EnterRead(ChangeId.EndOf(end), _log);
        if (_current is null)
        {
            _position = store.FindEventAfter(ChangeId.EndOf(_until), log: _log);
        }

        for (int i = 0; i < VersionStore.ReadBatch; i++, _position--)
        {
            KeyVersion? change = _position > _log.Start ? store[_log[_position - 1]] : null;
            if (change?.ModRevision != _current?.ModRevision || change is null)
            {
                bool hasEnded = _current is not null;
                EndRevision(store);
                _until = Math.Max(end, change?.ModRevision ?? end);

                // The next step goes on in the retention's log, or at the next revision that the search has found.
                if (_until == end || (hasEnded && _scans.Count == 0))
                {
                    return true;
                }
            }

            KeyVersion next = change!.Value;
            if (_current is null && !TryBeginRevision(next))
            {
                return false;
            }

            if (!_keys.Contains(next.Key) || past.Retentions.IsErased(next.Key, next.ModRevision))
            {
                _hasMetOthers = true;
            }
            else
            {
                _examined++;
                bool isFirstKey = _counts == default;
                int sharedBytes = isFirstKey ? next.Key.Length : next.Key.CommonPrefixLength(SharedPrefix(store));
                _shared = (_position - 1, sharedBytes);
                _counts = next.IsTombstone ? (_counts.Puts, _counts.Deletes + 1) : (_counts.Puts + 1, _counts.Deletes);
                _listed.Enqueue(_position - 1);
            }

            if (_listed.Count > _maxChanges)
            {
                _listed.Dequeue();
            }
        }

        return true;
    }

    private ReadOnlySpan<byte> SharedPrefix(VersionStore store) => store[_log[_shared.Position]].Key[.._shared.Length];

    private bool TryBeginRevision(KeyVersion change)
    {
        if (_revisions.Count == _maxRevisions || _bytes >= MaxBytes || _examined >= MaxExamined)
        {
            Next = change.ModRevision;
            return false;
        }

        _current = change.Stamp;
        return true;
    }

    private void EndRevision(VersionStore store)
    {
        if (
            _current is { } revision
            && _counts != default
            && _counts.Deletes >= MinDeletes
            && (Author is null || Author == _reader.View.AuthorOf(revision.Attribution).Name)
        )
        {
            List<LoggedChange> changes = [];
            long startBytes = _bytes;
            foreach (long position in _listed.Reverse().TakeWhile(_ => _bytes - startBytes < MaxBytes))
            {
                KvItemSpan item = store[_log[position]].AsSpan();
                bool hasValue = HasValues && item is { Version: > 0, ValueLength: <= MaxValueBytes };
                changes.Add(
                    new LoggedChange(item.Key.ToArray(), item.Version, item.ValueLength, item.Lease)
                    {
                        Put = hasValue ? (item.Value.ToArray(), item.CreateRevision) : null,
                    }
                );
                _bytes += (hasValue ? item.Length : item.Key.Length) + OverheadBytes;
            }

            byte[]? prefix = changes.Count < _counts.Puts + _counts.Deletes ? SharedPrefix(store).ToArray() : null;
            _revisions.Add(
                new LoggedRevision(revision.ModRevision, revision.Attribution, _counts.Puts, _counts.Deletes, changes)
                {
                    CommonPrefix = prefix,
                }
            );
            _bytes += OverheadBytes + (prefix?.Length ?? 0);
        }

        _current = null;
        _counts = default;
        _listed.Clear();
    }
}
