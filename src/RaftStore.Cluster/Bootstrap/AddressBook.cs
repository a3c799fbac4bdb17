using System.Collections.Immutable;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>The addresses at which DNS found each node, by node name. The addresses are only hints, because every handshake checks the cluster id and both node
/// ids.</summary>
internal sealed class AddressBook
{
    private ImmutableSortedDictionary<string, ImmutableArray<string>> _addresses = ImmutableSortedDictionary.Create<string,
        ImmutableArray<string>>(StringComparer.Ordinal);

    /// <summary>Returns a node's addresses, with its advertised address first; empty if discovery has not found the node.</summary>
    public ImmutableArray<string> Find(string name) => Volatile.Read(ref _addresses).GetValueOrDefault(name, []);

    /// <summary>Records the results of a discovery round. A node that was not found keeps its old addresses.</summary>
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
