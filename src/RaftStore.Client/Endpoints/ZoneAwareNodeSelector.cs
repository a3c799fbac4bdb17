namespace RaftStore.Client;

/// <summary>
/// Chooses the nodes for reads of keys: the read replicas of the client's zone, then the voters of that zone. If the
/// client has no zone, only its watches are routed by this class: they go to read replicas that have no zone either.
/// </summary>
/// <remarks>
/// <see cref="SetMembers"/> and <see cref="Reassess"/> are called by one thread at a time; the other methods are
/// thread-safe.
/// </remarks>
internal sealed class ZoneAwareNodeSelector(ClientContext context)
{
    /// <summary>
    /// The minimum time before a watch moves to a nearer node. The delay restarts whenever a nearby node becomes
    /// available or unavailable. The delay keeps watches from repeatedly moving to a flapping node.
    /// </summary>
    private static readonly TimeSpan ReturnDelay = TimeSpan.FromSeconds(5);

    private ClusterMember[] _members = [];
    private NodeEndpoint[] _replicas = [];
    private NodeEndpoint[] _voters = [];
    private TimeSpan _changedAt;
    private uint _turn;

    /// <summary>
    /// Takes the cluster's members. Ordinary learners are left out, because they are usually catching up.
    /// </summary>
    /// <returns>True if the set of nearby members has changed.</returns>
    public bool SetMembers(IEnumerable<ClusterMember> members)
    {
        string? zone = context.Options.Zone;
        ClusterMember[] before = _members;
        _members =
        [
            .. members.Where(member =>
                member.Zone == zone && (member.ReadReplica == true || (member.Role == "voter" && zone is not null))
            ),
        ];
        return !_members.Select(member => member.Id).SequenceEqual(before.Select(member => member.Id));
    }

    /// <summary>
    /// Finds a healthy endpoint for each member in the client's zone. Endpoints are matched by the node name that they
    /// report, not by address.
    /// </summary>
    public void Reassess(NodeEndpoint[] all)
    {
        // A load balancer can match a member too, because it reports the name of the last node that responded through
        // it. The members' own addresses are at the end of the list, so search backwards.
        NodeEndpoint[] Find(Func<ClusterMember, bool> isWanted) =>
            [
                .. _members
                    .Where(isWanted)
                    .Select(member => all.LastOrDefault(node => node.IsHealthy && node.Report.Name == member.Name))
                    .OfType<NodeEndpoint>(),
            ];

        NodeEndpoint[] replicas = Find(member => member.ReadReplica == true);
        NodeEndpoint[] voters = Find(member => member.ReadReplica != true);
        if (!replicas.SequenceEqual(_replicas) || !voters.SequenceEqual(_voters))
        {
            _changedAt = context.Now;
            _replicas = replicas;
            _voters = voters;
        }
    }

    /// <summary>Returns the next nearby node in round-robin order; null if there is none for this request.</summary>
    /// <param name="avoided">A node that has just failed this request; null for none.</param>
    public NodeEndpoint? Take(ApiRequest request, NodeEndpoint? avoided) =>
        request.IsKeyRead && (context.Options.Zone is not null || request.Stream == StreamKind.Watch)
            ? Take(_replicas, avoided) ?? Take(_voters, avoided)
            : null;

    /// <summary>Whether a watch should move from its current node to a nearer node.</summary>
    public bool HasBetter(NodeEndpoint node, TimeSpan startedAt)
    {
        NodeEndpoint[] best = _replicas is { Length: > 0 } replicas ? replicas : _voters;
        return best.Length > 0
            && Array.IndexOf(best, node) < 0
            && context.Now - ClientContext.Max(startedAt, _changedAt) >= ReturnDelay;
    }

    private NodeEndpoint? Take(NodeEndpoint[] nodes, NodeEndpoint? avoided)
    {
        uint turn = nodes.Length > 1 ? Interlocked.Increment(ref _turn) % (uint)nodes.Length : 0;
        for (int i = 0; i < nodes.Length; i++)
        {
            NodeEndpoint node = nodes[(turn + i) % nodes.Length];
            if (node != avoided && context.Now >= node.AvoidedUntil)
            {
                return node;
            }
        }

        return null;
    }
}
