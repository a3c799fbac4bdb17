using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Injects I/O errors, full disks and bit rot into disks that are in use, and checks the consequences.
/// </summary>
internal sealed class DiskFault(SimulatedWorld world, MembershipWorkload membership, ClusterInvariants invariants)
{
    private const int NoSpace = 28;
    private const int QuotaExceeded = 122;
    private const int IoError = 5;

    private readonly RandomStream _random = new RandomStream(world.Seed, "disk trouble");

    // The durable state of each machine when its disk was damaged, by machine number. A machine must not restart with
    // less data than it had before the damage. A damaged log may lose data only if a power cut also loses the record of
    // how far the log is durable. Startup then cannot tell damage at the end of the log from an interrupted write.
    private readonly Dictionary<int, (long Committed, long Term, long SectorsLost)> _known = [];

    /// <summary>Ends a member's process after a fatal error of its host.</summary>
    /// <returns>False if no fault of the disk explains the error.</returns>
    public bool OnFailed(SimulatedMachine machine, Exception failure)
    {
        switch (failure)
        {
            case SimulatedPowerCutException:
                machine.PowerCut();
                return true;
            case StorageIoException:
                machine.Kill($"exit code 4: {failure.Message}");
                return true;
            case DataDirectoryException when machine.IsDamaged:
                Replace(machine, failure);
                world.Coverage.Hit("damaged disk refused, node replaced");
                return true;
            default:
                return false;
        }
    }

    /// <summary>Runs a step of a process that uses its disk.</summary>
    /// <returns>False if the process ended during the step.</returns>
    public bool Run(SimulatedMachine machine, Action work)
    {
        try
        {
            work();
            if (machine.Disk.IoErrors > 0 && machine.Directory.Guard().Loss is not null)
            {
                // The node keeps running, so that its state can be saved.
                machine.Kill("its files cannot be written again");
                return false;
            }

            // If a disk error caused no exception, the process retried or ignored it. Continuing after a disk error is
            // unsafe, because the disk's contents are unknown.
            SimAssert.That(
                machine.Disk.IoErrors == 0,
                $"the disk of {machine.Id} failed with EIO, but its node keeps running"
            );
            return true;
        }
        catch (Exception exception) when (machine.Deployed?.Expects(exception) == true)
        {
            machine.Deployed.Exit(exception);
        }
        catch (SimulatedPowerCutException)
        {
            machine.PowerCut();
        }
        catch (StorageIoException exception)
        {
            // A node must keep running on a full disk, because only writes that need more space fail. A node may stop
            // after an injected ENOSPC, because an injected error can also fail a sync and leave the disk's contents
            // unknown.
            bool isPlanned = exception == machine.Disk.PlannedFailure;
            SimAssert.That(
                exception.Errno != NoSpace || isPlanned,
                $"{machine.Id} stops because its disk is full: {exception.Message}"
            );
            world.Coverage.Hit("log failed");
            world.Coverage.Hit("log failed on a full disk", exception.Errno == NoSpace ? 1 : 0);
            machine.Kill($"exit code 4: {exception.Message}");
        }
        catch (DataDirectoryException exception) when (machine.IsDamaged)
        {
            Replace(machine, exception);
            world.Coverage.Hit("damage found in use, node replaced");
        }

        return false;
    }

    /// <summary>Runs a machine's event loop.</summary>
    /// <returns>False if the machine's process ended.</returns>
    public bool RunLoop(SimulatedMachine machine)
    {
        try
        {
            machine.ApplyDelay.RunLoop();
            return true;
        }
        catch (Exception exception) when (machine.Deployed?.Expects(exception) == true)
        {
            machine.Deployed.Exit(exception);
            return false;
        }
        catch (RaftInvariantException exception)
        {
            throw new SimulationFailureException($"machine {machine.Id} stops itself: {exception.Message}", exception);
        }
        catch (LostEntriesException exception) when (machine.IsDamaged)
        {
            // After a power cut, the node mistook the damaged end of its log for an interrupted write, and started
            // anyway. The node noticed the loss later, when a heartbeat carried a commit index beyond the end of the
            // node's durable log.
            Replace(machine, exception);
            world.Coverage.Hit("lost entries noticed, node replaced");
            return false;
        }
    }

    // A damaged data directory must not be repaired by hand. An operator inserts an empty disk, and the machine joins
    // again.
    private void Replace(SimulatedMachine machine, Exception exception)
    {
        machine.Kill($"exit code 3: {exception.Message}");
        membership.LoseDisk(machine);
    }

