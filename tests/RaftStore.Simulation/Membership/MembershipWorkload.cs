using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Membership;

/// <summary>The membership changes of a run: pending admin operations, joining machines and lost disks.</summary>
internal sealed class MembershipWorkload
{
    private const int Operators = 2;

    /// <summary>
    /// How long a request may still take effect after the operator's timeout, in microseconds. This duration exceeds
    /// the longest network delay. This duration also exceeds the longest time that a request can wait at a paused
    /// leader and still be handled.
    /// </summary>
    private const long LingerUs = 3_000_000;

    private const int MaxReadReplicas = 3;

    private readonly SimulatedWorld _world;
    private readonly ClusterInvariants _invariants;
    private readonly RandomStream _random;
    private readonly List<AdminOperation> _operations = [];
    private readonly Dictionary<SimulatedMachine, SimulatedJoinEndpoint> _joiners = [];
    private readonly List<SimulatedOperator> _operators = [];
    private readonly HashSet<string> _readReplicas = [];
    private readonly MembershipRaceInjector _racing;
    private long _votersQuietFromUs = -1;
    private long _wipedUs = -LingerUs;

    public MembershipWorkload(SimulatedWorld world, ClusterInvariants invariants)
    {
        _world = world;
        _invariants = invariants;
        _random = new RandomStream(world.Seed, "membership");
        Budget = new FaultBudget(world, this, invariants);
        _racing = new MembershipRaceInjector(world, this, invariants);
        for (int i = 0; i < Operators; i++)
        {
            _operators.Add(new SimulatedOperator(world, this, invariants, i));
        }
    }

    /// <summary>Decides which machines may be lost without permanent loss of quorum.</summary>
    public FaultBudget Budget { get; }

    /// <summary>True while a request may still remove or add voters.</summary>
    public bool IsChangingVoters =>
        _world.Events.NowUs < _votersQuietFromUs || _operations.Any(operation => operation.ChangesVoters);

    /// <summary>
    /// True if a disk was lost so recently that the leader may not have noticed yet. While this property is true, the
    /// simulator removes no voters.
    /// </summary>
    public bool IsDiskLossRecent => _world.Events.NowUs < _wipedUs + LingerUs;

    /// <summary>True if nothing is pending.</summary>
    public bool IsFinished => _operations.Count == 0 && _joiners.Keys.All(machine => !machine.Id.IsNone);

    /// <summary>Lets operators change the members until the world is healed.</summary>
    public void StartOperators()
    {
        _operators.ForEach(one => one.Begin());
        _world.AfterChecks += machine =>
        {
            if (!_world.IsHealed)
            {
                _racing.AfterIteration(machine);
            }
        };
        RandomStream replicas = new(_world.Seed, "read replicas");
        for (long count = replicas.OneIn(3) ? replicas.Between(1, MaxReadReplicas) : 0; count > 0; count--)
        {
            ScheduleReadReplica(replicas);
        }
    }

    /// <summary>True if the member with the given name runs with <c>--read-replica</c>.</summary>
    public bool IsReadReplica(string name) => _readReplicas.Contains(name);

    /// <summary>Records that an admin operation has started.</summary>
    public void Run(AdminOperation operation) => _operations.Add(operation);

    /// <summary>Makes a machine with an empty disk join.</summary>
    public void Join(SimulatedMachine machine, bool autoPromote, NodeId replaces)
    {
        _joiners.Add(machine, new SimulatedJoinEndpoint(_world, this, _invariants, autoPromote, replaces));
        new DirectNode(_world, machine) { Joins = true }.Start();
    }

    /// <summary>Makes a machine with an empty disk join with <c>--read-replica</c>.</summary>
    public void JoinAsReadReplica(SimulatedMachine machine)
    {
        _readReplicas.Add(machine.Name);
        Join(machine, autoPromote: true, NodeId.None);
    }

    /// <summary>
    /// The endpoint for a machine's join requests. A machine that has found the cluster by discovery replaces nobody,
    /// and is promoted.
    /// </summary>
    public SimulatedJoinEndpoint EndpointFor(SimulatedMachine machine) =>
        _joiners.GetValueOrDefault(machine)
        ?? (_joiners[machine] = new SimulatedJoinEndpoint(_world, this, _invariants, autoPromote: true, NodeId.None));

