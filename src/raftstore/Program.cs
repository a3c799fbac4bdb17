using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using System.Text;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Daemon.CommandLine;
using RaftStore.Daemon.Recovery;
using RaftStore.Node.Supervision;
using RaftStore.Server;
using RaftStore.Server.Connections;
using RaftStore.Services.Health;
using RaftStore.Storage.Files;

namespace RaftStore.Daemon;

/// <summary>
/// The <c>raftstore</c> program. The program runs one <see cref="RaftStoreServer"/> and handles the process-level
/// concerns: flags, signals, tuning and exit codes.
/// </summary>
/// <remarks>
/// The process ends in one of two ways. Normally the server shuts down or fails to start, and <see cref="Main"/>
/// returns. After a fatal error, a lack of memory or a second signal, <see cref="ExitNow"/> ends it without any
/// cleanup. In both cases, the last line of output explains a failure.
/// </remarks>
internal static partial class Program
{
    /// <summary>How long a dying process waits for its last line to be written.</summary>
    private const int LastLineMs = 1000;

    /// <summary>How often a node that cannot start, or is not ready, looks again.</summary>
    private const int RetryMs = 250;

    /// <summary>The exit code that a shell reports for a process ended by SIGTERM.</summary>
    private const int SecondSignalExitCode = 128 + 15;

    private static bool _logsJson;

    /// <summary>Set while <see cref="ExitIfOutOfMemory"/> handles an exception, so that it does not recurse.</summary>
    private static bool _isOutOfMemory;

    /// <summary>The running server's supervisor, to which uncaught exceptions are reported; null until then.</summary>
    private static volatile Supervisor? _supervisor;

    private static string? NotifySocket => Environment.GetEnvironmentVariable("NOTIFY_SOCKET");

    /// <returns>An exit code; <c>raftstore --help</c> lists them.</returns>
    private static async Task<int> Main(string[] args)
    {
        // The runtime's own report of an unhandled exception needs memory, and a process that had none left has hung in
        // it. So report it ourselves. The first handler is called without any allocation, but not for every thread; the
        // second covers the rest.
        ExceptionHandling.SetUnhandledExceptionHandler(ContainUnhandled);
        AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
            ExitNow((Exception)unhandled.ExceptionObject, isUnhandled: true);
        AppDomain.CurrentDomain.FirstChanceException += ExitIfOutOfMemory;

        // A SIGHUP (reload) during startup must not end the process.
        using var ignoreHangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);

        // Complete socket operations inline, because waking another thread costs more. The runtime reads this variable
        // when it creates the first socket.
        Environment.SetEnvironmentVariable("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS", "1");

