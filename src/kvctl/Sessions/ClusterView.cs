using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>The status of one cluster, gathered from every endpoint and every member.</summary>
/// <remarks>
/// A view is taken in three steps: ask each endpoint for its status, ask one node for the member list, and ask the
/// members that no endpoint covered. The responses are then merged into one row per member. An endpoint that belongs to
/// another cluster is "foreign", and gets no row.
/// </remarks>
/// <param name="ClusterId">The id of the cluster that is shown; null if no node knows one.</param>
/// <param name="Cluster">The members, from the leader if possible; null if no node returned them.</param>
/// <param name="Rows">The members, sorted by name, followed by the endpoints that belong to no member.</param>
/// <param name="ForeignNodes">The endpoints at which a node of another cluster responds.</param>
internal sealed record ClusterView(
    string? ClusterId,
    ClusterStatus? Cluster,
    IReadOnlyList<MemberRow> Rows,
    IReadOnlyList<ForeignNode> ForeignNodes
)
{
    private static readonly TimeSpan MaxFirstTimeout = TimeSpan.FromSeconds(8);

    public bool HasReachableNode => Rows.Any(row => row.Status is not null);

    /// <summary>The leader according to the node with the highest term; null if that node knows no leader.</summary>
    public string? Leader =>
        Rows.Select(row => row.Status)
            .OfType<NodeStatus>()
            .MaxBy(status => (status.Term, status.Leader is { Length: > 0 }))
            ?.Leader;

    /// <summary>Whether the leader responds. The other nodes may still report a leader that has just died.</summary>
    public bool HasReachableLeader => Rows.Any(row => row.Name == Leader && row.Status is not null);

    public long Term => Rows.Max(row => row.Status?.Term) ?? 0;

    public long CommitIndex => Rows.Max(row => row.Status?.CommitIndex) ?? 0;

    /// <summary>A one-line summary of the cluster and its leader.</summary>
    public string Headline
    {
        get
        {
            string leads = Leader is { Length: > 0 } leader
                ? $"{(HasReachableLeader ? "leader" : "last leader")} {leader}, term {Term}"
                : "no leader";
            return $"cluster {ClusterId ?? "without an id yet"}, {leads}";
        }
    }

    /// <summary>
    /// The first two members whose states have diverged: their hashes differ at the same applied index.
    /// </summary>
    public (MemberRow One, MemberRow Other)? Divergence
    {
        get
        {
            foreach (MemberRow one in Rows)
            {
                if (one.Status?.StateHash is not { Index: > 0, Hash: not null } own)
                {
                    continue;
                }

                foreach (MemberRow other in Rows)
                {
                    if (
                        other.Status?.StateHash is { Hash: not null } theirs
                        && theirs.Index == own.Index
                        && theirs.Hash != own.Hash
                    )
                    {
                        return (one, other);
                    }
                }
            }

            return null;
        }
    }

    /// <summary>Describes an unfinished rolling upgrade and its next step; null if no upgrade is in progress.</summary>
    /// <remarks>
    /// The rules version fixes how the cluster applies commands. A new build keeps to the old rules until the upgrade
    /// is finalized.
    /// </remarks>
    public (string State, string Advice)? PendingUpgrade
    {
        get
        {
            int? active = Rows.Max(row => row.Status?.RulesVersion);
            var builds = Rows.Where(row => row.MaxRulesVersion is not null)
                .GroupBy(row => (row.Version, Rules: row.MaxRulesVersion), row => row.Name)
                .ToArray();
            string each = string.Join(
                "; ",
                builds.Select(build =>
                    $"{build.Key.Version} (rules up to {build.Key.Rules}) on {string.Join(", ", build)}"
                )
            );
            return builds switch
            {
                [_, _, ..] => (
                    $"The members run different versions: {each}. The cluster uses rules version {active}.",
                    "Upgrade the other members one at a time, or roll back."
                ),
                [var build] when build.Key.Rules > active => (
                    $"The upgrade is not finalized: the cluster uses rules version {active}, but {build.Key.Version} supports {build.Key.Rules}.",
                    "Once all members run it and you no longer want to roll back, run kvctl upgrade finalize."
                ),
                _ => null,
            };
        }
    }

    /// <summary>Says that no node responded, and returns the command's exit code.</summary>
    public int ReportUnreachable(Session session, string command)
    {
        string asked = string.Join(", ", session.Endpoints.Select(endpoint => endpoint.Authority));
        session.Note(
            ForeignNodes.Count > 0
                ? $"{command}: no node of cluster {ClusterId} responded ({asked}). {Describe(ForeignNodes)}"
                : $"{command}: no node responded ({asked}). Is the cluster up, and are these its addresses (--endpoints)?"
        );
        return ExitCode.Unavailable;
    }

    /// <summary>Lists the endpoints that belong to other clusters, with their cluster ids.</summary>
    public static string Describe(IReadOnlyList<ForeignNode> foreignNodes) =>
        string.Join(
            "; ",
            foreignNodes
                .GroupBy(node => node.ClusterId, node => node.Address)
                .Select(cluster =>
                    $"{string.Join(", ", cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to another cluster, {cluster.Key}"
                )
        );

    /// <summary>
    /// Queries all nodes in parallel. The first attempt has a short timeout, so that one hanging node does not delay
    /// the whole table. If no node responds, a second attempt gets the rest of <c>--timeout</c>.
    /// </summary>
    /// <exception cref="RaftStoreException">Every node denies access or has an untrusted certificate.</exception>
    public static async Task<ClusterView> TakeAsync(Session session, CancellationToken cancellationToken)
    {
        TimeSpan shortTimeout = new[] { session.Timeout, 2 * session.ConnectTimeout, MaxFirstTimeout }.Min();
        ClusterView view = await TakeAsync(session, shortTimeout, failed: [], cancellationToken);
        if (!view.HasReachableNode && shortTimeout < session.Timeout)
        {
            view = await TakeAsync(session, session.Timeout - shortTimeout, failed: [], cancellationToken);
        }

        MemberRow[] failed = [.. view.Rows.Where(row => row.Failure is not null)];
        if (view.HasReachableNode && !view.HasReachableLeader && failed.Length > 0)
        {
            // During the wait for a frozen node, the others may have elected a leader.
            view = await TakeAsync(session, shortTimeout, failed, cancellationToken);
        }

        return view;
    }

    /// <param name="failed">The nodes that have just failed to respond. They are not asked again.</param>
    private static async Task<ClusterView> TakeAsync(
        Session session,
        TimeSpan timeout,
        MemberRow[] failed,
        CancellationToken cancellationToken
    )
    {
        using RaftStoreClient client = session.Connect(options =>
        {
            options.Timeout = timeout;
            options.AttemptTimeout = timeout;
            options.ConnectTimeout = timeout;
            options.UnreachableRounds = 1;
        });
        StatusResponse[] initial = await GetStatusesAsync(client, session.Endpoints, failed, cancellationToken);
        if (
            initial.All(response => response.Status is null)
            && initial.Select(response => response.Failure).FirstOrDefault(IsRejection) is { } rejection
        )
        {
            throw rejection;
        }

        string? clusterId = session.ClusterId ?? MostCommonCluster(initial);
        StatusResponse[] responses = [.. initial.Where(response => !IsForeign(response))];
        (ClusterStatus? cluster, bool isFromLeader) = await ClusterOfAsync(client, responses, cancellationToken);
        Uri[] further = [.. UnqueriedMembers(session, cluster, responses)];
        StatusResponse[] all =
        [
            .. responses,
            .. (await GetStatusesAsync(client, further, failed, cancellationToken)).Where(response =>
                !IsForeign(response)
            ),
        ];
        return new ClusterView(
            clusterId ?? cluster?.ClusterId,
            cluster,
            Merge(session, cluster, isFromLeader, all),
            [
                .. initial
                    .Where(IsForeign)
                    .Select(response => new ForeignNode(response.Endpoint.Authority, response.Status!.ClusterId!)),
            ]
        );

        bool IsForeign(StatusResponse response) => response.Status?.ClusterId is { } id && id != clusterId;
    }

    /// <summary>The cluster that most endpoints belong to; in a tie, the cluster of the earliest endpoint.</summary>
    private static string? MostCommonCluster(StatusResponse[] responses) =>
        responses
            .Select(response => response.Status?.ClusterId)
            .OfType<string>()
            .GroupBy(id => id)
            .MaxBy(group => group.Count())
            ?.Key;

    private static Task<StatusResponse[]> GetStatusesAsync(
        RaftStoreClient client,
        IEnumerable<Uri> endpoints,
        MemberRow[] failed,
        CancellationToken cancellationToken
    ) =>
        Task.WhenAll(
            endpoints.Select(async endpoint =>
            {
                if (Array.Find(failed, row => row.Endpoint == endpoint) is { } known)
                {
                    return new StatusResponse(endpoint, null, known.Failure);
                }

                try
                {
                    DateTime sent = DateTime.UtcNow;
                    NodeStatus status = await client.Maintenance.StatusAsync(endpoint, cancellationToken);
                    return new StatusResponse(
                        endpoint,
                        status,
                        ClockAhead: OffsetOf(status.Time?.ToUniversalTime() ?? sent, sent)
                    );
                }
                catch (RaftStoreException failure)
                {
                    return new StatusResponse(endpoint, null, failure);
                }
            })
        );

    /// <summary>
    /// How far a node's clock is ahead of this machine's. The node read its clock between the request and now, so only
    /// a time outside that span proves an offset.
    /// </summary>
    private static TimeSpan OffsetOf(DateTime reported, DateTime sent)
    {
        if (reported < sent)
        {
            return reported - sent;
        }

        DateTime now = DateTime.UtcNow;
        return reported > now ? reported - now : TimeSpan.Zero;
    }

    /// <summary>Whether access was denied or TLS failed, as opposed to a node that is down.</summary>
    private static bool IsRejection(RaftStoreException? failure) =>
        failure
            is { Status: 401 or 403 }
                or {
                    InnerException: HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
                };

    /// <summary>Queries the leader first, because only the leader knows the members' health.</summary>
    private static async Task<(ClusterStatus? Cluster, bool IsFromLeader)> ClusterOfAsync(
        RaftStoreClient client,
        StatusResponse[] responses,
        CancellationToken cancellationToken
    )
    {
        foreach (
            StatusResponse response in responses
                .Where(response => response.Status is not null)
                .OrderByDescending(response => (response.Status!.Role == "leader", response.Status.Term))
        )
        {
            try
            {
                return (
                    await client.Maintenance.ClusterAsync(response.Endpoint, cancellationToken),
                    response.Status!.Role == "leader"
                );
            }
            catch (RaftStoreException)
            {
                // Try the next node. If no node returns the member list, the table shows what each node reports about
                // itself.
            }
        }

        return (null, false);
    }

    private static IEnumerable<Uri> UnqueriedMembers(
        Session session,
        ClusterStatus? cluster,
        StatusResponse[] responses
    )
    {
        var asked = responses
            .Select(response => response.Endpoint.Authority)
            .ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            if (
                !Array.Exists(responses, response => response.Is(member))
                && session.AddressOf(member) is { } address
                && !asked.Contains(address.Authority)
            )
            {
                yield return address;
            }
        }
    }

    /// <summary>
    /// Makes a row for each member, with its response, and then rows for the responses that are left.
    /// </summary>
    private static List<MemberRow> Merge(
        Session session,
        ClusterStatus? cluster,
        bool isFromLeader,
        StatusResponse[] responses
    )
    {
        var rows = new List<MemberRow>();
        var left = responses.ToList();
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            // An endpoint that did not respond has not said who it is, so it is matched by its address.
            StatusResponse? response = left.Find(candidate => candidate.Is(member))
                ?? left.Find(candidate =>
                    candidate.Status is null && session.AddressOf(member)?.Authority == candidate.Endpoint.Authority
                );
            left.RemoveAll(candidate => candidate == response || candidate.Is(member));
            rows.Add(
                new MemberRow(
                    member.Name,
                    response?.Endpoint ?? session.AddressOf(member),
                    response?.Status,
                    member,
                    isFromLeader,
                    response?.Failure
                )
                {
                    ClockAhead = response?.ClockAhead ?? default,
                }
            );
        }

        foreach (StatusResponse response in left)
        {
            // An unreachable endpoint gets a row only if the user specified it, because some default endpoints are
            // usually unused.
            if (response.Status is not null || session.HasExplicitEndpoints)
            {
                rows.Add(
                    new MemberRow(
                        response.Status?.Name,
                        response.Endpoint,
                        response.Status,
                        Member: null,
                        IsFromLeader: false,
                        response.Failure
                    )
                );
            }
        }

        return
        [
            .. rows.OrderBy(row => row.Name is null).ThenBy(row => row.Name ?? row.Address, StringComparer.Ordinal),
        ];
    }

    private sealed record StatusResponse(
        Uri Endpoint,
        NodeStatus? Status,
        RaftStoreException? Failure = null,
        TimeSpan ClockAhead = default
    )
    {
        /// <summary>
        /// Whether this response came from the given member. A node that is still starting is matched by name, because
        /// it does not report its id yet.
        /// </summary>
        public bool Is(ClusterMember member) =>
            Status is not null && (Status.Id is null ? Status.Name == member.Name : Status.Id == member.Id);
    }
}

