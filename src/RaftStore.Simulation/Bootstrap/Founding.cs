using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;
using RaftStore.Storage;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>Forms a run's cluster by discovery: machines with empty disks find each other through a name, some of them found a cluster, and the others join.
/// The rest of the run begins once a majority of the founders is formed; the remaining machines continue in parallel.</summary>
internal sealed class Founding
{
    /// <summary>How long it may take to form a cluster, in microseconds, once every machine runs, every frame arrives and every DNS answer is right.
    /// A few rounds of a second each are enough. The rest is for the case that two lists are on disks but neither can be founded any more, so that people
    /// must give them up.</summary>
    private const long MaxHealedUs = 45_000_000;

    /// <summary>How often people look after stuck machines, and how long they wait before the first time, in microseconds.</summary>
    private const long LookUs = 5_000_000;
    private const long StuckUs = 20_000_000;

    private const long MinRestartUs = 50_000;
    private const long MaxRestartUs = 3_000_000;

    private readonly World _world;
    private readonly RandomStream _random;
    private readonly DiscoveryFaults _faults;
    private readonly PeerCalls _calls;
    private readonly FoundingNemesis _nemesis;
    private readonly List<Seeker> _seekers = [];
    private readonly Dictionary<int, (int Life, FoundingDesk Desk)> _fronts = [];
    private long _healedUs;

    public Founding(World world, MembershipWorks membership, DiscoveryFaults faults)
    {
        _world = world;
        Membership = membership;
        _faults = faults;
        _random = new RandomStream(world.Seed, "founding");
        _calls = new PeerCalls(world, Answer);
        Names = new NameService(world, this, faults);
        Rules = new FoundingRules(world);
        _nemesis = new FoundingNemesis(world, this, faults, _calls.Network);
        for (int i = 0; i < world.Profile.Machines + faults.Spares; i++)
        {
            _seekers.Add(new Seeker(this, world, world.AddMachine()));
        }
    }

    public NameService Names { get; }

    public FoundingRules Rules { get; }

    public IReadOnlyList<Seeker> Seekers => _seekers;

    /// <summary>Every machine that answers now or will soon. DNS should list these.</summary>
    public IEnumerable<SimulatedMachine> Present
        => _world.Machines.Where(machine => machine.MayRun || _seekers.Exists(seeker => seeker.Machine == machine && !seeker.IsOver));

    public MembershipWorks Membership { get; }

    /// <summary>True once there is a cluster.</summary>
    public bool IsFounded { get; private set; }

    /// <summary>True once nothing hinders the founding any more.</summary>
    public bool IsHealed { get; private set; }

    /// <summary>True once every machine is, or was, a member of the cluster.</summary>
    public bool IsFinished => _seekers.TrueForAll(seeker => seeker.IsOver);

    /// <summary>The URL where clients reach a machine.</summary>
    public static string ClientAddressOf(SimulatedMachine machine) => $"http://{machine.Address}";

    /// <summary>Runs until a cluster has formed.</summary>
    /// <param name="runUntil">Runs the world until a condition is true.</param>
    public void Run(Action<Func<bool>> runUntil)
    {
        foreach (Seeker seeker in _seekers)
        {
            _world.Events.After(_random.Between(0, 1 + (1000L * _faults.MaxStartLateMs)), seeker.Start);
        }

        _nemesis.Start();
        _world.Events.After(LookUs, Look);
        long healUs = 1000L * _faults.FaultyMs;
        runUntil(() => IsFounded || _world.Events.NowUs >= healUs);
        if (!IsFounded)
        {
            _world.Trace.Tell("nothing hinders the founding any more");
            Heal();
            runUntil(() => IsFounded || _world.Events.NowUs >= _healedUs + MaxHealedUs);
        }

        Require.That(IsFounded,
            $"no cluster has formed {MaxHealedUs / 1_000_000} seconds after everything was healed: {string.Join("; ", _seekers.Select(Describe))}");
        _world.Coverage.Hit("cluster founded by discovery");
        _world.Coverage.Hit("spare machine left out of the founding", _seekers.Count(seeker => _world.InitialMembers.FindByName(seeker.Name) is null));
    }

    /// <summary>Removes all obstacles: every machine runs, and the name shows them all.</summary>
    public void Heal()
    {
        IsHealed = Names.IsRight = true;
        _healedUs = _world.Events.NowUs;
        _calls.Network.Heal();
        _calls.Network.Faults = NetworkFaults.None;
        foreach (Seeker seeker in _seekers)
        {
            if (!seeker.IsOver)
            {
                seeker.Machine.Disk.CutPowerAfter(-1);
            }

            seeker.Start();
        }
    }

    /// <summary>Sends a question to the machine at an address.</summary>
    public void Ask(Seeker asker, string address, byte[] question, long timeoutUs, Action<byte[]?> answered)
    {
        if (NameService.IsStranger(address))
        {
            _world.Events.After(_random.Between(1, timeoutUs), () => answered([5, 0, 1, 2, 3, 4, 5]));
            return;
        }

        _calls.Ask(asker, Names.Find(address), question, timeoutUs, answered);
    }

    /// <summary>Restarts a process after a while.</summary>
    public void RestartLater(Seeker seeker) => _world.Events.After(_random.Between(MinRestartUs, MaxRestartUs), seeker.Start);

    /// <summary>Called when a machine has settled on a list and starts to found.</summary>
    public void BecameFirm(Seeker seeker)
    {
        Rules.BecameFirm(seeker);
        _nemesis.Aim(seeker);
    }

    /// <summary>Called when a machine has made an identity durable.</summary>
    public void Written(Seeker seeker, NodeIdentity identity)
    {
        Rules.Found(seeker, identity);
        _nemesis.Aim(seeker);
    }

