using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary>
/// Zones and leader priorities in the output of <c>status</c> and <c>member list</c>. The zone and priority columns
/// each appear only if some member has that setting.
/// </summary>
internal static class PlacementFormatter
{
    public static string[] Headings(ClusterStatus? cluster) => Columns(cluster, "zone", "priority");

    public static string[] Cells(ClusterStatus? cluster, ClusterMember? member) =>
        Columns(cluster, member?.Zone ?? "", member is null ? "" : (member.LeaderPriority ?? 0).ToString());

    /// <summary>
    /// Prints which zone outages the cluster can survive. Prints nothing if the voters have no zones.
    /// </summary>
    public static void PrintSummary(Session session, ClusterStatus? cluster)
    {
        if (cluster?.ZoneSummary is { } summary)
        {
            session.PrintWrapped(TerminalEscaper.Line(summary));
        }
    }

    private static string[] Columns(ClusterStatus? cluster, string zone, string priority)
    {
        IReadOnlyList<ClusterMember> members = cluster?.Members ?? [];
        string[] zones = members.Any(member => member.Zone is not null) ? [zone] : [];
        return members.Any(member => member.LeaderPriority is not null) ? [.. zones, priority] : zones;
    }
}
