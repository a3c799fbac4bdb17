using System.Net;
using System.Net.Sockets;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Transport;

/// <summary>A host and a port: <c>name:7501</c>, <c>10.0.0.1:7501</c>, <c>[::1]:7501</c>.</summary>
internal readonly record struct PeerAddress(string Host, int Port)
{
    /// <summary>Parses an address.</summary>
    /// <exception cref="FormatException">There is no host, or no port from 0 to 65535.</exception>
    public static PeerAddress Parse(string text)
    {
        int colon = text.LastIndexOf(':');
        if (colon <= 0 || !Digits.TryParse(text.AsSpan(colon + 1), out int port) || port > IPEndPoint.MaxPort)
        {
            throw new FormatException($"'{text}' is not HOST:PORT");
        }

        string host = text[..colon];
        return new PeerAddress(host.StartsWith('[') && host.EndsWith(']') ? host[1..^1] : host, port);
    }

    /// <summary>
    /// The host's IP addresses, at least one, IPv4 first. For a host name, this blocks on a DNS lookup.
    /// </summary>
    /// <exception cref="SocketException">The name is unknown.</exception>
    public IPEndPoint[] Resolve()
    {
        int port = Port;
        IPAddress[] found = IPAddress.TryParse(Host, out IPAddress? literal) ? [literal] : LookUp(Host);
        if (found.Length == 0)
        {
            throw new SocketException((int)SocketError.HostNotFound);
        }

        return
        [
            .. found
                .Distinct()
                .OrderBy(address => address.AddressFamily != AddressFamily.InterNetwork)
                .Select(address => new IPEndPoint(address, port)),
        ];
    }

    /// <summary>
    /// Treats a malformed name as an unknown one. Addresses are replicated, so any other exception would stop every
    /// node.
    /// </summary>
    private static IPAddress[] LookUp(string name)
    {
        try
        {
            return Dns.GetHostAddresses(name);
        }
        catch (ArgumentException)
        {
            return [];
        }
    }
}
