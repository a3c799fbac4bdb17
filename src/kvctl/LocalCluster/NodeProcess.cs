using System.Diagnostics;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>
/// A server process that outlives kvctl and its terminal. The pid file includes the start time, so that a reused pid is
/// never signalled.
/// </summary>
internal sealed record NodeProcess(int Id, bool IsPaused)
{
    /// <summary>
    /// A shell script that redirects output to the log file (passed as <c>$0</c>), and detaches from the terminal. On
    /// macOS, which has no <c>setsid</c>, the script ignores the terminal's signals but does not detach.
    /// </summary>
    private const string DetachScript =
        """trap '' HUP INT QUIT TSTP; exec $(command -v setsid) "$@" </dev/null >>"$0" 2>&1""";

    /// <summary>
    /// Returns the process that a pid file names; null if there is no file or the process has exited.
    /// </summary>
    public static NodeProcess? Find(string pidFile)
    {
        if (
            !File.Exists(pidFile)
            || File.ReadAllText(pidFile).Trim().Split(' ', 2) is not [var pid, var recordedStartTime]
        )
        {
            return null;
        }

        if (!int.TryParse(pid, out int id) || id <= 0 || Inspect(id) is not (var state, var startTime))
        {
            return null;
        }

        // The states are those of ps(1): Z is a zombie, X is dead, and T and t are stopped.
        if (state is 'Z' or 'X' || startTime != recordedStartTime)
        {
            return null;
        }

        return new NodeProcess(id, IsPaused: state is 'T' or 't');
    }

    /// <summary>
    /// Starts a command, appends its output to a log and writes its pid file. Returns false if the process exited at
    /// once.
    /// </summary>
    public static bool TryStart(string[] command, string log, string pidFile)
    {
        ProcessStartInfo start = OperatingSystem.IsWindows()
            ? new(
                ShellSyntax.WindowsCommandInterpreter,
                $"/d /s /c \"{string.Join(' ', command.Select(word => $"\"{word}\""))} <NUL >>\"{log}\" 2>&1\""
            )
            {
                UseShellExecute = true,
                WindowStyle = ProcessWindowStyle.Hidden,
            }
            : new("/bin/sh", ["-c", DetachScript, log, .. command])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            };
        using Process process = Process.Start(start)!;
        if (start.RedirectStandardOutput)
        {
            // Wait until the launch script closes its standard output. The script closes its output only once it is
            // ignoring signals from the terminal.
            process.StandardOutput.ReadToEnd();
        }

        if (Inspect(process.Id) is not (_, var startTime))
        {
            return false;
        }

        File.WriteAllText(pidFile, $"{process.Id} {startTime}\n");
        return true;
    }

    /// <summary>Sends SIGKILL. On Windows, kills both the server and its parent shell.</summary>
    public void Kill()
    {
        try
        {
            using var process = Process.GetProcessById(Id);
            process.Kill(entireProcessTree: OperatingSystem.IsWindows());
        }
        catch (ArgumentException)
        {
            // The process has just exited.
        }
    }

    /// <summary>
    /// Sends SIGTERM, and resumes the process so that it can handle the signal. Windows has no SIGTERM, so the process
    /// is killed there.
    /// </summary>
    public void Terminate()
    {
        if (OperatingSystem.IsWindows())
        {
            Kill();
            return;
        }

        Send(ProcessSignals.Terminate);
        Resume();
    }

    public void Pause() => Send(ProcessSignals.Stop);

    public void Resume()
    {
        if (IsPaused)
        {
            Send(ProcessSignals.Continue);
        }
    }

    /// <summary>
    /// Returns the state letter of a process, as in ps(1), and its start time as opaque text; null if there is no such
    /// process.
    /// </summary>
    /// <remarks>
    /// On Unix, <see cref="Process"/> cannot detect a paused or zombie process, and its StartTime changes when the
    /// clock is set.
    /// </remarks>
    private static (char State, string StartTime)? Inspect(int id)
    {
        try
        {
            if (OperatingSystem.IsWindows())
            {
                using var process = Process.GetProcessById(id);
                return ('R', $"{process.StartTime.ToFileTimeUtc()}");
            }

            if (File.Exists("/proc/self/stat"))
            {
                // The state and the start time are the first and the twentieth field after the name; see proc(5).
                string[] fields = File.ReadAllText($"/proc/{id}/stat").Split(") ")[^1].Split(' ');
                return (fields[0][0], fields[19]);
            }
        }
        catch (Exception e)
            when (e
                    is IOException
                        or ArgumentException
                        or InvalidOperationException
                        or System.ComponentModel.Win32Exception
            )
        {
            return null;
        }

        using Process ps = Process.Start(
            new ProcessStartInfo("ps", ["-o", "stat=", "-o", "lstart=", "-p", $"{id}"])
            {
                RedirectStandardOutput = true,
                Environment = { ["LC_ALL"] = "C", ["TZ"] = "UTC" },
            }
        )!;
        return
            ps.StandardOutput.ReadToEnd().Trim().Split(' ', 2, StringSplitOptions.TrimEntries) is [var state, var time]
            ? (state[0], time)
            : null;
    }

    private void Send(int signal)
    {
        if (ProcessSignals.Send(Id, signal) != 0 && Inspect(Id) is not null)
        {
            throw new ClusterException(
                $"You may not signal process {Id}: run this as the user who started the cluster."
            );
        }
    }
}
