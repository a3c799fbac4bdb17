using RaftStore.Node.Watches;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>A watch that lasts the whole run, pauses, and moves between machines. The changes that the watcher receives must equal the model's
/// changes.</summary>
/// <remarks>A watcher schedules no simulation events, because each new event would draw a random number and so reorder the other events. A seed produces the
/// same run with or without watchers.</remarks>
internal sealed class SimulatedWatcher
{
    /// <summary>How long the watcher waits for a silent machine before it moves to another. The timeout is long enough that a watcher sometimes keeps waiting
    /// while its machine restarts.</summary>
    private const long TimeoutUs = 1_000_000;

    private static readonly string[] Prefixes = ["", "key", "key3", "own"];

    private readonly SimulatedWorld _world;
    private readonly ClusterInvariants _invariants;
    private readonly RandomStream _random;
    private readonly byte[] _prefix;
    private readonly WatchQuery _query;
    private (SimulatedMachine? Machine, int Incarnation, long Installed) _last;
    private SimulatedMachine? _machine;
    private long _dueUs;

    // All changes up to this revision were delivered, or reported as compacted.
    private long _revision = 1;

    /// <param name="number">Watcher 0 watches all keys; the other watchers use random filters.</param>
    public SimulatedWatcher(SimulatedWorld world, ClusterInvariants invariants, int number)
    {
        _world = world;
        _invariants = invariants;
        _random = new RandomStream(world.Seed, FormattableString.Invariant($"watcher {number}"));
        _prefix = number == 0 ? [] : Encoding.ASCII.GetBytes(Prefixes[_random.Below(Prefixes.Length)]);
        int filter = number == 0 ? 0 : _random.Below(4);
        _query = new WatchQuery(KeyRange.Prefix(_prefix)) { HasPuts = filter != 1, HasDeletes = filter != 2, WantsPrevious = filter != 3 };
    }

    public void AfterIteration(SimulatedMachine machine)
    {
        long nowUs = _world.Events.NowUs;
        if (machine.Replica!.View is null && _random.OneIn(2))
        {
            // Move the watcher to a machine that is loading a snapshot. A machine chosen at random is rarely loading one.
            (_machine, _last) = (machine, (machine, machine.Incarnation, machine.Replica.Snapshots.Installed));
        }

        if (nowUs < _dueUs + (machine == (_machine ?? machine) ? 0 : TimeoutUs) || machine.Replica is not { View: { } view, Status.Divergence: null })
        {
            return;
        }

        Read(machine, view);
        _machine = _random.OneIn(20) ? null : machine;
        _dueUs = nowUs + _random.Between(0, _random.OneIn(100) ? 2_000_000 : 60_000);
    }

    /// <summary>Reads all remaining changes, up to the given machine's revision.</summary>
    public void Finish(SimulatedMachine machine)
    {
        KvView view = machine.Replica!.View!;
        while (_revision < view.Revision)
        {
            Read(machine, view);
        }
    }

    private static string Describe(IEnumerable<WatchedChange> changes) => string.Join(", ", changes.Select(
        change => $"{Encoding.ASCII.GetString(change.Item.Key.Span)}@{change.Item.ModRevision} v{change.Previous?.Version ?? 0} to v{change.Item.Version}"));

    // Reads changes as the server's WatchStream does. The machine may be behind the watcher, or may already have compacted the changes that the watcher needs.
    private void Read(SimulatedMachine machine, KvView view)
    {
        if (_revision >= view.Revision)
        {
            Saw("watch waited for a node that was behind it", _revision > view.Revision);
        }
        else if (_revision + 1 < view.FirstChange)
        {
            long resumeAt = view.WatchableRevision;
            long droppable = _invariants.Model.DroppableAt(view.AppliedIndex);
            SimAssert.That(resumeAt >= view.FirstChange && resumeAt - 1 <= droppable,
                $"{machine.Id} tells a watch at revision {_revision} to resume at {resumeAt}, but history may be gone only up to {droppable}");
            _world.Coverage.Hit("watch ended as compacted");
            _revision = resumeAt - 1;
            _last = default;
        }
        else
        {
            List<WatchMessage> messages = [];
            using KvReader reader = view.OpenReader();
            long maxBytes = _random.OneIn(4) ? _random.Between(1, 2000) : WatchHistory.PieceBytes;
            (long upTo, long neededBytes) = WatchHistory.Read(reader, _query, _revision, messages, maxBytes);
            upTo = neededBytes > 0 ? WatchHistory.Read(reader, _query, upTo, messages, neededBytes).Revision : upTo;
            SimAssert.That(upTo > _revision && upTo <= view.Revision, $"{machine.Id} takes a watch from revision {_revision} to {upTo}");
            Compare(machine, view, messages, upTo);
            Saw("watch fell behind and read in pieces", upTo < view.Revision);
            NoteSource(machine);
            _revision = upTo;
        }
    }

    // Expects exactly one message for each revision that matches this watch, in order, with all matching changes.
    private void Compare(SimulatedMachine machine, KvView view, List<WatchMessage> messages, long upTo)
    {
        int next = 0;
        for (long revision = _revision + 1; revision <= upTo; revision++)
        {
            List<WatchedChange> expected = _invariants.Model.Keys[revision].Changes.FindAll(Concerns);
            if (expected.Count == 0)
            {
                continue;
            }

            WatchMessage got = next < messages.Count ? messages[next++] : new WatchMessage(revision);
            bool isSame = got.Revision == revision && got.Changes.Count == expected.Count;
            for (int i = 0; isSame && i < expected.Count; i++)
            {
                // At or below the compacted revision, the previous value of a key may no longer be available.
                bool hasPrevious = _query.WantsPrevious && (revision > view.CompactedRevision || got.Changes[i].Previous is not null);
                isSame = IsSame(view, got.Changes[i].Item, expected[i].Item)
                    && IsSame(view, got.Changes[i].Previous ?? default, hasPrevious ? expected[i].Previous ?? default : default);
                Saw("watch reported a key that expired", expected[i].Item is { Version: 0, Lease: not 0 });
            }

            SimAssert.That(isSame, $"{machine.Id} gives a watch [{Describe(got.Changes)}], but the model has [{Describe(expected)}]");
            Saw("watch reported several changes of one revision", expected.Count > 1);
        }

        SimAssert.That(next == messages.Count, $"{machine.Id} gives a watch [{Describe(messages[next].Changes)}], but the model has no more");
    }

    private bool Concerns(WatchedChange change) => change.Item.Key.Span.StartsWith(_prefix) && (change.Item.Version > 0 ? _query.HasPuts : _query.HasDeletes);

    private bool IsSame(KvView view, KvItem got, KvItem expected) => got with { Key = expected.Key, Value = expected.Value } == expected
        && got.Key.Span.SequenceEqual(expected.Key.Span)
        && (got.Value.Span.SequenceEqual(expected.Value.Span) || (got.Value.Span is [CorruptKeyVersion.Mark, ..] && _invariants.Corruption.IsIn(view)));

    private void NoteSource(SimulatedMachine machine)
    {
        long installed = machine.Replica!.Snapshots.Installed;
        Saw("watch continued on another node", _last.Machine is not null && _last.Machine != machine);
        Saw("watch continued after a restart", _last.Machine == machine && _last.Incarnation != machine.Incarnation);
        Saw("watch continued after an installed snapshot", _last.Machine == machine && _last.Installed < installed);
        _last = (machine, machine.Incarnation, installed);
    }

    private void Saw(string coveragePoint, bool hasOccurred) => _world.Coverage.Hit(coveragePoint, hasOccurred ? 1 : 0);
}
