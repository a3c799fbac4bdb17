using RaftStore.Client;
using RaftStore.Kv.Commands;

namespace RaftStore.Kvctl.Migration;

/// <summary>What an import, a copy or a revert from a backup wants a range to hold.</summary>
/// <param name="Puts">The keys and their values, in key order. They are enumerated once for each comparison.</param>
/// <param name="Prunes">True to delete the range's other keys, unless they have a lease.</param>
internal sealed record DesiredState(KeyRange Range, IEnumerable<ImportChange> Puts, bool Prunes)
{
    /// <summary>The same puts as settings, which also replace stored keys of another spelling; null for none.</summary>
    public Dictionary<ByteSequence, byte[]>? Settings { get; init; }
}

/// <summary>
/// How a range of the store differs from a <see cref="DesiredState"/>, at one revision. Its memory follows the changes.
/// </summary>
internal sealed class Comparison
{
    public long Revision { get; private set; }

    public List<ImportChange> Changes { get; } = [];

    /// <summary>How many keys already have their value, and no lease that would take it away.</summary>
    public long UnchangedCount { get; private set; }

    /// <summary>The first of those keys: one more than a transaction can compare.</summary>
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
        List<ImportChange> added = [];
        HashSet<ByteSequence> respelled = new(SettingList.SameSetting);
        using IEnumerator<ImportChange> puts = desired.Puts.GetEnumerator();
        bool hasPut = puts.MoveNext();
        await foreach (ListPage page in client.ListPagesAsync(desired.Range, options: null, cancellationToken))
        {
            comparison.Revision = page.Revision;
            foreach (StoreEntry stored in page.Entries)
            {
                for (; hasPut && puts.Current.Key < stored.Key; hasPut = puts.MoveNext())
                {
                    added.Add(puts.Current);
                }

                byte[]? value = null;
                if (hasPut && puts.Current.Key == stored.Key)
                {
                    value = puts.Current.Value;
                    hasPut = puts.MoveNext();
                }
                else if (desired.Settings?.TryGetValue(stored.Key, out value) == true)
                {
                    respelled.Add(stored.Key);
                }

                comparison.Add(stored, value, desired.Prunes, withOldValues);
            }
        }

        for (; hasPut; hasPut = puts.MoveNext())
        {
            added.Add(puts.Current);
        }

        comparison.Changes.AddRange(added.Where(put => !respelled.Contains(put.Key)));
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
            UnchangedCount++;
            if (Unchanged.Count <= KvTransaction.MaxOperations)
            {
                Unchanged.Add((stored.Key, stored.ModRevision));
            }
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
