using System.Net;
using System.Net.NetworkInformation;
using RaftStore.Cluster.Settings;
using RaftStore.Node.Bootstrap;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>With IPv4 and IPv6 together, DNS lists a node twice, but it may listen on one family only. Founding waits for every listed address. So each node
/// names its addresses of the other family, and nobody waits for those.</summary>
internal static class UnservedAddresses
{
    private const int MaxCount = 32;

    /// <summary>This machine's addresses in the family that a peer port does not serve. <c>[::]</c> serves both.</summary>
    public static string[] Of(string peerListen) => HostPort.TryParse(peerListen, out HostPort listen) && listen.Address is { } bound
        && !bound.Equals(IPAddress.IPv6Any)
        ? [.. NetworkInterface.GetAllNetworkInterfaces().SelectMany(link => link.GetIPProperties().UnicastAddresses).Select(own => own.Address)
            .Where(address => address.AddressFamily != bound.AddressFamily && !address.IsIPv6LinkLocal).Take(MaxCount).Select(address => $"{address}")]
        : [];

    /// <summary>The answers of a round, without the silence at addresses that this node or one that answered has named.</summary>
    public static ProbeResult[] Excuse(ProbeResult[] answers, IEnumerable<string> own)
    {
        HashSet<string> unserved = [.. own, .. answers.SelectMany(answer => answer.Node?.UnservedAddresses ?? [])];
        return Array.FindAll(answers, answer => answer.Node is not null || !HostPort.TryParse(answer.Address, out HostPort at) || !unserved.Contains(at.Host));
    }
}
