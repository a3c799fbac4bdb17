using System.Text;
using System.Threading.RateLimiting;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Net.Http.Headers;
using RaftStore.Kv;
using RaftStore.Server.Etcd;
using RaftStore.Server.Http;
using RaftStore.Server.Limits;
using RaftStore.Server.Security;
using RaftStore.Server.Service;
using RaftStore.Server.Settings;
using RaftStore.Server.Startup;

namespace RaftStore.Server.Hosting;

/// <summary>Builds the process: web server with its limits, log, API and node.</summary>
internal static class ServerApp
{
    /// <summary>The longest request line. A key of 4,096 bytes takes 12 KiB if every byte is percent-encoded.</summary>
    private const int RequestLineBytesMax = 32 << 10;

    private const int RequestHeaderBytesMax = 32 << 10;
    private const int RequestHeadersMax = 100;

    /// <summary>The most that is read ahead on a connection while a request is being answered, pipelined requests included.</summary>
    private const int ReadAheadBytesMax = 16 << 10;

    /// <summary>The least: what the server's buffers hold.</summary>
    private const int ReadAheadBytesMin = 4 << 10;

    /// <summary>A process with little memory reads ahead so little that this many connections with unfinished requests fill a sixteenth of it.</summary>
    private const int UnfinishedRequests = 2000;

    /// <summary>What an open HTTP/2 stream costs. The streams of one connection may take a 64th of the memory.</summary>
    private const int StreamBytes = 8 << 10;

    /// <summary>Room for a key, and for what surrounds a value, in a gRPC message.</summary>
    private const int MessageRoomBytes = 64 << 10;

    /// <summary>What a connection with an unfinished request costs. All connections may take an eighth of the memory.</summary>
    private const int ConnectionBytes = 24 << 10;

    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromMinutes(2);

    /// <summary>If a body or an answer is transferred more slowly than this, the server aborts it after a grace period.</summary>
    private static readonly MinDataRate SlowestRate = new(bytesPerSecond: 1024, gracePeriod: TimeSpan.FromSeconds(5));

    private static readonly Encoding Digits = new DigitsEncoding();
    private static readonly Encoding Authority = new AuthorityEncoding();

