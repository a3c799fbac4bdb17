using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Locks;

/// <summary>Runs a child process as a shell would, and kills it when its lock is lost.</summary>
internal static partial class ChildProcess
{
    private const int OrphanPollMs = 50;
    private const int BrokenPipeSignal = 13;
    private const int AlarmSignal = 14;

    private const int NoSuchProgram = 127;

    /// <summary>SIG_DFL.</summary>
    private const nint DefaultHandler = 0;

    /// <summary>SIG_IGN.</summary>
    private const nint IgnoreHandler = 1;

    /// <summary>
    /// How long the child may clean up after Ctrl-C or SIGTERM. kvctl itself ends a minute after those, and the child
    /// must be gone by then.
    /// </summary>
    private static readonly TimeSpan InterruptGracePeriod = TimeSpan.FromSeconds(25);

    // macOS numbers these signals as BSD does.
    private static int UserSignal1 => OperatingSystem.IsLinux() ? 10 : 30;

    private static int UserSignal2 => OperatingSystem.IsLinux() ? 12 : 31;

    private static int TerminalStopSignal => OperatingSystem.IsLinux() ? 20 : 18;

    /// <summary>Checks a program and its arguments, as the user typed them.</summary>
    /// <exception cref="UsageException">The program would get other arguments or variables than kvctl did.</exception>
    public static ProcessStartInfo Describe(string[] words)
    {
        if (words[0].Length == 0)
        {
            throw new UsageException("COMMAND is empty; name a program after --");
        }

        // .NET replaces invalid bytes.
        Array.ForEach(words, word => Session.Utf8Bytes("argument of COMMAND", word));
        ProcessStartInfo start = new(words[0], words[1..]);
        foreach ((string name, string? value) in start.Environment)
        {
            if ($"{name}={value}".Contains('\uFFFD'))
            {
                throw new UsageException(
                    $"the variable {name} is not valid UTF-8, so COMMAND cannot get it. Unset it, or set it within COMMAND"
                );
            }
        }

        return start;
    }

    /// <summary>Says why a program cannot be run, and returns the exit code that shells use for that.</summary>
    public static int ReportCannotRun(Session session, string file, Win32Exception failure)
    {
        session.Note($"'{file}' cannot be run: {Marshal.GetPInvokeErrorMessage(failure.NativeErrorCode)}");
        if (OperatingSystem.IsWindows())
        {
            session.Note("for a built-in command or a script, name its shell, as in cmd /c dir or pwsh -File job.ps1");
        }

        return NoSuchProgram;
    }

    /// <summary>Becomes the program, which so gets the signals and gives the exit code. Not for Windows.</summary>
    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    public static void ReplaceThisProcess(ProcessStartInfo start)
    {
        SetHandler(BrokenPipeSignal, DefaultHandler);
        _ = Execute(
            ProgramPath.Find(start.FileName),
            ToVector(start.ArgumentList.Prepend(start.FileName)),
            ToVector(start.Environment.Select(variable => $"{variable.Key}={variable.Value}"))
        );
        throw new Win32Exception(Marshal.GetLastPInvokeError());

        // The generated marshaller for string arrays overflows in checked arithmetic.
        static nint[] ToVector(IEnumerable<string> words) => [.. words.Select(Marshal.StringToCoTaskMemUTF8), 0];
    }

