using RaftStore.Kv;

namespace RaftStore.Server.Startup;

/// <summary>How full the store is on this node.</summary>
/// <param name="UsedBytes">What counts towards the quota.</param>
/// <param name="LimitBytes">The cluster's quota or the node's own, whichever is lower.</param>
/// <param name="IsReadOnly">True if the cluster refuses every put.</param>
internal readonly record struct QuotaUse(long UsedBytes, long LimitBytes, bool IsReadOnly)
{
    /// <summary>How much of the quota is used.</summary>
    public double Percent => UsedBytes * 100.0 / LimitBytes;

    /// <summary>True if it is time to warn.</summary>
    public bool IsNearlyFull => Percent >= 90;

    /// <summary>True if puts are refused, or soon will be.</summary>
    public bool HasAlarm => IsReadOnly || IsNearlyFull;

    /// <summary>Measures a state.</summary>
    /// <param name="ownBytes">The node's own quota; 0 for none.</param>
    public static QuotaUse Of(KvView view, long ownBytes) =>
        new(view.UsedBytes, Math.Min(view.Limits.QuotaBytes, ownBytes > 0 ? ownBytes : long.MaxValue), view.Limits.IsReadOnly);
}
