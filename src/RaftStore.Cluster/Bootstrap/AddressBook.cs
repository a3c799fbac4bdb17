using System.Collections.Immutable;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Addresses where DNS found nodes, by name. They are only hints for connecting, because every handshake checks the cluster and both ids.</summary>
internal sealed class AddressBook
{
    private ImmutableSortedDictionary<string, ImmutableArray<string>> _addresses = ImmutableSortedDictionary.Create<string,
        ImmutableArray<string>>(StringComparer.Ordinal);

    /// <summary>The addresses of a node, the one it gives itself first; none if it was not found.</summary>
    public ImmutableArray<string> Find(string name) => Volatile.Read(ref _addresses).GetValueOrDefault(name, []);

    /// <summary>Records what a round found. A node that was not found keeps its old addresses.</summary>
    public void Note(IEnumerable<ProbeResult> results)
    {
        var addresses = _addresses;
        foreach (IGrouping<string,
            ProbeResult> node in results.Where(result => result.Node is not null).GroupBy(result => result.Node!.Name, StringComparer.Ordinal))
        {
            addresses = addresses.SetItem(node.Key,
                [.. node.Select(result => result.Node!.PeerAddress).Concat(node.Select(result => result.Address)).Where(address => address.Length > 0)
                .Distinct(StringComparer.Ordinal)]);
        }

        Volatile.Write(ref _addresses, addresses);
    }
}
