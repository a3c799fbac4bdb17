using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>Simulates how a process learns of its removal from the cluster and then stops.</summary>
internal sealed class MemberRemovalHandler(SimulatedWorld world, SimulatedMachine machine)
{
    /// <summary>
    /// The longest delay before a removed process stops. A real server polls for its removal ten times a second, and
    /// then shuts down.
    /// </summary>
    private const long MaxLeavingUs = 150_000;

    /// <summary>The mean number of ticks between reconnections to a peer; 300 ticks are three seconds.</summary>
    private const int DialOneInTicks = 300;

    private readonly RandomStream _random = new RandomStream(world.Seed, $"departure {machine.Number}");
    private bool _isBegun;

    /// <summary>
    /// Called when the process has ended. A restarted process does not remember that the member was removed.
    /// </summary>
    public void Reset() => _isBegun = false;

    /// <summary>Called when the process knows that it was removed. The process stops after a short delay.</summary>
    public void Begin(string source)
    {
        if (!_isBegun)
        {
            _isBegun = true;
            world.Trace.Print($"{machine.Id} was removed ({source})");
            machine.Schedule(_random.Between(1_000, MaxLeavingUs), machine.Leave);
        }
    }

    /// <summary>
    /// Called on each tick. Occasionally simulates a new connection to a peer. A peer that knows of this member's
    /// removal rejects the handshake.
    /// </summary>
    public void Dial()
    {
        if (
            _random.OneIn(DialOneInTicks)
            && !machine.IsPaused
            && world.DrawRunning(_random) is { IsPaused: false } peer
            && !world.Network.IsCut(machine.Id, peer.Id)
            && !world.Network.IsCut(peer.Id, machine.Id)
            && peer.Replica!.Status.AppliedConfiguration.WasRemoved(machine.Id)
        )
        {
            Begin($"{peer.Id} says so");
        }
    }
}
