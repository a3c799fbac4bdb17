using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// A cluster with users, and a few applications that call its real endpoints: with the .NET client, or over gRPC. All
/// monotonic clocks are exact, so that a lock's promise can be checked at every commit.
/// </summary>
internal sealed class ClientScenario
{
    private const int Applications = 3;
    private const long FaultyMs = 15_000;

    /// <summary>After the last fault has ended, the time for an election and for the clients' probes.</summary>
    private const long RecoveryMs = 4_000;

    private const long CalmMs = 1_000;
    private const long MaxWaitMs = 30_000;

    private readonly SimulatedWorld _world;
    private readonly SimulatedServers _servers;
    private readonly CommittedKeys _keys;
    private readonly ClientContext _operators;
    private readonly Administrator _administrator;
    private readonly List<Application> _applications = [];

    /// <summary>Starts the cluster, and turns authentication on.</summary>
    private ClientScenario(SimulatedWorld world)
    {
        _world = world;
        _servers = new SimulatedServers(world);
        _operators = new ClientContext(world);
        _keys = new CommittedKeys(_operators.Reference);
        _administrator = new Administrator(_operators);
        world.IsHealed = true;
        world.FormCluster();
        _operators.Start(async () =>
        {
            await _administrator.AddUserAsync(Application.User, Application.Prefix);
            await _administrator.EnableAuthenticationAsync([]);
        });
        SimAssert.That(world.Within(MaxWaitMs, () => _operators.IsIdle), "a new cluster does not create its users");
    }

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the client run");
        FaultProfile profile = new()
        {
            Services = new ServiceProfile(
                HasMachineFaults: true,
                HasAccounts: true,
                HostileTenants: 0,
                Logins: 0,
                random.OneIn(3) ? 0 : 1_000
            ),
            Machines = random.OneIn(8) ? 5 : 3,
            DiskStallPerMille = random.OneIn(2) ? 0 : (int)random.Between(2, 20),
            SnapshotLogBytes = random.Between(32 << 10, 256 << 10),
            CatchUpBytes = 32 << 10,
            HasPriorities = new RandomStream(seed, "priorities").OneIn(3),
        };

        // Every new leader prolongs all leases, so few expire unless the leader stays.
        return profile
            .With(Fault.Application, Fault.Application.UsualMs)
            .With(Fault.Isolation, Fault.Isolation.UsualMs)
            .WithIf(!random.OneIn(3), Fault.Leader);
    }

    public static void RunClients(SimulatedWorld world)
    {
        ClientScenario scenario = new(world);
        bool endsSessions = new RandomStream(world.Seed, "faults of the client run").OneIn(2);
        QueueWorkload queues = new();
        CounterWorkload counter = new(scenario._keys);
        scenario.Start(endsSessions, app => scenario.StartClient(app, queues, counter));
        if (endsSessions)
        {
            scenario._operators.Start(scenario.RevokeSessionsAsync);
        }

        scenario.Finish();
        SimAssert.That(
            world.Within(MaxWaitMs, () => !LockWorkload.HasClaims(scenario._keys)),
            "a lock stays held after all clients were disposed of"
        );
    }

    public static void RunEtcdClients(SimulatedWorld world)
    {
        ClientScenario scenario = new(world);
        scenario.Start(endsSessions: false, app =>
            _ = app.Machine.Start("gRPC client", new EtcdWorkload(app, scenario._servers).RunAsync)
        );
        scenario.Finish();
    }

    private void Start(bool endsSessions, Action<Application> start)
    {
        for (int number = 1; number <= Applications; number++)
        {
            Application application = new(new ClientMachine(_world, number), _keys, endsSessions);
            _applications.Add(application);
            start(application);
        }

        _world.StartFaults();
        _operators.Start(_administrator.CompactAsync);
    }

    private void Finish()
    {
        _world.RunFor(FaultyMs);
        _world.Heal();
        Enter(ApplicationPhase.Recovering, ApplicationFaults.MaxFaultMs);
        _world.Settle();
        _world.RunFor(RecoveryMs);
        Enter(ApplicationPhase.Calm, CalmMs);
        Enter(ApplicationPhase.Ending, durationMs: 0);
        SimAssert.That(
            _world.Within(MaxWaitMs, () => _world.Applications.TrueForAll(client => client.Running.Count == 0)),
            $"these never finish: {string.Join(", ", _world.Applications.SelectMany(client => client.Running))}"
        );
    }

    private void Enter(ApplicationPhase phase, long durationMs)
    {
        _world.Trace.Print($"the applications' phase is now {phase}");
        _applications.ForEach(application => application.Phase = phase);
        _world.RunFor(durationMs);
    }

    private async Task RevokeSessionsAsync()
    {
        ServiceClient root = _administrator.Root;
        for (
            RandomStream random = _operators.RandomFor("sessions");
            !_operators.IsEnding;
            await _operators.DelayAsync(random.Between(1, 4_000))
        )
        {
            long[] sessions =
            [
                .. _operators
                    .Reference.View.Table<LeasesView>()
                    .All.Where(lease => lease.IsSession)
                    .Select(lease => lease.Id),
            ];
            if (
                sessions.Length > 0
                && await root.WriteAsync(new RevokeLeaseCommand(sessions[random.Below(sessions.Length)]))
                    is { Problem: null }
            )
            {
                _world.Coverage.Hit("session revoked");
            }
        }
    }

    private void StartClient(Application app, QueueWorkload queues, CounterWorkload counter)
    {
        KeyWorkload keys = new(app);
        WatchWorkload watches = new(app, keys);
        LockWorkload locks = new(app, keys);
        app.Start(
            _servers,
            ("writes", keys.WriteAsync),
            ("bursts", keys.BurstAsync),
            ("reads", keys.ReadAsync),
            ("counter", () => counter.RunAsync(app)),
            ("watch", watches.WatchAsync),
            ("views", watches.FollowAsync),
            ("last write", watches.WriteLastAsync),
            ("lock", locks.RunAsync),
            ("semaphore", () => queues.UseSemaphoreAsync(app)),
            ("reader-writer lock", () => queues.UseReaderWriterLockAsync(app))
        );
    }
}
