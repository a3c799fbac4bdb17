using RaftStore.Raft;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Causes the link faults in the run's profile, at random times, until the world is healed. Each fault ends by itself after a while, or when the
/// whole network is repaired.</summary>
internal sealed class NetworkNemesis
{
    private const long MaxLastsUs = 6_000_000;
    private const long MaxFlapUs = 400_000;
    private const int MaxFlaps = 20;
    private const long MaxSwizzleUs = 600_000;
    private const long MaxNoticedUs = 4_000_000;
    private const long MinBytesPerSecond = 100;
    private const long MaxBytesPerSecond = 400_000;

    private readonly World _world;
    private readonly RandomStream _random;
    private readonly List<Action> _strikes = [];

    public NetworkNemesis(World world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "network nemesis");
        Add(NetworkTroubles.Split, Split);
        Add(NetworkTroubles.Isolate, Isolate);
        Add(NetworkTroubles.OneWay, CutOneWay);
        Add(NetworkTroubles.Bridge, Bridge);
        Add(NetworkTroubles.Flap, Flap);
        Add(NetworkTroubles.Swizzle, Swizzle);
        Add(NetworkTroubles.HalfOpen, HalfOpen);
        Add(NetworkTroubles.Narrow, Narrow);
        Add(NetworkTroubles.Reconnect, Reconnect);
    }

    /// <summary>Causes one of the run's link faults, or repairs the network.</summary>
    public void Strike()
    {
        int drawn = _random.Below(_strikes.Count + 1);
        if (drawn < _strikes.Count)
        {
            _strikes[drawn]();
            return;
        }

        _world.Network.Heal();
        Tell("the network is whole again");
    }

    private void Add(NetworkTroubles trouble, Action strike)
    {
        if (_world.Profile.Troubles.HasFlag(trouble))
        {
            _strikes.Add(strike);
        }
    }

    private void Split()
    {
        List<NodeId> left = [];
        List<NodeId> right = [];
        Deal(Present(), left, right);
        Raise(Obstacle.Between(left, right), "network split", $"the network is split: {Names(left)} | {Names(right)}");
    }

    private void Bridge()
    {
        List<NodeId> others = Present();
        NodeId bridge = TakeAny(others);
        List<NodeId> left = [];
        List<NodeId> right = [];
        Deal(others, left, right);
        if (left.Count > 0 && right.Count > 0)
        {
            Raise(Obstacle.Between(left, right), "network split with a bridge",
                $"the network is split, and only {bridge} reaches both sides: {Names(left)} | {Names(right)}");
        }
    }

    private void Isolate()
    {
        List<NodeId> others = Present();
        NodeId alone = TakeAny(others);
        bool isDeaf = _random.OneIn(2);
        bool isMute = !isDeaf || _random.OneIn(2);
        List<(NodeId, NodeId)> directions = [];
        foreach (NodeId other in others)
        {
            if (isDeaf)
            {
                directions.Add((other, alone));
            }

            if (isMute)
            {
                directions.Add((alone, other));
            }
        }

        string how = isDeaf && isMute ? "machine isolated" : isDeaf ? "machine deaf" : "machine mute";
        string effect = isDeaf && isMute ? "neither receives nor sends" : isDeaf ? "receives nothing" : "sends nothing";
        Raise(new Obstacle(directions), how, $"{alone} is cut off: it {effect}");
    }

    private void CutOneWay()
    {
        if (DrawLink() is var (from, to))
        {
            Raise(new Obstacle([(from, to)]), "one-way cut", $"no message from {from} reaches {to} any more");
        }
    }

    private void Flap()
    {
        if (DrawLink() is not var (one, other))
        {
            return;
        }

        Obstacle obstacle = _random.OneIn(2) ? Obstacle.Between([one], [other]) : new Obstacle([(one, other)]);
        Tell($"the link between {one} and {other} keeps failing and recovering");
        _world.Coverage.Hit("link flapped");
        FlapOn(obstacle, (int)_random.Between(2, MaxFlaps));
    }

    private void FlapOn(Obstacle obstacle, int times)
    {
        if (obstacle.IsRaised || times == 0)
        {
            _world.Network.Clear(obstacle);
        }
        else
        {
            _world.Network.Raise(obstacle);
        }

        if (times > 0)
        {
            Later(_random.Between(1_000, MaxFlapUs), () => FlapOn(obstacle, times - 1));
        }
    }

    // One by one, and back in a different order, so that each set of machines in between is the majority for a while.
    private void Swizzle()
    {
        List<NodeId> all = Present();
        List<NodeId> rest = [.. all];
        List<(NodeId Name, Obstacle Clog)> clogs = [];
        long atUs = 0;
        for (int count = 1 + _random.Below(all.Count); count > 0; count--)
        {
            NodeId one = TakeAny(rest);
            Obstacle clog = Obstacle.Between([one], [.. all.Where(other => other != one)]);
            clogs.Add((one, clog));
            atUs += _random.Between(1, MaxSwizzleUs);
            Later(atUs, () =>
            {
                _world.Network.Raise(clog);
                Tell($"{one} is cut off");
            });
        }

        _world.Coverage.Hit("machines clogged one by one");
        while (clogs.Count > 0)
        {
            int drawn = _random.Below(clogs.Count);
            (NodeId one, Obstacle clog) = clogs[drawn];
            clogs.RemoveAt(drawn);
            atUs += _random.Between(1, MaxSwizzleUs);
            Later(atUs, () =>
            {
                _world.Network.Clear(clog);
                Tell($"{one} is no longer cut off");
            });
        }
    }

    private void HalfOpen()
    {
        if (DrawLink() is not var (from, to))
        {
            return;
        }

        _world.Network.HalfOpen(from, to);
        _world.Coverage.Hit("connection half-open");
        Tell($"{from}'s connections to {to} are dead, but it does not know");
        Later(_random.Between(10_000, MaxNoticedUs), () =>
        {
            _world.Network.Reconnect(from, to);
            Tell($"{from} has reconnected to {to}");
        });
    }

    private void Narrow()
    {
        if (DrawLink() is not var (from, to))
        {
            return;
        }

        // Draws small and large rates about equally often: from a trickle to nearly enough.
        long bytesPerSecond = MinBytesPerSecond;
        while (bytesPerSecond < MaxBytesPerSecond && !_random.OneIn(4))
        {
            bytesPerSecond *= 3;
        }

        _world.Network.Narrow(from, to, bytesPerSecond);
        _world.Coverage.Hit("link narrowed");
        Tell($"the link from {from} to {to} carries only {bytesPerSecond} bytes per second");
        EndLater(() => _world.Network.Narrow(from, to, 0));
    }

    private void Reconnect()
    {
        if (DrawLink() is var (from, to))
        {
            _world.Network.Reconnect(from, to);
            _world.Coverage.Hit("connection replaced");
            Tell($"{from} reconnects to {to}");
        }
    }

    private void Raise(Obstacle obstacle, string situation, string line)
    {
        _world.Network.Raise(obstacle);
        _world.Coverage.Hit(situation);
        Tell(line);
        EndLater(() => _world.Network.Clear(obstacle));
    }

    // Half of the faults last until the whole network is repaired.
    private void EndLater(Action end)
    {
        if (_random.OneIn(2))
        {
            Later(_random.Between(10_000, MaxLastsUs), end);
        }
    }

    private void Later(long delayUs, Action happen) => _world.Events.After(delayUs, () =>
    {
        if (!_world.IsHealed)
        {
            happen();
        }
    });

    private void Tell(string line) => _world.Trace.Tell(line);

    private List<NodeId> Present() => [.. _world.Present.Select(machine => machine.Id)];

    private NodeId TakeAny(List<NodeId> from)
    {
        NodeId taken = from[_random.Below(from.Count)];
        from.Remove(taken);
        return taken;
    }

    private (NodeId From, NodeId To)? DrawLink()
    {
        List<NodeId> present = Present();
        return present.Count < 2 ? null : (TakeAny(present), TakeAny(present));
    }

    private void Deal(List<NodeId> from, List<NodeId> left, List<NodeId> right)
    {
        foreach (NodeId one in from)
        {
            (_random.OneIn(2) ? left : right).Add(one);
        }
    }

    private static string Names(List<NodeId> ids) => string.Join(',', ids);
}
