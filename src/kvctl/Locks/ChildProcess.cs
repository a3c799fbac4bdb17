using System.ComponentModel;
using System.Diagnostics;

namespace RaftStore.Kvctl.Locks;

/// <summary>Runs a child process as a shell would, and gives it time to clean up before it is killed.</summary>
internal static partial class ChildProcess
{
    /// <summary>The errno for a file that does not exist.</summary>
    private const int NoEntry = 2;

    /// <summary>The errno for a directory.</summary>
    private const int IsDirectory = 21;

    private const int ExecuteAccess = 1;
    private const int BrokenPipeSignal = 13;

    /// <summary>SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2 and SIGALRM. By default they would end only kvctl, and the child would run on without the lock.</summary>
    private static readonly PosixSignal[] SurvivedSignals = [PosixSignal.SIGHUP, PosixSignal.SIGQUIT, (PosixSignal)10, (PosixSignal)12, (PosixSignal)14];

    /// <summary>How long to wait after Ctrl-C before sending SIGTERM to the child. The terminal sends Ctrl-C to the child too.</summary>
    private static readonly TimeSpan InterruptGracePeriod = TimeSpan.FromSeconds(20);

    /// <summary>The time between SIGTERM and SIGKILL, while the lock is held.</summary>
    private static readonly TimeSpan TerminateGracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>How often to record the child's descendant processes. One that clears its environment, as sudo does, cannot be found once its parent
    /// has exited.</summary>
    private static readonly TimeSpan ScanPeriod = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(50);

    /// <summary>Starts a program, and waits until it and its descendants have ended, as flock(1) does. Only daemons may outlive it.</summary>
    /// <param name="note">Tells the user what the wait is for.</param>
    /// <param name="lossGracePeriod">The time between the loss of the lock and SIGKILL.</param>
    /// <param name="interrupted">Cancelled by Ctrl-C or SIGTERM.</param>
    /// <param name="lost">Cancelled when the lock is lost.</param>
    /// <returns>The exit code; null if the process was terminated because the lock was lost.</returns>
    /// <inheritdoc cref="Start" path="/exception"/>
    public static async Task<int?> RunAsync(
        ProcessStartInfo start, Action<string> note, TimeSpan lossGracePeriod, CancellationToken interrupted, CancellationToken lost)
    {
        List<PosixSignalRegistration> survived = [.. SurvivedSignals.Select(signal => PosixSignalRegistration.Create(signal, sent => sent.Cancel = true))];
        try
        {
            string marker = ProcessTree.Mark(start);
            using Process process = Start(start);
            ProcessTree tree = new(process, marker);
            survived.Add(PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => tree.Terminate()));
            using var end = CancellationTokenSource.CreateLinkedTokenSource(interrupted, lost);
            Task ending = process.WaitForExitAsync(end.Token);
            while (await Task.WhenAny(ending, Task.Delay(ScanPeriod, CancellationToken.None)) != ending)
            {
                tree.RecordChildren();
            }

            for (int scans = 0; !end.IsCancellationRequested && tree.IsRunning; scans++)
            {
                if (scans == 1)
                {
                    note("the command has ended, but its background jobs keep the lock. Start a daemon with setsid");
                }

                await Task.Delay(ScanPeriod, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return end.IsCancellationRequested ? await StopAsync(process, tree, lossGracePeriod, lost) : process.ExitCode;
        }
        finally
        {
            survived.ForEach(registration => registration.Dispose());
        }
    }

    private static async Task<int?> StopAsync(Process process, ProcessTree tree, TimeSpan lossGracePeriod, CancellationToken lost)
    {
        if (await WaitForExitAsync(tree, InterruptGracePeriod, lost))
        {
            return process.ExitCode;
        }

        tree.Terminate();
        if (!await WaitForExitAsync(tree, TerminateGracePeriod, lost) && !await WaitForExitAsync(tree, lossGracePeriod, CancellationToken.None))
        {
            tree.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
        }

        return lost.IsCancellationRequested ? null : process.ExitCode;
    }

    /// <summary>Starts a program from the PATH. .NET would look beside kvctl and in the current directory first, where anybody may have put a file.</summary>
    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    private static Process Start(ProcessStartInfo start)
    {
        string? file = start.FileName;
        if (!file.Contains('/'))
        {
            string[] directories = (Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin").Split(':');
            file = directories.Select(directory => Path.Combine(directory, start.FileName)).FirstOrDefault(IsExecutable);
        }

        if (file is null || Access(file, ExecuteAccess) != 0)
        {
            throw new Win32Exception(file is null ? NoEntry : Marshal.GetLastPInvokeError());
        }

        if (Directory.Exists(file))
        {
            throw new Win32Exception(IsDirectory);
        }

        // .NET ignores SIGPIPE, and a child would inherit that, so that its pipelines never end. A handler that does nothing is not inherited.
        SetHandler(BrokenPipeSignal, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));

        // Path.GetFullPath would remove ".." without following symbolic links.
        start.FileName = Path.IsPathRooted(file) ? file : Path.Combine(CurrentDirectory(), file);
        return Process.Start(start)!;
    }

    private static string CurrentDirectory()
    {
        try
        {
            return Environment.CurrentDirectory;
        }
        catch (FileNotFoundException)
        {
            throw new Win32Exception(NoEntry);
        }
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);

    private static bool IsExecutable(string path) => Access(path, ExecuteAccess) == 0 && !Directory.Exists(path);

    private static async Task<bool> WaitForExitAsync(ProcessTree tree, TimeSpan timeout, CancellationToken end)
    {
        for (var waited = Stopwatch.StartNew(); tree.IsRunning; await Task.Delay(PollPeriod, CancellationToken.None))
        {
            if (end.IsCancellationRequested || waited.Elapsed >= timeout)
            {
                return false;
            }
        }

        return true;
    }
}
