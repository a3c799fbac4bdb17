using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Bootstrap;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation;

/// <summary>One run: machines, network, clients and nemesis on one event heap. The first phase has faults, and only safety is required. In the second phase the
/// faults end: every pending request must finish, and all nodes must reach the same state.</summary>
internal sealed class SimulationRun : SimulatedWorld
{
    private const long MaxHealedUs = 60_000_000;
    private const long IdleMs = 1_000;

    private readonly ClusterInvariants _invariants;
    private readonly Workload _workload;
    private readonly Nemesis _nemesis;
    private readonly MembershipWorkload _membership;
    private readonly HashFault _hashFault;
    private readonly StateFault _stateFault;
    private readonly BackupClient _backups;
    private readonly DiskFault _disks;
    private readonly MessageFault _messageFault;
    private readonly SlowLeaderFault _slowLeader;
    private readonly LargeFrameFault _largeFrames;
    private readonly DiskDamageInvariants _damage;
    private readonly StaleDiskInvariants _olderCopies;

    // Exactly one of these two is null, depending on whether the run has services.
    private readonly ServiceWorkload? _services;
    private readonly HistoryInvariants? _history;

    // Null if the run uses a static list of initial members.
    private readonly SimulatedBootstrap? _bootstrap;

    public SimulationRun(ulong seed, FaultProfile profile, Action<string>? listener)
        : base(seed, profile, listener)
    {
        _invariants = new ClusterInvariants(this);
        _workload = new Workload(this, _invariants);
        _services = _invariants.Model.Reference is { } reference ? new ServiceWorkload(this, reference, _workload) : null;
        _history = _services is null ? new HistoryInvariants(this, _invariants) : null;
        _nemesis = new Nemesis(this);
        _membership = new MembershipWorkload(this, _invariants);
        _hashFault = new HashFault(this, _membership);
        _stateFault = new StateFault(this, _membership, _workload);
        _backups = new BackupClient(this, _workload);
        _disks = new DiskFault(this, _membership, _invariants);
        _messageFault = new MessageFault(this);
        _slowLeader = new SlowLeaderFault(this);
        _largeFrames = new LargeFrameFault(this);
        _damage = new DiskDamageInvariants(this);
        _olderCopies = new StaleDiskInvariants(this);
        Network.Sent = _invariants.FrameSent;
        if (profile.Discovery is { } hindered)
        {
            _bootstrap = new SimulatedBootstrap(this, _membership, hindered);
            return;
        }

        Found(InitialCluster.Create(Enumerable.Range(1, profile.Machines).Select(i => (NameOf(i), AddressOf(i)))), new ClusterId(Seed | 1));
        foreach (Member member in InitialMembers.Voters)
        {
            AddMachine(member.Name);
        }
    }

    public WorkloadCounts Counts => _workload.Counts;

    /// <summary>The keys and their history, according to the committed log.</summary>
    public ModelKeyspace CommittedKeys => _invariants.Model.Keys;

    /// <summary>Runs the bootstrap if there is one, and starts the clients and the faults.</summary>
    public void Start()
    {
        _bootstrap?.Run(RunUntil);
        foreach (Member member in _bootstrap is null ? InitialMembers.Voters : [])
        {
            Admit(Machines[(int)member.Id.Value - 1], new NodeIdentity(Cluster, member.Id, member.Name, BootstrapPhase.Formed, InitialMembers));
        }

        if (_services is null)
        {
            _workload.Start();
        }
        else
        {
            _services.Start(RunUntil);
        }

        new ProgressTracer(this, _workload).Start();
        if (!Profile.HasMachineFaults)
        {
            return;
        }

        _nemesis.Start();
        _membership.Start();
        _hashFault.Start();
        _stateFault.Start();
        if (_services is null)
        {
            _backups.Start();
        }

        _disks.Start();
        _damage.Start();
        _slowLeader.Start();
        _largeFrames.Start();
        _messageFault.Start();
        new ZoneFault(this).Start();
    }

    /// <summary>Runs events until at least this many virtual milliseconds have passed.</summary>
    public void RunFor(long durationMs)
    {
        long endMs = Events.NowMs + durationMs;
        RunUntil(() => Events.NowMs >= endMs);
    }

