using RaftStore.Kv.Reads;

namespace RaftStore.Cluster.Hosting;

/// <summary>How full the store is on this node.</summary>
/// <param name="UsedBytes">The bytes that count towards the quota, excluding bytes that can be reclaimed.</param>
/// <param name="LimitBytes">The cluster's quota or the node's quota, whichever has fewer bytes left.</param>
/// <param name="IsReadOnly">True if the cluster refuses every put.</param>
internal readonly record struct QuotaUsage(long UsedBytes, long LimitBytes, bool IsReadOnly)
{
    public double Percent => UsedBytes * 100.0 / LimitBytes;

    /// <summary>True if at least 90 % of the quota is used.</summary>
    public bool IsNearlyFull => Percent >= 90;

    /// <summary>True if the store is read-only or nearly full.</summary>
    public bool HasAlarm => IsReadOnly || IsNearlyFull;

    /// <summary>Computes the quota usage for the given view of the store.</summary>
    /// <param name="ownBytes">The node's own quota; 0 for none.</param>
    public static QuotaUsage Of(KvView view, long ownBytes)
    {
        QuotaUsage cluster = new(view.LiveBytes, view.Limits.EffectiveQuotaBytes, view.Limits.IsReadOnly);

        // As in etcd, history counts towards the node's quota.
        return ownBytes > 0 && ownBytes - view.UsedBytes < cluster.LimitBytes - cluster.UsedBytes
            ? new(view.UsedBytes, ownBytes, cluster.IsReadOnly)
            : cluster;
    }
}
