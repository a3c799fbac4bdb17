using RaftStore.Simulation.Bootstrap;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Injects faults during the bootstrap. Crashes machines that have no cluster yet, wipes their disks, and cuts their
/// links.
/// </summary>
internal sealed class BootstrapFaults(
    SimulatedWorld world,
    SimulatedBootstrap bootstrap,
    DiscoveryFaults faults,
    SimulatedNetwork network
)
{
    private const long MaxCutUs = 4_000_000;

    /// <summary>The approximate duration of a bootstrap step, in microseconds.</summary>
    private const long MaxSoonUs = 30_000;

    /// <summary>
    /// The approximate number of disk operations in one machine's bootstrap. An injected power cut strikes within this
    /// many disk operations.
    /// </summary>
    public const int MaxOperations = 30;

    /// <summary>
    /// The smallest cluster that keeps its quorum if one initial member confirms the bootstrap and then loses its disk.
    /// </summary>
    private const int MinMembersToLoseOne = 3;

    private readonly RandomStream _random = new(world.Seed, "nemesis of the founding");
    private bool _hasLostOne;

    public void Start()
    {
        Every("cuts of the bootstrap", faults.CutEveryMs, () => Cut(Any()));
        Every("crashes of the bootstrap", faults.CrashEveryMs, Crash);
        Every("wipes of the bootstrap", faults.WipeEveryMs, () => Wipe(Any()));
    }

    /// <summary>
    /// Called when a machine has advanced in its bootstrap, so that faults can target short-lived states.
    /// </summary>
    public void Aim(DirectNode node)
    {
        if (bootstrap.IsHealed)
        {
            return;
        }

        if (faults.CrashEveryMs > 0 && _random.OneIn(3))
        {
            node.Machine.Disk.CutPowerAfter(_random.Between(1, MaxOperations));
        }

        if (faults.WipeEveryMs > 0 && _random.OneIn(3))
        {
            DirectNode victim = Any();
            world.Events.After(_random.Between(1, MaxSoonUs), () => Wipe(victim));
        }

        if (faults.CutEveryMs > 0 && _random.OneIn(3))
        {
            Cut(node);
        }
    }

    private void Every(string name, int meanMs, Action strike) => world.Every(name, meanMs, () =>
        {
            if (!bootstrap.IsHealed && !bootstrap.IsFinished)
            {
                strike();
            }
        });

    private void Cut(DirectNode victim)
    {
        NodeId one = IdOf(victim);
        NodeId other = IdOf(Any());
        if (one == other)
        {
            return;
        }

        bool isOneWay = _random.OneIn(2);
        Partition partition = isOneWay ? new Partition([(one, other)]) : Partition.Between([one], [other]);
        network.Raise(partition);
        world.Coverage.Hit("initial members cut off from each other");
        world.Trace.Print(
            $"no message from machine {one} reaches machine {other}{(isOneWay ? "" : ", nor the other way")}"
        );
        world.Events.After(_random.Between(10_000, MaxCutUs), () => network.Clear(partition));
    }

    private void Crash()
    {
        DirectNode victim = Any();
        if (!victim.IsUp || victim.Joins)
        {
            return;
        }

        switch (_random.Below(4))
        {
            case 0:
                victim.Machine.Kill("killed");
                victim.RestartLater();
                break;
            case 1:
                victim.PowerCut();
                victim.RestartLater();
                break;
            default:
                // The power fails in the middle of the machine's next write.
                victim.Machine.Disk.CutPowerAfter(_random.Between(1, MaxOperations));
                break;
        }
    }

    private void Wipe(DirectNode victim)
    {
        if (
            bootstrap.IsHealed
            || victim.IsOver
            || victim.Joins
            || (bootstrap.IsBootstrapped && world.InitialMembers.IsVoter(IdIn(victim)))
        )
        {
            return;
        }

        if (victim.OnDisk is { } identity)
        {
            if (_hasLostOne || world.Profile.Machines < MinMembersToLoseOne)
            {
                return;
            }

            _hasLostOne = true;
            world.Coverage.Hit(
                identity.State == BootstrapPhase.Formed
                    ? "disk of the only formed member lost"
                    : "initial member's disk lost during bootstrap"
            );
        }

        victim.Wipe("its disk is lost");
        victim.RestartLater();
    }

    private DirectNode Any() => bootstrap.Nodes[_random.Below(bootstrap.Nodes.Count)];

    private static NodeId IdOf(DirectNode node) => new((uint)node.Machine.Number);

    private NodeId IdIn(DirectNode node) =>
        world.InitialMembers.Voters.FirstOrDefault(member => member.Name == node.Name)?.Id ?? NodeId.None;
}
