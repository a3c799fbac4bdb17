using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Delays the leader's links. A slow leader need not step down while other faults are active. Once the other faults
/// have ended, a slow leader must transfer leadership (ADR 33).
/// </summary>
internal sealed class SlowLeaderFault(SimulatedWorld world)
{
    private const long MinDelayUs = 100_000;
    private const long MaxDelayUs = 400_000;

    /// <summary>
    /// The time limit for the preferred member to become leader: the longest transfer backoff, plus a margin for slow
    /// clocks.
    /// </summary>
    private const long MaxReturnMs = 450_000;

    private const long MaxTransferMs = 10_000;

    /// <summary>
    /// How long the preferred member leads before its links are delayed. The member's old measurements of round-trip
    /// time expire during this period, even if its clock runs slow.
    /// </summary>
    private const long CalmMs = 9_000;

    /// <summary>
    /// How long the slow member must stay a follower. With healthy links, the member with the highest priority would
    /// regain leadership within this time.
    /// </summary>
    private const long WatchMs = 14_000;

    private readonly RandomStream _random = new(world.Seed, "slow links");
    private readonly Dictionary<NodeId, TransferAttempt> _transfers = [];

    /// <summary>Delays the leader's links until the network is repaired.</summary>
    public void Strike()
    {
        if (world.Leader is { } leader)
        {
            Delay(leader);
        }
    }

    /// <summary>
    /// In some runs, checks the policy with a random voter. Call this method only after the cluster has converged.
    /// </summary>
    public void CheckPolicy(ConvergedCluster cluster)
    {
        if (_random.OneIn(12) && cluster.HasSpareVoter && !cluster.MayLoseVoter)
        {
            CheckPolicy(cluster.Voters[_random.Below(cluster.Voters.Length)]);
        }
    }

    /// <summary>
    /// Gives a voter the highest priority and restarts it. It must become leader. Once its links are slow, it must step
    /// down and stay a follower.
    /// </summary>
    public void CheckPolicy(SimulatedMachine preferred)
    {
        if (preferred.IsDamaged)
        {
            // It may refuse to start again.
            return;
        }

        preferred.LeaderPriority = int.MaxValue;
        preferred.Kill("it gets the highest priority");
        preferred.Start();
        SimAssert.That(
            world.Within(MaxReturnMs, IsLeading),
            $"{preferred.Id} is preferred and healthy, but does not get leadership"
        );
        SimAssert.That(
            !world.Within(CalmMs, () => !IsLeading()),
            $"{preferred.Id} is preferred and healthy, but loses leadership"
        );

        long term = preferred.Replica!.Core.Term;
        Delay(preferred);
        SimAssert.That(
            world.Within(MaxTransferMs, () => world.Leader is { } leader && leader != preferred),
            $"{preferred.Id} still leads after 10 s with slow links"
        );
        SimAssert.That(
            !world.Within(WatchMs, () => IsLeading() && preferred.Replica.Core.Term > term),
            $"{preferred.Id} gets leadership back although its links are slow"
        );
        world.Coverage.Hit("preferred member with slow links stayed a follower");
        world.Network.Heal();

        bool IsLeading() => preferred.Replica?.Core.IsEstablishedLeader == true;
    }

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (
            machine.Replica!.Core.LastTransfer is { } transfer
            && !ReferenceEquals(transfer, _transfers.GetValueOrDefault(machine.Id))
        )
        {
            _transfers[machine.Id] = transfer;
            world.Trace.Print(
                $"{machine.Id} starts a transfer to {transfer.Target}: {IdentifierFormatter.Of(transfer.Reason)}"
            );
            world.Coverage.Hit("slow leader started a transfer", transfer.Reason == StepDownReason.SlowLinks ? 1 : 0);
            world.Coverage.Hit(
                "transfer to a preferred member started",
                transfer.Reason == StepDownReason.Priority ? 1 : 0
            );
        }
    }

    private void Delay(SimulatedMachine machine)
    {
        long delayUs = _random.Between(MinDelayUs, MaxDelayUs);
        int directions = _random.Below(3);
        (long outUs, long inUs) = (directions == 0 ? 0 : delayUs, directions == 1 ? 0 : delayUs);
        foreach (SimulatedMachine other in world.Present.Where(other => other != machine))
        {
            world.Network.Delay(machine.LinkId, other.LinkId, outUs);
            world.Network.Delay(other.LinkId, machine.LinkId, inUs);
        }

        world.Trace.Print($"the links of {machine.Id} are slow: {outUs / 1000} ms out, {inUs / 1000} ms in");
    }
}
