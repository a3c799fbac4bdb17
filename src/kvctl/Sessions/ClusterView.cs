using System.Globalization;
using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Sessions;

/// <summary>What the nodes of one cluster say, after asking every endpoint and every member.</summary>
internal sealed class ClusterView
{
    /// <summary>How long one node may take. A quick table that lacks a row is better than a complete one that takes long.</summary>
    private static readonly TimeSpan MaxAnswerTime = TimeSpan.FromSeconds(2);

    private ClusterView(string? clusterId, ClusterStatus? cluster, IReadOnlyList<MemberRow> rows, IReadOnlyList<ForeignNode> strangers)
    {
        ClusterId = clusterId;
        Cluster = cluster;
        Rows = rows;
        Strangers = strangers;
    }

    /// <summary>The id of the cluster that is shown; null if no node knows one.</summary>
    public string? ClusterId { get; }

    /// <summary>The cluster as the best informed node sees it; null if no node could tell.</summary>
    public ClusterStatus? Cluster { get; }

    /// <summary>The members by name, then the endpoints that belong to no member.</summary>
    public IReadOnlyList<MemberRow> Rows { get; }

    /// <summary>The endpoints at which a node of another cluster answers.</summary>
    public IReadOnlyList<ForeignNode> Strangers { get; }

    public bool IsAnyoneThere => Rows.Any(row => row.Status is not null);

    /// <summary>The leader according to the node with the highest term; null if that node knows no leader.</summary>
    public string? Leader => Rows.Select(row => row.Status).OfType<NodeStatus>().MaxBy(status => (status.Term, status.Leader is { Length: > 0 }))?.Leader;

    /// <summary>Whether the leader answers. If it has just died, the other nodes still name it.</summary>
    public bool HasReachableLeader => Rows.Any(row => row.Name == Leader && row.Status is not null);

    public long Term => Rows.Max(row => row.Status?.Term) ?? 0;

    public long CommitIndex => Rows.Max(row => row.Status?.CommitIndex) ?? 0;

    /// <summary>The cluster and its leader, in a line.</summary>
    public string Headline
    {
        get
        {
            string leads = Leader is { Length: > 0 } leader
                ? string.Create(CultureInfo.InvariantCulture, $"{(HasReachableLeader ? "leader" : "last leader")} {leader}, term {Term}")
                : "no leader";
            return $"cluster {ClusterId ?? "without an id yet"}, {leads}";
        }
    }

    /// <summary>The first two members with different hashes at the same applied index: their states have diverged.</summary>
    public (MemberRow One, MemberRow Other)? Divergence => (
        from one in Rows
        from other in Rows
        where one.Status?.StateHash is { Index: > 0, Hash: not null } && other.Status?.StateHash?.Index == one.Status.StateHash.Index
            && other.Status.StateHash.Hash is { } hash && hash != one.Status.StateHash.Hash
        select ((MemberRow, MemberRow)?)(one, other)).FirstOrDefault();

    /// <summary>Why nothing is shown if no node answered, and what to do.</summary>
    public string DescribeAbsence(Session session)
    {
        string asked = string.Join(", ", session.Endpoints.Select(endpoint => endpoint.Authority));
        return Strangers.Count > 0
            ? $"no node of cluster {ClusterId} answered ({asked}). {Describe(Strangers)}"
            : $"no node answered ({asked}). Is the cluster up, and are these its addresses (--endpoints)?";
    }

    /// <summary>Which endpoints belong to which other clusters.</summary>
    public static string Describe(IReadOnlyList<ForeignNode> strangers) =>
        string.Join("; ", strangers.GroupBy(node => node.ClusterId, node => node.Address)
            .Select(cluster => $"{string.Join(", ", cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to another cluster, {cluster.Key}"));

    /// <summary>Asks all nodes at the same time.</summary>
    /// <exception cref="RaftStoreException">Every node refuses the user, or has a certificate that is not trusted.</exception>
    public static async Task<ClusterView> TakeAsync(Session session, CancellationToken cancellationToken)
    {
        using var client = new RaftStoreClient(new RaftStoreClientOptions
        {
            Endpoints = session.Endpoints,
            Tls = session.Tls,
            Authorization = session.Authorization,
            Timeout = session.Timeout < MaxAnswerTime ? session.Timeout : MaxAnswerTime,
            UnreachableRounds = 1,
        });
        Answered[] everyone = await AskAllAsync(client, session.Endpoints, cancellationToken);
        if (everyone.All(answer => answer.Status is null) && everyone.Select(answer => answer.Failure).FirstOrDefault(IsRefusal) is { } refusal)
        {
            throw refusal;
        }

        string? clusterId = session.ClusterId ?? MostCommonCluster(everyone);
        Answered[] answers = [.. everyone.Where(answer => !IsStranger(answer))];
        (ClusterStatus? cluster, bool isLeadersWord) = await ClusterOfAsync(client, answers, cancellationToken);
        Uri[] further = [.. FurtherMembers(cluster, answers)];
        Answered[] all = [.. answers, .. (await AskAllAsync(client, further, cancellationToken)).Where(answer => !IsStranger(answer))];
        return new ClusterView(clusterId ?? cluster?.ClusterId, cluster, Merge(cluster, isLeadersWord, all, session.EndpointsAreGiven),
            [.. everyone.Where(IsStranger).Select(answer => new ForeignNode(answer.Endpoint.Authority, answer.Status!.ClusterId!))]);

        bool IsStranger(Answered answer) => answer.Status?.ClusterId is { } id && id != clusterId;
    }

