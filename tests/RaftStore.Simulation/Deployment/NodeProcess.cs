using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Contracts;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Node.Runtime;
using RaftStore.Services.Auth;
using RaftStore.Services.Members;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// One run of a node's program. It connects the same production classes as <see cref="NodeHost"/>, on simulated
/// sockets.
/// </summary>
internal sealed class NodeProcess : MemberHost, ILogger, IDisposable
{
    private readonly DeployedCluster _cluster;
    private readonly ServerSettings _settings;
    private readonly ProcessClock _clock;
    private readonly RandomStream _random;
    private readonly VirtualScheduler _scheduler;
    private readonly DeploymentNetwork _network;
    private readonly MemberService _members;
    private DataDirectory? _directory;
    private Bootstrapper? _bootstrapper;
    private StartedNode? _started;

    public NodeProcess(DeployedCluster cluster, DeployedNode node)
        : this(cluster, node, SettingsOf(cluster, node), new ProcessClock(cluster.World, node.Machine)) { }

    private NodeProcess(DeployedCluster cluster, DeployedNode node, ServerSettings settings, ProcessClock clock)
        : base(settings, clock, processors: 2)
    {
        _cluster = cluster;
        Node = node;
        _settings = settings;
        _clock = clock;
        _random = new RandomStream(
            cluster.World.Seed,
            $"process of machine {node.Machine.Number} from {cluster.World.Events.NowUs}"
        );
        _scheduler = new VirtualScheduler(clock, _random);
        _network = new DeploymentNetwork(cluster, this);
        _members = new MemberService(this, new Authorizer(this));
        Incarnation = _random.NextBits();
        Limits = new PeerLimits { SilenceTimeoutMs = 3 * settings.MaxElectionTimeoutMs };
    }

    public DeployedNode Node { get; }

    public ulong Incarnation { get; }

    public PeerLimits Limits { get; }

    /// <summary>The connections to the other members; null until the node belongs to a cluster.</summary>
    public SimulatedPeerTransport? Transport { get; private set; }

    /// <summary>The handler for connections of initial members; null while they are refused.</summary>
    public IBootstrapHandler? Bootstrap => _bootstrapper?.Acceptor.Bootstrap;

    /// <summary>Never cancelled, because a simulated process ends without warning.</summary>
    public override CancellationToken Stopping => CancellationToken.None;

    public override ForeignNodes ForeignNodes => _bootstrapper?.ForeignNodes?.Found ?? ForeignNodes.None;

    public override Standing Standing => _bootstrapper?.ForeignNodes?.Standing ?? Standing.Serving;

    protected override StartedNode? Started => _started;

    /// <summary>Opens the data directory, and runs the node or looks for its cluster.</summary>
    public void Boot() =>
        _scheduler.Run(() =>
        {
            try
            {
                _directory = Node.Machine.Disk.OpenDataDirectory(SimulatedMachine.DataPath);
                OlderCopyGuard.Check(_directory, _settings);
                PeerNetwork peers = new(Limits, new PeerSockets(new PeerCounterCollector()), this)
                {
                    Incarnation = Incarnation,
                };
                Configuration initialMembers = InitialCluster.Create(
                    _settings.InitialMembers.Select(member => (member.Name, member.PeerAddress))
                );
                BootstrapEnvironment environment = new(_network, peers, Supervisor, _random.NextBits);
                _bootstrapper = new Bootstrapper(
                    _settings,
                    _directory,
                    _directory.Identity,
                    initialMembers,
                    environment,
                    this,
                    Run
                );
                if (_directory.Identity is { State: BootstrapPhase.Formed } identity)
                {
                    // A simulated machine recovers only when its replica starts, so the log stands in for the recovery.
                    ForeignNodeFinder finder = _bootstrapper.LookForOtherClusters(
                        identity,
                        source =>
                            NodeRecovery.ReadMembers(
                                Node.Machine.Disk,
                                _directory,
                                identity,
                                readsLog: source != MemberSource.Snapshot
                            ),
                        SaveIdentity
                    );
                    environment.Start(Job.Startup, () => ResumeAsync(finder, identity));
                }
                else
                {
                    _bootstrapper.Begin();
                }
            }
            catch (DataDirectoryException refusal)
            {
                Fail(refusal);
            }
        });

