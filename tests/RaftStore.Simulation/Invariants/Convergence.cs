using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// What must hold some time after the faults: every change of the members has ended, and all machines have the same
/// state.
/// </summary>
internal static class Convergence
{
    /// <summary>What the cluster is still waiting for, in a few words; empty if it has settled.</summary>
    public static string FindPending(SimulatedWorld world)
    {
        if (world.Bootstrap is { IsFinished: false })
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

        if (world.Machines.Any(machine => machine.HasLostFiles || machine.Replica?.Status.LostFiles is not null))
        {
            return "a machine's files are missing";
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

            if (machine.Replica?.View is not null && members.Find(machine.Id)!.Zone != machine.Zone)
            {
                return $"{machine.Id} has not published its zone";
            }

            first ??= machine;
            if (
                machine.Replica is not { View: { } view } replica
                || first.Replica is not { View: { } firstView } other
                || view.AppliedIndex != firstView.AppliedIndex
                || view.Hash != firstView.Hash
                || replica.Status.CommitIndex != other.Status.CommitIndex
            )
            {
                return $"{first.Id} and {machine.Id} differ";
            }
        }

        return string.Empty;
    }

    public static string Describe(SimulatedMachine machine) =>
        machine switch
        {
            { Replica: { Core: var core } replica } =>
                $"{machine.Id} {core.Role} of term {core.Term}, log up to {core.LastEntry}, durable {core.DurableIndex}, "
                    + $"commit {core.CommitIndex}, applied {replica.View?.AppliedIndex}{(replica.Status.HasLogSpace ? "" : ", log full")}",
            { IsWiped: true } => $"{machine.Name} ({machine.Id}) is wiped",
            { HasLeft: true } => $"{machine.Name} ({machine.Id}) is removed",
            { IsOffForGood: true } => $"{machine.Name} ({machine.Id}) is off permanently",
            _ => $"{machine.Name} ({machine.Id}) is down",
        };
}
