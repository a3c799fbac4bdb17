using System.ComponentModel;
using System.Diagnostics;

namespace RaftStore.Kvctl.Locks;

/// <summary>Runs a child process as a shell would, and kills it when its lock is lost.</summary>
internal static partial class ChildProcess
{
    /// <summary>The errno for a file that does not exist.</summary>
    private const int NoEntry = 2;

    /// <summary>The errno for a directory.</summary>
    private const int IsDirectory = 21;

    /// <summary>X_OK, for access(2).</summary>
    private const int ExecuteAccess = 1;

    private const int BrokenPipeSignal = 13;
    private const int TerminateSignal = 15;
    private const int StopSignal = 19;

    /// <summary>SIG_IGN.</summary>
    private const nint IgnoreHandler = 1;

    /// <summary>
    /// SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2 and SIGALRM. By default they would end only kvctl, and the child would run on
    /// without the lock.
    /// </summary>
    private static readonly PosixSignal[] SurvivedSignals =
    [
        PosixSignal.SIGHUP,
        PosixSignal.SIGQUIT,
        (PosixSignal)10,
        (PosixSignal)12,
        (PosixSignal)14,
    ];

    /// <summary>
    /// How long the child may clean up after Ctrl-C or SIGTERM. kvctl itself ends a minute after those, and the child
    /// must be gone by then.
    /// </summary>
    private static readonly TimeSpan InterruptGracePeriod = TimeSpan.FromSeconds(25);

    /// <summary>Starts a program, and waits until it has ended.</summary>
    /// <param name="interrupted">
    /// Cancelled by Ctrl-C or SIGTERM. The child and its descendants get Ctrl-C from the terminal, and the first
    /// SIGTERM from kvctl.
    /// </param>
    /// <param name="lost">Cancelled when the lock is lost.</param>
    /// <returns>The exit code; null if the program was killed because the lock was lost.</returns>
    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    /// <exception cref="AggregateException">A process could not be killed.</exception>
    public static async Task<int?> RunAsync(
        ProcessStartInfo start,
        CancellationToken interrupted,
        CancellationToken lost
    )
    {
        List<PosixSignalRegistration> survived =
        [
            .. SurvivedSignals.Select(signal => PosixSignalRegistration.Create(signal, sent => sent.Cancel = true)),
        ];
        try
        {
            // The child already runs before Start returns. A SIGTERM that comes then is forwarded after the start.
            using CancellationTokenSource terminated = new();
            using var listening = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => terminated.Cancel());
            using Process process = Start(start);
            int id = process.Id;
            using CancellationTokenRegistration forwarding = terminated.Token.Register(() =>
                SignalTree(id, TerminateSignal)
            );
            using var end = CancellationTokenSource.CreateLinkedTokenSource(lost);
            using CancellationTokenRegistration grace = interrupted.Register(() =>
                end.CancelAfter(InterruptGracePeriod)
            );
            await process.WaitForExitAsync(end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!process.HasExited)
            {
                // Kill reads all of /proc for each descendant, which can take seconds. Stop the processes first, so
                // that none of them still works while the next client holds the lock.
                SignalTree(id, StopSignal);
                process.Kill(entireProcessTree: true);
                await process.WaitForExitAsync(CancellationToken.None);
            }

            return lost.IsCancellationRequested ? null : process.ExitCode;
        }
        finally
        {
            survived.ForEach(registration => registration.Dispose());
        }
    }

    /// <summary>
    /// Signals a process, and on Linux its present descendants too. They are found first, because a shell that ends
    /// would orphan them.
    /// </summary>
    private static void SignalTree(int root, int signal)
    {
        string[] directories = OperatingSystem.IsLinux() ? Directory.GetDirectories("/proc") : [];
        ILookup<string?, string> children = directories.ToLookup(ReadParentId);
        Queue<int> left = new([root]);
        while (left.TryDequeue(out int id))
        {
            Signal(id, signal);
            foreach (string child in children[$"{id}"])
            {
                left.Enqueue(int.Parse(Path.GetFileName(child)));
            }
        }
    }

    /// <returns>Null if the directory is not that of a process, or if the process has ended.</returns>
    private static string? ReadParentId(string directory)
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

    /// <summary>
    /// Starts a program from the PATH. .NET would look beside kvctl and in the current directory first, where anybody
    /// may have put a file.
    /// </summary>
    /// <exception cref="Win32Exception">The program cannot be run.</exception>
    private static Process Start(ProcessStartInfo start)
    {
        string? file = start.FileName;
        if (!file.Contains('/'))
        {
            string[] directories = (Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin").Split(':');
            file = directories
                .Select(directory => Path.Combine(directory, start.FileName))
                .FirstOrDefault(IsExecutable);
        }

        if (file is null || Access(file, ExecuteAccess) != 0)
        {
            throw new Win32Exception(file is null ? NoEntry : Marshal.GetLastPInvokeError());
        }

        if (Directory.Exists(file))
        {
            throw new Win32Exception(IsDirectory);
        }

        // .NET ignores SIGPIPE, and a child would inherit that, so that its pipelines never end. A handler that does
        // nothing is not inherited, and libc's getpid serves as such a handler.
        SetHandler(BrokenPipeSignal, NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid"));

        // Ctrl-Z would stop the renewals, but not every process of the child. So kvctl ignores SIGTSTP, and the child
        // inherits that.
        int terminalStopSignal = OperatingSystem.IsLinux() ? 20 : 18;
        SetHandler(terminalStopSignal, IgnoreHandler);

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

    /// <summary>Its result is ignored, because the process may have just ended.</summary>
    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial void Signal(int processId, int signal);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);

    private static bool IsExecutable(string path) => Access(path, ExecuteAccess) == 0 && !Directory.Exists(path);
}
