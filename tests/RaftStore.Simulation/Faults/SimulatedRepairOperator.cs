using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>Simulates an operator who repairs a quarantined machine. The operator may first try a restart, which does not help.</summary>
/// <param name="isRight">Whether the machine's state looks correct to an operator who compares it with other machines.</param>
internal sealed class SimulatedRepairOperator(
    SimulatedWorld world, MembershipWorkload membership, RandomStream random, SimulatedMachine machine, Func<bool> isRight)
{
    private bool _wasRestarted;
    private bool _isAsked;
    private int _incarnation;

    /// <summary>True if the operator last saw the machine in quarantine.</summary>
    public bool IsQuarantined { get; private set; }

    /// <summary>True once a repair was requested and the quarantine has ended.</summary>
    public bool IsOver { get; private set; }

    /// <summary>Checks whether the machine is quarantined, and if so, restarts it or requests a repair.</summary>
    public void Look()
    {
        if (machine.Replica is not { } replica)
        {
            return;
        }

        if (replica.Status.Divergence is not { } report)
        {
            Ended();
            return;
        }

        _incarnation = machine.Incarnation;
        if (!IsQuarantined)
        {
            IsQuarantined = true;
            _isAsked = false;
            world.Trace.Print($"{machine.Id} is quarantined: {report}");
            world.Coverage.Hit("node quarantined");
        }
        else if (!_wasRestarted && random.OneIn(3) && machine.Disk.FileExists($"{SimulatedMachine.DataPath}/{QuarantineMarker.Name}"))
        {
            Restart();
        }
        else if (world.DrawRunning(random) is { } asked)
        {
            _isAsked = true;
            membership.Run(AdminOperation.Repair(asked, machine.Id, trusts: isRight() && !report.HasMajority, timeoutMs: 1_000, _ => { }));
        }
    }

    private void Restart()
    {
        _wasRestarted = true;
        machine.Kill("an operator restarts it");
        machine.Start();
        bool isLost = machine.Replica is { Status.Divergence: null };
        SimAssert.That(!isLost, $"{machine.Id} was restarted and is no longer quarantined");
        world.Coverage.Hit("quarantine survived a restart", machine.IsUp ? 1 : 0);
    }

    // If the node crashes before its quarantine marker is durable, it detects the fault again after the restart.
    private void Ended()
    {
        if (!IsQuarantined)
        {
            return;
        }

        bool isSameIncarnation = _incarnation == machine.Incarnation;
        SimAssert.That(_isAsked || !isSameIncarnation, $"{machine.Id} is no longer quarantined, but nobody asked for that");
        world.Coverage.Hit("quarantined node repaired", _isAsked && isSameIncarnation ? 1 : 0);
        IsOver = _isAsked;
        IsQuarantined = false;
    }
}
