namespace RaftStore.Server.Responses;

/// <summary>Sets the headers that every response has.</summary>
internal sealed class CommonHeaders(LocalNode node, ServerSettings settings)
{
    /// <summary>
    /// The cluster id header. In a response, the header names this node's cluster. In a request, the header names the
    /// cluster that the client expects.
    /// </summary>
    public const string ClusterHeader = "RaftStore-Cluster";

    /// <summary>The header with the name of the responding node.</summary>
    public const string NodeHeader = "RaftStore-Node";

    private const string RevisionHeader = "RaftStore-Revision";
    private const string LeaderHeader = "RaftStore-Leader";
    private const string TermHeader = "RaftStore-Term";

    /// <summary>
    /// Cached header values for the leader and the term. The leader's name and the term change only after an election
    /// or a membership change.
    /// </summary>
    private LeaderHeaderCache _texts = LeaderHeaderCache.Unknown;

    /// <summary>The id of this node's cluster, which never changes; null until the cluster is bootstrapped.</summary>
    private string? _clusterText;

    /// <inheritdoc cref="_clusterText"/>
    public string? ClusterText => _clusterText ??= node.Cluster == ClusterId.None ? null : node.Cluster.ToString();

    /// <summary>
    /// Sets the headers, with the revision that the response refers to: by default, this node's latest.
    /// </summary>
    public void Apply(HttpResponse response, long? revision = null)
    {
        long shown = revision ?? node.View?.Revision ?? 0;
        LeaderHeaderCache texts = Current();
        IHeaderDictionary headers = response.Headers;
        headers[RevisionHeader] = shown.ToString(CultureInfo.InvariantCulture);
        headers[NodeHeader] = settings.Name;
        headers[TermHeader] = texts.TermText;
        if (ClusterText is { } cluster)
        {
            headers[ClusterHeader] = cluster;
        }

        if (texts.LeaderName is not null)
        {
            headers[LeaderHeader] = texts.LeaderName;
        }
    }

    /// <summary>The leader's name, or null if none is known.</summary>
    public string? LeaderName => Current().LeaderName;

    private LeaderHeaderCache Current()
    {
        LeaderHeaderCache texts = _texts;
        if (node.StatusOrNull is { } status && !texts.Matches(status))
        {
            texts = new LeaderHeaderCache(status);
            _texts = texts;
        }

        return texts;
    }
}
