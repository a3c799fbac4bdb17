using System.Net;
using System.Net.NetworkInformation;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>With IPv4 and IPv6 together, DNS lists a node twice, but it may listen on one family only. Bootstrapping waits for every listed address. So each
/// node names its addresses of the other family, and the others do not wait for those.</summary>
internal static class UnservedAddresses
{
    private const int MaxCount = 32;

    /// <summary>This machine's addresses in the family that a peer port does not serve. <c>[::]</c> serves both.</summary>
    public static string[] Of(string peerListen) => HostPort.TryParse(peerListen, out HostPort listen) && listen.Address is { } bound
        && !bound.Equals(IPAddress.IPv6Any)
        ? [.. NetworkInterface.GetAllNetworkInterfaces().SelectMany(link => link.GetIPProperties().UnicastAddresses).Select(own => own.Address)
            .Where(address => address.AddressFamily != bound.AddressFamily && !address.IsIPv6LinkLocal).Take(MaxCount).Select(address => $"{address}")]
        : [];

    /// <summary>The results of a round, without the failed probes of addresses that some node has named as unserved.</summary>
    public static ProbeResult[] Exclude(ProbeResult[] results, IEnumerable<string> own)
    {
        HashSet<string> unserved = [.. own, .. results.SelectMany(result => result.Node?.UnservedAddresses ?? [])];
        return Array.FindAll(results, result => result.Node is not null || !HostPort.TryParse(result.Address, out HostPort at) || !unserved.Contains(at.Host));
    }
}
