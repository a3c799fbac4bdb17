using RaftStore.Cluster.Diagnostics;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary><c>kvctl doctor</c>: checks a cluster, and says what to do about each problem.</summary>
internal static class DoctorCommand
{
    public static Command Create()
    {
        var strict = new FlagOption("--strict", "Exit with 6 for warnings too.");
        var command = new Command(
            "doctor",
            "Finds problems in the cluster. Shows the faults that status shows, and adds advice for production about zones, "
                + "timeouts, sync time, clocks, limits, memory, TLS and backups. It says what to do about each problem, changes nothing and needs no quorum. "
                + "Exits with 6 if it finds an error, and with 4 if no node responds."
        )
        {
            strict,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
            if (!view.HasReachableNode && !session.IsJson)
            {
                return SessionSurveyor.ReportUnreachable(session, view, "doctor");
            }

            DoctorReport report = new(view);
            session.Print(session.IsJson ? report.ToJson() : report.ToText(session.Io.WrapWidth));
            if (!view.HasReachableNode)
            {
                return ExitCode.Unavailable;
            }

            return report.Findings.Any(finding => finding.IsError || strict.GetValue(session))
                ? ExitCode.CheckFailed
                : ExitCode.Ok;
        });
        return command;
    }
}
