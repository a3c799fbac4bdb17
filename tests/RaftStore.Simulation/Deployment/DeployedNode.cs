using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Contracts;
using RaftStore.Node.Handshakes;
using RaftStore.Services.Auth;
using RaftStore.Services.Members;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// A node as its operator sees it: a name, an address, a machine, and a supervisor that restarts the process whenever
/// it exits.
/// </summary>
internal sealed class DeployedNode : IInstallation
{
    private readonly DeployedCluster _cluster;
    private readonly RandomStream _random;

    /// <summary>Increases with every stop, which cancels the start that was planned before.</summary>
    private int _stops;

    /// <summary>Why the process is about to refuse its directory; null if it is not.</summary>
    private Exception? _finding;

    /// <summary>The last process that has received SIGTERM, and what follows its exit.</summary>
    private (SimulatedProcess? Process, Action OnExit) _terminated;

    public DeployedNode(DeployedCluster cluster, SimulatedMachine machine, bool isCopy)
    {
        _cluster = cluster;
        _random = new RandomStream(World.Seed, $"supervisor {machine.Number}");
        Machine = machine;
        Address = machine.Address;
        IsCopy = isCopy;
        machine.Installation = this;
    }

    public SimulatedMachine Machine { get; private set; }

    public string Name => Machine.Name;

    /// <summary>The peer address. Change it only while the process is down.</summary>
    public string Address { get; set; }

    public string ClientAddress => $"http://{Address}";

    /// <summary>True if the machine is a clone of another.</summary>
    public bool IsCopy { get; }

    /// <summary>
    /// The nodes in this node's <c>--cluster</c> or DNS name. Each start reads their current addresses.
    /// </summary>
    public IReadOnlyList<DeployedNode> Group { get; set; } = [];

    /// <summary>True if the node starts with <c>--read-replica</c>, and with <c>--join</c> for its group.</summary>
    public bool IsReadReplica { get; set; }

    /// <summary>True if the node starts without any flag that names other nodes.</summary>
    public bool IsAlone { get; set; }

    /// <summary>The running process, or null.</summary>
    public SimulatedProcess? Process => Machine.Process;

    /// <summary>The connections to the other members; null until the replica runs.</summary>
    public SimulatedPeerTransport? Transport => (SimulatedPeerTransport?)Process?.Transport;

    /// <summary>True while the process waits for a probe of a node that does not respond.</summary>
    public bool IsProbing => Process?.Bootstrap.Network is DeploymentNetwork { OpenProbes: > 0 };

    public NodeId Key => Machine.LinkId;

    private static ServiceCallContext Admin => new(default, RequiredPermission.Members);

    private SimulatedWorld World => _cluster.World;

    private MemberService Members => new(Process!.Node, new Authorizer(Process.Node));

    /// <summary>Starts the process, unless it runs.</summary>
    public void Launch()
    {
        if (Process is null && !Machine.HasLeft)
        {
            Machine.Launch();
        }
    }

    /// <summary>Starts the process after a delay, unless the node is stopped again before.</summary>
    public void StartAfter(long delayUs)
    {
        int stops = _stops;
        World.Events.After(delayUs, () =>
        {
            if (stops == _stops)
            {
                Launch();
            }
        });
    }

    /// <summary>
    /// True for an exception that an operator's mistake may cause. Copies from different times may contradict each
    /// other.
    /// </summary>
    public bool Expects(Exception exception) =>
        exception is LostEntriesException || (exception is RaftInvariantException && IsCopy);

    /// <summary>Ends the process after an exception that it <see cref="Expects"/>.</summary>
    public void Exit(Exception exception)
    {
        if (exception is LostEntriesException)
        {
            Refuse(exception);
        }
        else
        {
            Restart($"exit code 5: {exception.Message}");
        }
    }

    /// <summary>Tells the host that its directory is an older copy.</summary>
    public void Refuse(Exception finding)
    {
        _finding = finding;
        try
        {
            Process!.Call(() => Process.Host.Fail(finding));
        }
        catch (SimulatedPowerCutException)
        {
            _cluster.OnRefused(this, finding, hasDiskFailed: true);
            Restart("it loses power while it marks its directory", cutsPower: true);
        }

        _finding = null;
    }

    /// <summary>Sends SIGTERM, and calls back when the process has exited.</summary>
    public void Terminate(Action onExit)
    {
        _terminated = (Process, onExit);
        Process!.Start(() =>
        {
            Process!.Host.BeginShutdown();
            return Task.CompletedTask;
        });
    }

    /// <summary>Does what <c>kvctl member update</c> does.</summary>
    public void MoveMember(NodeId member, string peer, string client) =>
        Process!.Start(async () => await Members.MoveAsync(Admin, member, peer, client, force: false));

    /// <summary>Handles a request for a new member. The task never completes if the process ends first.</summary>
    public Task<MemberChangeOutcome> AddMemberAsync(AddMemberRequest request, NodeId replaces)
    {
        TaskCompletionSource<MemberChangeOutcome> outcome = new();
        Process!.Start(async () =>
            outcome.SetResult(await Members.AddOrJoinAsync(Admin, request, replaces, force: false))
        );
        return outcome.Task;
    }

