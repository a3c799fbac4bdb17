namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Finds the versions of a range that were written between two revisions, by key and then by age. The scan skips the
/// subtrees of the index that have not changed, and resumes correctly if the store changes. Not thread-safe.
/// </summary>
/// <param name="after">Only later revisions count. Versions that are dropped but not reclaimed are visited too.</param>
/// <param name="until">The last revision that counts.</param>
internal sealed class VersionScan(VersionStore store, KvRange range, long after, long until)
{
    private readonly ChangeId _after = ChangeId.EndOf(after);

    // The scan resumes after this version.
    private ReadOnlyMemory<byte> _lastKey = range.Start;
    private ChangeId _lastId;

    /// <summary>Examines a few hundred versions. The caller must hold the store's lock.</summary>
    /// <returns>False if the scan is complete.</returns>
    internal bool Step(Action<KeyVersion> visit)
    {
        IndexCursor at = store.Index.Seek(_lastKey.Span, _lastId).Normalized;
        for (int examined = 1; at.HasSlot; examined++, at = at.Next)
        {
            if (at.Leaf.IsUnchangedSince(_after))
            {
                if (at.Leaf.NextChangedLeaf(_after, direction: 1, orLive: false) is not { } changed)
                {
                    break;
                }

                at = new IndexCursor(changed, 0);
            }

            KeyVersion version = store[at.Slot.Address];
            if (!range.Contains(version.Key))
            {
                break;
            }

            if (version.ModRevision > after && version.ModRevision <= until)
            {
                visit(version);
            }

            if (examined == VersionStore.ReadBatch)
            {
                _lastKey = version.Key.ToArray();
                _lastId = version.Stamp.Id;
                return true;
            }
        }

        return false;
    }
}
