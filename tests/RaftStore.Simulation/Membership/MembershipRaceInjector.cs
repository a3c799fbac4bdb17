using RaftStore.Raft.Core;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Membership;

/// <summary>
/// Proposes membership changes at the worst moments: before the leader has committed an entry in its term, and during
/// another change. This class calls the Raft core directly, because the event loop would delay each change until it is
/// safe.
/// </summary>
internal sealed class MembershipRaceInjector(
    SimulatedWorld world,
    MembershipWorkload membership,
    ClusterInvariants invariants
)
{
    private const int AsksOneIn = 3;

    private readonly RandomStream _random = new RandomStream(world.Seed, "hurried operator");

    public void AfterIteration(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        bool isMoment =
            core.Role == RaftRole.Leader
            && (core.Log.TermAt(core.CommitIndex) != core.Term || core.ConfigurationIndex > core.CommitIndex);
        if (!isMoment || !_random.OneIn(AsksOneIn))
        {
            return;
        }

        MembershipResult result = core.ChangeMembership(Draw(core.Configuration));
        world.Trace.Note((long)result.Status);
        world.Coverage.Hit(
            "change refused before the term's no-op",
            result.Status == MembershipStatus.TermNotCommitted ? 1 : 0
        );
        world.Coverage.Hit(
            "second change refused during another",
            result.Status == MembershipStatus.ChangePending ? 1 : 0
        );
        invariants.AfterIteration(machine);
        machine.ScheduleLoop(0);
    }

    // The leader might accept the change, so choose only changes that preserve the quorum.
    private MembershipChange Draw(Configuration members)
    {
        Member any = members.Members[_random.Below(members.Members.Length)];
        return _random.OneIn(2) && membership.Budget.CanRemove(any.Id) && !membership.IsDiskLossRecent
            ? new MemberRemoval(any.Id, Force: false)
            : new MemberUpdate(any.Id, null, $"http://hurry-{_random.Below(100)}", null);
    }
}
