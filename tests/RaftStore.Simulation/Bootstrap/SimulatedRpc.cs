using System.Buffers.Binary;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>
/// Carries requests and responses between machines that may not have an id yet. Each exchange is a short connection
/// over a separate simulated network, which is as unreliable as the main network. Machines are identified by their
/// numbers.
/// </summary>
internal sealed class SimulatedRpc
{
    /// <summary>The TCP retransmission delay after a lost packet, in microseconds.</summary>
    private const long RetransmitUs = 300_000;

    /// <summary>The longest time until a refused connection is noticed, in microseconds.</summary>
    private const long MaxRefusedUs = 20_000;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly SortedDictionary<uint, PendingCall> _open = [];
    private uint _lastNumber;

    public SimulatedRpc(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "calls");
        Network = new SimulatedNetwork(world.Events, new RandomStream(world.Seed, "network of the founding"), Deliver)
        {
            Faults = world.Profile.Network,
            Sent = (_, _, _, frame) => world.Trace.Note(Crc32C.Compute(frame)),
        };
    }

    /// <summary>The network that carries the calls.</summary>
    public SimulatedNetwork Network { get; }

    /// <summary>Sends a request.</summary>
    /// <param name="caller">The machine that asks.</param>
    /// <param name="asked">The recipient; null if no machine has the address.</param>
    /// <param name="request">The request.</param>
    /// <param name="timeoutUs">When to give up, in microseconds from now.</param>
    /// <param name="serve">
    /// Handles the request each time it arrives. The callback returns null if the recipient does not respond.
    /// </param>
    /// <param name="onResponse">
    /// Called exactly once, and never immediately: with the response, or null if there is none.
    /// </param>
    public void Ask(
        SimulatedMachine caller,
        SimulatedMachine? asked,
        byte[] request,
        long timeoutUs,
        Func<byte[], byte[]?> serve,
        Action<byte[]?> onResponse
    )
    {
        if (asked is null)
        {
            _world.Events.After(_random.OneIn(2) ? timeoutUs : _random.Between(1, MaxRefusedUs), () =>
                onResponse(null)
            );
            return;
        }

        uint number = ++_lastNumber;
        _open.Add(number, new PendingCall(serve, onResponse));
        NodeId from = IdOf(caller);
        NodeId to = IdOf(asked);
        Send(from, to, number, request);
        _world.Events.After(timeoutUs, () =>
        {
            if (_open.Remove(number))
            {
                onResponse(null);
            }
        });
    }

    private static NodeId IdOf(SimulatedMachine machine) => new((uint)machine.Number);

    private static PeerFrame Frame(uint number, byte[] content)
    {
        byte[] frame = new byte[sizeof(uint) + content.Length];
        BinaryPrimitives.WriteUInt32LittleEndian(frame, number);
        content.CopyTo(frame, sizeof(uint));
        return new PeerFrame(frame, []);
    }

    // Sends the request repeatedly, for as long as the caller waits for the response.
    private void Send(NodeId from, NodeId to, uint number, byte[] request)
    {
        if (_open.ContainsKey(number))
        {
            Network.Send(from, to, PeerChannel.Control, Frame(number, request));
            _world.Events.After(RetransmitUs, () => Send(from, to, number, request));
        }
    }

    private void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        uint number = BinaryPrimitives.ReadUInt32LittleEndian(frame);
        if (!_open.TryGetValue(number, out PendingCall? call))
        {
            return;
        }

        byte[] content = frame[sizeof(uint)..];
        if (channel == PeerChannel.Bulk)
        {
            _open.Remove(number);
            call.OnResponse(content);
        }
        else if (call.Serve(content) is { } response)
        {
            Network.Send(to, from, PeerChannel.Bulk, Frame(number, response));
        }
    }

    private sealed record PendingCall(Func<byte[], byte[]?> Serve, Action<byte[]?> OnResponse);
}