    /// <summary>Ends the faults, runs the second phase, and checks the whole run.</summary>
    public void Finish()
    {
        Heal();
        RunUntilConverged();
        _workload.CheckHistory();
        CheckConverged();
        ConvergedCluster converged = new(this, _invariants, RunUntil);
        if (_services is null)
        {
            _slowLeader.CheckPolicy(converged);
            new LastingFault(this, _largeFrames).Check(converged);
            new SmallMemoryFault(this, _membership).Check(converged);
            new CrashingLeaderFault(this).Check(converged);
        }
        else
        {
            // The servers finish the requests of the clients that have left.
            RunFor(IdleMs);
            _services.CheckIdle();
            new OutageFault(this, _membership).Inject(converged);
        }

        RunUntilConverged();
        CheckConverged();
        _invariants.Model.CheckResponses();
        _history?.CatchUp(Present[0]);
        _invariants.CheckDisks();
        CoverFrames(Network.Counts);
        CoverCounters();
    }

    public override void StartJoining(SimulatedMachine machine) => new BootstrapHost(this, _membership, machine, discovery: null).Start();

    public override bool TryBoot(SimulatedMachine machine, Action boot) => _disks.Start(machine, boot);

    public override bool TryRun(SimulatedMachine machine, Action work) => _disks.Run(machine, work);

    public override bool TryRunLoop(SimulatedMachine machine)
    {
        if (!_disks.RunLoop(machine))
        {
            return false;
        }

        _invariants.Corruption.AfterIteration(machine);
        _invariants.AfterIteration(machine);
        _history?.AfterIteration(machine);
        _workload.AfterIteration(machine);
        _membership.AfterIteration(machine);
        _backups.AfterIteration(machine);
        _slowLeader.AfterIteration(machine);
        return true;
    }

    public override void OnRecovered(NodeId id, RecoveredNode recovered) => _invariants.Recovered(id, recovered);

    public override void OnStarted(SimulatedMachine machine)
    {
        _invariants.Started(machine);
        if (machine.Host is { } host)
        {
            host.Start(() => HostInvariants.ReadStaleAsync(host));
        }
    }

    public override void OnEnded(SimulatedMachine machine)
    {
        _workload.MachineEnded(machine);
        _membership.MachineEnded(machine);
        _backups.MachineEnded(machine);
    }

    protected override void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        if (Machine(to) is not { } machine)
        {
            return;
        }