    public void Fail()
    {
        SimulatedMachine machine = world.DrawPresent(_random);
        bool isLasting = _random.OneIn(2);
        int errno = _random.Below(4) switch
        {
            0 => QuotaExceeded,
            1 => NoSpace,
            _ => IoError,
        };
        machine.Disk.FailAfter(_random.Between(1, 60), errno, isLasting ? long.MaxValue : _random.Between(1, 3));
        world.Trace.Print(
            $"{machine.Id}'s disk is about to fail {(isLasting ? "permanently" : "briefly")} with errno {errno}"
        );
        RestartLater(machine);
    }

    public void Fill()
    {
        SimulatedMachine machine = world.DrawPresent(_random);
        long refusedBefore = machine.Disk.RefusedForSpace;
        machine.Disk.CapacityBytes = machine.Disk.UsedBytes + (_random.OneIn(3) ? _random.Between(0, 150_000) : 0);
        world.Trace.Print($"{machine.Id}'s disk has {machine.Disk.CapacityBytes - machine.Disk.UsedBytes} bytes left");
        world.Events.After(_random.Between(500_000, 9_000_000), () =>
        {
            world.Coverage.Hit("disk full", machine.Disk.RefusedForSpace > refusedBefore ? 1 : 0);
            world.Coverage.Hit("log had no space", machine.Replica is { Status.HasLogSpace: false } ? 1 : 0);
            machine.Disk.CapacityBytes = long.MaxValue;
            world.Trace.Print($"{machine.Id}'s disk has space again");
            RestartLater(machine);
        });
    }

    public void Rot() => Rot(world.DrawPresent(_random));

    // Damages a disk, whether its process runs or not. A machine with a damaged disk counts as lost, since any later
    // read may hit the damage.
    public void Rot(SimulatedMachine machine)
    {
        if (
            membership.IsChangingVoters
            || machine.IsDamaged
            || machine.Replica is not { } replica
            || !membership.Budget.CanLose([machine])
        )
        {
            return;
        }

        long durable = replica.Core.DurableIndex;

        // A newly learned term may be lost in a crash, as long as the node has not sent that term in any message.
        long term = invariants.DurableHardState(machine).Term;
        if (_random.OneIn(2))
        {
            if (DiskDamage.Inflict(machine.Disk, _random, ofSnapshot: _random.OneIn(2)) is { } rot)
            {
                machine.IsDamaged = Print(machine, rot);
                world.Coverage.Hit("disk damaged in use");
                _known[machine.Number] = (Math.Min(replica.Core.CommitIndex, durable), term, machine.Disk.SectorsLost);
                membership.NoteDiskLoss();
            }

            return;
        }

        machine.Kill("killed");
        machine.IsDamaged = DiskDamage.Inflict(machine.Disk, _random) is { } damage && Print(machine, damage);
        membership.NoteDiskLoss();
        machine.Start();
        if (machine.IsUp)
        {
            SimAssert.That(
                machine.Replica!.Core.LastEntry.Index >= durable && machine.Replica.Core.Term >= term,
                $"{machine.Id} keeps running with a log up to {machine.Replica.Core.LastEntry} in term {machine.Replica.Core.Term}, although {durable} was "
                    + $"durable in term {term} before its disk was damaged"
            );
            world.Coverage.Hit("damaged disk repaired or harmless");
        }
    }

    /// <summary>Checks a process that has just started against what its disk held when it was damaged.</summary>
    public void CheckKnown(SimulatedMachine machine)
    {
        if (
            _known.TryGetValue(machine.Number, out (long Committed, long Term, long SectorsLost) known)
            && known.SectorsLost == machine.Disk.SectorsLost
        )
        {
            (EntryId last, long term) = (machine.Replica!.Core.LastEntry, machine.Replica.Core.Term);
            SimAssert.That(
                last.Index >= known.Committed && term >= known.Term,
                $"{machine.Id} starts with a log up to {last} in term {term}, although committed entry {known.Committed} was durable here in term "
                    + $"{known.Term} when its disk was damaged"
            );
            world.Coverage.Hit("node started from a disk damaged in use");
        }
    }

    private bool Print(SimulatedMachine machine, DiskDamage damage)
    {
        world.Trace.Print($"{machine.Id}'s disk is damaged: {damage.Description}");
        world.Coverage.Hit("disk damaged");
        world.Coverage.Hit($"disk damaged: {damage.Kind}");
        return true;
    }

    private void RestartLater(SimulatedMachine machine) => machine.StartAfter(_random.Between(10_000, 4_000_000));
}
