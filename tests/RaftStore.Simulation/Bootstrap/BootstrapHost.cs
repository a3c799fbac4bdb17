using System.Net;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>
/// Runs the production <see cref="Bootstrapper"/> on a machine that starts with an empty disk, until the machine
/// belongs to the cluster.
/// </summary>
/// <param name="discovery">
/// The run's bootstrap if the machine starts with <c>--discover</c>; null if it starts with <c>--join</c>.
/// </param>
internal sealed class BootstrapHost(
    SimulatedWorld world,
    MembershipWorkload membership,
    SimulatedMachine machine,
    SimulatedBootstrap? discovery
) : ILogger
{
    private const long MinRestartUs = 50_000;
    private const long MaxRestartUs = 3_000_000;

    /// <summary>A joining machine restarts quickly, so that most joins end while the faults still last.</summary>
    private const long MaxJoinerRestartUs = 800_000;

    /// <summary>
    /// The odds (1 in N) that the machine loses power while it records that the cluster has added it.
    /// </summary>
    private const int ForgetOneIn = 4;

    private readonly RandomStream _random = new(world.Seed, $"seeker {machine.Number}");
    private DataDirectory? _directory;
    private VirtualScheduler? _scheduler;
    private int _memberIncarnation;

    public SimulatedMachine Machine { get; private set; } = machine;

    public string Name => Machine.Name;

    /// <summary>A counter that increases whenever the process starts or ends.</summary>
    public int Incarnation { get; private set; }

    /// <summary>True while the machine's process runs and belongs to no cluster.</summary>
    public bool IsUp { get; private set; }

    /// <summary>
    /// True once the machine has asked a cluster to add it. From then on it restarts with <c>--join</c>.
    /// </summary>
    public bool Joins { get; private set; } = discovery is null;

    /// <summary>True once the machine belongs to the cluster.</summary>
    public bool IsOver => !Machine.Id.IsNone;

    /// <summary>
    /// True while the machine is discovering peers and has no member list on disk. During peer discovery, a machine
    /// remembers every machine that probes it.
    /// </summary>
    public bool IsSearching => IsUp && !Joins && OnDisk is null;

    /// <summary>The node's bootstrap progress, in a few words.</summary>
    public string Detail => IsOver ? "member" : Process?.Detail ?? "down";

    /// <summary>The identity on the machine's disk.</summary>
    public NodeIdentity? OnDisk
    {
        get
        {
            if (_directory is not null)
            {
                return _directory.Identity;
            }

            using DataDirectory directory = DataDirectory.Open(Machine.Disk.CopyAsSeen(), SimulatedMachine.DataPath);
            return directory.Identity;
        }
    }

    private Bootstrapper? Process { get; set; }

    /// <summary>Starts the process, unless it is running or no longer needed.</summary>
    public void Start()
    {
        if (!IsUp && !IsOver)
        {
            Incarnation++;
            IsUp = true;
            _scheduler = new VirtualScheduler(new ProcessClock(world, this), _random);
            _scheduler.Start(() =>
            {
                try
                {
                    Boot();
                }
                catch (SimulatedPowerCutException cut)
                {
                    OnFailed(cut);
                }

                return Task.CompletedTask;
            });
        }
    }

    /// <summary>Restarts the process after a while.</summary>
    public void RestartLater() =>
        world.Events.After(_random.Between(MinRestartUs, Joins ? MaxJoinerRestartUs : MaxRestartUs), Start);

    /// <summary>Cuts the power.</summary>
    public void PowerCut()
    {
        world.Coverage.Hit("initial member lost power during bootstrap", Process?.Acceptor.Bootstrap is null ? 0 : 1);
        End();
        Machine.Disk.PowerCut();
        world.Trace.Print($"{Name} loses power");
    }

    /// <summary>Ends the process.</summary>
    public void Kill(string why)
    {
        End();
        Machine.Disk.ProcessKilled();
        world.Trace.Print($"{Name} stops: {why}");
    }

    /// <summary>Empties the disk, to simulate a disk loss or a wipe by an operator.</summary>
    public void Wipe(string why)
    {
        End();
        Machine.Disk.Wipe();
        discovery!.Rules.Wiped(this);
        world.Trace.Print($"{Name} has an empty disk: {why}");
    }

    /// <summary>
    /// Replaces the machine with an empty machine of the same name and address. The old disk and its member id are
    /// lost.
    /// </summary>
    public void Replace(SimulatedMachine empty)
    {
        Wipe("it was lost while the others bootstrapped a cluster");
        Machine = empty;
    }

    /// <summary>Starts the machine as a member, with the identity on its disk.</summary>
    public void Admit(NodeIdentity identity)
    {
        End();
        Machine.Disk.CutPowerAfter(-1);
        world.AddMember(Machine, identity);
    }

    /// <summary>Handles a message on the peer port.</summary>
    /// <returns>The response; null if no process responds.</returns>
    public byte[]? Serve(Func<PeerAcceptor, byte[]> respond)
    {
        if (Machine.Replica is { } replica && _memberIncarnation != Machine.Incarnation)
        {
            // A member still responds to probes, and to initial members that missed the bootstrap. Few members are
            // asked, so this happens on demand.
            _memberIncarnation = Machine.Incarnation;
            _scheduler = new VirtualScheduler(new ProcessClock(world, this), _random);
            Process = CreateProcess(Machine.Directory);
            Process.BecameMember(world.Cluster, Machine.Id, () => replica.Status.AppliedConfiguration);
        }

        int incarnation = Incarnation;
        byte[]? response = null;
        if (IsUp || Machine is { IsUp: true, IsPaused: false })
        {
            _scheduler!.Run(() => response = respond(Process!.Acceptor));
        }

        return incarnation == Incarnation ? response : null;
    }

    /// <summary>Sends this machine's join request to a running member.</summary>
    public async Task<(HttpStatusCode Status, string Body)> AskToJoinAsync(SimulatedMachine asked, byte[] request)
    {
        discovery?.Rules.Joins(this);
        Joins = true;
        Machine.Disk.CutPowerAfter(-1);
        (HttpStatusCode Status, string Body) response = await membership
            .EndpointFor(Machine)
            .HandleAsync(asked, request);
        if (response.Status == HttpStatusCode.OK && _random.OneIn(ForgetOneIn))
        {
            Machine.Disk.CutPowerAfter(_random.Between(1, BootstrapFaults.MaxOperations));
        }

        return response;
    }

    /// <summary>Traces the process's log, which also shows the steps that invariants and faults follow.</summary>
    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        string line = formatter(state, exception);
        world.Trace.Print($"{Name}: {line}");
        switch (eventId.Name)
        {
            case nameof(DiscoveryLog.Bootstrapping) when !Joins:
                discovery!.OnMembersChosen(this);
                break;
            case nameof(BootstrapLog.IdentityWritten):
                discovery!.Written(this, OnDisk!);
                break;
            case nameof(DiscoveryLog.Discovering) when line.EndsWith("starting again"):
                world.Coverage.Hit("bootstrap abandoned before it was done");
                break;
        }
    }

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    private void Boot()
    {
        _directory = DataDirectory.Open(Machine.Disk, SimulatedMachine.DataPath);
        NodeIdentity? identity = _directory.Identity;
        world.Trace.Print(
            $"{Name} starts, and has "
                + $"{(identity is null ? "an empty disk" : $"on its disk: {IdentifierFormatter.Of(identity.State)} in cluster {identity.Cluster}")}"
        );
        if (!Joins)
        {
            discovery!.Rules.Found(this, identity);
            world.Coverage.Hit(
                "initial member resumed its bootstrap",
                identity is { State: BootstrapPhase.Forming } ? 1 : 0
            );
        }

        Process = CreateProcess(_directory);
        Process.Begin();
        if (identity is { State: BootstrapPhase.Formed })
        {
            Process.BecameMember(identity.Cluster, identity.Node, () => identity.InitialMembers);
            Run(identity);
        }
    }

    private Bootstrapper CreateProcess(DataDirectory directory)
    {
        ServerSettings settings = new()
        {
            Name = Name,
            DataPath = SimulatedMachine.DataPath,
            Advertise = SimulatedBootstrapNetwork.ClientAddressOf(Machine),
            PeerAdvertise = Machine.Address,
            PeerListen = Machine.Address,
            Zone = Machine.Zone,
            IsReadReplica = membership.IsReadReplica(Name),
            Join = Joins ? [SimulatedBootstrapNetwork.LoadBalancerUrl] : [],
            Discover = Joins ? null : new DiscoveryTarget("cluster", Port: 1, Server: null),
            BootstrapExpect = world.Profile.Machines,
        };
        PeerNetwork peers = new(
            new PeerLimits { SilenceTimeoutMs = 3 * settings.MaxElectionTimeoutMs },
            new PeerSockets(new PeerCounterCollector()),
            this
        )
        {
            Incarnation = _random.NextBits(),
        };
        Supervisor supervisor = new(_scheduler!.Time, OnFailed, (_, failure) => OnFailed(failure));
        BootstrapEnvironment environment = new(
            new SimulatedBootstrapNetwork(world, discovery, this, _random),
            peers,
            supervisor,
            _random.NextBits
        );
        return new Bootstrapper(
            settings,
            directory,
            directory.Identity,
            InitialCluster.Create([(Name, Machine.Address)]),
            environment,
            this,
            Run
        );
    }

    private void Run(NodeIdentity identity)
    {
        if (identity.Instance != 0)
        {
            world.Coverage.Hit("machine joined by discovery", discovery is null ? 0 : 1);
            Admit(identity);
        }
        else
        {
            discovery!.Formed(this, identity);
        }
    }

    private void OnFailed(Exception failure)
    {
        switch (failure)
        {
            case SimulatedPowerCutException:
                PowerCut();
                RestartLater();
                break;
            case DataDirectoryException when failure.Message.Contains("the cluster refuses to add"):
                Kill(failure.Message);
                RestartLater();
                break;
            case DataDirectoryException when failure.Message.Contains("must not come back without its data"):
                Kill(failure.Message);
                discovery!.Refused(this);
                break;
            default:
                // The caller is a background task that nobody awaits, so the exception has to leave through an event.
                world.Events.After(0, () => ExceptionDispatchInfo.Throw(failure));
                break;
        }
    }

    private void End()
    {
        Incarnation++;
        IsUp = false;
        Process?.Dispose();
        Process = null;
        _directory?.Dispose();
        _directory = null;
    }

    /// <summary>The machine's clock. Its events are dropped once the process has ended.</summary>
    private sealed class ProcessClock(SimulatedWorld world, BootstrapHost host) : VirtualTimeProvider
    {
        private readonly int _incarnation = host.Incarnation;

        public override long GetTimestamp() => 1000 * host.Machine.NowMs;

        public override void After(long delayUs, Action action) => world.Events.After(delayUs, () =>
            {
                if (_incarnation == host.Incarnation)
                {
                    action();
                }
            });
    }
}