        string configurationFile = Path.Combine(AppContext.BaseDirectory, "appsettings.json");
        try
        {
            if (args is [RecoverCommand.Name, .. string[] rest])
            {
                RecoverCommand.Run(rest, Console.Out);
            }
            else if (
                SettingSources.Load(args, Environment.GetEnvironmentVariables(), configurationFile, Console.Out) is
                { } settings
            )
            {
                _logsJson = settings.LogsJson;
                if (settings.Tls is not null)
                {
                    OpenSslDefaults.Apply();
                }

                using ILoggerFactory loggers = ConsoleLog.Create(configurationFile, _logsJson);
                if (EtcdSettings.VariablesIn(Environment.GetEnvironmentVariable) is [_, ..] ignored)
                {
                    ConsoleLog.EtcdVariablesIgnored(loggers.CreateLogger("RaftStore.Host"), ignored);
                }

                using IDisposable? tracing = OtlpTracing.Start(settings, Environment.GetEnvironmentVariable, loggers);
                await RunAsync(settings, loggers);
            }

            return 0;
        }
        catch (Exception exception)
        {
            NodeFailure failure = NodeFailure.From(exception);
            if (failure.ExitCode == NodeFailure.Invariant)
            {
                PrintStackTrace(exception);
            }

            PrintLastLine(failure.Line);
            return failure.ExitCode;
        }
    }

    /// <summary>
    /// Runs the server until SIGTERM or SIGINT stops it. A second SIGTERM or SIGINT ends the process at once. SIGHUP
    /// reloads the certificates.
    /// </summary>
    private static async Task RunAsync(ServerSettings settings, ILoggerFactory loggers)
    {
        ILogger log = loggers.CreateLogger("RaftStore.Host");

        // Not disposed, because a signal's handler may still run after its registration has ended.
        CancellationTokenSource stop = new();
        int signals = 0;
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnStopSignal);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnStopSignal);
        try
        {
            await WaitForStartConditionsAsync(settings, log, stop.Token);
            ProcessTuning tuning = new();

            // A server that stops in order to rejoin its cluster is started again in this process.
            bool shouldStart = true;
            while (shouldStart && !stop.IsCancellationRequested)
            {
                RaftStoreServer server = await RaftStoreServer.StartAsync(
                    settings,
                    loggers,
                    FileSystems.Default,
                    tuning,
                    exception => ExitNow(exception),
                    stop.Token
                );
                _supervisor = server.Supervisor;
                using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, _ =>
                {
                    ConsoleLog.Reloading(log);
                    server.ReloadCertificates();
                });
                server.Stopping.Register(() =>
                    Notify(server.WantsToRestart ? "STATUS=Starting again" : "STOPPING=1", log)
                );
                server.Supervisor.Start(Job.ReadyNotification, () => NotifyWhenReadyAsync(server, log));
                await using CancellationTokenRegistration stopping = stop.Token.Register(server.BeginShutdown);
                await server.Completion;
                shouldStart = server.WantsToRestart;
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // A signal cancelled the startup.
        }

        void OnStopSignal(PosixSignalContext context)
        {
            context.Cancel = true;
            if (Interlocked.Increment(ref signals) > 1)
            {
                ExitNow(exception: null);
            }

            ConsoleLog.Signalled(log, context.Signal);
            stop.Cancel();
        }
    }

    private static async Task WaitForStartConditionsAsync(ServerSettings settings, ILogger log, CancellationToken stop)
    {
        string? reported = null;
        while (StartConditions.FindMissing(settings) is { } missing)
        {
            if (missing != reported)
            {
                reported = missing;
                ConsoleLog.Waiting(log, missing);
                Notify($"STATUS=Waiting for {missing}", log);
            }

            await Task.Delay(RetryMs, stop);
        }
    }

    /// <summary>
    /// Tells systemd when the node is ready, and until then why it is not. So <c>systemctl restart</c> returns only
    /// once the node has rejoined, and a rolling restart stops at the first node that cannot.
    /// </summary>
    private static async Task NotifyWhenReadyAsync(RaftStoreServer server, ILogger log)
    {
        HealthService health = server.Services.GetRequiredService<HealthService>();
        HealthProblem? reported = null;
        while (NotifySocket is not null && !server.Stopping.IsCancellationRequested)
        {
            HealthProblem? problem = await health.ProbeReadinessAsync(showsDetails: true);
            if (problem is null)
            {
                Notify("READY=1", log);
                Notify("STATUS=", log);
                return;
            }

            if (problem != reported)
            {
                reported = problem;
                Notify($"STATUS={problem.Check}: {problem.Message.ReplaceLineEndings(" ")} {problem.Remedy}", log);
            }

            await Task.Delay(RetryMs);
        }
    }

    /// <summary>
    /// Notifies systemd as described in sd_notify(3). Microsoft's systemd package is not used, because it works only if
    /// the parent process is named systemd.
    /// </summary>
    private static void Notify(string state, ILogger log)
    {
        if (NotifySocket is not { Length: > 0 } path)
        {
            return;
        }

        try
        {
            using Socket socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified)
            {
                Blocking = false,
            };

            // A leading @ names a socket in Linux's abstract namespace.
            socket.SendTo(
                Encoding.UTF8.GetBytes(state),
                new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path)
            );
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            ConsoleLog.NotifyFailed(log, path, e.Message);
        }
    }

    /// <summary>
    /// Ends the process as soon as memory runs out, before any handler sees the exception. Kestrel, gRPC and every task
    /// catch all exceptions, and a node that goes on without one of their loops looks alive but does not respond.
    /// </summary>
    private static void ExitIfOutOfMemory(object? sender, FirstChanceExceptionEventArgs thrown)
    {
        // Exiting may run out of memory too, which calls this method again.
        if (thrown.Exception is OutOfMemoryException && !Interlocked.Exchange(ref _isOutOfMemory, true))
        {
            if (!IsStartingThread())
            {
                ExitNow(thrown.Exception, isUnhandled: true);
            }

            Volatile.Write(ref _isOutOfMemory, false);
        }
    }

    /// <summary>
    /// The runtime also throws <see cref="OutOfMemoryException"/> at a limit on threads. The thread pool and the peer
    /// listener survive that.
    /// </summary>
    private static bool IsStartingThread()
    {
        try
        {
            return Environment.StackTrace.Contains("Thread.StartCore(");
        }
        catch (OutOfMemoryException)
        {
            return false;
        }
    }

    /// <summary>
    /// Handles an exception that nothing has caught. Our own callbacks are supervised, so it comes from a library's. On
    /// a thread pool thread it is only reported, because the pool continues with its next work item. Any other thread
    /// would be gone for good, so the process ends.
    /// </summary>
    /// <returns>True if the process continues.</returns>
    private static bool ContainUnhandled(Exception exception)
    {
        if (
            _supervisor is { } supervisor
            && exception is not OutOfMemoryException
            && Thread.CurrentThread.IsThreadPoolThread
        )
        {
            supervisor.Report(Job.Callback, exception);
            return true;
        }

        ExitNow(exception, isUnhandled: true);
        return false;
    }

    /// <summary>
    /// Ends the process without any cleanup: a node in an unknown state must not do anything more. The process ends
    /// even if there is no memory left to say why.
    /// </summary>
    /// <param name="exception">The fatal error; null for a second signal.</param>
    /// <param name="isUnhandled">True if nothing has caught the error, so it counts as a bug whatever its type.</param>
    private static void ExitNow(Exception? exception, bool isUnhandled = false)
    {
        int exitCode = NodeFailure.Invariant;
        try
        {
            NodeFailure failure = exception is null
                ? new NodeFailure(
                    SecondSignalExitCode,
                    "A second signal ended the node at once. No acknowledged write is lost."
                )
                : NodeFailure.From(exception);
            if (!isUnhandled)
            {
                exitCode = failure.ExitCode;
            }

            // Printing blocks forever if nobody reads the output.
#pragma warning disable RS0030 // The process ends whatever becomes of this thread.
            Thread printer = new(() => Print(failure.Line)) { IsBackground = true };
#pragma warning restore RS0030
            printer.Start();
            printer.Join(LastLineMs);
        }
        finally
        {
            if (OperatingSystem.IsWindows())
            {
                Environment.Exit(exitCode);
            }

            Exit(exitCode);
        }

        void Print(string line)
        {
            // The logger cannot be relied on for this: its queue is lost when the process ends.
            if (exitCode == NodeFailure.Invariant && exception is not (null or OutOfMemoryException))
            {
                PrintStackTrace(exception);
            }

            PrintLastLine(line);
        }
    }

    private static void PrintStackTrace(Exception exception) =>
        Console.Error.WriteLine(_logsJson ? ConsoleLog.FatalAsJson(exception.ToString()) : exception.ToString());

    private static void PrintLastLine(string line) =>
        Console.Error.WriteLine(
            _logsJson ? ConsoleLog.FatalAsJson(line) : "raftstore: " + line.ReplaceLineEndings(" ")
        );

    [LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void Exit(int exitCode);
}
