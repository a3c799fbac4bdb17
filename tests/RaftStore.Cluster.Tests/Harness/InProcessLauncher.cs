using System.Collections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon;
using RaftStore.Daemon.CommandLine;
using RaftStore.Daemon.Recovery;
using RaftStore.Server;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Tests.Harness;

/// <summary>Starts each server in this process, with real ports and a real data directory. A new process would first spend seconds in the JIT
/// compiler.</summary>
internal sealed class InProcessLauncher : ILauncher
{
    public IRunningServer Start(IReadOnlyList<string> arguments) => new Run([.. arguments]);

    /// <summary>What the program's <c>Main</c> does, without its signals and its console.</summary>
    private sealed class Run : IRunningServer
    {
        private const int KilledExitCode = 128 + Signals.Kill;

        private readonly TestOutput _output = new();
        private readonly CancellationTokenSource _stop = new();
        private readonly Task<int> _exit;
        private volatile bool _isKilled;

        public Run(string[] arguments) => _exit = Task.Run(() => MainAsync(arguments));

        public string Output => _output.ToString();

        public bool HasExited => _exit.IsCompleted;

        public void Terminate() => _stop.Cancel();

        public void Kill()
        {
            if (!HasExited)
            {
                _isKilled = true;
                _stop.Cancel();
                Eventually.True(() => HasExited, $"the killed server ends\n{Output}");
            }
        }

        public async Task<int> ExitCodeAsync(TimeSpan? deadline = null)
        {
            await Eventually.HoldsAsync("the server ends", () => Task.FromResult(HasExited), () => Output, deadline);
            return await _exit.WaitAsync(CancellationToken.None);
        }

        public void Dispose()
        {
            Kill();
            _stop.Dispose();
            _output.Dispose();
        }

        private async Task<int> MainAsync(string[] arguments)
        {
            try
            {
                if (arguments is [RecoverCommand.Name, .. string[] rest])
                {
                    RecoverCommand.Run(rest, _output);
                }
                else if (SettingSources.Load(arguments, new Hashtable(), Path.Combine(AppContext.BaseDirectory, "none.json"), _output) is { } settings)
                {
                    await ServeAsync(settings);
                }

                return 0;
            }
            catch (OperationCanceledException) when (_stop.IsCancellationRequested)
            {
                return _isKilled ? KilledExitCode : 0;
            }
            catch (Exception exception)
            {
                NodeFailure failure = NodeFailure.From(exception);
                await _output.WriteLineAsync("raftstore: " + failure.Line.ReplaceLineEndings(" "));
                return failure.ExitCode;
            }
        }

        private async Task ServeAsync(ServerSettings settings)
        {
            using ILoggerFactory loggers = LoggerFactory.Create(logging => logging.AddProvider(_output).AddFilter(
                (category, level) => level >= LogLevel.Information && category?.StartsWith("RaftStore", StringComparison.Ordinal) == true));
            RaftStoreServer server;
            do
            {
                server = await RaftStoreServer.StartAsync(settings, loggers, FileSystems.Default, tuning: null, onFatal: null, _stop.Token);
                NodeHost host = server.Services.GetRequiredService<NodeHost>();
                await using CancellationTokenRegistration stopping = _stop.Token.Register(() => End(host));
                await server.Completion.WaitAsync(CancellationToken.None);
            }
            while (server.WantsToRejoin && !_stop.IsCancellationRequested);
        }

        private void End(NodeHost host)
        {
            if (_isKilled)
            {
                host.Fail(new OperationCanceledException("The test killed this node."));
            }
            else
            {
                host.BeginShutdown();
            }
        }
    }
}
