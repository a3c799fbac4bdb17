using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Leases;

/// <summary>Ends the terms of leaders in every possible way, and delays their followers.</summary>
internal sealed class LeaderNemesis(SimulatedWorld world, ConvergedCluster cluster)
{
    /// <summary>The shortest term of <see cref="Churn"/>. A new leader first records the passing of time after 100 ms.</summary>
    private const long MinTermMs = 150;

    private const long MaxFaultMs = 3_000;
    private const long MaxElectionMs = 60_000;

    private static readonly long[] MaxTermsMs = [350, 900, 3_000];

    private readonly RandomStream _random = new(world.Seed, "leader nemesis");
    private readonly Dictionary<SimulatedMachine, long> _resumedMs = [];
    private long _term;

    private enum TermEnd
    {
        Transfer,
        Kill,
        PowerCut,
        Outage,
    }

    /// <summary>Injects faults at random times, until the world is healed.</summary>
    public void Start() => world.Events.After(1000 * _random.Between(100, MaxFaultMs), () =>
    {
        if (!world.IsHealed)
        {
            Strike();
            Start();
        }
    });

    /// <summary>Called after an iteration of a machine's event loop. It may hold up the first entries of a new leader, which has just begun to serve.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (machine.Replica!.Core is { IsEstablishedLeader: true, Term: var term } && term > _term)
        {
            _term = term;
            if (!world.IsHealed && _random.OneIn(2))
            {
                world.Trace.Print($"the disks of all machines in term {term} hang");
                long untilUs = world.Events.NowUs + (1000 * _random.Between(10, 1_200));
                foreach (SimulatedMachine member in world.Machines.Where(member => member.Replica?.Core.Term == term))
                {
                    member.DiskHangsUntilUs = untilUs;
                }
            }
        }
    }

    /// <summary>True if the machine's process was paused at any moment since the given time.</summary>
    public bool WasPaused(SimulatedMachine machine, long sinceMs) => machine.IsPaused || _resumedMs.GetValueOrDefault(machine, -1) >= sinceMs;

    /// <summary>Replaces one leader after another. There is no other fault meanwhile.</summary>
    /// <param name="isOver">Called after each term, with the milliseconds that its leader worked undisturbed. Returns true to stop.</param>
    public void Churn(Func<long, bool> isOver)
    {
        RandomStream churn = new(world.Seed, "churn");
        (long maxTermMs, TermEnd way) = (MaxTermsMs[churn.Below(MaxTermsMs.Length)], (TermEnd)churn.Below((int)TermEnd.Outage + 1));
        world.Trace.Print($"from now on, each term ends within {maxTermMs} ms: {way}");
        for (long term = long.MaxValue, ledMs = 0; !isOver(ledMs);)
        {
            SimAssert.That(cluster.Within(MaxElectionMs, () => cluster.Leader is not null), "a healthy cluster elects no leader");
            SimulatedMachine leader = cluster.Leader!;
            (long before, term) = (term, leader.Replica!.Core.Term);
            long termMs = _random.Between(MinTermMs, maxTermMs);
            bool hasLasted = !cluster.Within(termMs, () => !leader.Replica.Core.IsEstablishedLeader);
            ledMs = hasLasted && term > before ? termMs : 0;
            world.Coverage.Hit("leader of abandoned leases lasted less than a second", ledMs is > 0 and < 1000 ? 1 : 0);
            Replace(leader, way);
        }
    }

    private void Replace(SimulatedMachine leader, TermEnd way)
    {
        if (way == TermEnd.Transfer)
        {
            Transfer(leader);
            cluster.Within(MaxFaultMs, () => !leader.Replica!.Core.IsEstablishedLeader);
            return;
        }

        SimulatedMachine[] victims = way == TermEnd.Outage ? [.. world.Machines] : [leader];
        Array.ForEach(victims, way == TermEnd.Kill ? victim => victim.Kill("killed") : victim => victim.PowerCut());
        Array.ForEach(victims, victim => Later(mostMs: 50, victim.Start));
        cluster.Within(MaxFaultMs, () => Array.TrueForAll(victims, victim => victim.IsUp));
    }

    private void Strike()
    {
        if (cluster.Leader is not { } leader)
        {
            return;
        }

        switch (_random.Below(10))
        {
            case 0:
                Transfer(leader);
                break;
            case 1:
                leader.Kill("killed");
                Later(MaxFaultMs, leader.Start);
                break;
            case 2:
                world.Coverage.Hit("all machines with renewed leases lost power at once");
                foreach (SimulatedMachine machine in world.Machines.Where(machine => machine.IsUp))
                {
                    machine.PowerCut();
                    Later(MaxFaultMs, machine.Start);
                }

                break;
            case 3:
                Pause(_random.OneIn(2) ? leader : DrawOther(leader));
                break;
            case 4 or 5:
                NodeId follower = DrawOther(leader).Id;
                world.Trace.Print($"the link from {leader.Id} to {follower} is slow");
                world.Network.Delay(leader.Id, follower, 1000 * _random.Between(100, 900));
                Later(MaxFaultMs, () => world.Network.Delay(leader.Id, follower, 0));
                break;
            default:
                Depose(leader);
                break;
        }
    }

    // The others elect a new leader at once, while the old one still believes that it leads.
    private void Depose(SimulatedMachine leader)
    {
        world.Trace.Print($"{leader.Id} is cut off, and the others take it for dead");
        world.Evidence.ProcessEnded(leader.Id);
        Partition partition = Partition.Between([leader.Id], [.. world.Machines.Where(other => other != leader).Select(other => other.Id)]);
        world.Network.Raise(partition);
        Later(1_000, () => world.Network.Clear(partition));
    }

    private void Pause(SimulatedMachine machine)
    {
        if (machine.IsUp && !machine.IsPaused)
        {
            machine.Pause();
            Later(MaxFaultMs, () =>
            {
                _resumedMs[machine] = world.Events.NowMs;
                machine.Resume();
            });
        }
    }

    private void Transfer(SimulatedMachine leader)
    {
        _ = leader.Replica!.TransferLeadershipAsync(DrawOther(leader).Id, leader.NowMs + MaxFaultMs).AsTask();
        leader.ScheduleLoop(0);
    }

    private SimulatedMachine DrawOther(SimulatedMachine machine) =>
        world.Machines.Where(other => other != machine).ElementAt(_random.Below(world.Machines.Count - 1));

    private void Later(long mostMs, Action action) => world.Events.After(1000 * _random.Between(10, mostMs), action);
}
