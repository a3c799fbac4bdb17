namespace RaftStore.Node.Bootstrap;

/// <summary>
/// Explains in one sentence why a cluster is not formed yet, for status, health and the log. If there are several
/// problems, one that needs an operator's action is reported first.
/// </summary>
internal static class BootstrapReport
{
    /// <summary>An initial member is reported as missing after this long (several rounds) without a message.</summary>
    private const long SilentAfterMs = 3000;

    /// <remarks>
    /// Each step runs only if the earlier ones found nothing. So after <see cref="DescribeMissing"/>, every peer has a
    /// verified status.
    /// </remarks>
    public static string Describe(
        string name,
        Configuration initialMembers,
        ImmutableArray<BootstrapPeer> others,
        NodeIdentity? identity,
        long nowMs
    ) =>
        DescribeMismatch(name, initialMembers, others, identity)
        ?? DescribeMissing(others, nowMs)
        ?? DescribeUnmet(initialMembers, others)
        ?? DescribeConfirmations(name, initialMembers, others, identity);

    private static string? DescribeMismatch(
        string name,
        Configuration initialMembers,
        ImmutableArray<BootstrapPeer> others,
        NodeIdentity? identity
    )
    {
        foreach (BootstrapPeer other in others)
        {
            if (other.Verified is not { } status || (status.IsFormed && status.Cluster == identity?.Cluster))
            {
                continue;
            }

            if (status.IsFormed)
            {
                return $"{other.Member.Name} belongs to the formed cluster {status.Cluster}, which has no member named {name}:"
                    + " correct this node's --cluster, or add it there with kvctl member add. A restored cluster adds it by itself";
            }

            if (
                InitialCluster.DescribeDifference(initialMembers, status.InitialMembers, name, other.Member.Name) is
                { } difference
            )
            {
                return $"the lists of initial members differ: {difference}; start both with the same --cluster";
            }
        }

        return null;
    }

    private static string? DescribeMissing(ImmutableArray<BootstrapPeer> others, long nowMs)
    {
        List<string> missing = [];
        foreach (BootstrapPeer other in others)
        {
            bool isSilent = other.Verified is null || nowMs - other.LastHeardMs > SilentAfterMs;
            if (isSilent)
            {
                string error = other.Error is null ? "" : $": {other.Error}";
                missing.Add($"{other.Member.Name} ({other.Member.PeerAddress}{error})");
            }
        }

        return missing.Count == 0 ? null : $"waiting to meet {string.Join(", ", missing)}";
    }

    private static string? DescribeUnmet(Configuration initialMembers, ImmutableArray<BootstrapPeer> others)
    {
        foreach (BootstrapPeer other in others)
        {
            foreach (Member member in initialMembers.Voters)
            {
                if (member != other.Member && !other.Verified!.Met.Contains(member.Name))
                {
                    return $"waiting for {other.Member.Name} to meet {member.Name} ({member.PeerAddress})";
                }
            }
        }

        return null;
    }

    private static string DescribeConfirmations(
        string name,
        Configuration initialMembers,
        ImmutableArray<BootstrapPeer> others,
        NodeIdentity? identity
    )
    {
        string coordinator = initialMembers.Voters[0].Name;
        if (coordinator != name)
        {
            return identity is null
                ? $"all initial members have met; waiting for {coordinator} to choose the cluster's id"
                : $"this node has confirmed cluster {identity.Cluster}; waiting for {coordinator} to get every initial member's confirmation";
        }

        IEnumerable<string> open = others
            .Where(other => identity is null || other.Verified!.Cluster != identity.Cluster)
            .Select(other => other.Member.Name);
        return $"all initial members have met; waiting for {string.Join(", ", open)} to confirm";
    }
}
