using System.Collections.Immutable;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>A machine that starts with an empty disk and knows only a DNS name and the number of founders, until it belongs to a cluster. It runs the
/// product's own search, founding course and formation, as a server does.</summary>
internal sealed class Seeker
{
    /// <summary>The time between two search rounds, in microseconds.</summary>
    private const long MinPauseUs = 500_000;
    private const long MaxPauseUs = 1_000_000;

    /// <summary>How long one node may take to answer, in microseconds.</summary>
    private const long AnswerUs = 2_000_000;

    /// <summary>The time between two exchanges with a founder, without a change and after one, in microseconds.</summary>
    private const long ExchangeUs = 250_000;
    private const long MaxChangedUs = 5_000;

    private readonly World _world;
    private readonly Founding _founding;
    private readonly RandomStream _random;
    private DataDirectory? _directory;
    private PeerDiscovery? _search;
    private BootstrapState? _course;
    private FoundingDesk? _desk;
    private ImmutableArray<string> _clients = [];
    private string _detail = "";
    private bool _isChangePlanned;

    public Seeker(Founding founding, World world, SimulatedMachine machine)
    {
        _founding = founding;
        _world = world;
        Machine = machine;
        _random = new RandomStream(world.Seed, $"seeker {machine.Number}");
    }

    public SimulatedMachine Machine { get; private set; }

    public string Name => Machine.Name;

    /// <summary>Counts the process's lives.</summary>
    public int Life { get; private set; }

    /// <summary>True while its process runs and belongs to no cluster.</summary>
    public bool IsUp { get; private set; }

    /// <summary>True while it asks a cluster to let it join.</summary>
    public bool Joins { get; private set; }

    /// <summary>True once it belongs to the cluster.</summary>
    public bool IsOver => !Machine.Id.IsNone;

    /// <summary>True while it is founding a cluster, durably or not.</summary>
    public bool Founds => IsUp && _desk is { Formation: not null };

    /// <summary>True while it is searching and no list is on its disk. While this is true, it remembers every machine that asks it.</summary>
    public bool IsSearching => IsUp && !Joins && OnDisk is null;

    /// <summary>Its progress, in a few words.</summary>
    public string Detail => IsOver ? "member" : IsUp ? _detail : "down";

