using System.Diagnostics;
using System.Net.Security;
using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Chaos;

/// <summary>A target of fault injection.</summary>
/// <param name="Id">The node's id, as text.</param>
/// <param name="Address">The node's client address; null if unknown.</param>
/// <param name="Zone">The node's zone; null for none.</param>
internal sealed record ChaosNode(string Name, string Id, Uri? Address, string? Zone = null)
{
    /// <summary>Sends a request to this node. Returns why it failed, or null.</summary>
    public async Task<string?> TryAsync(Func<Uri, Task> request)
    {
        if (Address is null)
        {
            return "its client address is not known or has no TLS";
        }

        try
        {
            await request(Address);
            return null;
        }
        catch (RaftStoreException refused) when (!refused.IsDenied)
        {
            return (refused.Detail ?? refused.Message).TrimEnd('.');
        }
    }
}

/// <summary>
/// The nodes of a cluster, and the words that name them in <c>kvctl chaos</c> and <c>kvctl cluster</c>.
/// </summary>
internal sealed class ChaosNodes
{
    public const string Leader = "leader";
    public const string Help = "A node: its name (n1), its number (1), its id, or leader.";

    private ChaosNode? _leader;

    private ChaosNodes(IReadOnlyList<ChaosNode> all) => All = all;

    /// <summary>All members, sorted by name.</summary>
    public IReadOnlyList<ChaosNode> All { get; }

    /// <summary>Asks the cluster for its members, and for its leader if the command line names it.</summary>
    /// <exception cref="RaftStoreException">No node responds, or the leader is needed and there is none.</exception>
    public static async Task<ChaosNodes> FindAsync(Session session, CancellationToken cancellationToken)
    {
        ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
        if (view.Cluster is null)
        {
            // No node returned the members. Request the member list again, so that the client throws an exception that
            // explains the failure.
            await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken);
        }

        ChaosNodes nodes = Of(
            view.Rows.Where(row => row is { Name: not null, Member: not null })
                .Select(row => new ChaosNode(row.Name!, row.Member!.Id, row.Endpoint, row.Member.Zone))
        );
        bool namesLeader = Split(session.Parsed.Tokens.Select(token => token.Value)).Contains(Leader);
        if (namesLeader && !await nodes.WaitForLeaderAsync(session.Tls, session.Timeout, cancellationToken))
        {
            throw new RaftStoreException(
                RaftStoreErrorCode.NoLeader,
                WriteOutcome.NotApplied,
                "No node reports a leader; see kvctl status."
            );
        }

        return nodes;
    }

    public static ChaosNodes Of(IEnumerable<ChaosNode> nodes) =>
        new([.. nodes.OrderBy(node => node.Name, StringComparer.Ordinal)]);

    /// <summary>Learns which node leads. Returns false if none does within the timeout.</summary>
    /// <remarks>
    /// For a while, followers still report a dead leader, and an isolated leader still reports itself. So the node must
    /// confirm a read.
    /// </remarks>
    public async Task<bool> WaitForLeaderAsync(
        SslClientAuthenticationOptions? tls,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var probe = new NodeProbe(tls, cancellationToken);
        var waited = Stopwatch.StartNew();
        while (waited.Elapsed < timeout)
        {
            foreach (ChaosNode node in All.Where(node => node.Address is not null))
            {
                using HttpResponseMessage? response = await probe.GetAsync(
                    new Uri(node.Address!, "/readyz/linearizable_read")
                );
                if (
                    response is { IsSuccessStatusCode: true }
                    && response.Headers.TryGetValues("RaftStore-Leader", out var names)
                    && names.Contains(node.Name)
                )
                {
                    _leader = node;
                    return true;
                }
            }

            await Task.Delay(NodeProbe.Interval, cancellationToken);
        }

        return false;
    }

    /// <summary>
    /// Finds a node by its name, its number or its id. After <see cref="WaitForLeaderAsync"/>, the word
    /// <see cref="Leader"/> works too.
    /// </summary>
    /// <exception cref="UsageException">The node does not exist.</exception>
    public ChaosNode Find(string word) =>
        All.FirstOrDefault(node => node.Name == word)
        ?? All.FirstOrDefault(node => node.Name == "n" + word)
        ?? All.FirstOrDefault(node => node.Id == word)
        ?? (word == Leader ? _leader : null)
        ?? throw new UsageException($"there is no node '{word}'; there are {string.Join(", ", All.Select(Describe))}");

    /// <summary>Finds the nodes that are named in comma-separated lists.</summary>
    /// <exception cref="UsageException">A node does not exist, or is given twice.</exception>
    public IReadOnlyList<ChaosNode> FindAll(IEnumerable<string> words)
    {
        List<ChaosNode> found = [];
        foreach (string word in Split(words))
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

    private static IEnumerable<string> Split(IEnumerable<string> words) =>
        words.SelectMany(word =>
            word.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        );

    /// <summary>
    /// Adds the id if the name is ambiguous: during a replacement, the old and the new member can have the same name.
    /// </summary>
    private string Describe(ChaosNode node) =>
        All.Count(other => other.Name == node.Name) > 1 ? $"{node.Name} (id {node.Id})" : node.Name;

    /// <summary>All nodes except the given node.</summary>
    public IEnumerable<ChaosNode> Except(ChaosNode node) => All.Where(other => other != node);
}