    /// <summary>Creates the replica and its transport, once the machine has read its disk.</summary>
    public Replica CreateReplica(NodeOptions options, NodeInitialState start)
    {
        NodeIdentity identity = Node.Machine.Identity!;
        PeerIdentity self = new(
            identity.Cluster,
            identity.Node,
            identity.Name,
            _settings.Advertise,
            _settings.PeerAdvertise
        )
        {
            Incarnation = Incarnation,
        };
        Transport = new SimulatedPeerTransport(
            _cluster,
            this,
            self,
            new PeerDirectory(self, _bootstrapper!.AddressesToTry),
            _random
        );
        options = options with { Time = Time, HandsOverVote = _settings.ReplacesVoters };
        _started = new StartedNode(identity, new Replica(options, start, Transport), Clock.NowMs);
        return _started.Replica;
    }

    /// <summary>Does what SIGTERM does, and calls back when the process would exit.</summary>
    public void Terminate(Action exit) =>
        Start(async () =>
        {
            StartedReplica.Drain();
            await VoteHandover.WaitAsync(StartedReplica, Transport!.HasConnectionFrom, _settings.MaxElectionTimeoutMs);
            _cluster.World.Events.After(1, exit);
        });

    /// <summary>Runs async code in this process, as soon as the process runs.</summary>
    public void Start(Func<Task> work) => _scheduler.Post(_ => _scheduler.Start(work), state: null);

    /// <summary>Runs code in this process at once.</summary>
    public T Call<T>(Func<T> function)
    {
        T result = default!;
        _scheduler.Run(() => result = function());
        return result;
    }

    /// <summary>Responds to a handshake on the peer port.</summary>
    public HandshakeResponse Welcome(HandshakeRequest request, DeployedNode from) =>
        Call(() =>
        {
            PeerAcceptor acceptor = _bootstrapper!.Acceptor;
            HandshakeResponse response = acceptor.Welcome(request, Transport, canBootstrap: Bootstrap is not null);
            return
                response.Refusal != HandshakeRefusal.None
                || request.Channel is HandshakeChannel.Probe or HandshakeChannel.Bootstrap
                ? response
                : acceptor.Admit(request, response, Transport!, from.Address);
        });

    /// <summary>Does what <c>kvctl member update</c> does.</summary>
    public void MoveMember(NodeId member, string peer, string client) =>
        Start(async () =>
            await _members.MoveAsync(new(default, RequiredPermission.Members), member, peer, client, force: false)
        );

    /// <summary>Handles a request for a new member. The task never completes if this process ends first.</summary>
    public Task<MemberChangeOutcome> AddMemberAsync(AddMemberRequest request, NodeId replaces)
    {
        TaskCompletionSource<MemberChangeOutcome> outcome = new();
        Start(async () =>
            outcome.SetResult(
                await _members.AddOrJoinAsync(new(default, RequiredPermission.Members), request, replaces, force: false)
            )
        );
        return outcome.Task;
    }

    public override Task<PeerProbeResult> ProbeAsync(string peer, int timeoutMs) =>
        _network.ProbeAsync(Transport!.Self, peer, timeoutMs);

    public override void Fail(Exception exception)
    {
        if (OlderCopyGuard.Shows(exception))
        {
            Refuse(exception);
        }
        else if (exception is DataDirectoryException refusal)
        {
            Node.Restart($"exit code 3: {refusal.Message}");
        }
        else if (exception is SimulatedPowerCutException or StorageIoException)
        {
            Node.Restart(
                $"its identity cannot be written: {exception.Message}",
                exception is SimulatedPowerCutException
            );
        }
        else
        {
            // The caller may be a background task that nobody awaits, so the exception has to leave through an event.
            _cluster.World.Events.After(0, () => ExceptionDispatchInfo.Throw(exception));
        }
    }

