using RaftStore.Client;

namespace RaftStore.Kvctl.Migration;

/// <summary>What an import, a copy or a revert from a backup wants a range to hold.</summary>
/// <param name="Puts">The keys and their values. The dictionary's comparer says which stored keys they replace.</param>
/// <param name="Prunes">True to delete the range's other keys, unless they have a lease.</param>
internal sealed record DesiredState(KeyRange Range, Dictionary<ByteSequence, byte[]> Puts, bool Prunes);

/// <summary>How a range of the store differs from a <see cref="DesiredState"/>, at one revision.</summary>
internal sealed class Comparison
{
    public long Revision { get; private set; }

    public List<ImportChange> Changes { get; } = [];

    /// <summary>The keys that already have their value, and no lease that would take it away.</summary>
    public List<(ByteSequence Key, long ModRevision)> Unchanged { get; } = [];

    /// <summary>The keys that are not pruned, because they have a lease.</summary>
    public List<ByteSequence> Leased { get; } = [];

    /// <summary>The range's keys without a lease. Each write of such a key changes one of the two numbers.</summary>
    public (long Count, long HighestModRevision) Permanent { get; private set; }

    /// <summary>Lists the range, and compares it. Needs no history.</summary>
    /// <param name="withOldValues">False to save memory: <see cref="ImportChange.Before"/> then has no value.</param>
    public static async Task<Comparison> ReadAsync(
        RaftStoreClient client,
        DesiredState desired,
        bool withOldValues,
        CancellationToken cancellationToken
    )
    {
        Comparison comparison = new();
        HashSet<ByteSequence> found = new(desired.Puts.Comparer);
        await foreach (ListPage page in client.ListPagesAsync(desired.Range, options: null, cancellationToken))
        {
            comparison.Revision = page.Revision;
            foreach (StoreEntry stored in page.Entries)
            {
                if (desired.Puts.TryGetValue(stored.Key, out byte[]? value))
                {
                    found.Add(stored.Key);
                }

                comparison.Add(stored, value, desired.Prunes, withOldValues);
            }
        }

        comparison.Changes.AddRange(
            desired.Puts.Where(put => !found.Contains(put.Key)).Select(put => new ImportChange(put.Key, put.Value))
        );
        return comparison;
    }

    private void Add(StoreEntry stored, byte[]? value, bool prunes, bool withOldValue)
    {
        if (stored.Lease == 0)
        {
            Permanent = (Permanent.Count + 1, Math.Max(Permanent.HighestModRevision, stored.ModRevision));
        }

        if (value is not null && stored.Value == value && stored.Lease == 0)
        {
            Unchanged.Add((stored.Key, stored.ModRevision));
        }
        else if (value is not null || (prunes && stored.Lease == 0))
        {
            Changes.Add(new(stored.Key, value) { Before = withOldValue ? stored : stored with { Value = default } });
        }
        else if (prunes)
        {
            Leased.Add(stored.Key);
        }
    }
}