/// <summary>A node that belongs to a different cluster than the one in the status table.</summary>
internal sealed record ForeignNode(string Address, string ClusterId);

/// <summary>One row of the table that <c>kvctl status</c> prints.</summary>
/// <param name="Name">
/// The member's name; null for an endpoint that did not respond and belongs to no known member.
/// </param>
/// <param name="Endpoint">The member's client address.</param>
/// <param name="Status">What the member reports; null if it did not respond.</param>
/// <param name="Member">What the cluster reports about the member; null if unknown.</param>
/// <param name="IsFromLeader">Whether the information in <paramref name="Member"/> was reported by the leader. Only the
/// leader knows the health of the other members.</param>
/// <param name="Failure">Why the member did not respond; null if it responded or was not queried.</param>
internal sealed record MemberRow(
    string? Name,
    Uri? Endpoint,
    NodeStatus? Status,
    ClusterMember? Member,
    bool IsFromLeader,
    RaftStoreException? Failure
)
{
    /// <summary>How far the member's clock is ahead of this machine's, at least; negative if it is behind.</summary>
    public TimeSpan ClockAhead { get; init; }

    /// <summary>Null also for a node that is still starting, which reports only its name.</summary>
    public NodeStatus? RunningStatus => Status?.Role is null ? null : Status;

    /// <summary>
    /// The member's program version. For a member that is down, this property returns the version that its peers last
    /// saw.
    /// </summary>
    public string? Version => Status?.Version ?? Member?.Version;

    /// <summary>The newest rules version that the member supports; null if it is down or loading.</summary>
    public int? MaxRulesVersion => Status is { Role: not null, Revision: > 0 } ? Status.MaxRulesVersion : null;

    /// <summary>
    /// The role to display. A read replica is shown as "read replica", although its Raft role is learner.
    /// </summary>
    public string? Role => Member?.ReadReplica == true ? "read replica" : Status?.Role ?? Member?.Role;

    /// <summary>The client address, without the scheme.</summary>
    public string? Address => Endpoint?.Authority;

    /// <summary>
    /// The member's health, in a word or two: its gravest failing check, or else what only others can see.
    /// </summary>
    public string Health =>
        (Status, Member) switch
        {
            (null, { Healthy: false }) => "down",
            (null, _) => "unreachable",
            ({ Phase: { } phase and not "running" }, _) => phase,
            (_, { Snapshot: { } snapshot }) => Describe(snapshot),
            ({ Problems: [{ Impact: not HealthImpacts.Warning } problem, ..] }, _) => $"failing: {problem.Check}",
            (_, { Healthy: false }) when IsFromLeader => "cut off from leader",
            ({ Role: "pre-candidate" or "candidate" }, _) => "has no leader",
            (_, { TooSmall: true }) => "too little memory",
            (_, { Stalled: true }) => "stalled",
            ({ Problems: [var problem, ..] }, _) => $"warning: {problem.Check}",
            _ => "healthy",
        };

    /// <summary>
    /// The status text for a member that is receiving a snapshot, because it lags too far to catch up from the log.
    /// </summary>
    public static string Describe(SnapshotTransfer snapshot) =>
        $"receiving snapshot, {snapshot.HeldBytes * 100 / Math.Max(1, snapshot.Bytes)} %";

    /// <summary>How many committed entries the member still lacks; null if the member does not respond.</summary>
    /// <remarks>
    /// A new leader reports a match index of 0 until it reaches the member, so the member's own applied index is used
    /// instead.
    /// </remarks>
    public long? LagBehind(long commitIndex)
    {
        if (RunningStatus is not { } status)
        {
            return null;
        }

        return Member is { MatchIndex: not 0, Lag: { } lag } ? lag : Math.Max(0, commitIndex - status.AppliedIndex);
    }
}
