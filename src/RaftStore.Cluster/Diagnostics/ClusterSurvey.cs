using RaftStore.Contracts;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>
/// The status of one cluster, gathered from every member by a <see cref="Surveyor"/>. kvctl and the dashboard both
/// judge a cluster by it.
/// </summary>
/// <param name="ClusterId">The id of the cluster that is shown; null if no node knows one.</param>
/// <param name="Cluster">The members, from the leader if possible; null if no node returned them.</param>
/// <param name="Rows">The members, sorted by name, followed by the endpoints that belong to no member.</param>
/// <param name="ForeignNodes">The endpoints at which a node of another cluster responds.</param>
internal sealed record ClusterSurvey(
    string? ClusterId,
    ClusterStatus? Cluster,
    IReadOnlyList<MemberRow> Rows,
    IReadOnlyList<ForeignNode> ForeignNodes
)
{
    /// <summary>The machine with whose clock the members' clocks were compared.</summary>
    public string Observer { get; init; } = "this machine";

    public bool HasReachableNode => Rows.Any(row => row.Status is not null);

    /// <summary>The leader according to the node with the highest term; null if that node knows no leader.</summary>
    public string? Leader =>
        Rows.Select(row => row.Status)
            .OfType<NodeStatus>()
            .MaxBy(status => (status.Term, status.Leader is { Length: > 0 }))
            ?.Leader;

    /// <summary>Whether the leader responds. The other nodes may still report a leader that has just died.</summary>
    public bool HasReachableLeader => Rows.Any(row => row.Name == Leader && row.Status is not null);

    /// <summary>
    /// The leader may be up even if it does not respond here. Only a leader reports the health of members, so a healthy
    /// member proves that it is.
    /// </summary>
    public bool HasLeader =>
        Leader is { Length: > 0 } && (HasReachableLeader || Rows.Any(row => row.Member?.Healthy == true));

    public MemberRow[] Voters => [.. Rows.Where(row => row.Member?.Role == "voter")];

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

    /// <summary>Lists the endpoints that belong to other clusters, with their cluster ids.</summary>
    public string DescribeForeignNodes() =>
        string.Join(
            "; ",
            ForeignNodes
                .GroupBy(node => node.ClusterId, node => node.Address)
                .Select(cluster =>
                    $"{string.Join(", ", cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to another cluster, {cluster.Key}"
                )
        );
}

/// <summary>A node that belongs to a different cluster than the one in the status table.</summary>
internal sealed record ForeignNode(string Address, string ClusterId);
