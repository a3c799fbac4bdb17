using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// What a cluster promises while it changes its own members. Who was in touch with whom is judged by the frames that
/// really arrived.
/// </summary>
internal sealed class HealingInvariants(DeployedCluster cluster)
{
    /// <summary>
    /// Two members are in touch if frames pass in both directions in each of <see cref="SlotsInTouch"/> successive
    /// slots of this length.
    /// </summary>
    private const long SlotMs = 500;

    private const int SlotsInTouch = 3;

    /// <summary>A member may come back this shortly before its removal, and the leader cannot know it yet.</summary>
    private const long NewsMs = 1_500;

    private readonly HashSet<(NodeId Sender, NodeId Receiver, long Slot)> _frames = [];
    private readonly Dictionary<SimulatedMachine, (long Term, Configuration Members)> _leaders = [];

    private SimulatedWorld World => cluster.World;

    public void Received(NodeId sender, NodeId receiver) =>
        _frames.Add((sender, receiver, World.Events.NowMs / SlotMs));

    /// <summary>Checks each change that a leader starts.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (machine.Replica!.Core is not { Role: RaftRole.Leader } core)
        {
            return;
        }

        (long term, Configuration before) = _leaders.GetValueOrDefault(machine);
        Configuration now = core.Configuration;
        _leaders[machine] = (core.Term, now);
        if (term != core.Term || before == now || before.IsJoint)
        {
            return;
        }

        World.Trace.Print($"{machine.Id} changes the members to {ConfigurationInvariants.Describe(now)}");
        SimAssert.That(
            now.Voters.Length == World.Profile.Machines,
            $"a cluster of {World.Profile.Machines} changes to {now.Voters.Length} voters"
        );
        foreach (
            Member leaving in before.Members.Where(member => !now.KeepsVote(member.Id) && !now.IsLearner(member.Id))
        )
        {
            int lost = before.VoterIds.Count(voter => voter != leaving.Id && !WereInTouch(voter, leaving.Id));
            bool isVoter = before.IsVoter(leaving.Id);
            if (isVoter && leaving.IsStopped)
            {
                World.Coverage.Hit("stopping voter replaced by a spare");
            }
            else if (lost > 1)
            {
                World.Coverage.Hit(isVoter ? "dead voter replaced by a spare" : "dead spare removed");
            }
            else
            {
                World.Coverage.Hit("vote moved to a better zone");
                SimAssert.That(
                    isVoter && ZoneScoreOf(now.Voters) > ZoneScoreOf(before.Voters),
                    $"{leaving.Id} is replaced or removed, although only {lost} of the voters lost touch with it for the grace period"
                );
            }
        }
    }

    /// <summary>
    /// What the cluster lacks, in a few words; empty if its members are exactly the machines that exist, the original
    /// number of them vote, in the best zones, and all have the same state.
    /// </summary>
    public string FindUnsettled()
    {
        KvView? first = null;
        foreach (DeployedNode node in cluster.Nodes)
        {
            if (node.Machine.Replica is not { View: { } view, Status: { Leader.IsNone: false } status })
            {
                return $"{node} does not serve";
            }

            Configuration members = status.AppliedConfiguration;
            if (
                members.IsJoint
                || members.Voters.Length != World.Profile.Machines
                || members.Members.Length != cluster.Nodes.Count
                || !members.IsMember(status.Id)
            )
            {
                return $"{node} has {ConfigurationInvariants.Describe(members)}, but there are {cluster.Nodes.Count} machines";
            }

            if (SubsetsOf(members.Members, members.Voters.Length).Max(ZoneScoreOf) > ZoneScoreOf(members.Voters))
            {
                return $"{node} has {ConfigurationInvariants.Describe(members)}, but other voters would be in better zones";
            }

            first ??= view;
            if (
                view.AppliedIndex != first.AppliedIndex
                || view.Hash != first.Hash
                || view.AppliedIndex < status.DurableIndex
            )
            {
                return $"{node} differs from the first node";
            }
        }

        return "";
    }

    /// <summary>Surviving the loss of any zone counts more than any number of zones.</summary>
    private static int ZoneScoreOf(IReadOnlyList<Member> voters)
    {
        int[] sizes = [.. voters.CountBy(voter => voter.Zone).Select(zone => zone.Value)];
        return sizes.Length + (2 * sizes.Max() < voters.Count ? voters.Count : 0);
    }

    private static IEnumerable<IReadOnlyList<Member>> SubsetsOf(IReadOnlyList<Member> members, int size) =>
        Enumerable
            .Range(0, 1 << members.Count)
            .Where(bits => int.PopCount(bits) == size)
            .Select(bits => members.Where((_, at) => (bits & (1 << at)) != 0).ToArray());

    private bool WereInTouch(NodeId one, NodeId other)
    {
        long firstSlot = ((World.Events.NowMs - cluster.DeadMemberTimeoutMs) / SlotMs) + 1;
        long endSlot = (World.Events.NowMs - NewsMs) / SlotMs;
        int successive = 0;
        for (long slot = firstSlot; slot < endSlot && successive < SlotsInTouch; slot++)
        {
            successive =
                _frames.Contains((one, other, slot)) && _frames.Contains((other, one, slot)) ? successive + 1 : 0;
        }

        return successive == SlotsInTouch;
    }
}
