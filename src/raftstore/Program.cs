using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon.CommandLine;
using RaftStore.Daemon.Recovery;
using RaftStore.Server.Hosting;
using RaftStore.Services.Status;

namespace RaftStore.Daemon;

/// <summary>The executable <c>raftstore</c>.</summary>
public sealed partial class Program
{
    /// <summary>How long a dying process waits for its last line to be written.</summary>
    private const int LastLineMs = 1000;

    private Program()
    {
    }

    /// <summary>Runs one node until it is told to stop.</summary>
    /// <returns>An exit code; <c>raftstore --help</c> lists them.</returns>
    public static async Task<int> Main(string[] args)
    {
        // A reload during the start must not end the process. SignalLifetime takes over later.
        using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);

        // Handle a finished socket operation on the thread that notices it: waking another one costs more. The runtime reads this when it makes the first
        // socket.
        Environment.SetEnvironmentVariable("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS", "1");
        string configurationFile = Path.Combine(AppContext.BaseDirectory, "appsettings.json");
        try
        {
            if (args is [RecoverCommand.Name, .. string[] rest])
            {
                RecoverCommand.Run(rest, Console.Out);
                return 0;
            }

            ServerSettings? settings = SettingSources.Load(args, Environment.GetEnvironmentVariables(), configurationFile, Console.Out);
            if (settings is null)
            {
                return 0;
            }

            await RunAsync(settings, configurationFile);
            return 0;
        }
        catch (SettingsException exception)
        {
            PrintLastLine(exception.Message);
            return NodeFailure.Settings;
        }
        catch (Exception exception)
        {
            NodeFailure failure = NodeFailure.From(exception);
            if (failure.ExitCode == NodeFailure.Invariant)
            {
                await Console.Error.WriteLineAsync(exception.ToString());
            }

            PrintLastLine(failure.Line);
            return failure.ExitCode;
        }
    }

    private static async Task RunAsync(ServerSettings settings, string configurationFile)
    {
        await using WebApplication app = ServerApp.Build(settings, configurationFile, new ImmediateExit(ExitNow));
        ILogger logger = app.Services.GetRequiredService<ILoggerFactory>().CreateLogger("RaftStore.Host");
        ServerLog.Starting(logger, ServerVersion.Text, settings.Name, settings.DataPath);
        string flags = settings.MetricsListen.IsEmpty ? "--listen" : "--listen or --metrics-listen";
        try
        {
            await StartAsync(app, logger);
        }
        catch (IOException exception) when (exception.InnerException is AddressInUseException)
        {
            throw new SettingsException($"{exception.Message.TrimEnd('.')}. Stop the program that uses it, or choose another address with {flags}.");
        }
        catch (SocketException exception)
        {
            throw new SettingsException(
                $"{flags} {string.Join(',', settings.Listen.Concat(settings.MetricsListen))} cannot be bound: {exception.Message.TrimEnd('.')}. Use an "
                + "address of this machine, and a port that this user may open.");
        }

        ServerLog.Listening(logger, string.Join(", ", app.Urls));
        if (settings.IsInsecure)
        {
            ServerLog.Insecure(logger);
        }

        await app.WaitForShutdownAsync();
    }

    private static async Task StartAsync(WebApplication app, ILogger logger)
    {
        try
        {
            await app.StartAsync();
        }
        catch (Exception exception)
        {
            ServerLog.StartFailed(logger, exception);
            throw;
        }
    }

    /// <summary>Ends the process at once: a node in an unknown state must not do anything more.</summary>
    private static void ExitNow(int exitCode, string lastLine)
    {
        // Printing blocks forever if nobody reads the output.
        Thread printer = new(() => PrintLastLine(lastLine)) { IsBackground = true };
        printer.Start();
        printer.Join(LastLineMs);
        Exit(exitCode);
    }

    private static void PrintLastLine(string line) => Console.Error.WriteLine("raftstore: " + line.ReplaceLineEndings(" "));

    [LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void Exit(int exitCode);
}
