using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace RaftStore.Server.Tests.Support;

/// <summary>A complete node in this process: an embedded server, with real sockets and a real data directory.</summary>
internal sealed class TestServer : IAsyncDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private readonly RaftStoreServer _server;
    private readonly DirectoryInfo _data;

    /// <summary>Logs nothing until a test adds a provider.</summary>
    private readonly LoggerFactory _loggers = new([], new LoggerFilterOptions { MinLevel = LogLevel.Error });

    private TestServer(Dictionary<string, string> settings, ILoggerFactory? log)
    {
        _data = Directory.CreateTempSubdirectory("raftstore-test-");
        settings.TryAdd("heartbeat-interval", "15ms");
        settings.TryAdd("election-timeout-min", "150ms");
        RaftStoreServerOptions options = new() { DataDirectory = Path.Combine(_data.FullName, "node"), Flags = settings, LoggerFactory = log ?? _loggers };
        _server = RaftStoreServer.StartAsync(options).GetAwaiter().GetResult();
        BaseAddress = _server.ClientUrls.Single();
        Client = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false }) { BaseAddress = BaseAddress, Timeout = Deadline };
    }

    /// <summary>Where clients are served.</summary>
    public Uri BaseAddress { get; }

    /// <summary>Follows no redirect.</summary>
    public HttpClient Client { get; }

    /// <summary>Starts a node and waits until it serves.</summary>
    public static async Task<TestServer> StartReadyAsync(params (string Name, string Value)[] settings)
    {
        TestServer server = Start(settings);
        await server.BecomesReadyAsync();
        return server;
    }

    /// <summary>Starts a node.</summary>
    public static TestServer Start(params (string Name, string Value)[] settings) => StartLogging(log: null, settings);

    /// <summary>Starts a node that writes all its log lines to <paramref name="log"/>.</summary>
    public static TestServer StartLogging(ILoggerFactory? log, params (string Name, string Value)[] settings)
        => new(settings.ToDictionary(setting => setting.Name, setting => setting.Value), log);

    /// <summary>A service of the server.</summary>
    public T Service<T>()
        where T : notnull => _server.Services.GetRequiredService<T>();

    /// <summary>Waits until the leader has set the quota from its memory. That happens just after the node is ready.</summary>
    public Task HasQuotaAsync() => UntilAsync(
        async () => !(await Client.GetStringAsync("/v1/cluster/settings")).Contains($":{Kv.KvLimits.Default.QuotaBytes},", StringComparison.Ordinal),
        "the quota follows the memory");

    /// <summary>Waits until the node serves linearizable reads.</summary>
    public Task BecomesReadyAsync() => UntilAsync(async () => (await Client.GetAsync("/readyz")).IsSuccessStatusCode, "the node is ready");

    /// <summary>Whether the metrics contain that line.</summary>
    public async Task<bool> HasMetricAsync(string line) => (await Client.GetStringAsync("/metrics")).Split('\n').Contains(line);

    /// <summary>Waits until something holds.</summary>
    public static async Task UntilAsync(Func<Task<bool>> condition, string expectation)
    {
        using CancellationTokenSource deadline = new(Deadline);
        using PeriodicTimer look = new(TimeSpan.FromMilliseconds(10));
        while (!await condition())
        {
            Assert.False(deadline.IsCancellationRequested, $"Not within {Deadline.TotalSeconds} s: {expectation}");
            await look.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await _server.StopAsync();
        _loggers.Dispose();
        _data.Delete(recursive: true);
    }
}
