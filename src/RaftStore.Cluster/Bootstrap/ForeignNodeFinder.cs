using System.Collections.Immutable;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Looks for nodes of other clusters where this node expects its peers: at the addresses of voters that are not
/// connected, in <c>--cluster</c> and <c>--join</c>, and behind <c>--discover</c>. Raft cannot notice these, because
/// each of the clusters may have a quorum of its own (ADR 55).
/// </summary>
/// <param name="members">Returns the members as of the last applied entry.</param>
/// <param name="isConnected">Tells whether a member has a connection to this node.</param>
internal sealed class ForeignNodeFinder(
    ServerSettings settings,
    PeerIdentity self,
    Func<Configuration> members,
    Func<NodeId, bool> isConnected,
    BootstrapEnvironment environment,
    ILogger log
)
{
    /// <summary>
    /// The time between two rounds, in milliseconds. In a healthy cluster, a round opens no connection.
    /// </summary>
    private const int IntervalMs = 10_000;

    /// <summary>How long a lookup or a probe may take, in milliseconds.</summary>
    private const int TimeoutMs = 2000;

    /// <summary>
    /// The configured addresses at which a node of this cluster has responded. They are not probed again.
    /// </summary>
    private readonly HashSet<string> _confirmed = [];

    private volatile ForeignNodes? _found;

    /// <summary>The result of the last round. Any thread may read it.</summary>
    /// <remarks>
    /// Before the first round, a node that is its own quorum cannot know that it is in the right cluster. Any other
    /// node need not wait for that round, because it is not ready until it has peers of its own cluster.
    /// </remarks>
    public ForeignNodes Found =>
        _found ?? (members().IsSoleVoter(self.Id) && ExpectsPeers ? ForeignNodes.Unknown : ForeignNodes.None);

    private bool ExpectsPeers =>
        settings.InitialMembers.Length > 1 || settings.Discover is not null || !settings.Join.IsEmpty;

    /// <summary>Probes in rounds, until the node stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                ForeignNodes found = await FindAsync();
                foreach (ProbedNode node in found.Nodes.Except(Found.Nodes))
                {
                    BootstrapLog.ForeignNode(log, node.Name, node.Cluster, node.Address);
                }

                _found = found;
                await Task.Delay(TimeSpan.FromMilliseconds(IntervalMs), environment.Time, stopping);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    private async Task<ForeignNodes> FindAsync()
    {
        string[] discovered = await ResolveAsync();
        IEnumerable<string> listed = settings
            .InitialMembers.Where(member => member.Name != self.Name)
            .Select(member => member.PeerAddress);
        string[] configured = [.. listed, .. settings.Join, .. discovered];
        _confirmed.IntersectWith(configured);

        ImmutableArray<Member> voters = members().Voters;
        string[] disconnected =
        [
            .. voters.Where(voter => voter.Id != self.Id && !isConnected(voter.Id)).Select(voter => voter.PeerAddress),
        ];
        IEnumerable<string> unconfirmed = configured.Except(_confirmed);
        IEnumerable<string> addresses = unconfirmed.Union(disconnected);
        ProbedNode?[] responses = await Task.WhenAll(addresses.Select(AskAsync));

        List<ProbedNode> foreign = [];
        foreach (ProbedNode node in responses.OfType<ProbedNode>())
        {
            if (node.Cluster == self.Cluster)
            {
                _confirmed.Add(node.Address);
            }
            else if (node.Cluster != ClusterId.None)
            {
                foreign.Add(node);
            }
        }

        ImmutableArray<ProbedNode> nodes = [.. foreign.DistinctBy(other => (other.Cluster, other.Name))];

        // A voter is displaced if a node of another cluster responds at its address.
        int displacedVoters = disconnected.Count(address => foreign.Exists(other => other.Address == address));
        int remainingVoters = voters.Length - displacedVoters;
        return new ForeignNodes(nodes, IsOutnumbering: nodes.Length >= remainingVoters);
    }

    private async Task<ProbedNode?> AskAsync(string address)
    {
        // --join holds client URLs. All other addresses are peer addresses.
        if (settings.Join.Contains(address))
        {
            return await environment.Network.IdentifyAsync(address, TimeoutMs);
        }

        ProbeResult probe = await environment.ProbeAsync(self, address, TimeoutMs, limitMs: TimeoutMs);
        return probe.Node is { } node ? new ProbedNode(address, node.Name, node.Cluster) : null;
    }

    private async Task<string[]> ResolveAsync()
    {
        if (settings.Discover is not { } target)
        {
            return [];
        }

        try
        {
            string[] listed = await environment
                .Network.ResolveAsync(target)
                .WaitAsync(TimeSpan.FromMilliseconds(TimeoutMs), environment.Time);
            return [.. listed.Order(StringComparer.Ordinal).Take(PeerDiscovery.MaxProbed)];
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            // Go on with the addresses of the last round, so that a failed lookup does not end an alarm.
            return [.. _confirmed, .. Found.Nodes.Select(other => other.Address)];
        }
    }
}

/// <summary>The nodes of other clusters at the addresses of this node's peers.</summary>
/// <param name="IsOutnumbering">
/// True if they are at least as many as this cluster's remaining voters. One stray node must not take a majority out of
/// service.
/// </param>
internal sealed record ForeignNodes(ImmutableArray<ProbedNode> Nodes, bool IsOutnumbering)
{
    /// <summary>No other cluster was found.</summary>
    public static ForeignNodes None { get; } = new([], IsOutnumbering: false);

    /// <summary>The addresses have not been probed yet.</summary>
    public static ForeignNodes Unknown { get; } = new([], IsOutnumbering: false) { IsKnown = false };

    /// <summary>False only for <see cref="Unknown"/>.</summary>
    public bool IsKnown { get; private init; } = true;
}

/// <summary>The node that responded at an address.</summary>
/// <param name="Address">A peer address as host:port, or a client URL.</param>
internal sealed record ProbedNode(string Address, string Name, ClusterId Cluster);