    /// <summary>Starts a program, and waits until it has ended.</summary>
    /// <param name="interrupted">
    /// Cancelled by Ctrl-C or SIGTERM. The child and its descendants get Ctrl-C from the terminal, and the first
    /// SIGTERM from kvctl.
    /// </param>
    /// <param name="lost">Cancelled when the lock is lost.</param>
    /// <param name="orphans">Null to find only the descendants whose parents still run.</param>
    /// <returns>The exit code; null if the program was killed because the lock was lost.</returns>
    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    /// <exception cref="AggregateException">A process could not be killed.</exception>
    public static async Task<int?> RunAsync(
        ProcessStartInfo start,
        CancellationToken interrupted,
        CancellationToken lost,
        Orphans? orphans = null
    )
    {
        List<PosixSignalRegistration> survived =
        [
            .. SurvivedSignals().Select(signal => PosixSignalRegistration.Create(signal, sent => sent.Cancel = true)),
        ];
        try
        {
            // Not disposed, because a signal's handler may still run after its registration has ended.
            CancellationTokenSource terminated = new();

            // The child already runs before Start returns. A SIGTERM that comes then is forwarded after the start.
            using var listening = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => terminated.Cancel());
            using Process process = Start(start);
            using IDisposable? reaping = orphans?.StartReaping(process.Id);
            using CancellationTokenRegistration forwarding = terminated.Token.Register(() =>
                SignalTree(process, orphans, ProcessSignals.Terminate)
            );
            using var end = CancellationTokenSource.CreateLinkedTokenSource(lost);
            using CancellationTokenRegistration grace = interrupted.Register(() =>
                end.CancelAfter(InterruptGracePeriod)
            );
            await process.WaitForExitAsync(end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // A shell ends at once on SIGTERM. Its jobs may still clean up, and need the lock for that.
            while (terminated.IsCancellationRequested && !end.IsCancellationRequested && orphans?.Reap() is [_, ..])
            {
                await Task.Delay(OrphanPollMs, CancellationToken.None);
            }

            if (end.IsCancellationRequested)
            {
                // Kill reads all of /proc for each descendant, which can take seconds. Halt the processes first, so
                // that none of them still works while the next client holds the lock. Unless kvctl adopts orphans, the
                // processes must stay alive for Kill to find their children.
                SignalTree(process, orphans, orphans is null ? ProcessSignals.Stop : ProcessSignals.Kill);
                try
                {
                    process.Kill(entireProcessTree: true);
                    await process.WaitForExitAsync(CancellationToken.None);
                }
                finally
                {
                    orphans?.Kill();
                }
            }

            return lost.IsCancellationRequested ? null : process.ExitCode;
        }
        finally
        {
            survived.ForEach(registration => registration.Dispose());
        }
    }

    /// <summary>By default these would end only kvctl, and the child would run on without the lock.</summary>
    private static PosixSignal[] SurvivedSignals()
    {
        if (OperatingSystem.IsWindows())
        {
            // This stands for Ctrl-Break.
            return [PosixSignal.SIGQUIT];
        }

        return
        [
            PosixSignal.SIGHUP,
            PosixSignal.SIGQUIT,
            (PosixSignal)UserSignal1,
            (PosixSignal)UserSignal2,
            (PosixSignal)AlarmSignal,
        ];
    }

    /// <summary>
    /// Signals a process, and on Linux its present descendants and orphans too. They are found first, because a
    /// shell that ends would orphan them. Does nothing on Windows, which has no such signals.
    /// </summary>
    private static void SignalTree(Process root, Orphans? orphans, int signal)
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        string[] directories = OperatingSystem.IsLinux() ? Directory.GetDirectories("/proc") : [];
        ILookup<string?, string> children = directories.ToLookup(ReadParentId);
        Queue<int> left = new(orphans?.Find() ?? []);

        // The id of a process that has ended may be another's by now.
        if (!root.HasExited)
        {
            left.Enqueue(root.Id);
        }

        while (left.TryDequeue(out int id))
        {
            _ = ProcessSignals.Send(id, signal);
            foreach (string child in children[$"{id}"])
            {
                left.Enqueue(int.Parse(Path.GetFileName(child)));
            }
        }
    }

    /// <returns>Null if the directory is not that of a process, or if the process has ended.</returns>
    public static string? ReadParentId(string directory)
    {
        try
        {
            // The file begins with: PID (NAME) STATE PARENT.
            return File.ReadAllText($"{directory}/stat").Split(')')[^1].Split(' ').ElementAtOrDefault(2);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    private static Process Start(ProcessStartInfo start)
    {
        start.FileName = ProgramPath.Find(start.FileName);
        if (!OperatingSystem.IsWindows())
        {
            // .NET ignores SIGPIPE, and a child would inherit that, so that its pipelines never end. A handler that
            // does nothing is not inherited, and libc's getpid serves as such a handler.
            SetHandler(BrokenPipeSignal, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));

            // Ctrl-Z would stop the renewals, but not every process of the child. So kvctl ignores SIGTSTP, and the
            // child inherits that.
            SetHandler(TerminalStopSignal, IgnoreHandler);
        }

        return Process.Start(start)!;
    }

    [LibraryImport("libc", EntryPoint = "execve", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Execute(string path, nint[] arguments, nint[] variables);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
