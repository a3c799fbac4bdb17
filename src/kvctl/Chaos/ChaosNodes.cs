using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Chaos;

/// <summary>A target of fault injection.</summary>
/// <param name="Id">The node's id, as text.</param>
/// <param name="Address">The node's client address; null if unknown.</param>
/// <param name="Zone">The node's zone; null for none.</param>
internal sealed record ChaosNode(string Name, string Id, Uri? Address, string? Zone = null);

/// <summary>The members of the cluster, with lookup by name, number or id.</summary>
internal sealed class ChaosNodes
{
    private ChaosNodes(IReadOnlyList<ChaosNode> all) => All = all;

    /// <summary>All members, sorted by name.</summary>
    public IReadOnlyList<ChaosNode> All { get; }

    /// <summary>Asks the cluster for its members.</summary>
    /// <exception cref="RaftStoreException">No node responds.</exception>
    public static async Task<ChaosNodes> FindAsync(Session session, CancellationToken cancellationToken)
    {
        ClusterView view = await ClusterView.TakeAsync(session, cancellationToken);
        if (view.Cluster is null)
        {
            // No node returned the members. Request the member list again, so that the client throws an exception that explains the failure.
            await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken);
        }

        return Of(view.Rows.Where(row => row is { Name: not null, Member: not null })
            .Select(row => new ChaosNode(row.Name!, row.Member!.Id, row.Endpoint, row.Member.Zone)));
    }

    public static ChaosNodes Of(IEnumerable<ChaosNode> nodes) => new([.. nodes.OrderBy(node => node.Name, StringComparer.Ordinal)]);

    /// <summary>Finds a node by its name, by its number in <c>scripts/cluster.sh</c>, or by its id.</summary>
    /// <exception cref="UsageException">The node does not exist.</exception>
    public ChaosNode Find(string word) =>
        All.FirstOrDefault(node => node.Name == word)
        ?? All.FirstOrDefault(node => node.Name == "n" + word)
        ?? All.FirstOrDefault(node => node.Id == word)
        ?? throw new UsageException($"there is no node '{word}'; there are {string.Join(", ", All.Select(Describe))}");

    /// <summary>Finds the nodes that are named in comma-separated lists.</summary>
    /// <exception cref="UsageException">A node does not exist, or is given twice.</exception>
    public IReadOnlyList<ChaosNode> FindAll(IEnumerable<string> words)
    {
        List<ChaosNode> found = [];
        foreach (string word in words.SelectMany(word => word.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)))
        {
            ChaosNode node = Find(word);
            if (found.Contains(node))
            {
                throw new UsageException($"{node.Name} is named twice");
            }

            found.Add(node);
        }

        return found;
    }

    /// <summary>Adds the id if the name is ambiguous: during a replacement, the old and the new member can have the same name.</summary>
    private string Describe(ChaosNode node) => All.Count(other => other.Name == node.Name) > 1 ? $"{node.Name} (id {node.Id})" : node.Name;

    /// <summary>All nodes except the given node.</summary>
    public IEnumerable<ChaosNode> Except(ChaosNode node) => All.Where(other => other != node);
}
