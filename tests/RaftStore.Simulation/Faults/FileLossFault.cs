using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Another program deletes or replaces files of a running node, or takes its whole directory away for a while. The
/// machine counts as damaged until its files are back. From then on, its disk must again hold everything that the node
/// has promised.
/// </summary>
internal sealed class FileLossFault
{
    private const string Root = SimulatedMachine.DataPath;

    /// <summary>How long the log's thread sleeps on an idle node before it checks the files.</summary>
    private const long IdleCheckUs = 1_000_000;

    private static readonly string[] Subdirectories = [$"{Root}/wal", $"{Root}/snapshots"];

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly Dictionary<int, object> _movedAway = [];

    public FileLossFault(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "lost files");
        world.Ended += MachineEnded;
    }

    public void Strike()
    {
        SimulatedMachine machine = _world.DrawPresent(_random);
        if (
            _world.Membership.IsChangingVoters
            || machine.IsDamaged
            || !machine.IsUp
            || !_world.Membership.Budget.CanLose([machine])
        )
        {
            return;
        }

        machine.IsDamaged = true;
        machine.HasLostFiles = true;
        _world.Membership.NoteDiskLoss();
        if (_random.OneIn(3))
        {
            MoveAway(machine);
        }
        else
        {
            Remove(machine);
        }

        machine.Schedule(_random.Between(1, IdleCheckUs), () => CheckFiles(machine));
    }

    private void MoveAway(SimulatedMachine machine)
    {
        _world.Trace.Print($"{machine.Id}'s directory is moved away");
        _movedAway.Add(machine.Number, machine.Disk.Exchange(Root, replacement: null)!);
        machine.Schedule(_random.Between(200_000, 4_000_000), () => MoveBack(machine));
    }

    private void MoveBack(SimulatedMachine machine)
    {
        if (_movedAway.Remove(machine.Number, out object? directory))
        {
            _world.Trace.Print($"{machine.Id}'s directory is moved back");
            _world.Coverage.Hit(
                "node without its directory stayed out of service",
                machine.Replica?.Status.LostFiles?.Obstacle is null ? 0 : 1
            );
            machine.Disk.Exchange(Root, directory);
        }
    }

    // A file is never replaced by an older copy of itself, because a node that ends before it notices that cannot be
    // safe.
    private void Remove(SimulatedMachine machine)
    {
        SimulatedDisk disk = machine.Disk;
        string[] files =
        [
            .. Subdirectories
                .Append(Root)
                .SelectMany(directory => disk.ListFiles(directory).Select(name => $"{directory}/{name}")),
        ];
        string first = files[_random.Below(files.Length)];
        foreach (string file in files.Where(file => file == first || _random.OneIn(4)))
        {
            bool isReplaced = _random.OneIn(4);
            _world.Trace.Print($"{machine.Id}'s file {file} is {(isReplaced ? "replaced" : "deleted")}");
            disk.Exchange(file, isReplaced ? new SimulatedFile() : null);
        }

        if (_random.OneIn(4))
        {
            string directory = Subdirectories[_random.Below(Subdirectories.Length)];
            _world.Trace.Print($"{machine.Id}'s directory {directory} is deleted");
            disk.Exchange(directory, replacement: null);
        }

        if (_random.OneIn(4))
        {
            disk.CutPowerAfter(_random.Between(1, 25));
        }
    }

    /// <summary>
    /// Does what the log's thread does after a sleep. A busy node notices the loss earlier, by itself.
    /// </summary>
    private void CheckFiles(SimulatedMachine machine)
    {
        GuardedFileSystem files = machine.Directory.Guard();
        if (!_world.Disks.Run(machine, () => files.Check()))
        {
            return;
        }

        machine.ScheduleLoopSoon();
        if (files.Loss is not null)
        {
            machine.Schedule(IdleCheckUs, () => CheckFiles(machine));
            return;
        }

        machine.IsDamaged = false;
        machine.HasLostFiles = false;
        long durable = machine.Replica!.Core.DurableIndex;
        SimAssert.That(
            _world.Invariants.IsEntryDurable(machine, durable),
            $"{machine.Id} has its files back, but its disk lacks entry {durable}"
        );
        _world.Trace.Print($"{machine.Id} has its files back");
        _world.Coverage.Hit("vanished files were back in time");
    }

    // The machine stays damaged: it may refuse to start.
    private void MachineEnded(SimulatedMachine machine)
    {
        if (machine.HasLostFiles)
        {
            machine.HasLostFiles = false;
            MoveBack(machine);
            _world.Coverage.Hit("process ended while its files were missing");
            machine.StartAfter(_random.Between(10_000, 2_000_000));
        }
    }
}
