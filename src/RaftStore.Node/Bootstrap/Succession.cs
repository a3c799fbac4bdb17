namespace RaftStore.Node.Bootstrap;

/// <summary>Whether a member has a quorum, as far as <see cref="Succession"/> is concerned.</summary>
public enum QuorumState
{
    /// <summary>The member is starting, or was cut off from the majority and has not asked its members since.</summary>
    Missing,

    /// <summary>The member has not been cut off, but has no leader at the moment.</summary>
    Electing,

    /// <summary>The member serves.</summary>
    Present,
}

/// <summary>
/// Decides whether a cluster or its successor serves, from the responses to probes (ADR 63). It does no I/O and reads
/// no clock.
/// </summary>
public static class Succession
{
    /// <summary>
    /// How long all nodes of its ancestors must be gone before a held node begins, in milliseconds. That is several
    /// probes, so that neither a lost probe nor a quick restart hands the clients over.
    /// </summary>
    public const int ReleaseMs = 10_000;

    /// <summary>
    /// The nodes whose word may stop a member: those that responded at the address of one of its cluster's members.
    /// </summary>
    /// <param name="usesTls">
    /// True if each probe has checked that the certificate is that of the name in the response. That name must then be
    /// the member's.
    /// </param>
    public static PeerInfo[] Believe(IEnumerable<ProbeResult> probes, IReadOnlyList<Member> members, bool usesTls)
    {
        return [.. probes.Where(IsBelieved).Select(probe => probe.Node).OfType<PeerInfo>()];

        bool IsBelieved(ProbeResult probe) =>
            members.Any(member => member.PeerAddress == probe.Address && (!usesTls || member.Name == probe.Node?.Name));
    }

    /// <summary>The next lineage of a serving member.</summary>
    /// <param name="believed">The result of <see cref="Believe"/>.</param>
    public static Lineage OfMember(ClusterId cluster, Lineage own, QuorumState quorum, IReadOnlyList<PeerInfo> believed)
    {
        PeerInfo[] peers = [.. believed.Where(node => node.Cluster == cluster)];
        Lineage[] serving = [own, .. peers.Select(peer => peer.Lineage).Where(Is(Standing.Serving))];
        IEnumerable<Lineage> superseded = peers.Select(peer => peer.Lineage).Where(Is(Standing.Superseded));

        // A member that joined later learns the ancestors from its peers. A successor beside which one member has
        // served stops no other member.
        ClusterId[] tolerated = [.. serving.SelectMany(lineage => lineage.Successors).Distinct()];
        Lineage next = own with
        {
            Ancestors = serving.MaxBy(lineage => lineage.Ancestors.Length)!.Ancestors,
            Successors = [.. tolerated.Take(Lineage.MaxClusters)],
        };

        ClusterId[] found =
        [
            .. believed
                .Where(node => node.Lineage.HasServed && node.Lineage.Ancestors.Contains(cluster))
                .Select(node => node.Cluster)
                .Concat(superseded.SelectMany(lineage => lineage.Successors.Take(1)))
                .Except(tolerated),
        ];
        if (found.Length == 0 || quorum == QuorumState.Electing)
        {
            return next;
        }

        bool haveBothServed = quorum == QuorumState.Present || peers.Any(peer => peer.HasQuorum);
        return next with
        {
            Standing = haveBothServed ? Standing.Serving : Standing.Superseded,
            Successors = [.. found.Concat(tolerated).Take(Lineage.MaxClusters)],
        };
    }

    /// <summary>
    /// True if a starting member must ask again, because a successor is about to decide whether it begins. Otherwise
    /// two clusters that start at the same moment could both miss the other.
    /// </summary>
    /// <inheritdoc cref="OfMember" path="/param"/>
    public static bool AwaitsSuccessor(ClusterId cluster, IReadOnlyList<PeerInfo> believed) =>
        believed.Any(node => node.Lineage.Standing == Standing.New && node.Lineage.Ancestors.Contains(cluster))
        && !believed.Any(node => node.Cluster == cluster && node.HasQuorum);

    /// <summary>The nodes that belong to an ancestor, and may serve.</summary>
    public static PeerInfo[] FindAncestors(Lineage own, IEnumerable<PeerInfo> nodes) =>
        [
            .. nodes
                .Where(node => own.Ancestors.Contains(node.Cluster) && node.Lineage.Standing == Standing.Serving)
                .DistinctBy(node => (node.Cluster, node.Id)),
        ];

    /// <summary>
    /// The next standing of a node that has never served: <see cref="Standing.New"/> if it may begin.
    /// </summary>
    /// <param name="ancestors">The result of <see cref="FindAncestors"/>.</param>
    /// <param name="silentMs">For how long this process has found no such node.</param>
    public static Standing OfSuccessor(Standing standing, IReadOnlyList<PeerInfo> ancestors, long silentMs)
    {
        if (ancestors.Any(node => node.HasQuorum || IsInMajority(node, ancestors)))
        {
            return Standing.Held;
        }

        // A cluster that has had a quorum may lack it only because one of its nodes restarts.
        return standing == Standing.Held && silentMs < ReleaseMs ? Standing.Held : Standing.New;
    }

    /// <summary>A majority of voters that are starting or electing will have a quorum in a moment.</summary>
    private static bool IsInMajority(PeerInfo node, IReadOnlyList<PeerInfo> nodes) =>
        node.Voters > 0 && nodes.Count(other => other.Cluster == node.Cluster && other.Voters > 0) > node.Voters / 2;

    private static Func<Lineage, bool> Is(Standing standing) => lineage => lineage.Standing == standing;
}
