using System.Collections.Immutable;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>A machine that does not belong to a cluster yet. The machine starts with an empty disk, and knows only a DNS name and the number of initial
/// members. The machine runs the same discovery and bootstrap code as a real server.</summary>
internal sealed class BootstrappingNode
{
    /// <summary>The time between two search rounds, in microseconds.</summary>
    private const long MinPauseUs = 500_000;
    private const long MaxPauseUs = 1_000_000;

    /// <summary>The timeout for one node's response, in microseconds.</summary>
    private const long ResponseTimeoutUs = 2_000_000;

    /// <summary>The time between status exchanges with an initial member, in microseconds. When this machine's bootstrap status changes, the new status is sent
    /// within <c>MaxChangedUs</c>.</summary>
    private const long ExchangeUs = 250_000;
    private const long MaxChangedUs = 5_000;

    private readonly SimulatedWorld _world;
    private readonly SimulatedBootstrap _bootstrap;
    private readonly RandomStream _random;
    private DataDirectory? _directory;
    private PeerDiscovery? _search;
    private BootstrapState? _state;
    private BootstrapResponder? _responder;
    private ImmutableArray<string> _clients = [];
    private string _detail = "";
    private bool _isChangeScheduled;

    public BootstrappingNode(SimulatedBootstrap bootstrap, SimulatedWorld world, SimulatedMachine machine)
    {
        _bootstrap = bootstrap;
        _world = world;
        Machine = machine;
        _random = new RandomStream(world.Seed, $"seeker {machine.Number}");
    }

    public SimulatedMachine Machine { get; private set; }

    public string Name => Machine.Name;

    /// <summary>A counter that increases whenever the process starts or ends.</summary>
    public int Incarnation { get; private set; }

    /// <summary>True while the machine's process runs and belongs to no cluster.</summary>
    public bool IsUp { get; private set; }

    /// <summary>True while the machine asks a cluster to let it join.</summary>
    public bool Joins { get; private set; }

    /// <summary>True once the machine belongs to the cluster.</summary>
    public bool IsOver => !Machine.Id.IsNone;

    /// <summary>True while the machine is bootstrapping a cluster, even if it has written nothing to disk yet.</summary>
    public bool IsBootstrapping => IsUp && _responder is { Formation: not null };

    /// <summary>True while the machine is discovering peers and has no member list on disk. During peer discovery, a machine remembers every machine that
    /// probes it.</summary>
    public bool IsSearching => IsUp && !Joins && OnDisk is null;

    /// <summary>The node's bootstrap progress, in a few words.</summary>
    public string Detail => IsOver ? "member" : IsUp ? _detail : "down";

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

    /// <summary>Starts the process, unless it is running or no longer needed.</summary>
    public void Start()
    {
        if (!IsUp && !IsOver && !Joins)
        {
            Incarnation++;
            IsUp = true;
            Guard(Boot);
        }
    }

    /// <summary>Cuts the power.</summary>
    public void PowerCut()
    {
        _world.Coverage.Hit("initial member lost power during bootstrap", IsBootstrapping ? 1 : 0);
        End();
        Machine.Disk.PowerCut();
        _world.Trace.Print($"{Name} loses power");
    }

    /// <summary>Ends the process.</summary>
    public void Kill(string why)
    {
        End();
        Machine.Disk.ProcessKilled();
        _world.Trace.Print($"{Name} stops: {why}");
    }

    /// <summary>Empties the disk, to simulate a disk loss or a wipe by an operator.</summary>
    public void Wipe(string why)
    {
        End();
        Machine.Disk.Wipe();
        _bootstrap.Rules.Wiped(this);
        _world.Trace.Print($"{Name} has an empty disk: {why}");
    }

    /// <summary>Replaces the machine with an empty machine of the same name and address. The old disk and its member id are lost.</summary>
    public void Replace(SimulatedMachine machine)
    {
        Wipe("it was lost while the others bootstrapped a cluster");
        Machine = machine;
    }

    /// <summary>Gives the machine its cluster identity. After this call, the machine runs as a cluster member.</summary>
    public void Admit(NodeIdentity identity)
    {
        End();
        Machine.Disk.CutPowerAfter(-1);
        _world.AddInitialMember(Machine, identity);
    }

