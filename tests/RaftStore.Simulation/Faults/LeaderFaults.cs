using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>Ends the terms of leaders in every possible way, and delays their followers.</summary>
internal sealed class LeaderFaults
{
    /// <summary>
    /// The shortest term of <see cref="Churn"/>. A new leader first records the passing of time after 100 ms.
    /// </summary>
    private const long MinTermMs = 150;

    private const long MaxFaultMs = 3_000;
    private const long MaxElectionMs = 60_000;

    private static readonly long[] MaxTermsMs = [350, 900, 3_000];

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private long _term;

    public LeaderFaults(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "faults of leaders");
        _term = world.Leader?.Replica!.Core.Term ?? 0;
        world.AfterChecks += HoldUpNewLeader;
    }

    private enum TermEnd
    {
        Transfer,
        Kill,
        PowerCut,
        Outage,
    }

    /// <summary>Replaces one leader after another. There is no other fault meanwhile.</summary>
    /// <param name="isOver">
    /// Called after each term, with the milliseconds that its leader worked undisturbed. Returns true to stop.
    /// </param>
    public void Churn(Func<long, bool> isOver)
    {
        RandomStream churn = new(_world.Seed, "churn");
        long maxTermMs = MaxTermsMs[churn.Below(MaxTermsMs.Length)];
        TermEnd way = (TermEnd)churn.Below((int)TermEnd.Outage + 1);
        _world.Trace.Print($"from now on, each term ends within {maxTermMs} ms: {way}");
        for (long term = long.MaxValue, ledMs = 0; !isOver(ledMs); )
        {
            SimAssert.That(
                _world.Within(MaxElectionMs, () => _world.Leader is not null),
                "a healthy cluster elects no leader"
            );
            SimulatedMachine leader = _world.Leader!;
            long before = term;
            term = leader.Replica!.Core.Term;
            long termMs = _random.Between(MinTermMs, maxTermMs);
            bool hasLasted = !_world.Within(termMs, () => leader.Replica?.Core.IsEstablishedLeader != true);
            ledMs = hasLasted && term > before ? termMs : 0;
            _world.Coverage.Hit(
                "leader of abandoned leases lasted less than a second",
                ledMs is > 0 and < 1000 ? 1 : 0
            );
            if (leader.IsUp)
            {
                Replace(leader, way);
            }
        }
    }

    public void Strike()
    {
        if (_world.Leader is not { } leader)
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
                leader.StartAfter(DrawUs(MaxFaultMs));
                break;
            case 2:
                _world.Coverage.Hit("all machines lost power at once");
                foreach (SimulatedMachine machine in _world.Machines.Where(machine => machine.IsUp))
                {
                    machine.PowerCut();
                    machine.StartAfter(DrawUs(MaxFaultMs));
                }

                break;
            case 3:
                SimulatedMachine paused = _random.OneIn(2) ? leader : DrawOther(leader);
                paused.PauseFor(DrawUs(MaxFaultMs));
                break;
            case 4 or 5:
                NodeId follower = DrawOther(leader).LinkId;
                _world.Trace.Print($"the link from {leader.Id} to {follower} is slow");
                _world.Network.Delay(leader.LinkId, follower, 1000 * _random.Between(100, 900));
                _world.Later(DrawUs(MaxFaultMs), () => _world.Network.Delay(leader.LinkId, follower, 0));
                break;
            default:
                Depose(leader);
                break;
        }
    }

    /// <summary>May hold up the first entries of a new leader, which has just begun to serve.</summary>
    private void HoldUpNewLeader(SimulatedMachine machine)
    {
        if (machine.Replica!.Core is { IsEstablishedLeader: true, Term: var term } && term > _term)
        {
            _term = term;
            if (!_world.IsHealed && _random.OneIn(2))
            {
                _world.Trace.Print($"the disks of all machines in term {term} hang");
                long untilUs = _world.Events.NowUs + (1000 * _random.Between(10, 1_200));
                foreach (SimulatedMachine member in _world.Machines.Where(member => member.Replica?.Core.Term == term))
                {
                    member.DiskHangsUntilUs = untilUs;
                }
            }
        }
    }

    private void Replace(SimulatedMachine leader, TermEnd way)
    {
        if (way == TermEnd.Transfer)
        {
            Transfer(leader);
            _world.Within(MaxFaultMs, () => leader.Replica?.Core.IsEstablishedLeader != true);
            return;
        }

        SimulatedMachine[] victims =
            way == TermEnd.Outage ? [.. _world.Machines.Where(machine => machine.IsUp)] : [leader];
        Array.ForEach(victims, way == TermEnd.Kill ? victim => victim.Kill("killed") : victim => victim.PowerCut());
        Array.ForEach(victims, victim => victim.StartAfter(DrawUs(mostMs: 50)));
        _world.Within(MaxFaultMs, () => Array.TrueForAll(victims, victim => victim.IsUp));
    }

    // The others elect a new leader at once, while the old one still believes that it leads.
    private void Depose(SimulatedMachine leader)
    {
        _world.Trace.Print($"{leader.Id} is cut off, and the others take it for dead");
        _world.Coverage.Hit("leader deposed");
        _world.Evidence.ProcessEnded(leader);
        _world.CutOff([leader], DrawUs(mostMs: 1_000));
    }

    private void Transfer(SimulatedMachine leader)
    {
        _ = leader.Replica!.TransferLeadershipAsync(DrawOther(leader).Id, leader.NowMs + MaxFaultMs).AsTask();
        leader.ScheduleLoop(0);
    }

    /// <summary>Returns the machine itself if it is alone.</summary>
    private SimulatedMachine DrawOther(SimulatedMachine machine)
    {
        SimulatedMachine[] others = [.. _world.Present.Where(other => other != machine)];
        return others.Length == 0 ? machine : others[_random.Below(others.Length)];
    }

    private long DrawUs(long mostMs) => 1000 * _random.Between(10, mostMs);
}
