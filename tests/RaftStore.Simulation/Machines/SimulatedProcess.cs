using System.Runtime.ExceptionServices;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Node.Runtime;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// One run of the program on a machine: the environment of the product's <see cref="NodeHost"/>, with a simulated
/// clock, disk and network.
/// </summary>
internal sealed class SimulatedProcess : NodeEnvironment, IDisposable
{
    private readonly SimulatedWorld _world;
    private readonly VirtualScheduler _scheduler;
    private readonly CancellationTokenSource _ended = new();
    private DataDirectory? _directory;
    private RecoveredNode? _recovered;

    public SimulatedProcess(SimulatedWorld world, SimulatedMachine machine)
        : this(world, machine, new MachineClock(machine), new ProcessLog(world, machine)) { }

    private SimulatedProcess(SimulatedWorld world, SimulatedMachine machine, MachineClock clock, ProcessLog log)
        : base(clock, log)
    {
        _world = world;
        Machine = machine;
        MachineClock = clock;
        Ended = _ended.Token;
        Random = new RandomStream(world.Seed, $"process {machine.Incarnation} of machine {machine.Number}");
        _scheduler = new VirtualScheduler(clock, Random);

        // The machines have little memory, and unequal amounts.
        ServerSettings settings = machine.Installation.Configure(
            new ServerSettings
            {
                Name = machine.Name,
                DataPath = SimulatedMachine.DataPath,
                Zone = machine.Zone,
                MaxMemoryBytes = new RandomStream(world.Seed, $"settings of {machine.Name}").Between(128, 160) << 20,
            }
        );
        Settings = world.Profile.Configure?.Invoke(settings) ?? settings;
        Limits = new PeerLimits { SilenceTimeoutMs = 3 * Settings.MaxElectionTimeoutMs };
        PeerNetwork peers = new(Limits, new PeerSockets(new PeerCounterCollector()), log)
        {
            Incarnation = Random.NextBits(),
        };
        Bootstrap = new(machine.Installation.CreateNetwork(this), peers, Supervisor, Random.NextBits);
        Host = new NodeHost(Settings, this, Exit);
        Services = world.Profile.Services is null ? null : new SimulatedServices(world, this);
    }

    public SimulatedMachine Machine { get; }

    public MachineClock MachineClock { get; }

    public RandomStream Random { get; }

    public ServerSettings Settings { get; }

    public PeerLimits Limits { get; }

    public NodeHost Host { get; }

    public LocalNode Node => Host.Node;

    /// <summary>Null in runs without services.</summary>
    public SimulatedServices? Services { get; }

    /// <summary>The number by which peers tell the processes of one member apart.</summary>
    public ulong Incarnation => Bootstrap.Peers.Incarnation;

    /// <summary>Serves the peer port; null until that is open.</summary>
    public PeerAcceptor? Acceptor { get; private set; }

    /// <summary>Null until the host has started its replica.</summary>
    public ISimulatedTransport? Transport { get; private set; }

    /// <summary>What the process has found on its disk. Use this property only once it has a transport.</summary>
    public RecoveredNode Recovered => _recovered!;

    /// <summary>Cancelled when the process has ended. Its clients then lose their connections.</summary>
    public CancellationToken Ended { get; }

    public override int Processors => 2;

    public override IFileSystem Files => Machine.Disk;

    public override BootstrapEnvironment Bootstrap { get; }

    /// <summary>Runs the host. If it has nothing to wait for, its replica runs when this method returns.</summary>
    public void Run() =>
        _scheduler.Start(async () =>
        {
            try
            {
                _ = Host.StartAsync();
                await Host.Completion;
            }
            catch (Exception failure)
            {
                Exit(failure);
            }

            if (!Ended.IsCancellationRequested)
            {
                Machine.Installation.OnStopped(Host.WantsToRestart);
            }
        });

