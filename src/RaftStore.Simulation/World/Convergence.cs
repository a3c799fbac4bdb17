using RaftStore.Raft.Membership;

namespace RaftStore.Simulation.World;

/// <summary>Checks whether a healed cluster has settled: nothing is pending, and every running machine is a member with the same state.</summary>
internal static class Convergence
{
    /// <summary>True if it has settled.</summary>
    public static bool IsReached(World world) => Describe(world).Length == 0;

    /// <summary>What the cluster is still waiting for, in a few words; empty if it has settled.</summary>
    public static string Describe(World world)
    {
        if (world.Founding is { IsFinished: false })
        {
            return "a machine is still looking for the cluster";
        }

        if (!world.Membership.IsFinished)
        {
            return "a caller is still waiting for a membership change";
        }

        if (world.Machines.Any(machine => machine.Replica?.Status.Divergence is not null))
        {
            return "a machine is quarantined";
        }

        (long index, Configuration members) = world.Invariants.CommittedConfiguration;
        if (members.IsJoint)
        {
            return $"the joint configuration of entry {index} has not ended";
        }

        foreach (Member learner in members.Learners)
        {
            if (learner.AutoPromote && world.Machine(learner.Id) is { MayRun: true })
            {
                return $"learner {learner.Id} is not promoted";
            }
        }

        SimulatedMachine? first = null;
        foreach (SimulatedMachine machine in world.Machines)
        {
            if (!machine.MayRun)
            {
                continue;
            }

            if (!members.IsMember(machine.Id))
            {
                return $"{machine.Id} was removed but does not know it";
            }

            first ??= machine;
            if (machine.Replica is not { View: { } view } replica || first.Replica is not { View: { } firstView } other
                || view.AppliedIndex != firstView.AppliedIndex || view.Hash != firstView.Hash || replica.Status.CommitIndex != other.Status.CommitIndex)
            {
                return $"{first.Id} and {machine.Id} differ";
            }
        }

        return string.Empty;
    }
}
