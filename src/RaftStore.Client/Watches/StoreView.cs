using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>
/// The keys of a range at one revision, in byte order. Keys include their prefix. Immutable and thread-safe.
/// Consecutive views share their unchanged entries, so a change costs O(log n).
/// </summary>
[SuppressMessage(
    "Naming",
    "CA1710:Identifiers should have correct suffix",
    Justification = "It is a view of the store first, and a dictionary second."
)]
public sealed class StoreView : IReadOnlyDictionary<ByteSequence, StoreEntry>
{
    /// <summary>
    /// The pause before a failed listing or watch is repeated. The pause is short, because the client has already
    /// retried the failed call until its timeout.
    /// </summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly ImmutableSortedDictionary<ByteSequence, StoreEntry> _entries;

    private StoreView(
        long revision,
        ImmutableSortedDictionary<ByteSequence, StoreEntry> entries,
        IReadOnlyList<KeyChange> changes
    )
    {
        Revision = revision;
        _entries = entries;
        Changes = changes;
    }

    /// <summary>The revision that the view shows.</summary>
    public long Revision { get; }

    /// <summary>
    /// The changes made since the previous view of the range. The first view has a put for every key.
    /// </summary>
    public IReadOnlyList<KeyChange> Changes { get; }

    /// <inheritdoc/>
    public int Count => _entries.Count;

    /// <inheritdoc/>
    public IEnumerable<ByteSequence> Keys => _entries.Keys;

    /// <inheritdoc/>
    public IEnumerable<StoreEntry> Values => _entries.Values;

    /// <inheritdoc/>
    public StoreEntry this[ByteSequence key] => _entries[key];

    /// <summary>A key's value as UTF-8 text; null if the key does not exist.</summary>
    public string? GetString(ByteSequence key) =>
        TryGetValue(key, out StoreEntry? entry) ? entry.Value.ToString() : null;

    /// <summary>A key with its value read from JSON; null if the key does not exist.</summary>
    public Entry<T>? Get<T>(ByteSequence key, JsonTypeInfo<T> type) =>
        TryGetValue(key, out StoreEntry? entry) ? entry.As(type) : null;

    /// <inheritdoc/>
    public bool ContainsKey(ByteSequence key) => _entries.ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(ByteSequence key, [MaybeNullWhen(false)] out StoreEntry value) =>
        _entries.TryGetValue(key, out value);

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<ByteSequence, StoreEntry>> GetEnumerator() => _entries.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Lists a range and then watches it. Lists the range again whenever the watch cannot continue.</summary>
    internal static async IAsyncEnumerable<StoreView> FollowAsync(
        IRaftStoreClient client,
        KeyRange range,
        [EnumeratorCancellation] CancellationToken caller
    )
    {
        StoreView? view = null;
        while (true)
        {
            IAsyncEnumerator<StoreView> views = ListAndWatchAsync(client, range, view, caller)
                .GetAsyncEnumerator(caller);
            await using (views.ConfigureAwait(false))
            {
                while (await HasNextAsync(views, hasBegun: view is not null).ConfigureAwait(false))
                {
                    view = views.Current;
                    yield return view;
                }
            }

            await ClientRuntime.Delay(RetryDelay, ClientRuntime.SystemClock, caller).ConfigureAwait(false);
        }
    }

    /// <returns>
    /// False if the range must be listed again. Before the first view, an outage is thrown to the caller instead.
    /// </returns>
    private static async ValueTask<bool> HasNextAsync(IAsyncEnumerator<StoreView> views, bool hasBegun)
    {
        try
        {
            return await views.MoveNextAsync().ConfigureAwait(false);
        }
        catch (RaftStoreException e) when (e.Code == RaftStoreErrorCode.Compacted || (hasBegun && e.IsTransient))
        {
            return false;
        }
    }

    private static async IAsyncEnumerable<StoreView> ListAndWatchAsync(
        IRaftStoreClient client,
        KeyRange range,
        StoreView? before,
        [EnumeratorCancellation] CancellationToken caller
    )
    {
        StoreView view = Of(await client.ListAsync(range, caller).ConfigureAwait(false), before);
        if (before is null || view.Changes.Count > 0)
        {
            yield return view;
        }

        WatchOptions rest = new() { FromRevision = view.Revision + 1, HasBegun = true };
        await foreach (WatchUpdate update in client.WatchAsync(range, rest, caller).ConfigureAwait(false))
        {
            view = view.After(update);
            yield return view;
        }
    }

    private static StoreView Of(ListResult listing, StoreView? before)
    {
        ImmutableSortedDictionary<ByteSequence, StoreEntry> entries = listing.Entries.ToImmutableSortedDictionary(
            entry => entry.Key,
            entry => entry
        );
        IEnumerable<KeyChange> puts = listing
            .Entries.Select(entry => new KeyChange
            {
                Kind = KeyChangeKind.Put,
                Entry = entry,
                Previous = before?.GetValueOrDefault(entry.Key),
            })
            .Where(change => change.Entry != change.Previous);
        IEnumerable<KeyChange> deletions = (before?.Values ?? [])
            .Where(old => !entries.ContainsKey(old.Key))
            .Select(old => new KeyChange
            {
                Kind = KeyChangeKind.Delete,
                Entry = new(old.Key, default) { ModRevision = listing.Revision },
                Previous = old,
            });
        return new StoreView(listing.Revision, entries, [.. puts, .. deletions]);
    }

    private StoreView After(WatchUpdate update)
    {
        ImmutableSortedDictionary<ByteSequence, StoreEntry> entries = _entries;
        List<KeyChange> changes = new(update.Changes.Count);
        foreach (KeyChange change in update.Changes)
        {
            ByteSequence key = change.Entry.Key;
            changes.Add(
                new KeyChange
                {
                    Kind = change.Kind,
                    Entry = change.Entry,
                    Previous = entries.TryGetValue(key, out StoreEntry? old) ? old : null,
                }
            );
            entries = change.Kind == KeyChangeKind.Put ? entries.SetItem(key, change.Entry) : entries.Remove(key);
        }

        return new StoreView(update.Revision, entries, changes);
    }
}