    /// <summary>Responds to a request to this machine.</summary>
    public byte[]? Respond(byte[] request)
    {
        if (!IsUp || _responder is not { } responder)
        {
            return null;
        }

        byte[]? response = null;
        Guard(() => response = responder.Respond(request, member: null, members: null, Machine.NowMs, Take));
        return response;
    }

    private void Boot()
    {
        _directory = DataDirectory.Open(Machine.Disk, SimulatedMachine.DataPath);
        NodeIdentity? identity = _directory.Identity;
        _bootstrap.Rules.Found(this, identity);
        string url = SimulatedBootstrap.ClientAddressOf(Machine);
        ulong incarnation = _random.NextBits();
        _search = new PeerDiscovery(Name, Machine.Address, incarnation, _world.Profile.Machines);
        PeerInfo self = new() { Name = Name, Stage = NodeStage.Unknown, Incarnation = incarnation, PeerAddress = Machine.Address, ClientAddress = url };
        _state = new BootstrapState(self, _search, identity, configured: null);
        _responder = new BootstrapResponder(new PeerIdentity(ClusterId.None, NodeId.None, Name, url, Machine.Address), _state);
        _world.Trace.Print(
            $"{Name} starts, and has "
                + $"{(identity is null ? "an empty disk" : $"on its disk: {IdentifierFormatter.Of(identity.State)} in cluster {identity.Cluster}")}");
        if (_state.InitialMembers is not null)
        {
            _world.Coverage.Hit("initial member resumed its bootstrap", identity is { State: BootstrapPhase.Forming } ? 1 : 0);
            Form();
        }

        if (IsUp && identity is not { State: BootstrapPhase.Formed })
        {
            In(_random.Between(1, MinPauseUs), BeginRound);
        }
    }

    private void End()
    {
        Incarnation++;
        IsUp = Joins = _isChangeScheduled = false;
        _directory?.Dispose();
        _directory = null;
        _responder = null;
        _detail = "";
    }

    // Runs an action that may end the process.
    private void Guard(Action act)
    {
        try
        {
            act();
        }
        catch (SimulatedPowerCutException)
        {
            PowerCut();
            _bootstrap.RestartLater(this);
        }
        catch (DataDirectoryException exception)
        {
            throw new SimulationFailureException($"{Name} finds its data damaged, although nothing damaged it: {exception.Message}", exception);
        }
    }

    /// <summary>Schedules an action, which is skipped if the current process ends first.</summary>
    private void In(long delayUs, Action happen)
    {
        int incarnation = Incarnation;
        _world.Events.After(delayUs, () => Now(incarnation, happen));
    }

    private void Now(int incarnation, Action happen)
    {
        if (incarnation == Incarnation && !IsOver)
        {
            Guard(happen);
        }
    }

    private void BeginRound()
    {
        int incarnation = Incarnation;
        _bootstrap.Names.Ask(this, (shown, trouble) => Now(incarnation, () => AskAll(shown, trouble)));
    }

    private void AskAll(string[] shown, string trouble)
    {
        int incarnation = Incarnation;
        ImmutableArray<string> addresses = _search!.AddressesToProbe(shown);
        ProbeResult[] responses = new ProbeResult[addresses.Length];
        int open = addresses.Length;
        if (open == 0)
        {
            Conclude(responses, shown, trouble);
            return;
        }

        for (int i = 0; i < addresses.Length; i++)
        {
            int place = i;
            _bootstrap.Ask(this, addresses[place], _responder!.ProbeRequest(), ResponseTimeoutUs, response => Now(incarnation, () =>
            {
                responses[place] = BootstrapResponder.ReadPeerInfo(addresses[place], response);
                if (--open == 0)
                {
                    Conclude(responses, shown, trouble);
                }
            }));
        }
    }