    /// <summary>The identity on its disk.</summary>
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
            Life++;
            IsUp = true;
            Guard(Boot);
        }
    }

    /// <summary>Cuts the power.</summary>
    public void PowerCut()
    {
        _world.Coverage.Hit("founder lost power while founding", Founds ? 1 : 0);
        End();
        Machine.Disk.PowerCut();
        _world.Trace.Tell($"{Name} loses power");
    }

    /// <summary>Ends the process.</summary>
    public void Kill(string why)
    {
        End();
        Machine.Disk.ProcessKilled();
        _world.Trace.Tell($"{Name} stops: {why}");
    }

    /// <summary>The disk is lost, or an operator wipes it.</summary>
    public void Wipe(string why)
    {
        End();
        Machine.Disk.Wipe();
        _founding.Rules.Wiped(this);
        _world.Trace.Tell($"{Name} has an empty disk: {why}");
    }

    /// <summary>Another machine with an empty disk takes over its name and address. This machine's disk is lost, and so is its member.</summary>
    public void Replace(SimulatedMachine machine)
    {
        Wipe("it was lost while the others founded a cluster");
        Machine = machine;
    }

    /// <summary>It has the cluster's identity, and runs as a member from now on.</summary>
    public void Admit(NodeIdentity identity)
    {
        End();
        Machine.Disk.CutPowerAfter(-1);
        _world.AdmitFounder(Machine, identity);
    }

    /// <summary>Answers a question to this machine.</summary>
    public byte[]? Answer(byte[] question)
    {
        if (!IsUp || _desk is not { } desk)
        {
            return null;
        }

        byte[]? answer = null;
        Guard(() => answer = desk.Answer(question, member: null, members: null, Machine.NowMs, Take));
        return answer;
    }

    private void Boot()
    {
        _directory = DataDirectory.Open(Machine.Disk, SimulatedMachine.DataPath);
        NodeIdentity? identity = _directory.Identity;
        _founding.Rules.Found(this, identity);
        string url = Founding.ClientAddressOf(Machine);
        ulong life = _random.NextBits();
        _search = new PeerDiscovery(Name, Machine.Address, life, _world.Profile.Machines);
        PeerInfo self = new() { Name = Name, Stage = NodeStage.Unknown, Incarnation = life, PeerAddress = Machine.Address, ClientAddress = url };
        _course = new BootstrapState(self, _search, identity, given: null);
        _desk = new FoundingDesk(new PeerIdentity(ClusterId.None, NodeId.None, Name, url, Machine.Address), _course);
        _world.Trace.Tell(
            $"{Name} starts, and has {(identity is null ? "an empty disk" : $"on its disk: {PlainWords.Of(identity.State)} in cluster {identity.Cluster}")}");
        if (_course.InitialMembers is not null)
        {
            _world.Coverage.Hit("founder resumed its founding", identity is { State: BootstrapPhase.Forming } ? 1 : 0);
            Form();
        }

        if (IsUp && identity is not { State: BootstrapPhase.Formed })
        {
            In(_random.Between(1, MinPauseUs), BeginRound);
        }
    }

    private void End()
    {
        Life++;
        IsUp = Joins = _isChangePlanned = false;
        _directory?.Dispose();
        _directory = null;
        _desk = null;
        _detail = "";
    }

    // An action of a process may end it.
    private void Guard(Action act)
    {
        try
        {
            act();
        }
        catch (SimulatedPowerCutException)
        {
            PowerCut();
            _founding.RestartLater(this);
        }
        catch (DataDirectoryException exception)
        {
            throw new SimulationFailureException($"{Name} finds its data damaged, although nothing damaged it: {exception.Message}", exception);
        }
    }

    /// <summary>Schedules an action for later in this life of the process.</summary>
    private void In(long delayUs, Action happen)
    {
        int life = Life;
        _world.Events.After(delayUs, () => Now(life, happen));
    }

    private void Now(int life, Action happen)
    {
        if (life == Life && !IsOver)
        {
            Guard(happen);
        }
    }

    private void BeginRound()
    {
        int life = Life;
        _founding.Names.Ask(this, (shown, trouble) => Now(life, () => AskAll(shown, trouble)));
    }

    private void AskAll(string[] shown, string trouble)
    {
        int life = Life;
        ImmutableArray<string> addresses = _search!.AddressesToProbe(shown);
        ProbeResult[] answers = new ProbeResult[addresses.Length];
        int open = addresses.Length;
        if (open == 0)
        {
            Conclude(answers, shown, trouble);
            return;
        }

        for (int i = 0; i < addresses.Length; i++)
        {
            int place = i;
            _founding.Ask(this, addresses[place], _desk!.Inquiry(), AnswerUs, answer => Now(life, () =>
            {
                answers[place] = FoundingDesk.ReadSighting(addresses[place], answer);
                if (--open == 0)
                {
                    Conclude(answers, shown, trouble);
                }
            }));
        }
    }

    private void Conclude(ProbeResult[] answers, string[] shown, string trouble)
    {
        DiscoveryStep step = _search!.CompleteRound(answers, shown, trouble, Machine.NowMs);
        if (step.Detail != _detail)
        {
            _detail = step.Detail;
            _world.Trace.Tell($"{Name}: {step.Detail}");
        }

        _clients = step.Action == DiscoveryAction.Join ? step.Clients : _clients;
        In(_random.Between(MinPauseUs, MaxPauseUs), BeginRound);
        switch (_course!.Handle(step))
        {
            case BootstrapTransition.Start:
                _founding.BecameFirm(this);
                Form();
                break;
            case BootstrapTransition.Abort:
                _desk!.Formation = null;
                _course.BootstrapAborted();
                _world.Coverage.Hit("founding abandoned before it was done");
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
        _founding.Rules.Joins(this);
        _course!.Joining(_directory!.GetOrCreateInstance(_random.NextBits));
        _directory.Dispose();
        _directory = null;
        Machine.Disk.CutPowerAfter(-1);
        Joins = true;
        _founding.Membership.Join(Machine, promotesItself: true, NodeId.None, DrawMember);
    }

    // A node that the search knows, and that now answers clients.
    private SimulatedMachine? DrawMember(RandomStream random)
    {
        SimulatedMachine[] up = [.. _world.Machines.Where(machine => machine.IsUp && _clients.Contains(Founding.ClientAddressOf(machine)))];
        return up.Length == 0 ? null : up[random.Below(up.Length)];
    }

    private void Form()
    {
        BootstrapProtocol formation = new(Name, _course!.InitialMembers!, _directory!.Identity, _random.NextBits);
        _desk!.Formation = formation;
        Drive();
        foreach (Member other in formation.Others)
        {
            ExchangeOnWith(other, formation);
        }
    }

    private void ExchangeOnWith(Member other, BootstrapProtocol formation)
    {
        if (_desk is { } desk && ReferenceEquals(desk.Formation, formation) && _directory!.Identity is not { State: BootstrapPhase.Formed })
        {
            Exchange(other, desk);
            In(ExchangeUs, () => ExchangeOnWith(other, formation));
        }
    }

    private void Exchange(Member other, FoundingDesk desk)
    {
        int life = Life;
        _founding.Ask(this, other.PeerAddress, desk.StatusFor(other.Name), AnswerUs, answer => Now(life, () =>
        {
            if (answer is not null && desk.ReadStatus(other.Name, answer) is { } status)
            {
                Take(status);
            }
        }));
    }

    // True if the process keeps running.
    private bool Take(BootstrapStatus status)
    {
        int life = Life;
        if (_desk is { Formation: { } formation } && formation.Receive(status, Machine.NowMs))
        {
            Drive();
            PlanChange();
        }

        return life == Life;
    }

    private void PlanChange()
    {
        if (_isChangePlanned || !IsUp)
        {
            return;
        }

        _isChangePlanned = true;
        In(_random.Between(1, MaxChangedUs), () =>
        {
            _isChangePlanned = false;
            if (_desk is { Formation: { } formation } desk)
            {
                foreach (Member other in formation.Others)
                {
                    Exchange(other, desk);
                }
            }
        });
    }

    private void Drive()
    {
        BootstrapStep step = _desk!.Formation!.Advance(Write);
        switch (step.Action)
        {
            case BootstrapAction.Formed:
                _founding.Formed(this, step.Identity!);
                break;
            case BootstrapAction.Stop:
                Kill($"exit code 3: {step.Reason}");
                _founding.Refused(this);
                break;
            default:
                break;
        }
    }

    private void Write(NodeIdentity identity)
    {
        _directory!.WriteIdentity(identity);
        _course!.IdentityWritten(identity);
        _world.Trace.Tell(
            $"{Name} has on its disk: {PlainWords.Of(identity.State)} in cluster {identity.Cluster}: "
            + $"{string.Join(", ", identity.InitialMembers.Voters.Select(member => $"{member.Id}={member.Name}"))}");
        _founding.Written(this, identity);
        PlanChange();
    }
}
