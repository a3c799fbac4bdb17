using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Leases;

/// <summary>A cluster whose clients only hold leases, and whose leader keeps changing (ADR 42). It needs its own run for two reasons. It must last for several
/// long TTLs, and its clocks must be exact, so that the promises can be checked to a few milliseconds.</summary>
internal sealed class LeaseRun : SimulatedWorld
{
    private const int Holders = 8;
    private const long WarmUpMs = 1_500;
    private const long SteadyMs = 4_000;
    private const long CalmMs = 8_000;
    private const long FaultyMs = 40_000;

    /// <summary>Long enough for every fault to end, and for most holders to renew again.</summary>
    private const long RecoveryMs = 8_000;

    private const long MaxWaitMs = 20_000;

    private readonly ClusterInvariants _invariants;
    private readonly ConvergedCluster _cluster;
    private readonly LeaderNemesis _nemesis;
    private readonly LeaseInvariants _rules;
    private readonly LeaseHolders _holders;

    public LeaseRun(ulong seed, Action<string>? listener)
        : base(seed, DrawProfile(new RandomStream(seed, "profile of the lease run")), listener)
    {
        _invariants = new ClusterInvariants(this);
        _cluster = new ConvergedCluster(this, _invariants, RunUntil);
        _nemesis = new LeaderNemesis(this, _cluster);
        _rules = new LeaseInvariants(this, _invariants.Model.Reference!);
        _holders = new LeaseHolders(new ClientContext(this, _invariants.Model.Reference!, new WorkloadCounts()), _rules, _nemesis);
        Network.Sent = _invariants.FrameSent;
    }

    /// <summary>Starts the cluster, and takes the holders through all phases.</summary>
    public void Run()
    {
        IsHealed = true;
        Found(InitialCluster.Create(Enumerable.Range(1, Profile.Machines).Select(i => (NameOf(i), AddressOf(i)))), new ClusterId(Seed | 1));
        foreach (Member member in InitialMembers.Voters)
        {
            Admit(AddMachine(member.Name), new NodeIdentity(Cluster, member.Id, member.Name, BootstrapPhase.Formed, InitialMembers));
        }

        SimAssert.That(_cluster.Within(MaxWaitMs, () => _cluster.Leader is not null), "a new cluster elects no leader");
        _cluster.Wait(WarmUpMs);
        _holders.Start(Holders);
        Enter(LeasePhase.Steady, WarmUpMs);
        long index = _invariants.Model.Reference!.View.AppliedIndex;
        _cluster.Wait(SteadyMs);
        long entries = _invariants.Model.Reference.View.AppliedIndex - index;
        SimAssert.That(entries == 0, $"renewals that were all on time have written {entries} log entries");
        Enter(LeasePhase.Calm, CalmMs);

        IsHealed = false;
        _nemesis.Start();
        Enter(LeasePhase.Faulty, FaultyMs);
        IsHealed = true;
        _cluster.Wait(RecoveryMs);

        Enter(LeasePhase.Abandoned, durationMs: 0);
        SimAssert.That(_cluster.Within(MaxWaitMs, () => _holders.PendingRequests == 0), "a request about a lease gets no response");
        _nemesis.Churn(_rules.AreAllEnded);
    }

    public override void StartJoining(SimulatedMachine machine) => throw new SimulationFailureException($"{machine.Name} tries to join a fixed cluster");

    public override bool TryBoot(SimulatedMachine machine, Action boot) => TryRun(machine, boot);

    public override bool TryRun(SimulatedMachine machine, Action work)
    {
        work();
        return true;
    }

    public override bool TryRunLoop(SimulatedMachine machine)
    {
        machine.ApplyDelay.RunLoop();
        _rules.AfterIteration(machine);
        _invariants.AfterIteration(machine);
        _nemesis.AfterIteration(machine);
        return true;
    }

    public override void OnRecovered(NodeId id, RecoveredNode recovered) => _invariants.Recovered(id, recovered);

    public override void OnStarted(SimulatedMachine machine) => _invariants.Started(machine);

    public override void OnEnded(SimulatedMachine machine)
    {
        // The clients notice it through the machine's host.
    }

    protected override void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        if (Machine(to) is { IsUp: true } machine)
        {
            machine.Receive(from, channel, frame);
        }
    }

    protected override void OnBootstrapped() => _invariants.Bootstrapped();

    // The nemesis of this run does not use the profile's rates.
    private static FaultProfile DrawProfile(RandomStream random) => new()
    {
        Services = new ServiceProfile(HasMachineFaults: false, HasAccounts: false, HostileTenants: 0, Logins: 0, CompactEveryMs: 0),
        Machines = random.OneIn(4) ? 5 : 3,
        Network = NetworkFaults.None with { IsOrdered = true },
        LinkFaults = default,
        PartitionEveryMs = 0,
        CrashEveryMs = 0,
        PauseEveryMs = 0,
        DiskErrorEveryMs = 0,
        MaxDriftPercent = 0,
        MembershipEveryMs = 0,
        WipeEveryMs = 0,
        DiskStallPerMille = random.OneIn(4) ? 0 : (int)random.Between(10, 60),
        SnapshotLogBytes = random.Between(8 << 10, 32 << 10),
        CatchUpBytes = 32 << 10,
        FalsifiesHashes = false,
        CorruptsState = false,
    };

    private void Enter(LeasePhase phase, long durationMs)
    {
        Trace.Print($"the leases' phase is now {phase}");
        _holders.Phase = phase;
        _cluster.Wait(durationMs);
    }

    private void RunUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            SimAssert.That(Events.Step(), "no event is left: the cluster is stuck");
        }
    }
}
