using System.Net;
using System.Net.Sockets;
using DnsClient;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Queries one DNS server for the A and AAAA records of a name. Service registries such as Consul run their own DNS
/// server (port 8600), which the system resolver does not use.
/// </summary>
internal sealed class DnsServerResolver(IPEndPoint server)
{
    private readonly LookupClient _client = new(
        new LookupClientOptions(server)
        {
            // Disable DNS caching, so that discovery finds a newly started member without delay.
            UseCache = false,

            // A datagram may be lost, so each query is sent twice.
            Timeout = TimeSpan.FromSeconds(1),
            Retries = 1,

            // The largest response size that crosses networks without fragmentation (DNS flag day 2020).
            ExtendedDnsBufferSize = 1232,
        }
    );

    /// <summary>
    /// Returns all addresses of the name. If the server does not respond, the call blocks for a few seconds at most.
    /// </summary>
    /// <exception cref="SocketException">The name has no address, or the server did not respond.</exception>
    public IReadOnlyList<IPAddress> Resolve(string name)
    {
        IDnsQueryResponse a = Ask(name, QueryType.A);
        IDnsQueryResponse aaaa = Ask(name, QueryType.AAAA);
        IPAddress[] found = [.. a.Answers.Concat(aaaa.Answers).AddressRecords().Select(record => record.Address)];
        if (found.Length == 0)
        {
            throw new SocketException(
                (int)SocketError.HostNotFound,
                $"{server} has no address for {name} ({(a.HasError ? a : aaaa).ErrorMessage})"
            );
        }

        return found;
    }

    private IDnsQueryResponse Ask(string name, QueryType type)
    {
        try
        {
            return _client.Query(name, type);
        }
        catch (Exception error) when (error is DnsResponseException or DnsResponseParseException or ArgumentException)
        {
            // The library reports some malformed responses as an ArgumentException.
            throw new SocketException(
                (int)SocketError.NoRecovery,
                $"the DNS server {server} does not respond: {error.Message.Split('\n')[0]}"
            );
        }
    }
}
