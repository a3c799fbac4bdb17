using System.Collections.Concurrent;
using System.Collections.Immutable;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// The addresses at which DNS found each node, by node name. The addresses are only hints, because every handshake
/// checks the cluster id and both node ids.
/// </summary>
internal sealed class AddressBook
{
    private readonly ConcurrentDictionary<string, ImmutableArray<string>> _addresses = [];

    /// <summary>
    /// Returns a node's addresses, with its advertised address first; empty if discovery has not found the node.
    /// </summary>
    public ImmutableArray<string> Find(string name) => _addresses.GetValueOrDefault(name, []);

    /// <summary>Records the results of a discovery round. A node that was not found keeps its old addresses.</summary>
    public void Note(IEnumerable<ProbeResult> results)
    {
        foreach (
            IGrouping<string, ProbeResult> node in results
                .Where(result => result.Node is not null)
                .GroupBy(result => result.Node!.Name)
        )
        {
            _addresses[node.Key] =
            [
                .. node.Select(result => result.Node!.PeerAddress)
                    .Union(node.Select(result => result.Address))
                    .Where(address => address.Length > 0),
            ];
        }
    }
}
