using RaftStore.Raft;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Storage;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>Crashes machines that have no cluster yet, wipes their disks, and cuts the links between them, until the founding is healed.</summary>
internal sealed class FoundingNemesis(World world, Founding founding, DiscoveryFaults faults, SimulatedNetwork network)
{
    private const long MaxCutUs = 4_000_000;

    /// <summary>The approximate duration of a founding step, in microseconds.</summary>
    private const long MaxSoonUs = 30_000;

    /// <summary>The approximate number of disk operations of one machine's founding; power cuts are drawn from this range.</summary>
    private const int MaxOperations = 30;

    /// <summary>With at least this many founders, one of them may be lost together with its confirmation: the rest is a majority.</summary>
    private const int FoundersToLoseOne = 3;

    private readonly RandomStream _random = new(world.Seed, "nemesis of the founding");
    private bool _hasLostOne;

    public void Start()
    {
        Every(faults.CutEveryMs, () => Cut(Any()));
        Every(faults.CrashEveryMs, Crash);
        Every(faults.WipeEveryMs, () => Wipe(Any()));
    }

    /// <summary>Called when a machine has advanced in its founding. Faults can now hit states that last only a moment.</summary>
    public void Aim(Seeker seeker)
    {
        if (founding.IsHealed)
        {
            return;
        }

        if (faults.CrashEveryMs > 0 && _random.OneIn(3))
        {
            seeker.Machine.Disk.CutPowerAfter(_random.Between(1, MaxOperations));
        }

        if (faults.WipeEveryMs > 0 && _random.OneIn(3))
        {
            Seeker victim = Any();
            world.Events.After(_random.Between(1, MaxSoonUs), () => Wipe(victim));
        }

        if (faults.CutEveryMs > 0 && _random.OneIn(3))
        {
            Cut(seeker);
        }
    }

    private void Every(int meanMs, Action strike)
    {
        if (meanMs == 0)
        {
            return;
        }

        world.Events.After(_random.Between(1, 2000L * meanMs), () =>
        {
            if (!founding.IsHealed && !founding.IsFinished)
            {
                strike();
                Every(meanMs, strike);
            }
        });
    }

    private void Cut(Seeker victim)
    {
        NodeId one = IdOf(victim);
        NodeId other = IdOf(Any());
        if (one == other)
        {
            return;
        }

        bool isOneWay = _random.OneIn(2);
        Obstacle obstacle = isOneWay ? new Obstacle([(one, other)]) : Obstacle.Between([one], [other]);
        network.Raise(obstacle);
        world.Coverage.Hit("founders cut off from each other");
        world.Trace.Tell($"no message from machine {one} reaches machine {other}{(isOneWay ? "" : ", nor the other way")}");
        world.Events.After(_random.Between(10_000, MaxCutUs), () => network.Clear(obstacle));
    }

    private void Crash()
    {
        Seeker victim = Any();
        if (!victim.IsUp || victim.Joins)
        {
            return;
        }

        switch (_random.Below(4))
        {
            case 0:
                victim.Kill("killed");
                founding.RestartLater(victim);
                break;
            case 1:
                victim.PowerCut();
                founding.RestartLater(victim);
                break;
            default:
                // In the middle of its next write.
                victim.Machine.Disk.CutPowerAfter(_random.Between(1, MaxOperations));
                break;
        }
    }

    private void Wipe(Seeker victim)
    {
        if (founding.IsHealed || victim.IsOver || victim.Joins || (founding.IsFounded && world.InitialMembers.IsVoter(IdIn(victim))))
        {
            return;
        }

        if (victim.OnDisk is { } identity)
        {
            if (_hasLostOne || world.Profile.Machines < FoundersToLoseOne)
            {
                return;
            }

            _hasLostOne = true;
            world.Coverage.Hit(identity.State == BootstrapPhase.Formed
                ? "founder's disk lost while it alone was formed" : "founder's disk lost while founding");
        }

        victim.Wipe("its disk is lost");
        founding.RestartLater(victim);
    }

    private Seeker Any() => founding.Seekers[_random.Below(founding.Seekers.Count)];

    private static NodeId IdOf(Seeker seeker) => new((uint)seeker.Machine.Number);

    private NodeId IdIn(Seeker seeker) => world.InitialMembers.Voters.FirstOrDefault(member => member.Name == seeker.Name)?.Id ?? NodeId.None;
}
