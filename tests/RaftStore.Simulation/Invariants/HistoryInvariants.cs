using RaftStore.Kv.Store;
using RaftStore.Node.Watches;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Compares the stores' history with the model: every revision on some machine, and now and then a machine's oldest
/// revisions.
/// </summary>
internal sealed class HistoryInvariants(SimulatedWorld world, ClusterInvariants invariants)
{
    private static readonly WatchQuery Everything = new(KvRange.From(default)) { WantsPrevious = true };
    private static readonly string[] Prefixes = ["", "key", "key3", "own"];

    private readonly RandomStream _random = new(world.Seed, "history");
    private readonly Dictionary<SimulatedMachine, KvStore?> _stores = [];

    // All changes up to this revision were compared, or were compacted before.
    private long _compared = 1;

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (machine.Replica is not { View: { } view, Status.Divergence: null } replica)
        {
            return;
        }

        // A store that was just loaded from a snapshot is the most likely to lack its oldest changes.
        if (_stores.GetValueOrDefault(machine) != replica.Store || _random.OneIn(200))
        {
            _stores[machine] = replica.Store;
            int filter = _random.Below(4);
            KvRange keys = KvRange.Prefix(Encoding.ASCII.GetBytes(Prefixes[_random.Below(Prefixes.Length)]));
            ComparePiece(
                machine,
                view,
                new WatchQuery(keys)
                {
                    HasPuts = filter != 1,
                    HasDeletes = filter != 2,
                    WantsPrevious = filter != 3,
                },
                after: 1
            );
        }

        if (_random.OneIn(20))
        {
            CatchUp(machine);
        }
    }

    /// <summary>Compares all new revisions of a running machine.</summary>
    public void CatchUp(SimulatedMachine machine)
    {
        for (KvView view = machine.Replica!.View!; _compared < view.Revision; )
        {
            _compared = ComparePiece(machine, view, Everything, _compared);
        }
    }

    private static string Describe(IEnumerable<WatchedChange> changes) =>
        string.Join(
            ", ",
            changes.Select(change =>
                $"{Encoding.ASCII.GetString(change.Item.Key.Span)}@{change.Item.ModRevision} v{change.Previous?.Version ?? 0} to v{change.Item.Version}"
            )
        );

    /// <summary>
    /// Compares some of the changes after a revision, or the oldest ones if that revision is compacted.
    /// </summary>
    /// <returns>The last revision that was compared.</returns>
    private long ComparePiece(SimulatedMachine machine, KvView view, WatchQuery query, long after)
    {
        if (after + 1 < view.FirstChange)
        {
            long droppable = invariants.Model.DroppableAt(view.AppliedIndex);
            SimAssert.That(
                view.WatchableRevision - 1 <= droppable,
                $"the history of {machine.Id} begins at revision {view.WatchableRevision}, but it may be gone only up to {droppable}"
            );
            after = view.FirstChange - 1;
        }

        if (after >= view.Revision)
        {
            return after;
        }

        List<WatchedRevision> messages = [];
        using KvReader reader = view.OpenReader();
        (long upTo, long neededBytes) = WatchHistory.Read(reader, query, after, messages, _random.Between(1, 8000));
        upTo = neededBytes > 0 ? WatchHistory.Read(reader, query, upTo, messages, neededBytes).Revision : upTo;
        SimAssert.That(
            upTo > after && upTo <= view.Revision,
            $"{machine.Id} reads its history from revision {after} to {upTo}"
        );
        world.Coverage.Hit("history read in pieces", upTo < view.Revision ? 1 : 0);

        // Expect exactly one message for each revision that has matching changes, in order.
        int next = 0;
        for (long revision = after + 1; revision <= upTo; revision++)
        {
            List<WatchedChange> expected = invariants
                .Model.Keys[revision]
                .Changes.FindAll(change =>
                    query.Keys.Contains(change.Item.Key.Span)
                    && (change.Item.Version > 0 ? query.HasPuts : query.HasDeletes)
                );
            if (expected.Count > 0)
            {
                WatchedRevision got = next < messages.Count ? messages[next++] : new WatchedRevision(revision);
                SimAssert.That(
                    got.Revision == revision && AreSame(view, query, got, expected),
                    $"the history of {machine.Id} has [{Describe(got.Changes)}], but the model has [{Describe(expected)}]"
                );
                world.Coverage.Hit("history had several changes in one revision", expected.Count > 1 ? 1 : 0);
            }
        }

        SimAssert.That(
            next == messages.Count,
            $"the history of {machine.Id} has [{Describe(messages[next].Changes)}], but the model has no more"
        );
        return upTo;
    }

    private bool AreSame(KvView view, WatchQuery query, WatchedRevision got, List<WatchedChange> expected)
    {
        bool areSame = got.Changes.Count == expected.Count;
        for (int i = 0; areSame && i < expected.Count; i++)
        {
            // At or below the compacted revision, the previous value of a key may no longer be available.
            bool hasPrevious =
                query.WantsPrevious && (got.Revision > view.CompactedRevision || got.Changes[i].Previous is not null);
            areSame =
                IsSame(view, got.Changes[i].Item, expected[i].Item)
                && IsSame(
                    view,
                    got.Changes[i].Previous ?? default,
                    hasPrevious ? expected[i].Previous ?? default : default
                );
            world.Coverage.Hit(
                "history had a key that expired",
                expected[i].Item is { Version: 0, Lease: not 0 } ? 1 : 0
            );
        }

        return areSame;
    }

    private bool IsSame(KvView view, StoredItem got, StoredItem expected) =>
        got with { Key = expected.Key, Value = expected.Value } == expected
        && got.Key.Span.SequenceEqual(expected.Key.Span)
        && (
            got.Value.Span.SequenceEqual(expected.Value.Span)
            || (got.Value.Span is [CorruptKeyVersion.Mark, ..] && invariants.Corruption.IsIn(view))
        );
}
