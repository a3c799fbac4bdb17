using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Leases;

/// <summary>
/// Keeps the disks slow, and perhaps a follower paused, while clients take a lease, renew it once and leave. Their
/// leases must end although neither the faults nor the clients do.
/// </summary>
internal sealed class SlowLeaseFault(SimulatedWorld world)
{
    private const long DurationMs = 25_000;
    private const long TtlMs = 3_000;

    /// <summary>
    /// A lease's TTL, as much grace, and up to two slow writes for each of its grant, renewal, checkpoint and expiry;
    /// with a margin.
    /// </summary>
    private const long MaxLifeMs = 16_000;

    private readonly RandomStream _random = new(world.Seed, "slow leases");

    public void Check(ConvergedCluster cluster)
    {
        SimulatedMachine leader = cluster.AwaitLeader();
        SimulatedMachine? paused =
            cluster.HasSpareVoter && _random.OneIn(2) ? cluster.Voters.First(voter => voter != leader) : null;
        paused?.Pause();
        SetDelay(_random.Between(400_000, 900_000));
        if (_random.OneIn(2))
        {
            leader.DiskDelayUs = 0;
        }

        Dictionary<long, long> sentMs = [];
        for (
            long endMs = world.Events.NowMs + DurationMs;
            world.Events.NowMs < endMs;
            world.RunFor(_random.Between(100, 300))
        )
        {
            long id = sentMs.Count + 1;
            sentMs[id] = world.Events.NowMs;
            cluster.Send(leader, new GrantLeaseCommand(id, TtlMs).Encode());
            cluster.Send(leader, new RenewLeasesCommand([id]).Encode());
            foreach (KvLease lease in world.Invariants.Model.Reference!.View.Table<LeasesView>().All)
            {
                long ageMs = world.Events.NowMs - sentMs[lease.Id];
                SimAssert.That(
                    ageMs <= MaxLifeMs,
                    $"nobody renews lease {lease.Id} of {TtlMs} ms, but slow disks keep it alive for {ageMs} ms"
                );
                world.Coverage.Hit("lease abandoned on slow disks");
            }
        }

        SetDelay(0);
        paused?.Resume();
    }

    private void SetDelay(long delayUs)
    {
        foreach (SimulatedMachine machine in world.Present)
        {
            machine.DiskDelayUs = delayUs;
        }
    }
}
