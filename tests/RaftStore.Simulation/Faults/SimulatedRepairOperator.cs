using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>Simulates an operator who repairs a quarantined machine. The operator may first try a restart, which does not help.</summary>
internal sealed class SimulatedRepairOperator
{
    private readonly SimulatedWorld _world;
    private readonly MembershipWorkload _membership;
    private readonly RandomStream _random;
    private readonly SimulatedMachine _machine;
    private readonly Func<bool> _isRight;
    private bool _wasRestarted;
    private bool _isAsked;
    private int _incarnation;

    /// <summary>Creates the operator for one machine.</summary>
    /// <param name="isRight">Whether the machine's state looks correct to an operator who compares it with other machines.</param>
    public SimulatedRepairOperator(SimulatedWorld world, MembershipWorkload membership, RandomStream random, SimulatedMachine machine, Func<bool> isRight)
    {
        _world = world;
        _membership = membership;
        _random = random;
        _machine = machine;
        _isRight = isRight;
    }

    /// <summary>True if the operator last saw the machine in quarantine.</summary>
    public bool IsQuarantined { get; private set; }

    /// <summary>True once a repair was requested and the quarantine has ended.</summary>
    public bool IsOver { get; private set; }

    /// <summary>Checks whether the machine is quarantined, and if so, restarts it or requests a repair.</summary>
    public void Look()
    {
        if (_machine.Replica is not { } replica)
        {
            return;
        }

        if (replica.Status.Divergence is not { } report)
        {
            Ended();
            return;
        }

        _incarnation = _machine.Incarnation;
        if (!IsQuarantined)
        {
            IsQuarantined = true;
            _isAsked = false;
            _world.Trace.Print($"{_machine.Id} is quarantined: {report}");
            _world.Coverage.Hit("node quarantined");
        }
        else if (!_wasRestarted && _random.OneIn(3) && _machine.Disk.FileExists($"{SimulatedMachine.DataPath}/{QuarantineMarker.Name}"))
        {
            Restart();
        }
        else if (_world.DrawRunning(_random) is { } asked)
        {
            _isAsked = true;
            _membership.Run(AdminOperation.Repair(asked, _machine.Id, trusts: _isRight() && !report.HasMajority, timeoutMs: 1_000, _ => { }));
        }
    }

    private void Restart()
    {
        _wasRestarted = true;
        _machine.Kill("an operator restarts it");
        _machine.Start();
        bool isLost = _machine.Replica is { Status.Divergence: null };
        SimAssert.That(!isLost, $"{_machine.Id} was restarted and is no longer quarantined");
        _world.Coverage.Hit("quarantine survived a restart", _machine.IsUp ? 1 : 0);
    }

    // If the node crashes before its quarantine marker is durable, it detects the fault again after the restart.
    private void Ended()
    {
        if (!IsQuarantined)
        {
            return;
        }

        bool isSameIncarnation = _incarnation == _machine.Incarnation;
        SimAssert.That(_isAsked || !isSameIncarnation, $"{_machine.Id} is no longer quarantined, but nobody asked for that");
        _world.Coverage.Hit("quarantined node repaired", _isAsked && isSameIncarnation ? 1 : 0);
        IsOver = _isAsked;
        IsQuarantined = false;
    }
}
