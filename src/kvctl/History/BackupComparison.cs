using RaftStore.Client;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.History;

/// <summary>How a prefix of the running cluster differs from a backup, at one revision.</summary>
internal sealed class BackupComparison
{
    // Each write of a key without a lease changes the number of such keys, or their highest mod revision.
    private long _permanentKeys;
    private long _highestModRevision;

    public long Revision { get; private set; }

    /// <summary>The changes that give the keys their state in the backup.</summary>
    public List<ImportChange> Changes { get; } = [];

    /// <summary>
    /// The keys that differ, but are left alone because they have a lease in the cluster or in the backup.
    /// </summary>
    public List<ByteSequence> Leased { get; } = [];

    /// <summary>Lists the prefix, and compares it with the backup. Needs no history.</summary>
    /// <param name="backup">The prefix's keys in the backup.</param>
    public static async Task<BackupComparison> ReadAsync(
        RaftStoreClient client,
        KeyRange range,
        IReadOnlyList<StoreEntry> backup,
        CancellationToken cancellationToken
    )
    {
        BackupComparison comparison = new();
        Dictionary<ByteSequence, StoreEntry> unmatched = backup.ToDictionary(old => old.Key);
        await foreach (ListPage page in client.ListPagesAsync(range, options: null, cancellationToken))
        {
            comparison.Revision = page.Revision;
            foreach (StoreEntry current in page.Entries)
            {
                unmatched.Remove(current.Key, out StoreEntry? old);
                comparison.Add(current, old);
            }
        }

        foreach (StoreEntry old in unmatched.Values)
        {
            comparison.Add(current: null, old);
        }

        return comparison;
    }

    /// <summary>True if the cluster's keys without a lease are those that an earlier comparison saw.</summary>
    public bool HasSameKeysAs(BackupComparison earlier) =>
        _permanentKeys == earlier._permanentKeys && _highestModRevision == earlier._highestModRevision;

    private void Add(StoreEntry? current, StoreEntry? old)
    {
        if (current is { Lease: 0 })
        {
            _permanentKeys++;
            _highestModRevision = Math.Max(_highestModRevision, current.ModRevision);
        }

        if (current is not null && old is not null && current.Value == old.Value && current.Lease == old.Lease)
        {
            return;
        }

        ByteSequence key = (current ?? old)!.Key;
        if (current is { Lease: not 0 } || old is { Lease: not 0 })
        {
            Leased.Add(key);
        }
        else
        {
            Changes.Add(new ImportChange(key, old?.Value.ToArray()) { Before = current });
        }
    }
}
