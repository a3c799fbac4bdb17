using System.Collections;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon;
using RaftStore.Daemon.CommandLine;
using RaftStore.Daemon.Recovery;
using RaftStore.Server;
using RaftStore.Storage.Files;

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>
/// Starts each server in this process, with real ports and a real data directory. A new process would first spend
/// seconds in the JIT compiler.
/// </summary>
internal sealed class InProcessLauncher : ILauncher
{
    public IRunningProgram Start(IReadOnlyList<string> arguments) =>
        new InProcessRun(run => MainAsync([.. arguments], run));

    /// <summary>What the program's <c>Main</c> does, without its signals and its console.</summary>
    private static async Task<int> MainAsync(string[] arguments, InProcessRun run)
    {
        try
        {
            if (arguments is [RecoverCommand.Name, .. string[] rest])
            {
                RecoverCommand.Run(rest, run.Writer);
            }
            else if (
                SettingSources.Load(
                    arguments,
                    new Hashtable(),
                    Path.Combine(AppContext.BaseDirectory, "none.json"),
                    run.Writer
                ) is
                { } settings
            )
            {
                await ServeAsync(settings, run);
            }

            return 0;
        }
        catch (OperationCanceledException) when (run.Stopping.IsCancellationRequested)
        {
            return 0;
        }
        catch (Exception exception)
        {
            NodeFailure failure = NodeFailure.From(exception);
            await run.Writer.WriteLineAsync("raftstore: " + failure.Line.ReplaceLineEndings(" "));
            return failure.ExitCode;
        }
    }

    private static async Task ServeAsync(ServerSettings settings, InProcessRun run)
    {
        using ILoggerFactory loggers = LoggerFactory.Create(logging =>
            logging
                .AddProvider(new WriterLogger(run.Writer))
                .AddFilter(
                    (category, level) => level >= LogLevel.Information && category?.StartsWith("RaftStore") == true
                )
        );
        RaftStoreServer server;
        do
        {
            server = await RaftStoreServer.StartAsync(
                settings,
                loggers,
                FileSystems.Default,
                tuning: null,
                onFatal: null,
                run.Stopping
            );
            NodeHost host = server.Host;
            await using CancellationTokenRegistration stopping = run.Stopping.Register(() => End(host, run.IsKilled));
            await server.Completion.WaitAsync(CancellationToken.None);
        } while (server.WantsToRestart && !run.Stopping.IsCancellationRequested);
    }

    private static void End(NodeHost host, bool isKilled)
    {
        if (isKilled)
        {
            host.Fail(new OperationCanceledException("The test killed this node."));
        }
        else
        {
            host.BeginShutdown();
        }
    }

    private sealed class WriterLogger(TextWriter writer) : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) =>
            writer.WriteLine(
                $"{DateTime.UtcNow:O} {logLevel}: {formatter(state, exception)} {exception}".ReplaceLineEndings(" ")
            );

        public void Dispose() { }
    }
}
