using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Membership;

/// <summary>A machine with an empty disk that asks to join, like a node with <c>--join</c>, until it succeeds.</summary>
internal sealed class JoiningNode
{
    private const long MaxAskEveryUs = 800_000;
    private const long TimeoutMs = 4_000;

    /// <summary>The odds (1 in N) that the machine loses power after a successful join, before the response arrives. The machine retries the join
    /// later.</summary>
    private const int ForgetOneIn = 4;

    private readonly SimulatedWorld _world;
    private readonly MembershipWorkload _membership;
    private readonly ClusterInvariants _invariants;
    private readonly SimulatedMachine _machine;
    private readonly RandomStream _random;
    private readonly bool _autoPromote;
    private readonly Func<RandomStream, SimulatedMachine?> _drawAsked;
    private NodeId _replaces;

    public JoiningNode(SimulatedWorld world, MembershipWorkload membership, ClusterInvariants invariants, SimulatedMachine machine, bool autoPromote,
        NodeId replaces, Func<RandomStream, SimulatedMachine?> drawAsked)
    {
        _world = world;
        _membership = membership;
        _invariants = invariants;
        _machine = machine;
        _random = new RandomStream(world.Seed, $"joiner {machine.Number}");
        _autoPromote = autoPromote;
        _drawAsked = drawAsked;
        _replaces = replaces;
    }

    /// <summary>True once the machine is a member.</summary>
    public bool IsDone { get; private set; }

    /// <summary>Schedules the next join request after a random delay.</summary>
    public void Begin() => _world.Events.After(_random.Between(1, MaxAskEveryUs), Ask);

    private void Ask()
    {
        if (_drawAsked(_random) is not { } asked)
        {
            Begin();
            return;
        }

        ulong instance = _machine.GetOrCreateInstance(_random.NextBits);
        Configuration members = asked.Replica!.Status.AppliedConfiguration;
        Member? present = members.Members.LastOrDefault(member => member.Name == _machine.Name);
        if (present?.Instance == instance && !members.IsJoint)
        {
            TakenIn(present, instance, members);
            return;
        }

        // If this is a retry, or an operator has already added the node, update the existing member.
        MembershipChange change = present is not null && (members.IsLearner(present.Id) || present.Instance == instance)
            ? new MemberUpdate(present.Id, _machine.Address, null, instance)
            : new LearnerAddition(_machine.Name, _machine.Address, string.Empty, _autoPromote, _replaces, instance)
            {
                Placement = new(_machine.Zone),
            };
        change = change is LearnerAddition add && _membership.IsReadReplica(_machine.Name) ? add with { IsReadReplica = true } : change;
        _membership.Run(AdminOperation.Change(asked, change, TimeoutMs, outcome => OnResponse(change, outcome)));
    }

    private void OnResponse(MembershipChange change, AdminOutcome outcome)
    {
        _invariants.Told(change, outcome);
        _world.Trace.Print(
            $"{_machine.Name} asks to join: {IdentifierFormatter.Of(outcome.Result)}{(outcome.Member.IsNone ? "" : $", member {outcome.Member}")}");
        switch (outcome.Result)
        {
            case AdminResult.NameOrAddressTaken when IsLost(outcome.Member):
            case AdminResult.ClaimedByAnother when IsLost(outcome.Member) || _world.Machine(outcome.Member) is null:
                // The joining node's name is taken by a member that lost its disk, or by a learner whose machine is gone. An operator removes or replaces the
                // lost member.
                _world.Coverage.Hit("wiped node refused");
                _replaces = outcome.Result == AdminResult.NameOrAddressTaken ? outcome.Member : NodeId.None;
                _membership.RemoveLostMember(outcome.Member, isLearner: outcome.Result == AdminResult.ClaimedByAnother);
                break;
            case AdminResult.NoSuchMember:
                _replaces = NodeId.None;
                break;
        }

        Begin();
    }

    private bool IsLost(NodeId member) => _world.Machine(member) is { IsWiped: true } lost && lost.Name == _machine.Name;

    private void TakenIn(Member self, ulong instance, Configuration members)
    {
        if (_random.OneIn(ForgetOneIn))
        {
            _machine.Disk.PowerCut();
            Begin();
            return;
        }

        IsDone = true;
        _world.Trace.Print($"{_machine.Name} joins as {self.Id}");
        _world.Admit(_machine, new NodeIdentity(_world.Cluster, self.Id, _machine.Name, BootstrapPhase.Formed, members) { Instance = instance });
    }
}
