using RaftStore.Raft.Core;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Invariants of the durable state of the disks. Each disk is copied without its unsynced data, as after a worst-case
/// power cut. The product's own recovery code then reads the copy.
/// </summary>
internal sealed class DurabilityInvariants(SimulatedWorld world, ConfigurationInvariants configurations)
{
    /// <summary>
    /// Only one in this many entries is checked, because reading a durable image costs far more than a simulation step.
    /// </summary>
    private const int CheckedOneIn = 8;

    private readonly RandomStream _random = new RandomStream(world.Seed, "platters");
    private readonly Dictionary<int, DurableStateReader> _readers = [];
    private readonly Dictionary<int, (long Version, long LastIndex)> _ends = [];
    private readonly SortedSet<(long Revision, long Index)> _states = [(1, 0)];

    /// <summary>Records a store's revision at the given applied index.</summary>
    public void Shows(long revision, long index) => _states.Add((revision, index));

    /// <summary>I7: every acknowledged write is durable on a quorum, not just in memory.</summary>
    public void Acknowledged(long revision)
    {
        if (!_random.OneIn(CheckedOneIn))
        {
            return;
        }

        // The write's log entry must come after every applied index at which the store's revision was still below the
        // write's revision.
        CheckQuorum(
            _states.GetViewBetween((0, 0), (revision - 1, long.MaxValue)).Max.Index + 1,
            $"revision {revision} was acknowledged"
        );
    }

    /// <summary>
    /// Called when a machine has applied an entry that is not on its own disk. An entry that is applied before it is
    /// durable locally must be durable on a quorum of other machines. Without a durable quorum, a power cut could undo
    /// a write that clients have already read.
    /// </summary>
    public void AppliedEarly(NodeId id, long index)
    {
        if (_random.OneIn(CheckedOneIn))
        {
            CheckQuorum(index, $"{id} applied entry {index}");
        }
    }

    private void CheckQuorum(long index, string what)
    {
        Dictionary<NodeId, bool> holders = [];
        bool Holds(NodeId id)
        {
            if (!holders.TryGetValue(id, out bool holds))
            {
                holders[id] = holds =
                    world.Machine(id) is { } machine
                    && (machine.IsWiped || machine.IsDamaged || IsEntryDurable(machine, index));
            }

            return holds;
        }

        // A configuration takes effect when it is appended, so the leader may have used the quorum of an uncommitted
        // configuration.
        (long committedIndex, Configuration committed) = configurations.Committed;
        bool isSafe =
            ConfigurationInvariants.Decides(committed, Holds)
            || world.Machines.Any(machine =>
                !machine.Id.IsNone
                && configurations.LastOf(machine.Id) is (long last, { } configuration)
                && last > committedIndex
                && ConfigurationInvariants.Decides(configuration, Holds)
            );
        SimAssert.That(
            isSafe,
            $"{what}, but out of {ConfigurationInvariants.Describe(committed)} only the disks of "
                + $"{string.Join(',', holders.Where(one => one.Value).Select(one => one.Key))} hold entry {index}"
        );
    }

    /// <summary>
    /// Checks that a starting process has recovered the whole log from its durable image, and that the image has no
    /// errors.
    /// </summary>
    public void Started(SimulatedMachine machine)
    {
        if (machine.IsDamaged)
        {
            // For a damaged disk, DiskFault checks the recovered state instead.
            return;
        }

        RecoveredLog onDisk = Inspect(machine);
        RaftNode core = machine.Replica!.Core;
        EntryId last = LastOf(onDisk);
        SimAssert.That(
            core.LastEntry == last,
            $"{machine.Id} starts with a log that ends in {core.LastEntry}, although its disk's ends in {last}"
        );
    }

    /// <summary>Checks the configuration in a snapshot that a machine has just taken.</summary>
    public void CheckSnapshot(SimulatedMachine machine)
    {
        if (
            SnapshotStore
                .OpenReadOnly(machine.Disk, machine.SnapshotPath, world.Cluster, machine.Directory.Keys)
                .Latest is
            { } latest
        )
        {
            configurations.CheckSnapshot(machine.Id, latest.Metadata);
        }
    }

    /// <summary>Reads a durable image.</summary>
    public RecoveredLog Inspect(SimulatedMachine machine)
    {
        SimulatedDisk copy = machine.Disk.CopyDurable();
        try
        {
            using DataDirectory directory = copy.OpenDataDirectory(SimulatedMachine.DataPath);
            SnapshotStore snapshots = SnapshotStore.Open(copy, directory.SnapshotPath, world.Cluster, copy.Keys);
            if (snapshots.Latest is { } latest)
            {
                configurations.CheckSnapshot(machine.Id, latest.Metadata);
            }

            EntryId snapshot = snapshots.Latest?.Metadata.LastIncluded ?? EntryId.Zero;
            WalOptions options = SimulatedMachine.Wal with { Keys = copy.Keys };
            using WriteAheadLog log = WriteAheadLog.Open(
                copy,
                directory.WalPath,
                world.Cluster,
                options,
                snapshot,
                out RecoveredLog recovered
            );
            return recovered;
        }
        catch (DataDirectoryException exception)
        {
            throw new SimulationFailureException(
                $"the disk of {machine.Id} cannot be read, although nothing damaged it: {exception.Message}",
                exception
            );
        }
    }

    /// <summary>
    /// Whether a node that starts from the machine's durable image would find the entry. The result is cached until the
    /// disk's durable data changes.
    /// </summary>
    public bool IsEntryDurable(SimulatedMachine machine, long index)
    {
        long version = machine.Disk.DurableVersion;
        if (!_ends.TryGetValue(machine.Number, out (long Version, long LastIndex) end) || end.Version != version)
        {
            _ends[machine.Number] = end = (version, Read(machine).Last.Index);
        }

        return end.LastIndex >= index;
    }

    /// <summary>
    /// The term of the entry at an index in the machine's durable image; -1 if there is no such entry. For an entry
    /// that the snapshot covers, this method returns the snapshot's term.
    /// </summary>
    public long DurableTermAt(SimulatedMachine machine, long index) => Read(machine).TermAt(index);

    /// <summary>The term and the vote in the machine's durable image.</summary>
    public HardState DurableHardState(SimulatedMachine machine) => Read(machine).HardState;

    private static EntryId LastOf(RecoveredLog log) => log.Batches.Count == 0 ? log.Base : log.Batches[^1].Last;

    // Scans the log as startup does, but writes nothing. The log is scanned after every few acknowledged writes, so a
    // scan must be much cheaper than starting a node.
    private LiveLogReader Read(SimulatedMachine machine)
    {
        if (!_readers.TryGetValue(machine.Number, out DurableStateReader? reader))
        {
            _readers.Add(machine.Number, reader = new DurableStateReader(world.Cluster));
        }

        try
        {
            reader.Look(machine.Disk);
            SimAssert.That(
                machine.Disk.Durable.FileExists($"{SimulatedMachine.DataPath}/identity.json"),
                $"the disk of {machine.Id} does not name its node"
            );
            return reader.Log;
        }
        catch (DataDirectoryException exception)
        {
            throw new SimulationFailureException(
                $"the disk of {machine.Id} cannot be read, although nothing damaged it: {exception.Message}",
                exception
            );
        }
    }
}