    /// <summary>Builds the app; starts and writes nothing.</summary>
    /// <param name="configurationFile">The path of <c>appsettings.json</c>, for log levels; the file may be missing.</param>
    public static WebApplication Build(ServerSettings settings, string configurationFile, ImmediateExit exit)
    {
        // Lines must end with CR LF: some parsers end a header at a bare LF and others do not.
        AppContext.SetSwitch("Microsoft.AspNetCore.Server.Kestrel.DisableHttp1LineFeedTerminators", true);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ApplicationName = "raftstore" });
        builder.Configuration.AddJsonFile(configurationFile, optional: true, reloadOnChange: false);
        ConfigureLogging(builder);
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel => ConfigureKestrel(kestrel, settings));
        builder.Services.Configure<SocketTransportOptions>(sockets =>
        {
            sockets.CreateBoundListenSocket = ClientSockets.Listen;
            sockets.MaxReadBufferSize = ReadAheadBytesFor(settings.MaxMemoryBytes);
            sockets.UnsafePreferInlineScheduling = true;
        });
        builder.WebHost.UseUrls([.. settings.Listen]);
        builder.Services.AddSingleton(settings);
        builder.Services.AddSingleton(exit);
        builder.Services.AddSingleton<IHostLifetime, SignalLifetime>();
        builder.Services.AddSingleton(
            services => new NodeHost(settings, services.GetRequiredService<ILoggerFactory>(), exit.Now,
            services.GetRequiredService<IHostApplicationLifetime>().StopApplication));
        builder.Services.AddSingleton(new BodyReader(settings));
        builder.Services.AddSingleton<ClientLimits>();
        builder.Services.AddSingleton<Permissions>();
        builder.Services.AddSingleton<Passwords>();
        builder.Services.AddSingleton<Authenticator>();
        builder.Services.AddSingleton(services => new AccessControl(services.GetRequiredService<Authenticator>(), services.GetRequiredService<Permissions>(),
            services.GetRequiredService<ClientLimits>(), settings.Audit is { } audit
                ? new AuditLog(audit, settings.Name, services.GetRequiredService<ILoggerFactory>().CreateLogger("RaftStore.Audit")) : null));
        builder.Services.AddSingleton<NodeQuota>();
        builder.Services.AddSingleton<StoreService>();
        builder.Services.AddSingleton<MemberService>();
        builder.Services.AddSingleton<AuthService>();
        builder.Services.AddSingleton<BackupService>();
        builder.Services.AddSingleton<EtcdApi>();
        builder.Services.AddSingleton<IServiceMethodProvider<EtcdApi>>(services => services.GetRequiredService<EtcdApi>());
        builder.Services.AddSingleton<HttpApi>();
        builder.Services.AddGrpc(grpc => grpc.MaxReceiveMessageSize = KvCommand.ValueBytesMax + MessageRoomBytes);

        // Our limits count the bytes that arrive, and a compressed message can grow a thousandfold.
        builder.Services.PostConfigure<GrpcServiceOptions>(grpc => grpc.CompressionProviders.Clear());
        builder.Services.AddHostedService<NodeHostService>();
        builder.Services.AddHostedService(services => services.GetRequiredService<NodeQuota>());

        // By then every request has its outcome. What is left are clients that do not finish sending or reading.
        builder.Services.Configure<HostOptions>(options => options.ShutdownTimeout = TimeSpan.FromMilliseconds(settings.RequestTimeoutMs + 500));
        WebApplication app = builder.Build();
        app.Use(app.Services.GetRequiredService<HttpApi>().Before);

        // Only what that passes on needs routing.
        app.UseRouting();
        app.MapGrpcService<EtcdApi>();
        return app;
    }

    private static long ReadAheadBytesFor(long memoryBytes) => Math.Clamp(memoryBytes / 16 / UnfinishedRequests, ReadAheadBytesMin, ReadAheadBytesMax);

    private static int ConnectionsMaxFor(long memoryBytes, ServerSettings settings) =>
        (int)Math.Min(settings.ConnectionsMax, memoryBytes / 8 / ConnectionBytes);

    /// <summary>The most requests at once on an HTTP/2 connection. A client shares one connection between all its requests.</summary>
    private static int MaxStreamsFor(long memoryBytes) => (int)Math.Clamp(memoryBytes / 64 / StreamBytes, 512, 16 << 10);

    private static void ConfigureLogging(WebApplicationBuilder builder)
    {
        builder.Logging.AddSimpleConsole(console =>
        {
            console.SingleLine = true;
            console.UseUtcTimestamp = true;
            console.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ ";
            console.ColorBehavior = LoggerColorBehavior.Disabled;
        });

        // A thread that logs must never wait until the output is read: every request may depend on that thread.
        builder.Services.Configure<ConsoleLoggerOptions>(console => console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite);
        builder.Logging.AddFilter("Microsoft", LogLevel.Warning);

        // It would print a stack trace when startup fails. The program's last line says why and what to do; ServerLog keeps the trace for debugging.
        builder.Logging.AddFilter("Microsoft.Extensions.Hosting", LogLevel.None);

        // Kestrel's errors concern single connections: each client that is cut off would fill a page of the log.
        builder.Logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel", LogLevel.Critical);
        builder.Logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel.Http2", LogLevel.None);

        // It would log each refused call.
        builder.Logging.AddFilter("Grpc", LogLevel.Critical);

        // If this category logs anything, the framework creates an Activity and a scope for every request. The API logs failed requests itself.
        builder.Logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        builder.Logging.AddConfiguration(builder.Configuration.GetSection(SettingSources.LoggingSection));

        // We print no scopes, and Kestrel would keep one for each connection.
        builder.Services.Configure<LoggerFilterOptions>(filter => filter.CaptureScopes = false);
    }

    private static void ConfigureKestrel(KestrelServerOptions kestrel, ServerSettings settings)
    {
        NodeHost host = kestrel.ApplicationServices.GetRequiredService<NodeHost>();
        TlsFiles? certificates = host.ClientCertificates;
        ILogger log = kestrel.ApplicationServices.GetRequiredService<ILoggerFactory>().CreateLogger("RaftStore.Http");
        kestrel.AddServerHeader = false;
        kestrel.AllowResponseHeaderCompression = false;
        kestrel.AllowAlternateSchemes = true;
        kestrel.RequestHeaderEncodingSelector = static name => name == HeaderNames.ContentLength ? Digits : name == ":authority" ? Authority : null!;
        long memoryBytes = settings.MaxMemoryBytes;
        ClientLimits clients = kestrel.ApplicationServices.GetRequiredService<ClientLimits>();
        UnreadAnswers unread = new(UnreadAnswers.PlacesMaxFor(memoryBytes));

        // Kestrel's own limit counts each address of --listen separately, but they all share the memory and the open files.
        ConcurrencyLimiter connections = new(new ConcurrencyLimiterOptions
        {
            PermitLimit = OpenFiles.ConnectionsMax(ConnectionsMaxFor(memoryBytes, settings), OpenFiles.Count(), OpenFiles.Limits()),
        });
        kestrel.ConfigureEndpointDefaults(endpoint =>
        {
            endpoint.Protocols = HttpProtocols.Http1AndHttp2;
            endpoint.Use(next => async connection =>
            {
                RateLimitLease room = connections.AttemptAcquire();
                using ConnectionPlace place = new(room, room.IsAcquired ? ClientOutput.Attach(connection, unread, clients, host.Clients) : null);
                if (place.IsGranted)
                {
                    using OpeningConnection opening = new(connection);
                    await (certificates is null ? Http2Detection.DetectAsync(connection, KeepAliveTimeout) : Task.CompletedTask);
                    await next(connection);
                }
            });
            if (certificates is not null)
            {
                new ClientTls(certificates, settings).AddTo(endpoint);
            }

            endpoint.Use(next => connection =>
            {
                connection.Features.GetRequiredFeature<OpeningConnection>().Dispose();
                Http2Input.Attach(connection, MaxStreamsFor(memoryBytes), log);
                return next(connection);
            });
        });
        KestrelServerLimits limits = kestrel.Limits;
        limits.MaxConcurrentUpgradedConnections = 0;
        limits.Http2.MaxStreamsPerConnection = MaxStreamsFor(memoryBytes);
        limits.MaxRequestBodySize = settings.ValueBytesMax;
        limits.MaxRequestLineSize = RequestLineBytesMax;
        limits.MaxRequestHeadersTotalSize = RequestHeaderBytesMax;
        limits.MaxRequestHeaderCount = RequestHeadersMax;
        limits.RequestHeadersTimeout = HeadersTimeout;
        limits.KeepAliveTimeout = KeepAliveTimeout;
        limits.MinRequestBodyDataRate = SlowestRate;
        limits.MinResponseDataRate = SlowestRate;
    }
}
