using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Simulates an operator who replaces quarantined machines. The operator takes some time, and may first try a restart,
/// which does not help.
/// </summary>
internal sealed class QuarantineOperator(SimulatedWorld world)
{
    private const string MarkPath = $"{SimulatedMachine.DataPath}/{QuarantineMarker.Name}";

    private readonly RandomStream _random = new(world.Seed, "quarantine operator");

    // The machines that were last seen in quarantine, each with its incarnation at that time.
    private readonly Dictionary<SimulatedMachine, int> _quarantined = [];

    public void Start() => world.Events.After(_random.Between(100_000, 1_000_000), () =>
        {
            foreach (SimulatedMachine machine in world.Present)
            {
                Observe(machine);
            }

            if (_quarantined.Count > 0 && _random.OneIn(3))
            {
                Act();
            }

            Start();
        });

    private void Observe(SimulatedMachine machine)
    {
        if (machine.Replica is not { } replica)
        {
            return;
        }

        if (replica.Status.Divergence is not { } report)
        {
            // If the node crashes before its quarantine marker is durable, it detects the fault again after the
            // restart.
            bool wasQuarantined = _quarantined.Remove(machine, out int incarnation);
            SimAssert.That(
                !wasQuarantined || incarnation != machine.Incarnation,
                $"{machine.Id} has left its quarantine"
            );
            return;
        }

        if (!_quarantined.ContainsKey(machine))
        {
            world.Trace.Print($"{machine.Id} is quarantined: {report}");
            world.Coverage.Hit("node quarantined");
        }

        _quarantined[machine] = machine.Incarnation;
        world.Coverage.Hit(
            "quarantined node's log was full",
            replica.Status.HasLogSpace && !replica.Core.Capacity.InLog ? 1 : 0
        );
    }

    private void Act()
    {
        SimulatedMachine[] running =
        [
            .. world.Present.Where(machine => machine.IsUp && _quarantined.ContainsKey(machine)),
        ];
        if (running.Length == 0)
        {
            return;
        }

        SimulatedMachine chosen = running[_random.Below(running.Length)];
        if (!world.Membership.Budget.CanLose(_quarantined.Keys))
        {
            Release(
                running.FirstOrDefault(machine => !world.Invariants.Corruption.IsIn(machine.Replica!.View)) ?? chosen
            );
        }
        else if (_random.OneIn(3) && chosen.Disk.FileExists(MarkPath))
        {
            Restart(chosen);
        }
        else
        {
            _quarantined.Remove(chosen);
            world.Membership.LoseDisk(chosen);
            world.Coverage.Hit("quarantined node replaced");
        }
    }

    private void Restart(SimulatedMachine machine)
    {
        machine.Kill("an operator restarts it");
        machine.Start();
        SimAssert.That(
            machine.Replica is not { Status.Divergence: null },
            $"{machine.Id} was restarted and is no longer quarantined"
        );
        world.Coverage.Hit("quarantine survived a restart", machine.IsUp ? 1 : 0);
    }

    // Too few machines are left to replace one. A real operator would recover a new cluster from the best directory,
    // but a run checks only one cluster. So that the run can go on, the simulator deletes that directory's marker
    // instead.
    private static void Release(SimulatedMachine machine)
    {
        machine.Kill("too many machines are quarantined");
        machine.Disk.ProcessKilled();
        try
        {
            if (machine.Disk.FileExists(MarkPath))
            {
                machine.Disk.Delete(MarkPath);
            }
        }
        catch (StorageIoException)
        {
            // The disk is failing, so the operator tries again later.
        }

        machine.Start();
    }
}