    private void Conclude(ProbeResult[] responses, string[] shown, string trouble)
    {
        DiscoveryStep step = _search!.CompleteRound(responses, shown, trouble, Machine.NowMs);
        if (step.Detail != _detail)
        {
            _detail = step.Detail;
            _world.Trace.Print($"{Name}: {step.Detail}");
        }

        _clients = step.Action == DiscoveryAction.Join ? step.Clients : _clients;
        In(_random.Between(MinPauseUs, MaxPauseUs), BeginRound);
        switch (_state!.Handle(step))
        {
            case BootstrapTransition.Start:
                _bootstrap.OnMembersChosen(this);
                Form();
                break;
            case BootstrapTransition.Abort:
                _responder!.Formation = null;
                _state.BootstrapAborted();
                _world.Coverage.Hit("bootstrap abandoned before it was done");
                break;
            case BootstrapTransition.Join:
                Join();
                break;
            default:
                break;
        }
    }

    private void Join()
    {
        _bootstrap.Rules.Joins(this);
        _state!.Joining(_directory!.GetOrCreateInstance(_random.NextBits));
        _directory.Dispose();
        _directory = null;
        Machine.Disk.CutPowerAfter(-1);
        Joins = true;
        _bootstrap.Membership.Join(Machine, autoPromote: true, NodeId.None, DrawMember);
    }

    // Draws a running machine whose client URL was found by discovery; null if there is none.
    private SimulatedMachine? DrawMember(RandomStream random)
    {
        SimulatedMachine[] up = [.. _world.Machines.Where(machine => machine.IsUp && _clients.Contains(SimulatedBootstrap.ClientAddressOf(machine)))];
        return up.Length == 0 ? null : up[random.Below(up.Length)];
    }

    private void Form()
    {
        BootstrapProtocol formation = new(Name, _state!.InitialMembers!, _directory!.Identity, _random.NextBits);
        _responder!.Formation = formation;
        Drive();
        foreach (Member other in formation.Others)
        {
            ExchangeOnWith(other, formation);
        }
    }

    private void ExchangeOnWith(Member other, BootstrapProtocol formation)
    {
        if (_responder is { } responder && ReferenceEquals(responder.Formation, formation) && _directory!.Identity is not { State: BootstrapPhase.Formed })
        {
            Exchange(other, responder);
            In(ExchangeUs, () => ExchangeOnWith(other, formation));
        }
    }

    private void Exchange(Member other, BootstrapResponder responder)
    {
        int incarnation = Incarnation;
        _bootstrap.Ask(this, other.PeerAddress, responder.StatusFor(other.Name), ResponseTimeoutUs, response => Now(incarnation, () =>
        {
            if (response is not null && responder.ReadStatus(other.Name, response) is { } status)
            {
                Take(status);
            }
        }));
    }

    // Handles another initial member's status. Returns false if handling the status ended the process.
    private bool Take(BootstrapStatus status)
    {
        int incarnation = Incarnation;
        if (_responder is { Formation: { } formation } && formation.Receive(status, Machine.NowMs))
        {
            Drive();
            ScheduleChange();
        }

        return incarnation == Incarnation;
    }

    private void ScheduleChange()
    {
        if (_isChangeScheduled || !IsUp)
        {
            return;
        }

        _isChangeScheduled = true;
        In(_random.Between(1, MaxChangedUs), () =>
        {
            _isChangeScheduled = false;
            if (_responder is { Formation: { } formation } responder)
            {
                foreach (Member other in formation.Others)
                {
                    Exchange(other, responder);
                }
            }
        });
    }

    private void Drive()
    {
        BootstrapStep step = _responder!.Formation!.Advance(Write);
        switch (step.Action)
        {
            case BootstrapAction.Formed:
                _bootstrap.Formed(this, step.Identity!);
                break;
            case BootstrapAction.Stop:
                Kill($"exit code 3: {step.Reason}");
                _bootstrap.Refused(this);
                break;
            default:
                break;
        }
    }

    private void Write(NodeIdentity identity)
    {
        _directory!.WriteIdentity(identity);
        _state!.IdentityWritten(identity);
        _world.Trace.Print(
            $"{Name} has on its disk: {IdentifierFormatter.Of(identity.State)} in cluster {identity.Cluster}: "
            + $"{string.Join(", ", identity.InitialMembers.Voters.Select(member => $"{member.Id}={member.Name}"))}");
        _bootstrap.Written(this, identity);
        ScheduleChange();
    }
}