        _olderCopies.Arrives(machine, from, channel, frame);
        if (machine.Replica is { } replica)
        {
            frame = _hashFault.Pass(machine, from, channel, frame);
            machine.Receive(from, channel, frame);
            if (replica.Status.AppliedConfiguration.WasRemoved(from))
            {
                _invariants.HeardRemoved(to, from, channel, frame);
            }
        }
    }

    protected override void OnBootstrapped() => _invariants.Bootstrapped();

    private static string Describe(SimulatedMachine machine) => machine.Replica is not { } replica
        ? $"{machine.Name} ({machine.Id}) is {(machine.IsWiped ? "wiped" : machine.HasLeft ? "removed" : machine.IsOffForGood ? "off permanently" : "down")}"
        : $"{machine.Id} {replica.Core.Role} of term {replica.Core.Term}, log up to {replica.Core.LastEntry}, durable {replica.Core.DurableIndex}, commit "
            + $"{replica.Core.CommitIndex}, applied {replica.View?.AppliedIndex}{(replica.Status.HasLogSpace ? "" : ", log full")}";

    /// <summary>What the cluster is still waiting for, in a few words; empty if it has settled.</summary>
    private string PendingWork()
    {
        if (_bootstrap is { IsFinished: false })
        {
            return "a machine is still looking for the cluster";
        }

        if (_services is { IsFinished: false })
        {
            return "a client of the services has not finished";
        }

        if (!_membership.IsFinished)
        {
            return "a caller is still waiting for a membership change";
        }

        if (Machines.Any(machine => machine.Replica?.Status.Divergence is not null))
        {
            return "a machine is quarantined";
        }

        (long index, Configuration members) = _invariants.CommittedConfiguration;
        if (members.IsJoint)
        {
            return $"the joint configuration of entry {index} has not ended";
        }

        foreach (Member learner in members.Learners)
        {
            if (learner.AutoPromote && Machine(learner.Id) is { MayRun: true })
            {
                return $"learner {learner.Id} is not promoted";
            }
        }

        SimulatedMachine? first = null;
        foreach (SimulatedMachine machine in Machines)
        {
            if (!machine.MayRun)
            {
                continue;
            }

            if (!members.IsMember(machine.Id))
            {
                return $"{machine.Id} was removed but does not know it";
            }

            if (machine.Replica?.View is not null && members.Find(machine.Id)!.Zone != machine.Zone)
            {
                return $"{machine.Id} has not published its zone";
            }

            first ??= machine;
            if (machine.Replica is not { View: { } view } replica || first.Replica is not { View: { } firstView } other
                || view.AppliedIndex != firstView.AppliedIndex || view.Hash != firstView.Hash || replica.Status.CommitIndex != other.Status.CommitIndex)
            {
                return $"{first.Id} and {machine.Id} differ";
            }
        }

        return string.Empty;
    }

    private void CoverFrames(NetworkCounts counts)
    {
        Coverage.Hit("frame lost", counts.Lost);
        Coverage.Hit("frame arrived twice", counts.Replayed);
        Coverage.Hit("frame stopped by a cut", counts.Cut);
        Coverage.Hit("frame vanished in a half-open connection", counts.Vanished);
        Coverage.Hit("frame waited for a narrow link", counts.Queued);
        Coverage.Hit("frame refused by a full queue", counts.Refused);
        Coverage.Hit("frame overtook one of an older connection", counts.Overtook);
    }

    private void RunUntilConverged()
    {
        long endUs = Events.NowUs + MaxHealedUs;
        RunUntil(() => Events.NowUs >= endUs || (_workload.IsFinished && PendingWork().Length == 0));
    }

    private void CheckConverged() => SimAssert.That(_workload.IsFinished && PendingWork().Length == 0,
        $"the cluster has not converged a minute after everything was healed: {PendingWork()}, {string.Join("; ", Machines.Select(Describe))}");

    private void CoverCounters()
    {
        foreach (NodeCounters counters in Machines.Where(machine => machine.IsUp).Select(machine => machine.Replica!.Counters))
        {
            Coverage.Hit("leader given up on evidence", counters.LeaderFailures);
            Coverage.Hit("forwarded write missing from the log and retried", counters.ForwardedWritesRetried);
        }
    }

    private void RunUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            if (!Events.Step())
            {
                throw new SimulationFailureException("no event is left: the cluster is stuck");
            }
        }
    }

    // Some machines may stay broken even after the faults end. The cluster must make progress without the broken machines.
    private void Heal()
    {
        IReadOnlyList<SimulatedMachine> broken = _membership.Budget.DrawPermanentFailures();
        IsHealed = true;
        Coverage.Hit("healed except for some machines", broken.Count > 0 ? 1 : 0);
        Trace.Print(broken.Count == 0
            ? "everything is healed" : $"everything is healed except {string.Join(", ", broken.Select(machine => machine.Name))}, which will stay off");
        Network.Heal();
        Network.Faults = NetworkFaults.None;
        _bootstrap?.Heal();
        foreach (SimulatedMachine machine in broken)
        {
            machine.PowerOffForGood();
        }

        foreach (SimulatedMachine machine in Present)
        {
            if (machine.IsPaused)
            {
                machine.Resume();
            }

            machine.Disk.CutPowerAfter(-1);
            machine.Disk.FailAfter(-1);
            machine.Disk.CapacityBytes = long.MaxValue;
            if (machine.IsUp && machine.Disk.HasGivenUp)
            {
                // A paused process may not have noticed the failed file system yet. Restart the process now, because it would exit at its next write and then
                // stay down.
                machine.Kill("its file system has to be mounted again");
            }

            if (!machine.IsUp)
            {
                machine.Start();
            }
        }

        _workload.Finish();
    }
}
