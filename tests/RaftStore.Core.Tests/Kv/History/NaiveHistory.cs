using System.Collections.Immutable;

namespace RaftStore.Kv.Tests.History;

/// <summary>A key's value and lease.</summary>
internal sealed record NaiveItem(string Value, long Lease = 0);

/// <summary>A key before and after something; null if it does not exist.</summary>
internal sealed record NaiveChange(string Key, NaiveItem? Before, NaiveItem? After)
{
    internal bool Differs => Before?.Value != After?.Value;

    internal bool HasLease => Before?.Lease > 0 || After?.Lease > 0;

    internal bool HasVersionWithoutLease => Before?.Lease == 0 || After?.Lease == 0;
}

/// <summary>All keys at every revision, and each revision's changes. Nothing is ever compacted.</summary>
internal sealed class NaiveHistory
{
    private static readonly ImmutableSortedDictionary<string, NaiveItem> Empty = ImmutableSortedDictionary.Create<
        string,
        NaiveItem
    >(StringComparer.Ordinal);

    // Indexed by revision. An empty store is at revision 1.
    private readonly List<(
        ImmutableSortedDictionary<string, NaiveItem> Items,
        NaiveChange[] Changes,
        Attribution Attribution
    )> _revisions = [(Empty, [], default), (Empty, [], default)];

    internal long Revision => _revisions.Count - 1;

    internal ImmutableSortedDictionary<string, NaiveItem> Items => _revisions[^1].Items;

    internal Attribution AttributionOf(long revision) => _revisions[(int)revision].Attribution;

    /// <summary>Makes one revision, unless there is nothing to write. A null item deletes its key.</summary>
    internal void Write(IEnumerable<(string Key, NaiveItem? Item)> writes, Attribution attribution)
    {
        NaiveChange[] changes =
        [
            .. writes.Select(write => new NaiveChange(write.Key, Items.GetValueOrDefault(write.Key), write.Item)),
        ];
        if (changes.Length > 0)
        {
            _revisions.Add((changes.Aggregate(Items, Apply), changes, attribution));
        }

        static ImmutableSortedDictionary<string, NaiveItem> Apply(
            ImmutableSortedDictionary<string, NaiveItem> items,
            NaiveChange change
        ) => change.After is null ? items.Remove(change.Key) : items.SetItem(change.Key, change.After);
    }

    /// <summary>The keys of a prefix that were written between two revisions, in order.</summary>
    internal NaiveChange[] Compare(string prefix, long older, long newer) =>
        [
            .. ChangesBetween(prefix, older, newer)
                .Select(change => change.Key)
                .Distinct()
                .Order(StringComparer.Ordinal)
                .Select(key => new NaiveChange(
                    key,
                    _revisions[(int)older].Items.GetValueOrDefault(key),
                    _revisions[(int)newer].Items.GetValueOrDefault(key)
                )),
        ];

    internal IEnumerable<NaiveChange> ChangesBetween(string prefix, long older, long newer) =>
        _revisions[((int)older + 1)..((int)newer + 1)]
            .SelectMany(revision => revision.Changes)
            .Where(change => change.Key.StartsWith(prefix));

    /// <summary>What a revert writes if it runs at a revision.</summary>
    internal (string Key, NaiveItem? Item)[] PlanRevert(string prefix, long to, long at) =>
        [
            .. Compare(prefix, to, at)
                .Where(change => change.Differs && !change.HasLease)
                .Select(change => (change.Key, change.Before)),
        ];
}
