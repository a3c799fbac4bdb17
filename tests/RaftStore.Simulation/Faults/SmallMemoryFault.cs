using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Starts machines with less memory than the store needs. One wrong flag must not stop the cluster's puts.
/// </summary>
internal sealed class SmallMemoryFault(SimulatedWorld world, MembershipWorkload membership)
{
    /// <summary>The lowest quota that the store accepts.</summary>
    private const long SmallBytes = 16 << 10;

    /// <summary>The time limit for each step, such as a join or a put. It allows for an election.</summary>
    private const long MaxStepMs = 20_000;

    /// <summary>A leader that promotes a learner or lowers the quota does so within this time.</summary>
    private const long WatchMs = 3_000;

    private readonly RandomStream _random = new(world.Seed, "small memory");

    /// <summary>
    /// Fills the store, and then starts a new machine and a voter with too little memory. Both get their memory back
    /// afterwards.
    /// </summary>
    public void Check(ConvergedCluster cluster)
    {
        if (!MemoryQuotas.AreUnequal(world.Seed) || cluster.HasDamage)
        {
            return;
        }

        SimAssert.That(
            cluster.PutsWithin(MaxStepMs, cluster.Voters[0], (int)SmallBytes),
            "a healthy cluster refuses a put"
        );
        if (world.Profile.Has(Fault.Membership))
        {
            SimulatedMachine joiner = world.AddMachine();
            joiner.MemoryQuotaBytes = SmallBytes;
            membership.Join(joiner, autoPromote: true, NodeId.None);
            SimAssert.That(world.Within(MaxStepMs, () => joiner.IsUp), $"{joiner.Name} cannot join a healthy cluster");
            world.RunFor(WatchMs);
            SimAssert.That(
                !cluster.Members.IsVoter(joiner.Id),
                $"{joiner.Id} is promoted, although it has too little memory for the store"
            );
            CheckHarmless(cluster, joiner);
            world.Coverage.Hit("learner with too little memory was not promoted");
            SimAssert.That(
                world.Within(MaxStepMs, () => cluster.Members.IsVoter(joiner.Id)),
                $"{joiner.Id} has enough memory now, but is not promoted"
            );
        }

        if (cluster.Members.VoterIds.Length >= 3)
        {
            SimulatedMachine voter = cluster.Voters[_random.Below(cluster.Voters.Length)];
            Restart(voter, SmallBytes);
            world.RunFor(WatchMs);
            CheckHarmless(cluster, voter);
            world.Coverage.Hit("voter with too little memory stopped no put");
        }
    }

    /// <summary>Restarts a machine with memory for another quota.</summary>
    public static void Restart(SimulatedMachine machine, long quotaBytes)
    {
        machine.MemoryQuotaBytes = quotaBytes;
        machine.Kill($"it gets memory for {quotaBytes} bytes");
        machine.Start();
    }

    // Restarts the machine with enough memory afterwards.
    private void CheckHarmless(ConvergedCluster cluster, SimulatedMachine small)
    {
        SimAssert.That(
            cluster.PutsWithin(MaxStepMs, cluster.Voters[0], 1),
            $"the cluster refuses puts, because {small.Id} has too little memory"
        );
        SimAssert.That(
            world.Within(MaxStepMs, () =>
                world.Leader?.Replica!.Status.SmallMembers.Any(member => member.Id == small.Id) == true
            ),
            $"the leader does not report that {small.Id} has too little memory"
        );
        Restart(small, MemoryQuotas.Draw(world.Seed, small.Number));
    }
}
