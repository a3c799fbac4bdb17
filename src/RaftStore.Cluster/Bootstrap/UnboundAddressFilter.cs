using System.Net;
using System.Net.NetworkInformation;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// DNS lists a dual-stack node with an IPv4 and an IPv6 address, but the node may listen on only one of the two. The
/// bootstrap must not wait for a response from an address that nobody listens on. Each node reports the addresses that
/// it does not listen on, and the other nodes skip those addresses.
/// </summary>
internal static class UnboundAddressFilter
{
    private const int MaxCount = 32;

    /// <summary>
    /// If the peer port listens only on IPv4, returns this machine's IPv6 addresses, and vice versa. The address
    /// <c>[::]</c> covers both families.
    /// </summary>
    public static string[] Of(string peerListen) =>
        HostPort.TryParse(peerListen, out HostPort listen)
        && listen.Address is { } bound
        && !bound.Equals(IPAddress.IPv6Any)
            ?
            [
                .. NetworkInterface
                    .GetAllNetworkInterfaces()
                    .SelectMany(link => link.GetIPProperties().UnicastAddresses)
                    .Select(own => own.Address)
                    .Where(address => address.AddressFamily != bound.AddressFamily && !address.IsIPv6LinkLocal)
                    .Take(MaxCount)
                    .Select(address => $"{address}"),
            ]
            : [];

    /// <summary>Ignores failed probes of addresses that a node has reported as unused.</summary>
    public static ProbeResult[] Exclude(ProbeResult[] results, IEnumerable<string> own)
    {
        HashSet<string> unserved = [.. own, .. results.SelectMany(result => result.Node?.UnboundAddresses ?? [])];
        return Array.FindAll(results, result =>
            result.Node is not null
            || !HostPort.TryParse(result.Address, out HostPort at)
            || !unserved.Contains(at.Host)
        );
    }
}
