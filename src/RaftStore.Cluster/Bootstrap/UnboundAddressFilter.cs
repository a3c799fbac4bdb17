using System.Net;
using System.Net.NetworkInformation;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>DNS lists a dual-stack node with an IPv4 and an IPv6 address, but the node may listen on only one of the two. The bootstrap would wait forever for
/// a response from the address that the node does not listen on. To prevent this wait, each node reports its unused addresses, and the other nodes skip
/// them.</summary>
internal static class UnboundAddressFilter
{
    private const int MaxCount = 32;

    /// <summary>This machine's addresses in the IP family (IPv4 or IPv6) that the peer port does not listen on. <c>[::]</c> listens on both.</summary>
    public static string[] Of(string peerListen) => HostPort.TryParse(peerListen, out HostPort listen) && listen.Address is { } bound
        && !bound.Equals(IPAddress.IPv6Any)
        ? [.. NetworkInterface.GetAllNetworkInterfaces().SelectMany(link => link.GetIPProperties().UnicastAddresses).Select(own => own.Address)
            .Where(address => address.AddressFamily != bound.AddressFamily && !address.IsIPv6LinkLocal).Take(MaxCount).Select(address => $"{address}")]
        : [];

    /// <summary>Removes a failed probe from the results if a node has reported that it does not listen on the probed address.</summary>
    public static ProbeResult[] Exclude(ProbeResult[] results, IEnumerable<string> own)
    {
        HashSet<string> unserved = [.. own, .. results.SelectMany(result => result.Node?.UnboundAddresses ?? [])];
        return Array.FindAll(results, result => result.Node is not null || !HostPort.TryParse(result.Address, out HostPort at) || !unserved.Contains(at.Host));
    }
}
