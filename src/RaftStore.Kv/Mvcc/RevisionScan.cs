namespace RaftStore.Kv.Mvcc;

/// <summary>Passes keys to a <see cref="DiffVisitor"/>, a few at a time.</summary>
internal interface IChangeScan
{
    /// <summary>
    /// A batch ends early once the visited versions have this many bytes, because a visitor may compare their values.
    /// </summary>
    const int BatchBytes = 256 << 10;

    /// <summary>True once all keys have been visited.</summary>
    bool IsOver { get; }

    /// <summary>Passes the next few written keys to a visitor, under the read lock.</summary>
    /// <param name="maxKeys">Maximum number of keys to examine, including those that are skipped.</param>
    /// <returns>False if the visitor returned false.</returns>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    bool VisitBatch(DiffVisitor visitor, int maxKeys = VersionStore.ReadBatch);
}

/// <summary>
/// Finds the keys of a range that one revision wrote, in the order of the writes. The visitor gets each key's version
/// from before that revision, and its version at <paramref name="newer"/>. The cost follows the revision's size,
/// whatever else has changed since. Not thread-safe.
/// </summary>
/// <param name="log">Has the revision's changes of the range.</param>
/// <param name="revision">A revision whose predecessor is readable.</param>
/// <param name="newer">A revision that the store has reached, at or after <paramref name="revision"/>.</param>
internal sealed class RevisionScan(VersionStore store, EventLog log, KvRange range, long revision, long newer)
    : IChangeScan
{
    private readonly ChangeId _before = ChangeId.EndOf(revision - 1);
    private readonly ChangeId _after = ChangeId.EndOf(revision);
    private long _examined;

    /// <inheritdoc/>
    public bool IsOver { get; private set; }

    /// <summary>True if the scan has met a change outside its range.</summary>
    internal bool HasSkipped { get; private set; }

    /// <summary>The number of changes that the scan examines, including those outside its range.</summary>
    internal long CountChanges()
    {
        using StoreLock.LockScope scope = store.EnterRead(_before, log);
        return store.FindEventAfter(_after, log: log) - store.FindEventAfter(_before, log: log);
    }

    /// <inheritdoc/>
    public bool VisitBatch(DiffVisitor visitor, int maxKeys = VersionStore.ReadBatch)
    {
        using StoreLock.LockScope scope = store.EnterRead(_before, log);
        long start = store.FindEventAfter(_before, log: log);
        long count = store.FindEventAfter(_after, log: log) - start;
        long batchEnd = Math.Min(count, _examined + maxKeys);
        for (long bytes = 0; _examined < batchEnd && bytes < IChangeScan.BatchBytes; _examined++)
        {
            KeyVersion change = store[log[start + _examined]];
            bytes += change.Key.Length;
            if (!range.Contains(change.Key))
            {
                HasSkipped = true;
                continue;
            }

            // A transaction of etcd's API can delete a key and put it again. The key is visited once, at its last
            // change.
            if (store.Find(change.Key, _after)!.Value.Address != change.Address)
            {
                continue;
            }

            KeyVersion? older = store.Find(change.Key, _before) is { IsTombstone: false } live ? live : null;
            bytes += older?.StoredBytes ?? 0;
            if (!visitor(older, store.Find(change.Key, ChangeId.EndOf(newer))!.Value))
            {
                return false;
            }
        }

        IsOver = _examined == count;
        return true;
    }
}
