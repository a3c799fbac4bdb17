using RaftStore.Etcd;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// etcd's alarms. A nearly full store raises no alarm, because etcd's tools treat any alarm as a sign of an unhealthy
/// member.
/// </summary>
internal static class Alarms
{
    /// <summary>
    /// The active alarms of a node. An alarm is active if puts are rejected for lack of space, or if the node's data is
    /// corrupt.
    /// </summary>
    public static IEnumerable<AlarmType> Of(LocalNode node)
    {
        // IsFull alone does not raise the alarm, because a single oversized value can set IsFull while the store still
        // has plenty of space.
        if (
            node.Status.HasDiskAlarm
            || (
                node.View is { } view
                && (view.Limits.IsReadOnly || (view.IsFull && QuotaUsage.Of(view, ownBytes: 0).IsNearlyFull))
            )
        )
        {
            yield return AlarmType.Nospace;
        }

        if (node.Status.Divergence is not null)
        {
            yield return AlarmType.Corrupt;
        }
    }

    /// <summary>An alarm's name in <c>rpc.proto</c>, such as <c>NOSPACE</c>.</summary>
    public static string NameOf(AlarmType alarm) => alarm.ToString().ToUpperInvariant();
}
