using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tenants;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// Clients that use the replicas directly, or the services. The first phase has faults, and only safety is required. In
/// the second phase the faults end: every pending request must finish, and all nodes must reach the same state.
/// </summary>
internal sealed class ClusterScenario
{
    private const long FaultyMs = 15_000;

    private const long IdleMs = 1_000;

    private readonly SimulatedWorld _world;
    private readonly Workload _workload;
    private readonly SlowLeaderFault _slowLeader;

    // Exactly one of these two is null, depending on whether the run has services.
    private readonly ServiceWorkload? _services;
    private readonly HistoryInvariants? _history;

    public ClusterScenario(SimulatedWorld world)
    {
        _world = world;
        _workload = new Workload(world, world.Invariants);
        _slowLeader = new SlowLeaderFault(world);
        if (world.Profile.Services is null)
        {
            _history = new HistoryInvariants(world, world.Invariants);
            world.AfterChecks += _history.AfterIteration;
        }
        else
        {
            _services = new ServiceWorkload(world, _workload);
            world.Started += machine => machine.Services!.Start(() => HostInvariants.ReadStaleAsync(machine.Services));
        }

        world.Workload = _workload;
        world.AfterChecks += _workload.AfterIteration;
        world.AfterChecks += _slowLeader.AfterIteration;
        world.Ended += _workload.MachineEnded;
        world.Arrived += new StaleDiskInvariants(world).Arrives;
    }

    /// <summary>One seed in seven runs the services, and another has lasting faults.</summary>
    public static FaultProfile Draw(ulong seed)
    {
        if (seed % 28 is 7 or 8 or 11 or 26)
        {
            return ServiceProfile.AddTo(FaultProfile.Draw(seed), seed);
        }

        return FaultProfile.Draw(seed) with
        {
            HasLastingFaults = seed % 28 is 9 or 18 or 22 or 27,
        };
    }

    public void Run(long faultyMs = FaultyMs)
    {
        Start();
        _world.RunFor(faultyMs);
        Finish();
    }

    /// <summary>Forms the cluster, and starts the clients and the faults.</summary>
    private void Start()
    {
        _world.FormCluster();
        if (_services is null)
        {
            _workload.Start();
            BackupClient backups = new(_world, _workload);
            _world.AfterChecks += backups.AfterIteration;
            _world.Ended += backups.MachineEnded;
            backups.Start();
        }
        else
        {
            _services.Start();
        }

        if (_world.Profile.HasMachineFaults)
        {
            new DiskDamageInvariants(_world).Start();
        }

        new ProgressTracer(_world, _workload).Start();
        _world.StartFaults();
    }

    /// <summary>Ends the faults, runs the second phase, and checks the whole run.</summary>
    private void Finish()
    {
        HealSomeMachines();
        _workload.Finish();
        _world.Settle(FindPending);
        _workload.CheckHistory();
        ConvergedCluster converged = new(_world);
        if (_services is null)
        {
            _slowLeader.CheckPolicy(converged);
            new LastingFault(_world, new LargeFrameFault(_world)).Check(converged);
            new SmallMemoryFault(_world, _world.Membership).Check(converged);
            new SilentLeaderFault(_world).Check(converged);
            new CrashingLeaderFault(_world).Check(converged);
        }
        else
        {
            // The servers finish the requests of the clients that have left.
            _world.RunFor(IdleMs);
            _services.CheckIdle();
            new OutageFault(_world, _world.Membership).Inject();
        }

        _world.Settle(FindPending);
        _world.Invariants.Model.CheckResponses();
        _history?.CatchUp(_world.Present[0]);
        _world.Invariants.CheckDisks();
        CoverCounters();
    }

    // Some machines may stay broken even after the faults end. The cluster must make progress without them.
    private void HealSomeMachines()
    {
        IReadOnlyList<SimulatedMachine> broken = _world.Membership.Budget.DrawPermanentFailures();
        _world.Coverage.Hit("healed except for some machines", broken.Count > 0 ? 1 : 0);
        foreach (SimulatedMachine machine in broken)
        {
            _world.Trace.Print($"{machine.Name} will stay off");
            machine.PowerOffForGood();
        }

        _world.Heal();
    }

    private string FindPending() =>
        _workload.IsFinished && _services?.IsFinished != false
            ? Convergence.FindPending(_world)
            : "a client has not finished";

    private void CoverCounters()
    {
        NetworkCounts counts = _world.Network.Counts;
        _world.Coverage.Hit("frame lost", counts.Lost);
        _world.Coverage.Hit("frame arrived twice", counts.Replayed);
        _world.Coverage.Hit("frame stopped by a cut", counts.Cut);
        _world.Coverage.Hit("frame vanished in a half-open connection", counts.Vanished);
        _world.Coverage.Hit("frame waited for a narrow link", counts.Queued);
        _world.Coverage.Hit("frame refused by a full queue", counts.Refused);
        _world.Coverage.Hit("frame overtook one of an older connection", counts.Overtook);
        _world.Coverage.Hit(
            "leader given up on evidence",
            _world.Machines.Sum(machine => machine.Replica?.Core.LeaderFailures ?? 0)
        );
        foreach (
            NodeCounters counters in _world
                .Machines.Where(machine => machine.IsUp)
                .Select(machine => machine.Replica!.Counters)
        )
        {
            _world.Coverage.Hit("forwarded write missing from the log and retried", counters.ForwardedWritesRetried);
        }
    }
}
