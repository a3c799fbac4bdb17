using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Injects the link faults that the run's profile enables. Each ends by itself after a while, or when the whole network
/// is repaired.
/// </summary>
internal sealed class LinkFaults
{
    private const long MaxLastsUs = 6_000_000;
    private const long MaxFlapUs = 400_000;
    private const int MaxFlaps = 20;
    private const long MaxSwizzleUs = 600_000;
    private const long MaxNoticedUs = 4_000_000;
    private const long MinBytesPerSecond = 100;
    private const long MaxBytesPerSecond = 400_000;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly List<Action> _injectors = [];

    public LinkFaults(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "network nemesis");
        Add(LinkFaultKinds.Split, Split);
        Add(LinkFaultKinds.Isolate, Isolate);
        Add(LinkFaultKinds.OneWay, CutOneWay);
        Add(LinkFaultKinds.Bridge, Bridge);
        Add(LinkFaultKinds.Flap, Flap);
        Add(LinkFaultKinds.Swizzle, Swizzle);
        Add(LinkFaultKinds.HalfOpen, HalfOpen);
        Add(LinkFaultKinds.Narrow, Narrow);
        Add(LinkFaultKinds.Reconnect, Reconnect);
        Add(LinkFaultKinds.Reconnect, world.Evidence.Mislead);
    }

    /// <summary>Causes one of the run's link faults, or repairs the network.</summary>
    public void Inject()
    {
        int drawn = _random.Below(_injectors.Count + 1);
        if (drawn < _injectors.Count)
        {
            _injectors[drawn]();
            return;
        }

        _world.Network.Heal();
        Print("the network is whole again");
    }

    private void Add(LinkFaultKinds trouble, Action strike)
    {
        if (_world.Profile.LinkFaults.HasFlag(trouble))
        {
            _injectors.Add(strike);
        }
    }

    private void Split()
    {
        List<NodeId> left = [];
        List<NodeId> right = [];
        Deal(Present(), left, right);
        Raise(Partition.Between(left, right), "network split", $"the network is split: {Names(left)} | {Names(right)}");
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
            Raise(
                Partition.Between(left, right),
                "network split with a bridge",
                $"the network is split, and only {bridge} reaches both sides: {Names(left)} | {Names(right)}"
            );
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

        string how =
            isDeaf && isMute ? "machine isolated"
            : isDeaf ? "machine could not receive"
            : "machine could not send";
        string effect =
            isDeaf && isMute ? "neither receives nor sends"
            : isDeaf ? "receives nothing"
            : "sends nothing";
        Raise(new Partition(directions), how, $"{alone} is cut off: it {effect}");
    }

    private void CutOneWay()
    {
        if (DrawLink() is var (from, to))
        {
            Raise(new Partition([(from, to)]), "one-way cut", $"no message from {from} reaches {to} any more");
        }
    }

    private void Flap()
    {
        if (DrawLink() is not var (one, other))
        {
            return;
        }

        Partition partition = _random.OneIn(2) ? Partition.Between([one], [other]) : new Partition([(one, other)]);
        Print($"the link between {one} and {other} keeps failing and recovering");
        _world.Coverage.Hit("link flapped");
        FlapOn(partition, (int)_random.Between(2, MaxFlaps));
    }

    private void FlapOn(Partition partition, int times)
    {
        if (partition.IsRaised || times == 0)
        {
            _world.Network.Clear(partition);
        }
        else
        {
            _world.Network.Raise(partition);
        }

        if (times > 0)
        {
            _world.Later(_random.Between(1_000, MaxFlapUs), () => FlapOn(partition, times - 1));
        }
    }

    // Disconnects machines one by one, then reconnects them in a different order, so that the connected majority keeps
    // changing.
    private void Swizzle()
    {
        List<NodeId> all = Present();
        List<NodeId> rest = [.. all];
        List<(NodeId Name, Partition Clog)> clogs = [];
        long atUs = 0;
        for (int count = 1 + _random.Below(all.Count); count > 0; count--)
        {
            NodeId one = TakeAny(rest);
            Partition clog = Partition.Between([one], [.. all.Where(other => other != one)]);
            clogs.Add((one, clog));
            atUs += _random.Between(1, MaxSwizzleUs);
            _world.Later(atUs, () =>
            {
                _world.Network.Raise(clog);
                Print($"{one} is cut off");
            });
        }

        _world.Coverage.Hit("machines clogged one by one");
        while (clogs.Count > 0)
        {
            int drawn = _random.Below(clogs.Count);
            (NodeId one, Partition clog) = clogs[drawn];
            clogs.RemoveAt(drawn);
            atUs += _random.Between(1, MaxSwizzleUs);
            _world.Later(atUs, () =>
            {
                _world.Network.Clear(clog);
                Print($"{one} is no longer cut off");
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
        Print($"{from}'s connections to {to} are dead, but it does not know");
        _world.Later(_random.Between(10_000, MaxNoticedUs), () =>
        {
            _world.Network.Reconnect(from, to);
            Print($"{from} has reconnected to {to}");
        });
    }

    private void Narrow()
    {
        if (DrawLink() is not var (from, to))
        {
            return;
        }

        // Draw the bandwidth on a logarithmic scale, from almost zero to slightly less than the traffic needs.
        long bytesPerSecond = MinBytesPerSecond;
        while (bytesPerSecond < MaxBytesPerSecond && !_random.OneIn(4))
        {
            bytesPerSecond *= 3;
        }

        _world.Network.Narrow(from, to, bytesPerSecond);
        _world.Coverage.Hit("link narrowed");
        Print($"the link from {from} to {to} carries only {bytesPerSecond} bytes per second");
        EndLater(() => _world.Network.Narrow(from, to, 0));
    }

    private void Reconnect()
    {
        if (DrawLink() is var (from, to))
        {
            _world.Network.Reconnect(from, to);
            _world.Coverage.Hit("connection replaced");
            Print($"{from} reconnects to {to}");
        }
    }

    private void Raise(Partition partition, string coveragePoint, string line)
    {
        _world.Network.Raise(partition);
        _world.Coverage.Hit(coveragePoint);
        Print(line);
        EndLater(() => _world.Network.Clear(partition));
    }

    // Half of the link faults end after a random delay; the rest last until the whole network is repaired.
    private void EndLater(Action end)
    {
        if (_random.OneIn(2))
        {
            _world.Later(_random.Between(10_000, MaxLastsUs), end);
        }
    }

    private void Print(string line) => _world.Trace.Print(line);

    private List<NodeId> Present() => [.. _world.Present.Select(machine => machine.LinkId)];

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
