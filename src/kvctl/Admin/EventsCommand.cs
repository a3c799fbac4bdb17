using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl events</c>: the timeline of the dashboard.</summary>
internal static class EventsCommand
{
    public static Command Create()
    {
        var command = new Command(
            "events",
            "Lists elections and outages, oldest first. That includes discarded entries and changes of the members. Each member "
                + "remembers its last 256 events until it restarts. This needs the permission metrics, but no quorum."
        );
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
            if (!view.HasReachableNode)
            {
                return SessionSurveyor.ReportUnreachable(session, view, "events");
            }

            List<ClusterEvent> events = ClusterActivity.MergeEvents(
                await SessionSurveyor.GatherAsync(
                    session,
                    view,
                    "/v1/events",
                    ApiJson.Default.ClusterEventList,
                    cancellationToken
                )
            );
            IEnumerable<string> lines = events.Select(one =>
                $"{one.Time.ToLocalTime():yyyy-MM-dd HH:mm:ss}  {TerminalEscaper.Line(one.Text!)}\n"
            );
            session.Print(new(events), ApiJson.Default.ClusterEventList, string.Concat(lines));
            return ExitCode.Ok;
        });
        return command;
    }
}
