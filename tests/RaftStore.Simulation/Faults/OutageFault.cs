using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Stops all machines at once, and brings them back slowly, in a random order. Members of random kinds join before. The
/// fault has no checks of its own: the invariants of every process apply.
/// </summary>
internal sealed class OutageFault(SimulatedWorld world, MembershipWorkload membership)
{
    private const int MaxJoiners = 3;
    private const int Outages = 2;
    private const long MaxJoinMs = 20_000;
    private const long MaxPauseMs = 12_000;

    private readonly RandomStream _random = new(world.Seed, "outages");

    public void Inject()
    {
        // Runs with other faults of machines have outages of their own.
        if (world.Profile.HasMachineFaults)
        {
            return;
        }

        for (long left = _random.Between(1, MaxJoiners); left > 0; left--)
        {
            SimulatedMachine joiner = world.AddMachine();
            if (_random.OneIn(2))
            {
                membership.JoinAsReadReplica(joiner);
            }
            else
            {
                membership.Join(joiner, autoPromote: _random.OneIn(3), NodeId.None);
            }

            world.Within(MaxJoinMs, () => joiner.IsUp);
        }

        for (int i = 0; i < Outages; i++)
        {
            world.RunFor(_random.Between(0, MaxPauseMs));
            world.Coverage.Hit("all machines with services stopped at once");
            List<SimulatedMachine> stopped =
            [
                .. world.Present.Where(machine => machine.IsUp).OrderBy(_ => _random.NextBits()),
            ];
            stopped.ForEach(_random.OneIn(2) ? machine => machine.PowerCut() : machine => machine.Kill("killed"));
            foreach (SimulatedMachine machine in stopped)
            {
                world.RunFor(_random.Between(0, MaxPauseMs));
                machine.Start();
            }
        }
    }
}