    protected override void LogFailure(Job job, Exception failure) => Fail(failure);

    /// <summary>Ends the process.</summary>
    public void Dispose()
    {
        _clock.HasEnded = true;
        _bootstrapper?.Dispose();
        _directory?.Dispose();
    }

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => _cluster.World.Trace.Print($"{Node}: {formatter(state, exception)}");

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    private static ServerSettings SettingsOf(DeployedCluster cluster, DeployedNode node)
    {
        bool discovers = cluster.UsesDiscovery && !node.IsCopy;
        return new ServerSettings
        {
            Name = node.Name,
            DataPath = SimulatedMachine.DataPath,
            Advertise = node.ClientAddress,
            PeerAdvertise = node.Address,
            PeerListen = node.Address,
            InitialMembers =
            [
                .. (discovers ? [node] : node.Group).Select(member => new InitialMember(member.Name, member.Address)),
            ],
            Discover = discovers ? new DiscoveryTarget("cluster", Port: 1, Server: null) : null,
            BootstrapExpect = cluster.World.Profile.Machines,
            Zone = node.Machine.Zone,
        };
    }

    private void Refuse(Exception finding)
    {
        try
        {
            DataDirectoryException refusal = OlderCopyGuard.Refuse(_directory!, _settings, finding);
            _cluster.OnRefused(Node, finding, hasDiskFailed: refusal.Message.Contains("may not notice"));
            Node.Restart($"exit code 3: {refusal.Message}");
        }
        catch (SimulatedPowerCutException)
        {
            _cluster.OnRefused(Node, finding, hasDiskFailed: true);
            Node.Restart("it loses power while it marks its directory", cutsPower: true);
        }
    }

    private async Task ResumeAsync(ForeignNodeFinder finder, NodeIdentity identity)
    {
        if (await finder.MayStartAsync() || await finder.WaitToStartAsync(Stopping))
        {
            Run(identity);
            if (!_clock.HasEnded)
            {
                _bootstrapper!.Begin();
            }
        }
    }

    private void SaveIdentity(NodeIdentity identity) =>
        (_started is null ? _directory! : Node.Machine.Directory).WriteIdentity(identity);

    private void Run(NodeIdentity identity)
    {
        // The machine locks the directory itself.
        _directory!.Dispose();
        _cluster.World.Coverage.Hit(
            "node joined through the service for members",
            identity.Instance != 0 && Node.Machine.Id.IsNone ? 1 : 0
        );
        Node.Machine.AssumeIdentity(identity);
        Node.Machine.StartReplica();
        if (_clock.HasEnded)
        {
            return;
        }

        _bootstrapper!.BecameMember(identity.Cluster, identity.Node, () => Transport!.Members);
        Start(Transport!.RunAsync);
        Start(new AddressPublisher(StartedReplica, Clock, Transport.Self, ProbeAsync, this).RunAsync);
        ForeignNodeFinder finder = _bootstrapper.LookForOtherClusters(identity, _ => Transport.Members, SaveIdentity);
        finder.Enter(StartedReplica, Transport.HasConnectionFrom);
        Supervisor.Start(Job.Discovery, () => finder.RunAsync(() => Node.Restart("it is superseded"), Stopping));
    }

    /// <summary>Its timers stand still while the process is paused, and never fire after it has ended.</summary>
    private sealed class ProcessClock(SimulatedWorld world, SimulatedMachine machine) : VirtualTimeProvider
    {
        private const long PausedPollUs = 10_000;

        public bool HasEnded { get; set; }

        public override long GetTimestamp() => machine.NowUs;

        public override void After(long delayUs, Action action) => world.Events.After(delayUs, () =>
            {
                if (!HasEnded && machine.IsPaused)
                {
                    After(PausedPollUs, action);
                }
                else if (!HasEnded)
                {
                    action();
                }
            });
    }
}
