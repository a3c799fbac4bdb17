using RaftStore.Node.Watches;

namespace RaftStore.Simulation.Model;

/// <summary>The keys of <see cref="ModelStore"/>, and every change ever made to them.</summary>
internal sealed class ModelKeyspace
{
    private readonly SortedDictionary<string, StoredItem> _live = new(StringComparer.Ordinal);

    // Indexed by revision. An empty store is at revision 1.
    private readonly List<(long TimeMs, List<WatchedChange> Changes)> _revisions = [(0, []), (0, [])];
    private bool _hasRevision;

    public long Revision => _revisions.Count - 1;

    /// <summary>Cluster time of the current entry.</summary>
    public long NowMs { get; private set; }

    /// <summary>The items that currently exist, ordered by key.</summary>
    public IReadOnlyCollection<StoredItem> Live => _live.Values;

    /// <summary>The cluster time of a revision, and its changes in the order in which watches report them.</summary>
    public (long TimeMs, List<WatchedChange> Changes) this[long revision] => _revisions[(int)revision];

    public void BeginEntry(long timeMs) => (NowMs, _hasRevision) = (timeMs, false);

    public StoredItem? Find(ReadOnlySpan<byte> key) =>
        _live.TryGetValue(Encoding.ASCII.GetString(key), out StoredItem item) ? item : null;

    public bool HasChanged(KvRange range, long since) =>
        _revisions
            .Skip((int)since + 1)
            .Any(revision => revision.Changes.Exists(change => range.Contains(change.Item.Key.Span)));

    /// <returns>The key's new version.</returns>
    public long Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease)
    {
        StoredItem? was = Find(key);
        long revision = TakeRevision();
        StoredItem item = new(
            key.ToArray(),
            value.ToArray(),
            was?.CreateRevision ?? revision,
            revision,
            (was?.Version ?? 0) + 1,
            lease
        );
        _live[Encoding.ASCII.GetString(key)] = item;
        Record(item, was);
        return item.Version;
    }

    /// <param name="expiredLease">The lease whose expiry deletes the key; 0 if a client deletes the key.</param>
    public void Delete(StoredItem item, long expiredLease)
    {
        _live.Remove(Encoding.ASCII.GetString(item.Key.Span));
        Record(new StoredItem(item.Key, default, 0, TakeRevision(), 0, expiredLease), item);
    }

    /// <summary>
    /// Returns the revision of the current log entry. The first call for an entry creates a new revision.
    /// </summary>
    private long TakeRevision()
    {
        if (!_hasRevision)
        {
            _revisions.Add((NowMs, []));
            _hasRevision = true;
        }

        return Revision;
    }

    private void Record(StoredItem item, StoredItem? was)
    {
        // One revision may change a key several times. As in etcd, the previous item of each change is the item from
        // before the whole revision.
        int earlier = _revisions[^1].Changes.FindIndex(change => change.Item.Key.Span.SequenceEqual(item.Key.Span));
        was =
            item.Version == 1 ? null
            : earlier >= 0 ? _revisions[^1].Changes[earlier].Previous
            : was;
        _revisions[^1].Changes.Add(new WatchedChange(item, was));
    }
}
