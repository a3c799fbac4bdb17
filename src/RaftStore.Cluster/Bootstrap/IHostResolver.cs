using System.Net;
using System.Net.Sockets;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Resolves a name to addresses, with the system's resolver or a given DNS server.</summary>
internal interface IHostResolver
{
    /// <summary>Returns all addresses of the name. If a server does not respond, the call blocks for a few seconds at most.</summary>
    /// <exception cref="SocketException">The name has no address, or no server responded.</exception>
    IReadOnlyList<IPAddress> Resolve(string name);
}

/// <summary>Resolves names with the operating system's resolver, which also reads the hosts file.</summary>
internal sealed class SystemResolver : IHostResolver
{
    /// <inheritdoc/>
    public IReadOnlyList<IPAddress> Resolve(string name) => Dns.GetHostAddresses(name);
}
