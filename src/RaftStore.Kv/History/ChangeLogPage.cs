using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>One change of a key, without its value.</summary>
/// <param name="Version">The key's new version; 0 for a deletion.</param>
/// <param name="Lease">The key's lease, or the lease whose expiry deleted the key; 0 for none.</param>
public readonly record struct LoggedChange(byte[] Key, long Version, int ValueBytes, long Lease);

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
/// reader may read. Its cost does not depend on the length of the history. Not thread-safe.
/// </summary>
public sealed class ChangeLogPage
{
    /// <summary>
    /// A page ends at the next revision once it has examined this many changes, even if it is empty. That takes a few
    /// milliseconds.
    /// </summary>
    private const int MaxExamined = 100_000;

    /// <summary>
    /// The size of a page's keys. Each change and each revision counts <see cref="OverheadBytes"/> more.
    /// </summary>
    private const int MaxBytes = 256 << 10;

    private const int OverheadBytes = 100;

    private readonly KvReader _reader;
    private readonly RangeSet _keys;
    private readonly ChangeId _since;
    private readonly int _maxRevisions;
    private readonly int _maxChanges;
    private readonly List<LoggedRevision> _revisions = [];

    // The positions of the earliest changes seen in the current revision, latest first.
    private readonly Queue<long> _listed = new();

    // Positions in the event log. The page reads backwards from _end to _start; the next change is at _position - 1.
    private readonly long _start;
    private readonly long _end;
    private long _position;
    private long _bytes;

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
        _keys = new RangeSet(reader.View.ReadableParts(range));
        _since = ChangeId.EndOf(since);
        _maxRevisions = maxRevisions;
        _maxChanges = maxChanges;
        using StoreLock.LockScope scope = reader.Store.EnterRead(_since);
        _start = reader.Store.FindEventAfter(_since);
        _end = reader.Store.FindEventAfter(ChangeId.EndOf(until));
        _position = _end;
    }

    /// <summary>Leaves out the revisions that deleted fewer keys than this.</summary>
    public long MinDeletes { get; init; }

    /// <summary>The revisions found so far, newest first.</summary>
    public IReadOnlyList<LoggedRevision> Revisions => _revisions;

    /// <summary>After the last step: the <c>until</c> of the next page; null if no page follows.</summary>
    public long? Next { get; private set; }

    /// <summary>Examines a few hundred changes.</summary>
    /// <returns>False if the page is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool Step()
    {
        VersionStore store = _reader.Store;
        using StoreLock.LockScope scope = store.EnterRead(_since);
        for (int i = 0; i < VersionStore.ReadBatch; i++, _position--)
        {
            KeyVersion? change = _position > _start ? store.EventAt(_position - 1) : null;
            if (change?.ModRevision != _current?.ModRevision)
            {
                EndRevision(store);
            }

            if (change is not { } next || (_current is null && !TryBeginRevision(next)))
            {
                return false;
            }

            if (_keys.Contains(next.Key))
            {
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

    private ReadOnlySpan<byte> SharedPrefix(VersionStore store) =>
        store.EventAt(_shared.Position).Key[.._shared.Length];

    private bool TryBeginRevision(KeyVersion change)
    {
        if (_revisions.Count == _maxRevisions || _bytes >= MaxBytes || _end - _position >= MaxExamined)
        {
            Next = change.ModRevision;
            return false;
        }

        _current = change.Stamp;
        return true;
    }

    private void EndRevision(VersionStore store)
    {
        if (_current is { } revision && _counts != default && _counts.Deletes >= MinDeletes)
        {
            List<LoggedChange> changes = [];
            long startBytes = _bytes;
            foreach (long position in _listed.Reverse().TakeWhile(_ => _bytes - startBytes < MaxBytes))
            {
                KvItemSpan item = store.EventAt(position).AsSpan();
                changes.Add(new LoggedChange(item.Key.ToArray(), item.Version, item.ValueLength, item.Lease));
                _bytes += item.Key.Length + OverheadBytes;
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
