using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Node.Watches;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Model;

/// <summary>
/// Applies the committed log to one more real store, and keeps every change. Runs with services compare their clients'
/// observations with it. They cannot use <see cref="ModelStore"/>, which knows neither accounts nor a full store; the
/// other runs compare the real store with that model.
/// </summary>
/// <param name="maxSteps">How many steps one entry may take. A step changes one key, or scans a few.</param>
internal sealed class ReferenceStore(long maxSteps)
{
    private const int StepsAtOnce = 64;

    // Indexed by revision. An empty store is at revision 1.
    private readonly List<List<WatchedChange>> _changes =
    [
        [],
        [],
    ];

    /// <summary>Raised after each committed batch.</summary>
    public event Action<EntryBatch>? Committed;

    /// <summary>The state after the last committed entry.</summary>
    public KvView View => Store.Current;

    private KvStore Store => field ??= KvStore.ForNewLog();

    /// <summary>The changes in the revisions (<paramref name="after"/>, <paramref name="upTo"/>], in order.</summary>
    public IEnumerable<WatchedChange> Changes(long after, long upTo)
    {
        SimAssert.That(upTo <= View.Revision, $"a client sees revision {upTo}, but only {View.Revision} is committed");
        return _changes.Skip((int)after + 1).Take((int)(upTo - after)).SelectMany(changes => changes);
    }

    /// <summary>Called once for each committed batch, in order.</summary>
    public void Commit(EntryBatch batch)
    {
        // This reader keeps the changes that the batch itself compacts.
        using KvReader before = Store.OpenReader(ReaderKind.Node)!;
        SortedDictionary<long, long> authors = [];
        foreach (Entry entry in batch)
        {
            Store.Begin(entry.Id.Index, batch.ClusterTimeMs, entry.Kind == EntryKind.Command ? entry.Payload : default);
            for (long steps = 0; !Store.Continue(StepsAtOnce, out _); steps += StepsAtOnce)
            {
                SimAssert.That(
                    steps <= maxSteps,
                    $"entry {entry.Id} takes more than {maxSteps} steps, and all other writes wait for it"
                );
            }

            authors.TryAdd(
                Store.State.Revision,
                entry.Kind == EntryKind.Command && !entry.Payload.IsEmpty ? AuthorOf(entry.Payload) : 0
            );
        }

        Store.Publish();
        _changes.AddRange(
            Enumerable.Range(0, (int)(View.Revision - before.View.Revision)).Select(_ => new List<WatchedChange>())
        );
        using KvReader after = Store.OpenReader(ReaderKind.Node, before)!;
        after.VisitChanges(before.View.Revision, (in KvChangeSpan change) =>
        {
            (long revision, Attribution attribution) = (change.Item.ModRevision, change.Item.Stamp.Attribution);
            SimAssert.That(
                attribution.IsKnown && attribution.Account == authors[revision],
                $"revision {revision} of account {authors[revision]} has the time {attribution.TimeMs} and the author {attribution.Account}"
            );
            _changes[(int)revision].Add(WatchedChange.Copy(change, withPrevious: true));
            return true;
        });
        Committed?.Invoke(batch);
    }

    private static long AuthorOf(ReadOnlySpan<byte> command) =>
        CommandLayout.TryRead(command, out ExpireLeasesCommand _)
            ? Attribution.LeaseExpiry
            : KvCommand.AccountOf(command);
}