    /// <summary>Called when a machine with an empty disk has joined.</summary>
    public void Joined(SimulatedMachine machine)
        => _world.Coverage.Hit("machine joined by discovery", _seekers.Exists(seeker => seeker.Machine == machine) ? 1 : 0);

    /// <summary>Called when a machine is durably formed. It runs as a member once a majority is formed too, possibly a moment later than a real server
    /// would.</summary>
    public void Formed(Seeker seeker, NodeIdentity identity)
    {
        if (IsFounded)
        {
            if (identity.Cluster == _world.Cluster)
            {
                seeker.Admit(identity);
            }

            return;
        }

        if (Rules.HasMajority(identity.Cluster))
        {
            Begin(identity);
        }
    }

    /// <summary>A machine stopped because its disk does not match a formed cluster. An operator looks at it and restarts it with an empty disk.</summary>
    public void Refused(Seeker seeker)
    {
        _world.Coverage.Hit("founder without its disk refused");
        if (seeker.OnDisk is not null)
        {
            seeker.Wipe("an operator saw that its data belongs to another cluster");
        }

        RestartLater(seeker);
    }

    private static string Describe(Seeker seeker)
        => $"{seeker.Name}: {seeker.Detail}, on its disk {seeker.OnDisk?.State.ToString() ?? "nothing"} {seeker.OnDisk?.Cluster}";

    private void Begin(NodeIdentity identity)
    {
        IsFounded = true;
        _world.Trace.Tell(
            $"cluster {identity.Cluster} is founded by {string.Join(", ", identity.InitialMembers.Voters.Select(member => member.Name))}, out of {_seekers.Count} "
            + $"machines");
        _world.Found(identity.InitialMembers, identity.Cluster);
        foreach (Member member in identity.InitialMembers.Voters)
        {
            Seeker founder = _seekers.Single(seeker => seeker.Name == member.Name);
            NodeIdentity? onDisk = founder.OnDisk;
            if (onDisk?.Cluster != identity.Cluster)
            {
                Lose(founder, member.Id);
            }
            else if (onDisk.State == BootstrapPhase.Formed && founder.IsUp)
            {
                founder.Admit(onDisk);
            }
        }
    }

    // It had confirmed, and lost its disk before the others were formed. Its member is lost, and the machine must not return under that id.
    private void Lose(Seeker founder, NodeId member)
    {
        _world.Coverage.Hit("founder's disk lost before its cluster was formed");
        SimulatedMachine lost = founder.Machine;
        founder.Replace(_world.AddMachine(lost.Name, lost.Address));
        _world.LoseFounder(lost, member);
        Membership.Mourn();
        RestartLater(founder);
    }

    private byte[]? Answer(Seeker asker, int askersLife, SimulatedMachine asked, byte[] question)
    {
        if (asked.Replica is { } replica)
        {
            NodeIdentity identity = asked.Identity!;
            FoundingDesk front = FrontOf(asked, identity);
            PeerIdentity member = new(identity.Cluster, identity.Node, asked.Name, ClientAddressOf(asked), asked.Address);
            return asked.IsPaused
                ? null : front.Answer(question, member, replica.Status.AppliedConfiguration, asked.NowMs,
                status => front.Formation!.Receive(status, asked.NowMs) || true);
        }

        if (_seekers.Find(one => one.Machine == asked) is not { IsUp: true } seeker)
        {
            return null;
        }

        if (seeker.IsSearching && FoundingDesk.IsInquiry(question))
        {
            Rules.Asked(asker.Name, askersLife, seeker);
        }

        return seeker.Answer(question);
    }

    // What a running node tells founders that were away, and machines that are searching.
    private FoundingDesk FrontOf(SimulatedMachine machine, NodeIdentity identity)
    {
        if (_fronts.TryGetValue(machine.Number, out (int Life, FoundingDesk Desk) front) && front.Life == machine.Life)
        {
            return front.Desk;
        }

        PeerInfo self = new()
        {
            Name = machine.Name,
            Stage = NodeStage.Unknown,
            Incarnation = _random.NextBits(),
            PeerAddress = machine.Address,
            ClientAddress = ClientAddressOf(machine)
        };
        BootstrapState course = new(self, search: null, identity, given: null);
        course.BecameMember(identity.Cluster, identity.Node);
        FoundingDesk desk = new(new PeerIdentity(ClusterId.None, NodeId.None, machine.Name, ClientAddressOf(machine), machine.Address), course)
        {
            Formation = new BootstrapProtocol(machine.Name, course.InitialMembers!, identity, _random.NextBits),
        };
        _fronts[machine.Number] = (machine.Life, desk);
        return desk;
    }

    // What the discovery documentation asks people to do: give up a founding that cannot finish, on every disk that holds it.
    private void Look()
    {
        foreach (Seeker seeker in _seekers.Where(seeker => !seeker.IsOver && !seeker.Joins))
        {
            if (seeker.OnDisk is { } left && (IsFounded ? left.Cluster != _world.Cluster : IsStuck(left)))
            {
                Rules.GivenUp(left.Cluster);
                _world.Coverage.Hit(IsFounded ? "second founding abandoned by an operator" : "stuck founding abandoned by an operator");
                seeker.Wipe("an operator gave up its founding");
                RestartLater(seeker);
            }
        }

        if (!IsFinished)
        {
            _world.Events.After(LookUs, Look);
        }
    }

    private bool IsStuck(NodeIdentity left)
        => IsHealed && _world.Events.NowUs > _healedUs + StuckUs
            && !_seekers.Exists(other => other.OnDisk is { State: BootstrapPhase.Formed } formed && formed.Cluster == left.Cluster);
}