    /// <summary>The cluster that most endpoints belong to; of several, the one named first.</summary>
    private static string? MostCommonCluster(Answered[] answers) =>
        answers.Select(answer => answer.Status?.ClusterId).OfType<string>().GroupBy(id => id).MaxBy(group => group.Count())?.Key;

    private static Task<Answered[]> AskAllAsync(RaftStoreClient client, IEnumerable<Uri> endpoints, CancellationToken cancellationToken) =>
        Task.WhenAll(endpoints.Select(async endpoint =>
        {
            try
            {
                return new Answered(endpoint, await client.StatusAsync(endpoint, cancellationToken));
            }
            catch (RaftStoreException failure)
            {
                return new Answered(endpoint, null, failure);
            }
        }));

    private static bool IsRefusal(RaftStoreException? failure) =>
        failure is { Status: 401 or 403 } or { InnerException: HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } };

    /// <summary>Asks the leader first, since it knows most. Any other node knows at least the members.</summary>
    private static async Task<(ClusterStatus? Cluster, bool IsLeadersWord)> ClusterOfAsync(RaftStoreClient client, Answered[] answers,
        CancellationToken cancellationToken)
    {
        foreach (Answered answer in answers.Where(answer => answer.Status is not null)
            .OrderByDescending(answer => (answer.Status!.Role == "leader", answer.Status.Term)))
        {
            try
            {
                return (await client.ClusterAsync(answer.Endpoint, cancellationToken), answer.Status!.Role == "leader");
            }
            catch (RaftStoreException)
            {
                // Try the next node. If none can tell, the table shows what each node reports about itself.
            }
        }

        return (null, false);
    }

    private static IEnumerable<Uri> FurtherMembers(ClusterStatus? cluster, Answered[] answers)
    {
        var asked = answers.Select(answer => answer.Endpoint.Authority).ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            if (!Array.Exists(answers, answer => answer.Is(member)) && AddressOf(member) is { } address && !asked.Contains(address.Authority))
            {
                yield return address;
            }
        }
    }

    private static List<MemberRow> Merge(ClusterStatus? cluster, bool isLeadersWord, Answered[] answers, bool endpointsAreGiven)
    {
        var rows = new List<MemberRow>();
        var left = answers.ToList();
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            Answered? answer = left.Find(candidate => candidate.Is(member))
                ?? left.Find(candidate => candidate.Status is null && AddressOf(member)?.Authority == candidate.Endpoint.Authority);
            left.RemoveAll(candidate => candidate == answer || candidate.Is(member));
            rows.Add(new MemberRow(member.Name, answer?.Endpoint ?? AddressOf(member), answer?.Status, member, isLeadersWord));
        }

        foreach (Answered answer in left)
        {
            // Default addresses may be unused. An address that the user named should answer.
            if (answer.Status is not null || endpointsAreGiven)
            {
                rows.Add(new MemberRow(answer.Status?.Name, answer.Endpoint, answer.Status, null, false));
            }
        }

        rows.Sort((a, b) => (a.Name is null).CompareTo(b.Name is null) is var nameless and not 0
            ? nameless
            : string.CompareOrdinal(a.Name ?? a.Address, b.Name ?? b.Address));
        return rows;
    }

    private static Uri? AddressOf(ClusterMember member) =>
        Uri.TryCreate(member.Client, UriKind.Absolute, out Uri? address) && address.Scheme is "http" or "https"
        && Uri.TryCreate(address.GetLeftPart(UriPartial.Authority), UriKind.Absolute, out Uri? origin)
            ? origin
            : null;

    private sealed record Answered(Uri Endpoint, NodeStatus? Status, RaftStoreException? Failure = null)
    {
        /// <summary>Whether that member answered. A node that is still starting knows only its name.</summary>
        public bool Is(ClusterMember member) => Status is not null && (Status.Id is null ? Status.Name == member.Name : Status.Id == member.Id);
    }
}

/// <summary>A node that belongs to a cluster other than the one shown.</summary>
internal sealed record ForeignNode(string Address, string ClusterId);
