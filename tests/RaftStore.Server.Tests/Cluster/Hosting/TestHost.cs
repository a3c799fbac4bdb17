using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Tests.Hosting;

/// <summary>A host on this machine, without any API.</summary>
internal sealed class TestHost : IAsyncDisposable
{
    private readonly SystemEnvironment _machine;

    public TestHost(ServerSettings settings, ILoggerFactory? loggers = null, Action<Exception>? onFatal = null)
    {
        _machine = new SystemEnvironment(settings, loggers ?? NullLoggerFactory.Instance, FileSystems.Default);
        Host = new NodeHost(settings, _machine, onFatal ?? (_ => { }));
    }

    public NodeHost Host { get; }

    public Task StartAsync() => Task.Run(Host.StartAsync);

    public async ValueTask DisposeAsync()
    {
        Host.BeginShutdown();
        await Host
            .Completion.WaitAsync(Eventually.Deadline)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _machine.Dispose();
    }
}
