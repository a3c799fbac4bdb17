using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Connections;
using RaftStore.Services.Accounts;
using RaftStore.Services.Audit;
using RaftStore.Services.Backup;
using RaftStore.Services.Health;
using RaftStore.Services.History;
using RaftStore.Services.Inspection;
using RaftStore.Services.Issuers;
using RaftStore.Services.Leases;
using RaftStore.Services.Limits;
using RaftStore.Services.Locks;
using RaftStore.Services.Members;
using RaftStore.Services.Memory;
using RaftStore.Services.Overload;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Hosting;

/// <summary>Builds the web application: Kestrel with its limits, the services and the APIs.</summary>
internal static class ServerApp
{
    /// <summary>
    /// The maximum length of the request line. Any key up to 10 KiB fits; longer keys may have to be sent in a
    /// transaction.
    /// </summary>
    private const int MaxRequestLineBytes = 32 << 10;

    private const int MaxRequestHeaderBytes = 32 << 10;
    private const int MaxRequestHeaders = 100;

    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// If a body or a response is transferred more slowly than this, the server aborts it after a grace period.
    /// </summary>
    private static readonly MinDataRate SlowestRate = new(bytesPerSecond: 1024, gracePeriod: TimeSpan.FromSeconds(5));

    private static readonly Encoding ContentLengthEncoding = new ContentLengthHeaderEncoding();
    private static readonly Encoding AuthorityEncoding = new AuthorityHeaderEncoding();

    /// <summary>Builds the app without starting it or writing to disk.</summary>
    public static WebApplication Build(
        ServerSettings settings,
        LocalNode host,
        SystemEnvironment machine,
        ILoggerFactory loggers,
        Action<IWebHostBuilder>? configure = null
    )
    {
        // Require CR LF line endings, because HTTP parsers disagree on whether a bare LF ends a header. This Kestrel
        // switch affects the whole process.
        AppContext.SetSwitch("Microsoft.AspNetCore.Server.Kestrel.DisableHttp1LineFeedTerminators", true);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(
            new WebApplicationOptions { ApplicationName = "raftstore" }
        );
        builder.Services.AddSingleton(loggers);
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(ConfigureKestrel);
        builder.Services.Configure<SocketTransportOptions>(sockets =>
        {
            sockets.CreateBoundListenSocket = ClientSocketOptions.Listen;
            sockets.Backlog = ClientSocketOptions.Backlog;
            sockets.MaxReadBufferSize = host.Budget.Shares.ReadAhead;

            // Requests run on the thread that completes the socket operation. Inline scheduling is safe in any host,
            // because no handler blocks.
            sockets.UnsafePreferInlineScheduling = true;
        });
        builder.WebHost.UseUrls([.. settings.Listen, .. settings.MetricsListen]);
        builder.Services.AddSingleton(settings);
        builder.Services.AddSingleton(host).AddSingleton(machine).AddSingleton(host.Time).AddSingleton(host.Budget);
        builder.Services.AddSingleton<IHostLifetime, EmbeddedHostLifetime>();
        builder.Services.AddSingleton<ClientConnections>();
        AddServices(builder.Services, settings, host.Supervisor, loggers);
        builder.Services.AddApi();

        // The shutdown timeout is longer than the request timeout, so running requests have time to finish. A
        // connection outlasts the shutdown timeout only if its client stops sending or reading.
        builder.Services.Configure<HostOptions>(options =>
            options.ShutdownTimeout = TimeSpan.FromMilliseconds(settings.RequestTimeoutMs + 500)
        );
        configure?.Invoke(builder.WebHost);
        WebApplication app = builder.Build();
        app.UseApi();
        return app;
    }

    private static void AddServices(
        IServiceCollection services,
        ServerSettings settings,
        Supervisor supervisor,
        ILoggerFactory loggers
    )
    {
        services.AddSingleton<RequestRateLimiter>();
        services.AddSingleton<FairQueuing>();
        services.AddSingleton<Authorizer>();
        services.AddSingleton<PasswordHashing>();
        services.AddSingleton<IIssuerTransport, HttpIssuerTransport>();
        services.AddSingleton<IssuerKeys>();
        services.AddSingleton<JwtVerifier>();
        services.AddSingleton<Authenticator>();
        services.AddSingleton<NodeQuota>();
        services.AddSingleton<HealthService>();
        services.AddSingleton<TrafficSampler>();
        services.AddSingleton<KeyTreeService>();
        services.AddSingleton<KvService>();
        services.AddSingleton<HistoryService>();
        services.AddSingleton<WatchService>();
        services.AddSingleton<LeaseService>();
        services.AddSingleton<LockService>();
        services.AddSingleton<MemoryUsageService>();
        services.AddSingleton<MemberService>();
        services.AddSingleton<UpgradeService>();
        services.AddSingleton<AuthService>();
        services.AddSingleton<AccessService>();
        services.AddSingleton<SignOnService>();
        services.AddSingleton<BackupService>();
        if (settings.BackupTarget is not null)
        {
            services.AddSingleton<BackupScheduler>();
        }

        if (settings.DataKeyFile is not null || settings.BackupKeyFile is not null)
        {
            services.AddSingleton<KeyFileMonitor>();
        }

        if (settings.Audit is { } audit)
        {
            services.AddSingleton(_ => new AuditLog(
                audit,
                settings.Name,
                supervisor,
                loggers.CreateLogger("RaftStore.Audit")
            ));
        }
    }

    private static void ConfigureKestrel(KestrelServerOptions kestrel)
    {
        ClientConnections connections = kestrel.ApplicationServices.GetRequiredService<ClientConnections>();
        kestrel.AddServerHeader = false;
        kestrel.AllowResponseHeaderCompression = false;
        kestrel.AllowAlternateSchemes = true;
        kestrel.RequestHeaderEncodingSelector = static name =>
            name switch
            {
                "Content-Length" => ContentLengthEncoding,
                ":authority" => AuthorityEncoding,
                _ => null,
            };
        kestrel.ConfigureEndpointDefaults(connections.Configure);
        KestrelServerLimits limits = kestrel.Limits;
        limits.MaxConcurrentUpgradedConnections = 0;
        MemoryShares shares = kestrel.ApplicationServices.GetRequiredService<MemoryBudget>().Shares;
        limits.Http2.MaxStreamsPerConnection = shares.MaxStreams;
        limits.Http2.InitialConnectionWindowSize = shares.ReceiveWindow;

        // One stream may use three quarters of the connection's window, which leaves room for the others.
        limits.Http2.InitialStreamWindowSize = limits.Http2.InitialConnectionWindowSize / 4 * 3;
        limits.MaxRequestBodySize = Kv.HardLimits.MaxValueBytes;
        limits.MaxRequestLineSize = MaxRequestLineBytes;
        limits.MaxRequestHeadersTotalSize = MaxRequestHeaderBytes;
        limits.MaxRequestHeaderCount = MaxRequestHeaders;
        limits.RequestHeadersTimeout = HeadersTimeout;
        limits.KeepAliveTimeout = ClientConnections.KeepAliveTimeout;
        limits.MinRequestBodyDataRate = SlowestRate;
        limits.MinResponseDataRate = SlowestRate;
    }

    /// <summary>Replaces the default host lifetime, which would handle the process's signals.</summary>
    private sealed class EmbeddedHostLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
