using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>Simulates how a process learns of its removal from the cluster and then stops.</summary>
internal sealed class MemberRemovalHandler
{
    /// <summary>The longest delay before a removed process stops. A real server polls for its removal ten times a second, and then shuts down.</summary>
    private const long MaxLeavingUs = 150_000;

    /// <summary>The mean number of ticks between reconnections to a peer; 300 ticks are three seconds.</summary>
    private const int DialOneInTicks = 300;

    private readonly SimulatedWorld _world;
    private readonly SimulatedMachine _machine;
    private readonly RandomStream _random;
    private bool _isBegun;

    public MemberRemovalHandler(SimulatedWorld world, SimulatedMachine machine)
    {
        _world = world;
        _machine = machine;
        _random = new RandomStream(world.Seed, $"departure {machine.Number}");
    }

    /// <summary>Called when the process has ended. A restarted process does not remember that the member was removed.</summary>
    public void Reset() => _isBegun = false;

    /// <summary>Called when the process knows that it was removed. The process stops after a short delay.</summary>
    public void Begin(string source)
    {
        if (!_isBegun)
        {
            _isBegun = true;
            _world.Trace.Print($"{_machine.Id} was removed ({source})");
            _machine.Schedule(_random.Between(1_000, MaxLeavingUs), _machine.Leave);
        }
    }

    /// <summary>Called on each tick. Occasionally simulates a new connection to a peer. A peer that knows of this member's removal rejects the
    /// handshake.</summary>
    public void Dial()
    {
        if (_random.OneIn(DialOneInTicks) && !_machine.IsPaused && _world.DrawRunning(_random) is { IsPaused: false } peer
            && !_world.Network.IsCut(_machine.Id, peer.Id) && !_world.Network.IsCut(peer.Id, _machine.Id)
            && peer.Replica!.Status.AppliedConfiguration.WasRemoved(_machine.Id))
        {
            Begin($"{peer.Id} says so");
        }
    }
}
