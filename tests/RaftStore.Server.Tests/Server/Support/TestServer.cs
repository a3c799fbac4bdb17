using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Infrastructure;
using Microsoft.AspNetCore.Identity;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftStore.Server.Connections;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Support;

/// <summary>
/// A complete node in this process, with a real data directory. It uses Kestrel, because the API reads raw targets and
/// counts sockets.
/// </summary>
/// <remarks>
/// The factory's host is an embedded <see cref="RaftStoreServer"/>. The program's entry point is not used, because it
/// takes over the process's signals and exit.
/// </remarks>
internal sealed class TestServer : WebApplicationFactory<TestServer>
{
    private readonly TempDirectory _data = new();
    private readonly Dictionary<string, string> _settings;
    private readonly ILoggerFactory? _log;
    private readonly Action<IWebHostBuilder>? _configure;

    /// <summary>Logs nothing until a test adds a provider.</summary>
    private readonly LoggerFactory _loggers = new([], new LoggerFilterOptions { MinLevel = LogLevel.Error });

    private RaftStoreServer _node = null!;

    private TestServer((string Name, string Value)[] settings, ILoggerFactory? log, Action<IWebHostBuilder>? configure)
    {
        (_settings, _log, _configure) = (settings.ToDictionary(), log, configure);
        _settings.TryAdd("heartbeat-interval", "15ms");
        _settings.TryAdd("election-timeout-min", "150ms");

        // No request may time out just because the machine is busy. A test that waits for a timeout sets its own.
        _settings.TryAdd("request-timeout", "1m");
        UseKestrel();

        // With Kestrel, the factory ignores ClientOptions.AllowAutoRedirect.
        PassThroughHandler outer = new();
        Client = CreateDefaultClient(outer);
        ((HttpClientHandler)outer.InnerHandler!).AllowAutoRedirect = false;
        (Client.BaseAddress, Client.Timeout) = (BaseAddress, Eventually.Deadline);
    }

    /// <summary>Where clients are served.</summary>
    public Uri BaseAddress => _node.ClientUrls.Single();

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
    public static TestServer Start(params (string Name, string Value)[] settings) =>
        new(settings, log: null, configure: null);

    /// <summary>Starts a node whose web host the test changes.</summary>
    public static TestServer StartWith(
        Action<IWebHostBuilder> configure,
        params (string Name, string Value)[] settings
    ) => new(settings, log: null, configure);

    /// <summary>Starts a node that writes all its log lines to <paramref name="log"/>.</summary>
    public static TestServer StartLogging(ILoggerFactory? log, params (string Name, string Value)[] settings) =>
        new(settings, log, configure: null);

    /// <summary>A service of the server.</summary>
    public T Service<T>()
        where T : notnull => Services.GetRequiredService<T>();

    /// <summary>Makes the node stop in order, and does not wait for that.</summary>
    public void BeginShutdown() => _node.BeginShutdown();

    /// <summary>
    /// Waits until the leader has set the quota from its memory. That happens just after the node is ready.
    /// </summary>
    public Task HasQuotaAsync() =>
        Eventually.HoldsAsync("the quota follows the memory", async () =>
            !(await Client.GetStringAsync("/v1/cluster/settings")).Contains(
                $":{Kv.KvLimits.Default.EffectiveQuotaBytes},"
            )
        );

    /// <summary>Changes one of the cluster's settings.</summary>
    public async Task SetAsync(string setting, long value)
    {
        using StringContent change = new($$"""{"{{setting}}":{{value}}}""", Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await Client.PatchAsync("/v1/cluster/settings", change);
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Waits until the node serves linearizable reads.</summary>
    public Task BecomesReadyAsync() =>
        Eventually.HoldsAsync("the node is ready", async () => (await Client.GetAsync("/readyz")).IsSuccessStatusCode);

    /// <summary>Whether the metrics contain that line.</summary>
    public async Task<bool> HasMetricAsync(string line) =>
        (await Client.GetStringAsync("/metrics")).Split('\n').Contains(line);

    /// <summary>Changes the socket for clients after the server has set it up. Replaces any earlier change.</summary>
    public static void ChangeListenSocket(IWebHostBuilder web, Action<Socket> change) =>
        web.ConfigureServices(services =>
            services.Configure<SocketTransportOptions>(sockets =>
                sockets.CreateBoundListenSocket = endpoint =>
                {
                    Socket socket = ClientSocketOptions.Listen(endpoint);
                    change(socket);
                    return socket;
                }
            )
        );

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _loggers.Dispose();
        _data.Dispose();
    }

    protected override IHostBuilder CreateHostBuilder() => new WebHostRecorder();

    protected override void ConfigureWebHost(IWebHostBuilder builder)
    {
        builder.ConfigureServices(services =>
            services
                .Replace(
                    ServiceDescriptor.Singleton(provider => new PasswordHashing(
                        provider.GetRequiredService<ILogger<PasswordHashing>>(),
                        TimeProvider.System,
                        new PasswordHasher<string>(Options.Create(new PasswordHasherOptions { IterationCount = 1000 }))
                    ))
                )
                .Configure<HostOptions>(options => options.ShutdownTimeout = TimeSpan.FromSeconds(5))
        );

        // Some tests stop reading until they have written much. On a busy machine, that takes longer than the server
        // allows.
        ChangeListenSocket(builder, socket => ClientSocketOptions.SetStallTimeout(socket, Eventually.Deadline));
        _configure?.Invoke(builder);
    }

    protected override IHost CreateHost(IHostBuilder builder)
    {
        _node = RaftStoreServer
            .StartAsync(
                new RaftStoreServerOptions
                {
                    DataDirectory = _data.PathOf("node"),
                    Flags = _settings,
                    LoggerFactory = _log ?? _loggers,
                    ConfigureWebHost = ((WebHostRecorder)builder).Replay,
                }
            )
            .GetAwaiter()
            .GetResult();
        return new StartedHost(_node);
    }

    /// <summary>Keeps the factory's changes to the web host until the server builds it.</summary>
    private sealed class WebHostRecorder : HostBuilder, ISupportsConfigureWebHost
    {
        private Action<IWebHostBuilder>? _changes;

        public IHostBuilder ConfigureWebHost(
            Action<IWebHostBuilder> configure,
            Action<WebHostBuilderOptions> configureOptions
        )
        {
            _changes += configure;
            return this;
        }

        /// <summary>The content root is fixed by now, so the factory is told to keep it.</summary>
        public void Replay(IWebHostBuilder web) =>
            _changes?.Invoke(
                web.UseSetting("TEST_CONTENTROOT_RAFTSTORE_SERVER_TESTS", Directory.GetCurrentDirectory())
            );
    }

    private sealed class StartedHost(RaftStoreServer node) : IHost
    {
        public IServiceProvider Services => node.Services;

        public Task StartAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken = default) => node.StopAsync(cancellationToken);

        public void Dispose()
        {
            // Stopping the node has released everything.
        }
    }

    private sealed class PassThroughHandler : DelegatingHandler;
}
