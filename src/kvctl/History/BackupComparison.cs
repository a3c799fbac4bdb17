using RaftStore.Client;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.History;

/// <summary>A change that gives a key the state that it has in a backup.</summary>
/// <param name="Gap">The weight of the cluster's keys between the previous change and this one: the cost of checking both changes with one range.</param>
internal readonly record struct PlannedChange(ImportChange Change, long Gap);

/// <summary>How a prefix of the running cluster differs from a backup, at one revision.</summary>
internal sealed class BackupComparison
{
    /// <summary>A key with a lease may change at any time, so a range should rather cover any number of other keys.</summary>
    private const long LeasedWeight = int.MaxValue;

    private long _gap;

    public long Revision { get; private set; }

    /// <summary>The changes, in key order.</summary>
    public List<PlannedChange> Changes { get; } = [];

    /// <summary>The keys that differ, but are left alone because they have a lease in the cluster or in the backup.</summary>
    public List<ByteSequence> Leased { get; } = [];

    /// <summary>How many of the cluster's keys have no lease.</summary>
    public long PermanentKeys { get; private set; }

    /// <summary>The highest mod revision of the cluster's keys without a lease; 0 if there are none.</summary>
    public long LastPut { get; private set; }

    /// <summary>Lists the prefix, and compares it with the backup. Needs no history.</summary>
    /// <param name="backup">The prefix's keys in the backup, in order.</param>
    public static async Task<BackupComparison> ReadAsync(
        RaftStoreClient client, KeyRange range, IReadOnlyList<StoreEntry> backup, CancellationToken cancellationToken)
    {
        BackupComparison comparison = new();
        IAsyncEnumerable<StoreEntry> stored = client.ListPagesAsync(range, options: null, cancellationToken).SelectMany(page =>
        {
            comparison.Revision = page.Revision;
            return page.Entries;
        });
        await foreach ((StoreEntry? old, StoreEntry? current) in
            StoreKeyComparison.PairAsync(backup.ToAsyncEnumerable(), stored, (one, other) => one.Key.CompareTo(other.Key), cancellationToken))
        {
            comparison.Add(current, old);
        }

        return comparison;
    }

    /// <summary>True if these are the last changes of the preview, and their keys have not been written since.</summary>
    /// <param name="done">How many of the preview's changes have been applied.</param>
    public bool IsRestOf(BackupComparison preview, int done) => Changes.Select(Identity).SequenceEqual(preview.Changes.Skip(done).Select(Identity));

    private static (ByteSequence Key, long? ModRevision) Identity(PlannedChange planned) => (planned.Change.Key, planned.Change.Before?.ModRevision);

    private void Add(StoreEntry? current, StoreEntry? old)
    {
        if (current is { Lease: 0 })
        {
            PermanentKeys++;
            LastPut = Math.Max(LastPut, current.ModRevision);
        }

        ByteSequence key = (current ?? old)!.Key;
        bool hasLease = current is { Lease: not 0 } || old is { Lease: not 0 };
        bool differs = current is null || old is null || current.Value != old.Value || current.Lease != old.Lease;
        if (differs && !hasLease)
        {
            Changes.Add(new(new ImportChange(key, old?.Value.ToArray()) { Before = current }, _gap));
            _gap = 0;
            return;
        }

        _gap += hasLease ? LeasedWeight : 1;
        if (differs)
        {
            Leased.Add(key);
        }
    }
}
