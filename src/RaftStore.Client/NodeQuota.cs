namespace RaftStore.Client;

/// <summary>How full the store is on a node.</summary>
public sealed record NodeQuota
{
    /// <summary>What counts towards the quota; null without the right <c>metrics</c>.</summary>
    public long? UsedBytes { get; init; }

    /// <summary>The cluster's quota or the node's own, whichever is lower.</summary>
    public long LimitBytes { get; init; }

    /// <summary>True if puts are refused, or soon will be.</summary>
    public bool Alarm { get; init; }

    /// <summary>True if the cluster refuses every put.</summary>
    public bool ReadOnly { get; init; }
}
