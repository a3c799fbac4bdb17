namespace RaftStore.Client;

/// <summary>Which cluster this client uses, and which clusters may replace it (ADR 46).</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ClusterIdentity(RaftStoreClientOptions options)
{
    private const int IdDigits = 16;

    /// <summary>A restored cluster's id starts with this many digits of its source's id.</summary>
    private const int InheritedDigits = 8;

    /// <summary>The ids of the clusters that the client has left. Also the lock.</summary>
    private readonly HashSet<string> _replaced = [];

    private volatile string? _id = options.ClusterId ?? options.LastSeenCluster?.ClusterId;

    /// <summary>The highest revision that the client has seen in its cluster.</summary>
    private long _revision = options.LastSeenCluster?.Revision ?? 0;

    /// <summary>The cluster id that requests carry; null while unknown.</summary>
    public string? Id => _id;

    /// <summary>False if the client is pinned to one cluster.</summary>
    public bool MayFollow => options is { FollowsRestores: true, ClusterId: null };

    public ClusterPosition? Position
    {
        get
        {
            lock (_replaced)
            {
                return _id is { } id ? new ClusterPosition(id, _revision) : null;
            }
        }
    }

    /// <summary>Whether both clusters go back to the same original cluster, through any number of restores.</summary>
    public static bool AreRelated(string? left, string? right) =>
        left is { Length: IdDigits }
        && right is { Length: IdDigits }
        && string.CompareOrdinal(left, 0, right, 0, InheritedDigits) == 0;

    /// <summary>Adopts a cluster, unless the client has one already.</summary>
    public void Learn(string? id) => Interlocked.CompareExchange(ref _id, id, null);

    /// <summary>Records the revision of a response.</summary>
    /// <returns>False if the response comes from another cluster.</returns>
    public bool Observe(ApiResponse response)
    {
        string? id = response.ClusterId;
        long revision = response.RevisionOrZero;
        if (revision > Volatile.Read(ref _revision))
        {
            lock (_replaced)
            {
                if (id is not null && id == _id)
                {
                    _revision = Math.Max(_revision, revision);
                }
            }
        }

        string? ownId = _id;
        return id is null || ownId is null || id == ownId;
    }

    /// <summary>
    /// Says why the cluster that sent this response cannot replace the client's cluster, and what to do.
    /// </summary>
    /// <returns>Null if it can.</returns>
    public string? WhyNotFollow(ApiResponse response)
    {
        lock (_replaced)
        {
            return response.ClusterId switch
            {
                var id when !AreRelated(id, _id) =>
                    "That cluster was not restored from this client's cluster. Check the endpoints, restore a backup, or restart the application to use it",
                _ when !MayFollow =>
                    "One of them was restored from a backup, but the option ClusterId pins this client. Change or remove the option",
                var id when _replaced.Contains(id!) => "A restore has replaced that cluster. Stop its nodes",
                _ when response.RevisionOrZero <= _revision => string.Create(
                    CultureInfo.InvariantCulture,
                    $"That cluster is not past revision {_revision}, which this client has seen. Stop its nodes, or restore with a higher --bump-revision"
                ),
                _ => null,
            };
        }
    }

    /// <summary>Switches to the cluster that sent this response, and never returns to the present one.</summary>
    public void MoveTo(ApiResponse response)
    {
        lock (_replaced)
        {
            _replaced.Add(_id!);
            _id = response.ClusterId;
            _revision = response.RevisionOrZero;
        }
    }
}