    /// <summary>Ends the process after a fatal error. An error that no fault explains fails the run.</summary>
    public void Exit(Exception failure)
    {
        // The end of a process unwinds its backup thread with an exception.
        if (!Ended.IsCancellationRequested && !Machine.Installation.OnFailed(failure))
        {
            Machine.Kill($"it has failed: {failure.Message}");

            // The caller may catch every exception, so this one has to leave through an event.
            _world.Events.After(0, () => ExceptionDispatchInfo.Throw(failure));
        }
    }

    /// <summary>Runs async code in this process, as soon as the process runs.</summary>
    public void Start(Func<Task> work) => _scheduler.Post(_ => _scheduler.Start(work), state: null);

    /// <summary>Runs code in this process at once.</summary>
    public void Call(Action action) => _scheduler.Run(action);

    /// <inheritdoc cref="Call(Action)"/>
    public T Call<T>(Func<T> function)
    {
        T result = default!;
        _scheduler.Run(() => result = function());
        return result;
    }

    /// <summary>Responds to a handshake on the peer port, which must be open.</summary>
    /// <param name="remote">Where the connection comes from.</param>
    public HandshakeResponse Welcome(HandshakeRequest request, string remote) =>
        Call(() =>
        {
            HandshakeResponse response = Acceptor!.Welcome(request, Transport, Acceptor.Bootstrap is not null);
            return
                response.Refusal != HandshakeRefusal.None
                || request.Channel is HandshakeChannel.Probe or HandshakeChannel.Bootstrap
                ? response
                : Acceptor.Admit(request, response, Transport!, remote);
        });

    public override void FillRandom(Span<byte> bytes)
    {
        foreach (ref byte one in bytes)
        {
            one = (byte)Random.Below(256);
        }
    }

    public override DataDirectory OpenDirectory()
    {
        _directory = Machine.Disk.OpenDataDirectory(SimulatedMachine.DataPath);
        Machine.Installation.OnOpened(_directory);
        return _directory;
    }

    public override IDisposable Listen(PeerAcceptor acceptor)
    {
        Acceptor = acceptor;
        return new Listener(this);
    }

    public override void TellAll(PeerIdentity sender, IEnumerable<Member> members) =>
        _world.Trace.Print($"{Machine.Name} tells {members.Count()} members that it has an older copy");

    public override Task<RecoveredNode> RecoverAsync(DataDirectory directory, Action<RecoveryProgress> report)
    {
        // A snapshot loads on the thread pool. The recovery blocks until that is done, so the run still replays.
        using AsyncFlowControl flow = ExecutionContext.SuppressFlow();
        _recovered = NodeRecovery.Recover(
            Machine.Disk,
            directory,
            directory.Identity!,
            Machine.LogOptions,
            Machine.NowMs,
            () => Machine.ApplyDelay.NowUs,
            report
        );
        return Task.FromResult(_recovered);
    }

    public override IReplicaDriver CreateDriver(
        LocalNode node,
        NodeOptions options,
        NodeInitialState start,
        PeerIdentity self,
        Func<Member, IReadOnlyList<string>> addressesOf
    )
    {
        ISimulatedTransport transport = Machine.Installation.CreateTransport(this, self, new(self, addressesOf));
        return new Driver(this, new Replica(Machine.Adapt(options), start, transport), transport);
    }

    /// <summary>Releases what the kernel would. The host gets no chance to stop.</summary>
    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
        Services?.Dispose();
        _recovered?.Log.Dispose();
        _directory?.Dispose();
    }

    private sealed class Listener(SimulatedProcess process) : IDisposable
    {
        public void Dispose() => process.Acceptor = null;
    }

    /// <summary>Leaves the replica to the machine's events. They end with the process, right after its host.</summary>
    private sealed class Driver(SimulatedProcess process, Replica replica, ISimulatedTransport transport)
        : IReplicaDriver
    {
        public Replica Replica => replica;

        public IMemberTransport Transport => transport;

        public void Start(Action<Removal> onRemoved)
        {
            process.Transport = transport;
            process.Machine.Installation.OnRunning(process.Node.Running!.Identity);
            process.Machine.Start();
            process.Start(() => transport.RunAsync(onRemoved));
        }

        public void Stop(TimeSpan limit) { }

        public void Halt() { }

        public void Dispose() { }
    }
}