    /// <summary>Ends the process, if there is one. The supervisor does not restart it.</summary>
    /// <param name="cutsPower">True if the machine loses power, so that no peer sees its connections end.</param>
    public void Stop(string why, bool cutsPower = false)
    {
        _stops++;
        World.Trace.Print($"{this} stops: {why}");
        if (Process is not null && cutsPower)
        {
            Machine.PowerCut();
        }
        else if (Process is not null)
        {
            Machine.Kill("its process has ended");
        }
    }

    /// <summary>Ends the process, and lets the supervisor restart it.</summary>
    public void Restart(string why, bool cutsPower = false)
    {
        Stop(why, cutsPower);
        StartAfter(_random.Between(100_000, 2_000_000));
    }

    /// <summary>Gives the node an empty disk, and starts it with the same flags.</summary>
    public void Wipe()
    {
        Stop("it gets an empty disk");
        MoveToNewMachine(keepsFiles: false);
    }

    /// <summary>Makes the stopped node the only member of a successor of its cluster.</summary>
    /// <param name="generation">Gives the successor its id and its first revision.</param>
    /// <param name="restores">True to restore its state into an empty directory, false for <c>raftstore recover</c>.</param>
    public void Recover(ulong generation, bool restores = false)
    {
        SimulatedDisk disk = Machine.Disk;
        long start = 100_000 * (long)generation;
        RestoredCluster plan = new(new ClusterId(generation << 32), Name, Address, start, start);
        using DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath);
        QuorumLossRecovery found = QuorumLossRecovery.Read(disk, directory);
        (IsAlone, IsReadReplica) = (IsReadReplica, false);
        if (!restores)
        {
            found.Replace(disk, directory, plan);
            return;
        }

        directory.Dispose();
        disk.Wipe();
        IEnumerable<string> addresses = found.Members.Members.Select(member => member.PeerAddress);
        plan = plan with { Lineage = Lineage.None.Descend(found.Identity.Cluster, addresses) };
        plan.Write(disk, SimulatedMachine.DataPath, found.Store, found.Last.Term, keys: disk.Keys);
    }

    public ServerSettings Configure(ServerSettings settings)
    {
        bool isListed = !IsAlone && !IsReadReplica;
        bool discovers = isListed && _cluster.UsesDiscovery && !IsCopy;
        return settings with
        {
            Advertise = ClientAddress,
            PeerAdvertise = Address,
            PeerListen = Address,
            InitialMembers =
            [
                .. (isListed && !discovers ? Group : [this]).Select(member => new InitialMember(
                    member.Name,
                    member.Address
                )),
            ],
            IsReadReplica = IsReadReplica,
            Join = IsReadReplica ? [.. Group.Select(member => member.ClientAddress)] : [],
            Discover = discovers ? new DiscoveryTarget("cluster", Port: 1, Server: null) : null,
            BootstrapExpect = discovers ? World.Profile.Machines : settings.BootstrapExpect,
        };
    }

    public IBootstrapNetwork CreateNetwork(SimulatedProcess process) => new DeploymentNetwork(_cluster, this, process);

    public ISimulatedTransport CreateTransport(SimulatedProcess process, PeerIdentity self, PeerDirectory peers) =>
        new SimulatedPeerTransport(_cluster, process, self, peers);

    public void OnRunning(NodeIdentity identity)
    {
        World.Coverage.Hit(
            "node joined through the service for members",
            identity.Instance != 0 && Machine.Id.IsNone ? 1 : 0
        );
        Machine.AssumeIdentity(identity);
    }

    public void OnStopped(bool wantsToRestart)
    {
        if (_terminated.Process == Process)
        {
            Stop("it has handled SIGTERM");
            World.Events.After(1, _terminated.OnExit);
        }
        else if (!wantsToRestart)
        {
            Machine.Leave();
        }
        else if (Machine.Directory.Identity is null)
        {
            World.Coverage.Hit("evicted node joined again");
            Stop("it was evicted");
            MoveToNewMachine(keepsFiles: true);
        }
        else
        {
            Restart("it is superseded");
        }
    }

    public bool OnFailed(Exception failure)
    {
        if (_finding is not null)
        {
            _cluster.OnRefused(this, _finding, hasDiskFailed: failure.Message.Contains("may not notice"));
        }

        if (failure is not (DataDirectoryException or StorageIoException or SimulatedPowerCutException))
        {
            return false;
        }

        Restart($"it has failed: {failure.Message}", cutsPower: failure is SimulatedPowerCutException);
        return true;
    }

    public override string ToString() => $"{(IsCopy ? "the copy of " : "")}{Name} at {Address}";

    /// <summary>A simulated machine has one member id for life, so a node that gets another moves.</summary>
    private void MoveToNewMachine(bool keepsFiles)
    {
        SimulatedMachine old = Machine;
        Machine = World.AddMachine(Name, Address);
        (Machine.Installation, Machine.Zone) = (this, old.Zone);
        if (keepsFiles)
        {
            Machine.Disk.RestoreFrom(old.Disk);
        }

        old.Wipe();
        StartAfter(_random.Between(1, 1_000_000));
    }
}
