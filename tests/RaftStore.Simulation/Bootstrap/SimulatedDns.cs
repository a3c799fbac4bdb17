using System.Net.Sockets;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>
/// Simulates DNS for the machines: a single name that should return every machine. While bootstrap faults are active,
/// responses may omit machines, include wrong addresses, arrive late or be lost.
/// </summary>
internal sealed class SimulatedDns(SimulatedWorld world, SimulatedBootstrap bootstrap, DiscoveryFaults faults)
{
    private const string Moved = "moved-";
    private const string ForeignAddress = "stranger-";

    /// <summary>The minimum time for a response, in microseconds.</summary>
    private const long MinResponseUs = 200;

    private readonly RandomStream _random = new(world.Seed, "names");

    /// <summary>True once every response is complete, correct and immediate.</summary>
    public bool IsRight { get; set; }

    /// <summary>Looks up the name; the response comes later.</summary>
    public Task<string[]> ResolveAsync(SimulatedMachine caller)
    {
        bool showsHalf = faults.NameShowsHalves && !IsRight;
        string[]? shown =
        [
            .. bootstrap
                .Present.Where(machine => !showsHalf || InFirstHalf(machine) == InFirstHalf(caller))
                .Select(machine => machine.Address)
                .Distinct(),
        ];
        long delayUs = MinResponseUs;
        if (!IsRight)
        {
            delayUs =
                faults.MaxNameLateMs == 0 ? delayUs : _random.Between(MinResponseUs, 1000L * faults.MaxNameLateMs);
            shown = Spoil(shown);
        }

        TaskCompletionSource<string[]> response = new();
        world.Events.After(delayUs, () =>
            _ = shown is null
                ? response.TrySetException(
                    new SocketException((int)SocketError.TryAgain, "the DNS server does not respond")
                )
                : response.TrySetResult(shown)
        );
        return response.Task;
    }

    /// <summary>The machine at an address; null if there is none.</summary>
    public SimulatedMachine? Find(string address)
    {
        if (address.StartsWith(Moved))
        {
            address = address[Moved.Length..];
        }

        return world.Machines.LastOrDefault(machine => machine.Address == address);
    }

    /// <summary>True if something other than a node responds at the given address.</summary>
    public static bool IsForeign(string address) => address.StartsWith(ForeignAddress);

    // When DNS is split in two, a replacement machine is in the same half as its predecessor.
    private bool InFirstHalf(SimulatedMachine machine) =>
        new RandomStream(world.Seed, $"half of {machine.Name}").OneIn(2);

    // Returns null if the query fails.
    private string[]? Spoil(string[] right)
    {
        if (_random.PerMille(faults.NameFailedPerMille))
        {
            world.Coverage.Hit("DNS query failed");
            return null;
        }

        List<string> shown = [.. right.Where(_ => !_random.PerMille(faults.NameMissingPerMille))];
        world.Coverage.Hit("DNS response missing a machine", shown.Count < right.Length ? 1 : 0);
        if (_random.PerMille(faults.NameStalePerMille))
        {
            shown.Add(
                _random.Below(3) switch
                {
                    0 => $"gone-{_random.Below(2)}:1",
                    1 => $"{ForeignAddress}{_random.Below(2)}:1",
                    _ => Moved + bootstrap.Nodes[_random.Below(bootstrap.Nodes.Count)].Machine.Address,
                }
            );
            world.Coverage.Hit("stale address returned");
        }

        return [.. shown];
    }
}
