using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>A TCP port on loopback that stays available while its node is down.</summary>
/// <remarks>
/// The port is below the ephemeral port range. This object reserves the TCP port by binding the UDP port with the same
/// number. Other test clusters skip reserved ports, even across processes.
/// </remarks>
internal sealed class ReservedPort : IDisposable
{
    private const int First = 20_000;
    private const int Count = 12_000;

    private readonly Socket _claim;

    private ReservedPort(Socket claim, IPEndPoint address)
    {
        _claim = claim;
        Address = address;
    }

    public IPEndPoint Address { get; }

    /// <exception cref="IOException">No port is free.</exception>
    public static ReservedPort Take()
    {
        int start = Random.Shared.Next(Count);
        for (int i = 0; i < Count; i++)
        {
            IPEndPoint address = new(IPAddress.Loopback, First + ((start + i) % Count));
            Socket claim = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            try
            {
                claim.Bind(address);
                using Socket probe = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                probe.Bind(address);
                return new ReservedPort(claim, address);
            }
            catch (SocketException)
            {
                claim.Dispose();
            }
        }

        throw new IOException($"No port from {First} to {First + Count - 1} is free on 127.0.0.1.");
    }

    public void Dispose() => _claim.Dispose();
}
