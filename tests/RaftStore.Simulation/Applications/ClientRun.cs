using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Leases;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>A cluster with users, and a few applications with one client each. All clocks are exact, so that a lock's promise can be checked at every
/// commit.</summary>
internal sealed class ClientRun : SimulatedWorld
{
    private const int Applications = 3;
    private const long FaultyMs = 15_000;

    /// <summary>After the last fault has ended, the time for an election and for the clients' probes.</summary>
    private const long RecoveryMs = 4_000;

    private const long CalmMs = 1_000;
    private const long MaxWaitMs = 30_000;

    private readonly ClusterInvariants _invariants;
    private readonly ConvergedCluster _cluster;
    private readonly LeaderNemesis _nemesis;
    private readonly SimulatedServers _servers;
    private readonly List<ClientMachine> _clients = [];

    public ClientRun(ulong seed, Action<string>? listener)
        : base(seed, ProfileOf(seed), listener)
    {
        _invariants = new ClusterInvariants(this);
        _cluster = new ConvergedCluster(this, _invariants, RunUntil);
        _nemesis = new LeaderNemesis(this, _cluster);
        _servers = new SimulatedServers(this);
        Network.Sent = _invariants.FrameSent;
    }

    /// <summary>The nemeses of this run do not use the profile's rates.</summary>
    public static FaultProfile ProfileOf(ulong seed)
    {
        RandomStream random = new(seed, "profile of the client run");
        return new FaultProfile
        {
            Services = new ServiceProfile(HasMachineFaults: true, HasAccounts: true, HostileTenants: 0, Logins: 0, random.OneIn(3) ? 0 : 1_000),
            Machines = random.OneIn(8) ? 5 : 3,
            Network = NetworkFaults.None with { IsOrdered = true },
            LinkFaults = default,
            PartitionEveryMs = 0,
            CrashEveryMs = 0,
            PauseEveryMs = 0,
            DiskErrorEveryMs = 0,
            MaxDriftPercent = 0,
            MembershipEveryMs = 0,
            WipeEveryMs = 0,
            DiskStallPerMille = random.OneIn(2) ? 0 : (int)random.Between(2, 20),
            SnapshotLogBytes = random.Between(32 << 10, 256 << 10),
            CatchUpBytes = 32 << 10,
            FalsifiesHashes = false,
            CorruptsState = false,
        };
    }

    /// <summary>Starts the cluster, and takes the applications through faults and their end.</summary>
    public void Run()
    {
        CommittedKeys keys = new(_invariants.Model.Reference!);
        ClientContext operators = new(this, _invariants.Model.Reference!, new WorkloadCounts());
        Administrator administrator = new(operators);
        StartCluster(operators, administrator);

        IsHealed = false;
        _clients.AddRange(Enumerable.Range(1, Applications).Select(number => new ClientMachine(this, number)));
        RandomStream random = new(Seed, "faults of the client run");
        bool endsSessions = random.OneIn(2);
        Application[] applications = [.. _clients.Select(machine => new Application(machine, keys, endsSessions))];
        QueueWorkload queues = new();
        CounterWorkload counter = new(keys);
        Array.ForEach(applications, application => Start(application, queues, counter));
        operators.Start(administrator.CompactAsync);
        operators.Start(() => endsSessions ? RevokeSessionsAsync(operators, administrator.Root) : Task.CompletedTask);
        new ClientNemesis(this, _clients).Start();

        // Every new leader prolongs all leases, so few expire unless the leader stays.
        if (!random.OneIn(3))
        {
            _nemesis.Start();
        }

        _cluster.Wait(FaultyMs);

        IsHealed = true;
        Enter(ApplicationPhase.Recovering, ClientNemesis.MaxFaultMs + RecoveryMs);
        Enter(ApplicationPhase.Calm, CalmMs);
        Enter(ApplicationPhase.Ending, durationMs: 0);
        SimAssert.That(_cluster.Within(MaxWaitMs, () => _clients.TrueForAll(client => client.Running.Count == 0)),
            $"these never finish: {string.Join(", ", _clients.SelectMany(client => client.Running))}");
        SimAssert.That(_cluster.Within(MaxWaitMs, () => !LockWorkload.HasClaims(keys)), "a lock stays held after all clients were disposed of");

        void Enter(ApplicationPhase phase, long durationMs)
        {
            Trace.Print($"the applications' phase is now {phase}");
            Array.ForEach(applications, application => application.Phase = phase);
            _cluster.Wait(durationMs);
        }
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

    private static async Task RevokeSessionsAsync(ClientContext operators, ServiceClient root)
    {
        for (RandomStream random = operators.RandomFor("sessions"); !operators.IsEnding; await operators.DelayAsync(random.Between(1, 4_000)))
        {
            long[] sessions = [.. operators.Reference.View.Table<LeasesView>().All.Where(lease => lease.IsSession).Select(lease => lease.Id)];
            if (sessions.Length > 0 && await root.WriteAsync(new RevokeLeaseCommand(sessions[random.Below(sessions.Length)])) is { Problem: null })
            {
                operators.World.Coverage.Hit("session revoked");
            }
        }
    }

    private void StartCluster(ClientContext operators, Administrator administrator)
    {
        IsHealed = true;
        Found(InitialCluster.Create(Enumerable.Range(1, Profile.Machines).Select(i => (NameOf(i), AddressOf(i)))), new ClusterId(Seed | 1));
        foreach (Member member in InitialMembers.Voters)
        {
            Admit(AddMachine(member.Name), new NodeIdentity(Cluster, member.Id, member.Name, BootstrapPhase.Formed, InitialMembers));
        }

        operators.Start(async () =>
        {
            await administrator.AddUserAsync(Application.User, Application.Prefix);
            await administrator.EnableAuthenticationAsync([]);
        });
        SimAssert.That(_cluster.Within(MaxWaitMs, () => operators.IsIdle), "a new cluster does not create its users");
    }

    private void Start(Application app, QueueWorkload queues, CounterWorkload counter)
    {
        KeyWorkload keys = new(app);
        WatchWorkload watches = new(app, keys);
        LockWorkload locks = new(app, keys);
        app.Start(_servers, ("writes", keys.WriteAsync), ("bursts", keys.BurstAsync), ("reads", keys.ReadAsync), ("counter", () => counter.RunAsync(app)),
            ("watch", watches.WatchAsync), ("views", watches.FollowAsync), ("last write", watches.WriteLastAsync), ("lock", locks.RunAsync),
            ("semaphore", () => queues.UseSemaphoreAsync(app)), ("reader-writer lock", () => queues.UseReaderWriterLockAsync(app)));
    }

    private void RunUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            SimAssert.That(Events.Step(), "no event is left: the cluster is stuck");
            foreach (ClientMachine client in _clients)
            {
                client.ThrowIfEscaped();
            }
        }
    }
}
