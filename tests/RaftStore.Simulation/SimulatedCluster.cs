using RaftStore.Client;
using RaftStore.Cluster.Settings;
using RaftStore.Services.Issuers;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation;

/// <summary>
/// A healthy cluster for an ordinary test that waits for a TTL, a timeout or an election. The test runs in virtual
/// time, and calls the real endpoints. All invariants of the simulator apply meanwhile.
/// </summary>
/// <remarks>
/// The test may await only its clients and this class. A real timer or the thread pool would take it out of the
/// simulation, which fails it.
/// </remarks>
internal sealed class SimulatedCluster
{
    private const long MaxTestMs = 3_600_000;
    private const long MaxWaitMs = 60_000;
    private const long PollMs = 10;

    private readonly SimulatedWorld _world;
    private readonly SimulatedServers _servers;
    private readonly ClientMachine _machine;

    private SimulatedCluster(int nodes, Func<ServerSettings, ServerSettings> configure)
    {
        ServiceProfile services = new(
            HasMachineFaults: false,
            HasAccounts: false,
            HostileTenants: 0,
            Logins: 0,
            CompactEveryMs: 0
        );
        _world = new SimulatedWorld(
            seed: 1,
            new FaultProfile
            {
                Machines = nodes,
                Services = services,
                Configure = configure,
            }
        )
        {
            IsHealed = true,
        };
        _servers = new SimulatedServers(_world);
        _machine = new ClientMachine(_world, number: 1);
    }

    /// <summary>The nodes. A test may kill, start, pause and resume them.</summary>
    public IReadOnlyList<SimulatedMachine> Nodes => _world.Machines;

    /// <summary>The established leader of the highest term; null if there is none.</summary>
    public SimulatedMachine? Leader => _world.Leader;

    /// <summary>The true time of day.</summary>
    public DateTimeOffset TimeOfDay => _world.TimeOfDay;

    /// <summary>Starts a cluster, and runs a test once every node has caught up with a leader.</summary>
    public static void Run(int nodes, Func<SimulatedCluster, Task> test) => Run(nodes, settings => settings, test);

    /// <inheritdoc cref="Run(int, Func{SimulatedCluster, Task})"/>
    /// <param name="configure">Changes the flags of the services and the APIs.</param>
    /// <param name="issuers">See <see cref="SimulatedWorld.Issuers"/>.</param>
    public static void Run(
        int nodes,
        Func<ServerSettings, ServerSettings> configure,
        Func<SimulatedCluster, Task> test,
        Func<IssuerRequest, byte[]>? issuers = null
    )
    {
        SimulatedCluster cluster = new(nodes, configure);
        SimulatedWorld world = cluster._world;
        world.Issuers = issuers;
        world.FormCluster();
        SimAssert.That(world.Within(MaxWaitMs, () => world.Leader is not null), "a new cluster elects no leader");
        world.Settle();
        Task running = cluster._machine.Start("the test", () => test(cluster));
        SimAssert.That(
            world.Within(MaxTestMs, () => running.IsCompleted),
            "the test does not end within a virtual hour"
        );
    }

    /// <summary>An HTTP client for a node; by default, for the first.</summary>
    public HttpClient Http(SimulatedMachine? node = null) =>
        new(CreateHandler()) { BaseAddress = AddressOf(node), Timeout = Timeout.InfiniteTimeSpan };

    /// <summary>A gRPC caller for a node; by default, for the first.</summary>
    public GrpcCaller Grpc(SimulatedMachine? node = null, string? token = null) =>
        new(_machine, _servers, AddressOf(node)) { Token = token };

    /// <summary>A .NET client for all nodes.</summary>
    /// <param name="configure">May change the client's options.</param>
    public RaftStoreClient Client(Action<RaftStoreClientOptions>? configure = null)
    {
        RaftStoreClientOptions options = new()
        {
            Endpoints = [.. Nodes.Select(AddressOf)],
            TimeProvider = _machine,
            ConfigureHandler = sockets =>
            {
                sockets.Dispose();
                return CreateHandler();
            },
        };
        configure?.Invoke(options);
        return new RaftStoreClient(options);
    }

    public Task DelayAsync(TimeSpan delay) => _machine.DelayAsync((long)delay.TotalMilliseconds);

    /// <summary>
    /// Stops the test's process with all its clients, as SIGSTOP does. Completes a moment after the process has woken.
    /// </summary>
    public Task PauseProcessAsync(TimeSpan duration)
    {
        _machine.PausedUntilUs = _world.Events.NowUs + (long)duration.TotalMicroseconds;
        return DelayAsync(duration + TimeSpan.FromMilliseconds(1));
    }

    /// <summary>Waits until a condition holds. The test fails if that takes a virtual minute.</summary>
    public async Task UntilAsync(Func<Task<bool>> condition)
    {
        long endMs = _world.Events.NowMs + MaxWaitMs;
        while (!await condition())
        {
            SimAssert.That(_world.Events.NowMs < endMs, "a condition does not hold within a virtual minute");
            await _machine.DelayAsync(PollMs);
        }
    }

    /// <inheritdoc cref="UntilAsync(Func{Task{bool}})"/>
    public Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    /// <summary>Cuts a node off from the others, until <see cref="Heal"/>. The test still reaches it.</summary>
    public void Isolate(SimulatedMachine node) => _world.CutOff([node], 1000 * MaxTestMs);

    /// <summary>Delays the messages from one node to another, until <see cref="Heal"/>.</summary>
    public void Delay(SimulatedMachine from, SimulatedMachine to, TimeSpan delay) =>
        _world.Network.Delay(from.LinkId, to.LinkId, (long)delay.TotalMicroseconds);

    /// <summary>Repairs the network, and lets every node run.</summary>
    public void Heal() => _world.Heal();

    private Uri AddressOf(SimulatedMachine? node) => SimulatedServers.AddressOf((node ?? Nodes[0]).Name);

    private SimulatedHttpHandler CreateHandler() =>
        new(_machine, _servers, faultsPerMille: 0, new RetryMeter(_machine));
}
