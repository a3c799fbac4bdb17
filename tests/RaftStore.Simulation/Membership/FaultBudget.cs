using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Membership;

/// <summary>
/// Decides which machines may be lost permanently. The remaining machines must form a quorum of the active
/// configuration, and of any configuration that may follow automatically. A joint configuration needs a quorum of both
/// voter sets. Because a quorum always survives, a stuck cluster indicates a bug.
/// </summary>
internal sealed class FaultBudget(SimulatedWorld world, MembershipWorkload membership, ClusterInvariants invariants)
{
    private readonly RandomStream _random = new RandomStream(world.Seed, "atlas");

    /// <summary>
    /// True if the cluster can tolerate losing these machines in addition to the machines already lost.
    /// </summary>
    public bool CanLose(IReadOnlyCollection<SimulatedMachine> machines)
    {
        return PossibleVoters()
            .All(voters =>
                HasMajority(voters, id =>
                    world.Machine(id) is { MayRun: true, IsDamaged: false } machine && !machines.Contains(machine)
                )
            );
    }

    /// <summary>True if the cluster keeps a quorum of working voters after the given member is removed.</summary>
    public bool CanRemove(NodeId member)
    {
        foreach (Configuration configuration in PossibleConfigurations())
        {
            NodeId[] rest = [.. configuration.VoterIds.Where(id => id != member)];
            if (rest.Length == 0 || !HasMajority(rest, id => world.Machine(id) is { MayRun: true, IsDamaged: false }))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Randomly chooses the machines that stay broken after the faults end. Either every machine recovers, or as many
    /// machines stay down as the cluster can tolerate, or the largest zone that it can lose stays down.
    /// </summary>
    public IReadOnlyList<SimulatedMachine> DrawPermanentFailures()
    {
        List<SimulatedMachine> broken = [];
        SimulatedMachine[]? zone = world
            .Present.Where(machine => machine.Zone.Length > 0)
            .GroupBy(machine => machine.Zone)
            .Select(same => same.ToArray())
            .Where(CanLose)
            .MaxBy(machines => machines.Length);
        bool mayQuarantine = world.Profile.Has(Fault.FalseHashes) || world.Profile.Has(Fault.CorruptState);
        if ((_random.OneIn(2) && zone is null) || membership.IsChangingVoters || mayQuarantine)
        {
            // Let every machine recover. A pending membership change may need every machine to be running. A
            // quarantined machine cannot take over from a broken leader.
            return broken;
        }

        if (zone is not null)
        {
            world.Coverage.Hit("zone lost for good");
            return zone;
        }

        List<SimulatedMachine> candidates = [.. world.Present];
        while (candidates.Count > 0)
        {
            SimulatedMachine one = candidates[_random.Below(candidates.Count)];
            candidates.Remove(one);
            if (CanLose([.. broken, one]))
            {
                broken.Add(one);
            }
        }

        return broken;
    }

    /// <summary>
    /// The last committed configuration, and every newer configuration in a machine's log. The next leader will use one
    /// of the configurations that this method returns.
    /// </summary>
    private IEnumerable<Configuration> PossibleConfigurations()
    {
        (long index, Configuration committed) = invariants.CommittedConfiguration;
        yield return committed;
        foreach (SimulatedMachine machine in world.Machines.Where(machine => machine.MayRun))
        {
            if (invariants.LastConfigurationOf(machine.Id) is (long last, { } configuration) && last > index)
            {
                yield return configuration;
            }
        }
    }

    // Assume that any learner may already have been promoted to a voter. A leader may automatically promote a learner
    // before it notices that the learner is down.
    private IEnumerable<IReadOnlyCollection<NodeId>> PossibleVoters()
    {
        foreach (Configuration configuration in PossibleConfigurations())
        {
            yield return configuration.VoterIds;
            if (configuration.IsJoint)
            {
                yield return configuration.OutgoingIds;
            }

            Member[] coming = [.. configuration.Learners.Where(learner => learner.AutoPromote)];
            for (int chosen = 1; chosen < 1 << coming.Length; chosen++)
            {
                SortedSet<NodeId> voters = [.. configuration.VoterIds];
                for (int place = 0; place < coming.Length; place++)
                {
                    if ((chosen & (1 << place)) != 0 && world.Machine(coming[place].Id) is not null)
                    {
                        voters.Remove(coming[place].Replaces);
                        voters.Add(coming[place].Id);
                    }
                }

                yield return voters;
            }
        }
    }

    private static bool HasMajority(IReadOnlyCollection<NodeId> voters, Func<NodeId, bool> isThere) =>
        voters.Count(isThere) >= (voters.Count / 2) + 1;
}