    /// <summary>
    /// Handles a member that has lost its disk. Removes the member if it is a learner. A lost voter remains a member
    /// until the next join request replaces it.
    /// </summary>
    public void RemoveLostMember(NodeId member, bool isLearner)
    {
        if (isLearner && _world.DrawRunning(_random) is { } asked)
        {
            Run(AdminOperation.Change(asked, new MemberRemoval(member, Force: false), timeoutMs: 3_000, _ => { }));
        }
    }

    public void AfterIteration(SimulatedMachine machine)
    {
        for (int i = _operations.Count - 1; i >= 0; i--)
        {
            // Iterate backwards, because handling a response may append another admin operation to the list.
            AdminOperation operation = _operations[i];
            if (operation.Poll(machine))
            {
                Over(operation);
            }
        }
    }

    public void MachineEnded(SimulatedMachine machine)
    {
        for (int i = _operations.Count - 1; i >= 0; i--)
        {
            AdminOperation operation = _operations[i];
            if (operation.MachineEnded(machine))
            {
                Over(operation);
            }
        }
    }

    private void Over(AdminOperation operation)
    {
        _operations.Remove(operation);
        _votersQuietFromUs = operation.ChangesVoters ? _world.Events.NowUs + LingerUs : _votersQuietFromUs;
    }

    // Adds a read replica at a moment when some machine runs.
    private void ScheduleReadReplica(RandomStream random) => _world.Later(random.Between(1, 2_000_000), () =>
        {
            if (_world.DrawRunning(random) is not null)
            {
                JoinAsReadReplica(_world.AddMachine());
            }
            else
            {
                ScheduleReadReplica(random);
            }
        });

    /// <summary>Destroys a disk, if the cluster can lose it.</summary>
    public void Wipe()
    {
        SimulatedMachine victim = _world.DrawPresent(_random);
        if (IsChangingVoters || !Budget.CanLose([victim]))
        {
            return;
        }

        _world.Coverage.Hit("disk wiped");
        LoseDisk(victim);
    }

    /// <summary>
    /// Simulates a disk loss. The machine restarts under the same name with an empty disk, and joins again.
    /// </summary>
    public void LoseDisk(SimulatedMachine victim)
    {
        NoteDiskLoss();
        victim.Wipe();
        _world.Events.After(_random.Between(50_000, 2_000_000), () => Return(victim));
    }

    /// <summary>Records that a disk is lost or may be lost, so that no voters are removed for a while.</summary>
    public void NoteDiskLoss() => _wipedUs = _world.Events.NowUs;

    // Restarts the machine under its old name. A former initial member first tries to bootstrap again, and only then
    // rejoins with --join.
    private void Return(SimulatedMachine lost)
    {
        if (_world.InitialMembers.FindByName(lost.Name) is not null)
        {
            BootstrapAgain(lost.Name);
        }

        SimulatedMachine machine = _world.AddMachine(lost.Name, lost.Address);
        Join(machine, autoPromote: true, NodeId.None);
    }

    // Checks that a node with an empty disk stops when it meets an initial member of a bootstrapped cluster. The check
    // runs the product's bootstrap protocol without a network.
    private void BootstrapAgain(string name)
    {
        BootstrapProtocol empty = new(name, _world.InitialMembers, identity: null, _random.NextBits);
        foreach (SimulatedMachine other in _world.Machines)
        {
            if (!other.IsUp || other.Name == name || other.Identity is not { Instance: 0 } identity)
            {
                continue;
            }

            BootstrapProtocol formed = new(other.Name, _world.InitialMembers, identity, _random.NextBits);
            for (int round = 0; round < 3; round++)
            {
                formed.Receive(empty.StatusFor(other.Name), _world.Events.NowMs);
                empty.Receive(formed.StatusFor(name), _world.Events.NowMs);
            }

            BootstrapAction action = empty.Next().Action;
            SimAssert.That(
                action == BootstrapAction.Stop,
                $"{name} has lost its disk, meets {other.Name} of a formed cluster, and chooses {action}"
            );
            _world.Coverage.Hit("wiped initial member refused");
        }
    }
}
