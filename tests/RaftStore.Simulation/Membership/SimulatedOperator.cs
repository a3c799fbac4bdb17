using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Membership;

/// <summary>An operator who runs one admin operation at a time, through any node that responds.</summary>
internal sealed class SimulatedOperator(
    SimulatedWorld world,
    MembershipWorkload membership,
    ClusterInvariants invariants,
    int number
)
{
    private const int MaxMembers = 7;
    private const int MaxMachines = 14;
    private const long MaxTimeoutMs = 6_000;

    private readonly RandomStream _random = new RandomStream(world.Seed, $"operator {number}");

    /// <summary>Schedules the operator's next admin operation after a random delay.</summary>
    public void Begin() => world.Later(_random.Between(1, 2000L * world.Profile.MeanMs(Fault.Membership)), () =>
        {
            if (
                world.DrawRunning(_random) is not { } asked
                || !TryDoSomething(asked, asked.Replica!.Status.AppliedConfiguration)
            )
            {
                Begin();
            }
        });

    private bool TryDoSomething(SimulatedMachine asked, Configuration members) =>
        _random.Below(14) switch
        {
            < 4 => TryBringIn(members),
            4 => TryAddAbsentMember(asked, members),
            < 7 => TryPromote(asked, members),
            < 10 => TryRemove(asked, members),
            10 => Change(asked, new MemberUpdate(Any(members).Id, null, $"http://client-{_random.Below(1000)}", null)),
            _ => Transfer(asked, members),
        };

    private bool TryBringIn(Configuration members)
    {
        if (members.Members.Length < MaxMembers && world.Machines.Count < MaxMachines)
        {
            NodeId replaces = _random.OneIn(3) ? members.VoterIds[_random.Below(members.VoterIds.Length)] : NodeId.None;
            membership.Join(world.AddMachine(), autoPromote: !_random.OneIn(4), replaces);
        }

        return false;
    }

    // Adds a member that is never started. The absent member must never become a voter.
    private bool TryAddAbsentMember(SimulatedMachine asked, Configuration members)
    {
        string name = $"nobody-{_random.NextBits():x}";
        return members.Members.Length < MaxMembers
            && members.Learners.Length < 2
            && Change(
                asked,
                new LearnerAddition(name, $"{name}:1", string.Empty, AutoPromote: true, NodeId.None, Instance: 0)
            );
    }

    private bool TryPromote(SimulatedMachine asked, Configuration members)
    {
        // Do not promote a learner soon after a disk loss. A promotion needs enough live voters, and the leader may
        // still count the lost voter as live.
        return !members.Learners.IsEmpty
            && !membership.IsDiskLossRecent
            && Change(asked, new LearnerPromotion(members.Learners[_random.Below(members.Learners.Length)].Id));
    }

    private bool TryRemove(SimulatedMachine asked, Configuration members)
    {
        NodeId leader = asked.Replica!.Status.Leader;
        NodeId id = members.IsMember(leader) && _random.OneIn(3) ? leader : Any(members).Id;
        bool isShrinking = members.IsVoter(id) && members.VoterIds.Length <= 3 && !_random.OneIn(4);
        if (isShrinking || !membership.Budget.CanRemove(id) || membership.IsDiskLossRecent)
        {
            return false;
        }

        bool force = _random.OneIn(4) && members.AllVoterIds.All(voter => world.Machine(voter) is { MayRun: true });
        return Change(asked, new MemberRemoval(id, force));
    }

    private bool Change(SimulatedMachine asked, MembershipChange change)
    {
        membership.Run(AdminOperation.Change(asked, change, _random.Between(500, MaxTimeoutMs), outcome =>
            {
                world.Trace.Print(
                    $"an operator asks {asked.Id} to {Description(change)}: {IdentifierFormatter.Of(outcome.Result)}"
                );
                world.Coverage.Hit($"operator was told {outcome.Result}");
                invariants.Told(change, outcome);
                world.Coverage.Hit(
                    "learner lagged and was not promoted",
                    outcome.Result == AdminResult.NotCaughtUp ? 1 : 0
                );
                Begin();
            }));
        return true;
    }

    // Transfers leadership to any member, even if that member is down, lagging or a learner.
    private bool Transfer(SimulatedMachine asked, Configuration members)
    {
        NodeId target = _random.OneIn(4) ? NodeId.None : Any(members).Id;
        membership.Run(AdminOperation.Transfer(asked, target, _random.Between(500, MaxTimeoutMs), outcome =>
            {
                world.Trace.Print(
                    $"an operator asks {asked.Id} to make {(target.IsNone ? "another machine" : target)} lead: "
                        + $"{IdentifierFormatter.Of(outcome.Result)}{(outcome.Result == AdminResult.Done ? $", {outcome.Member}" : "")}"
                );
                world.Coverage.Hit("transfer succeeded", outcome.Result == AdminResult.Done ? 1 : 0);
                world.Coverage.Hit("transfer failed and cleared", outcome.Result == AdminResult.TransferFailed ? 1 : 0);
                world.Coverage.Hit(
                    "transfer refused",
                    outcome.Result is AdminResult.Lagging or AdminResult.NoSuchVoter ? 1 : 0
                );
                Begin();
            }));
        return true;
    }

    private static string Description(MembershipChange change) =>
        change switch
        {
            LearnerAddition add => $"add {add.Name}",
            LearnerPromotion promote => $"promote {promote.Id}",
            MemberRemoval remove => $"remove {remove.Id}{(remove.Force ? " by force" : "")}",
            MemberUpdate update => $"change the addresses of {update.Id}",
            _ => throw new InvalidOperationException($"Unknown change {change}."),
        };

    private Member Any(Configuration members) => members.Members[_random.Below(members.Members.Length)];
}
