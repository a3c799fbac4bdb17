using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary><c>kvctl doctor</c>: checks a cluster, and says what to do about each problem.</summary>
internal static class DoctorCommand
{
    public static Command Create()
    {
        var strict = new FlagOption("--strict", "Exit with 6 for warnings too.");
        var command = new Command("doctor", "Finds problems in the cluster. Shows the health checks that fail on any member, and checks zones, agreement, "
            + "versions, sync time, clocks, limits, memory, certificates and backups. It says what to do about each problem, changes nothing and "
            + "needs no quorum. Exits with 6 if it finds an error, and with 4 if no node responds.")
        {
            strict,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            using NodeDiagnosticsClient reader = new(session);
            ClusterDiagnostics cluster = await ClusterDiagnostics.GatherAsync(session, reader, cancellationToken);
            DoctorReport diagnosis = new(cluster);
            if (!cluster.View.HasReachableNode && !session.IsJson)
            {
                session.Note("doctor: " + cluster.View.DescribeUnreachable(session));
                return ExitCode.Unavailable;
            }

            session.Print(session.IsJson ? diagnosis.ToJson() : diagnosis.ToText(session.Io.WrapWidth));
            return !cluster.View.HasReachableNode ? ExitCode.Unavailable
                : diagnosis.Verdict >= (strict.GetValue(session) ? Severity.Warning : Severity.Error) ? ExitCode.CheckFailed : ExitCode.Ok;
        });
        return command;
    }
}
