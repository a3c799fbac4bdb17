using System.Net;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;
using RaftStore.Simulation.Bootstrap;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// A node in a world whose members reach each other by id. Until its machine belongs to the cluster, this class
/// restarts it. After that, the faults do.
/// </summary>
/// <param name="discovery">The run's bootstrap, if the machine starts with <c>--discover</c>.</param>
internal sealed class DirectNode(SimulatedWorld world, SimulatedMachine machine, SimulatedBootstrap? discovery = null)
    : IInstallation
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

    /// <summary>The last incarnation that has chosen initial members.</summary>
    private int _bootstrapping;

    public SimulatedMachine Machine { get; private set; } = machine;

    public string Name => Machine.Name;

    /// <inheritdoc cref="SimulatedMachine.Incarnation"/>
    public int Incarnation => Machine.Incarnation;

    /// <summary>True while the machine's process runs and belongs to no cluster.</summary>
    public bool IsUp => Machine.Process is not null && !IsOver;

    /// <summary>
    /// True once the machine has asked a cluster to add it. From then on it restarts with <c>--join</c>.
    /// </summary>
    public bool Joins { get; set; }

    /// <summary>True once the machine belongs to the cluster.</summary>
    public bool IsOver => !Machine.Id.IsNone;

    /// <summary>
    /// True while the machine is discovering peers and has no member list on disk. During peer discovery, a machine
    /// remembers every machine that probes it.
    /// </summary>
    public bool IsSearching => IsUp && !Joins && OnDisk is null;

    /// <summary>The node's bootstrap progress, in a few words.</summary>
    public string Detail => IsOver ? "member" : Machine.Process?.Node.DescribeStart() ?? "down";

    /// <summary>The identity on the machine's disk.</summary>
    public NodeIdentity? OnDisk
    {
        get
        {
            if (Machine.Process?.Node.DataDirectory is { } open)
            {
                return open.Identity;
            }

            using DataDirectory directory = DataDirectory.Open(
                Machine.Disk.CopyAsSeen(),
                SimulatedMachine.DataPath,
                keys: Machine.Disk.Keys
            );
            return directory.Identity;
        }
    }

    private bool WasRemovedAsReplica =>
        world.Membership.IsReadReplica(Name)
        && world.Invariants.CommittedConfiguration.Configuration.WasRemoved(Machine.Id);

    /// <summary>Starts the process, unless it is running or the machine belongs to the cluster.</summary>
    public void Start()
    {
        if (!IsUp && !IsOver)
        {
            Machine.Installation = this;
            Machine.Launch();
        }
    }

    /// <summary>Restarts the process after a while.</summary>
    public void RestartLater() =>
        world.Events.After(_random.Between(MinRestartUs, Joins ? MaxJoinerRestartUs : MaxRestartUs), Start);

    /// <summary>Cuts the power.</summary>
    public void PowerCut()
    {
        world.Coverage.Hit("initial member lost power during bootstrap", _bootstrapping == Incarnation ? 1 : 0);
        Machine.PowerCut();
    }

    /// <summary>Empties the disk, to simulate a disk loss or a wipe by an operator.</summary>
    public void Wipe(string why)
    {
        Machine.Kill($"it gets an empty disk, because {why}");
        Machine.Disk.Wipe();
        discovery!.Rules.Wiped(this);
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

    /// <summary>Makes the machine a member of the world's cluster, so that its event loop runs.</summary>
    public void Admit(NodeIdentity identity)
    {
        Machine.Disk.CutPowerAfter(-1);
        world.AddMember(Machine, identity);
    }

    /// <summary>Sends this machine's join request to a running member.</summary>
    public async Task<(HttpStatusCode Status, string Body)> AskToJoinAsync(SimulatedMachine asked, byte[] request)
    {
        discovery?.Rules.Joins(this);
        Joins = true;
        Machine.Disk.CutPowerAfter(-1);
        (HttpStatusCode Status, string Body) response = await world
            .Membership.EndpointFor(Machine)
            .HandleAsync(asked, request);
        if (response.Status == HttpStatusCode.OK && _random.OneIn(ForgetOneIn))
        {
            Machine.Disk.CutPowerAfter(_random.Between(1, BootstrapFaults.MaxOperations));
        }

        return response;
    }

    public ServerSettings Configure(ServerSettings settings)
    {
        bool discovers = !Joins && discovery is not null;
        return settings with
        {
            Advertise = SimulatedBootstrapNetwork.ClientAddressOf(Machine),
            PeerAdvertise = Machine.Address,
            PeerListen = Machine.Address,
            IsReadReplica = world.Membership.IsReadReplica(Name),
            InitialMembers =
                Joins || discovers
                    ? [new InitialMember(Name, Machine.Address)]
                    :
                    [
                        .. world.InitialMembers.Voters.Select(voter => new InitialMember(
                            voter.Name,
                            voter.PeerAddress
                        )),
                    ],
            Join = Joins ? [SimulatedBootstrapNetwork.LoadBalancerUrl] : [],
            Discover = discovers ? new DiscoveryTarget("cluster", Port: 1, Server: null) : null,
            BootstrapExpect = discovers ? world.Profile.Machines : settings.BootstrapExpect,
            DeadMemberTimeoutMs = null,
        };
    }

    public IBootstrapNetwork CreateNetwork(SimulatedProcess process) =>
        new SimulatedBootstrapNetwork(world, discovery, this, _random);

    public ISimulatedTransport CreateTransport(SimulatedProcess process, PeerIdentity self, PeerDirectory peers) =>
        new DirectTransport(world, process, self, peers);

    public void OnOpened(DataDirectory directory)
    {
        if (IsOver && directory.Identity is null)
        {
            // The product would start a new node, which the cluster refuses.
            throw new DataDirectoryException(directory.Path, offsetBytes: -1, "the member has lost its identity");
        }

        if (!IsOver && !Joins)
        {
            discovery!.Rules.Found(this, directory.Identity);
            world.Coverage.Hit(
                "initial member resumed its bootstrap",
                directory.Identity is { State: BootstrapPhase.Forming } ? 1 : 0
            );
        }
    }

    /// <summary>The log shows the steps that invariants and faults follow.</summary>
    public void OnLogged(string? name, string line)
    {
        switch (name)
        {
            case nameof(DiscoveryLog.Bootstrapping) when !Joins:
                _bootstrapping = Incarnation;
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

    public void OnRunning(NodeIdentity identity)
    {
        if (IsOver)
        {
            return;
        }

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

    // Only its removal stops such a node.
    public void OnStopped(bool wantsToRestart) => Machine.Leave();

    public bool OnFailed(Exception failure)
    {
        switch (failure)
        {
            case DataDirectoryException when IsOver && !Machine.IsDamaged && WasRemovedAsReplica:
                // It lost power after it had begun to erase its directory.
                Machine.Leave();
                return true;
            case not null when IsOver:
                return world.Disks.OnFailed(Machine, failure);
            case SimulatedPowerCutException:
                PowerCut();
                RestartLater();
                return true;
            case DataDirectoryException when failure.Message.Contains("the cluster refuses to add"):
                Machine.Kill(failure.Message);
                RestartLater();
                return true;
            case DataDirectoryException when failure.Message.Contains("must not come back without its data"):
                Machine.Kill(failure.Message);
                discovery!.Refused(this);
                return true;
            default:
                return false;
        }
    }
}
