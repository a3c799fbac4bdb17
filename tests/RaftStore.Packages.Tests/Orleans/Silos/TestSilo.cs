using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace RaftStore.Orleans.Tests.Silos;

/// <summary>A real silo on real sockets, in this process, with its own client of the store.</summary>
internal sealed class TestSilo : IFatalErrorHandler, IAsyncDisposable
{
    /// <summary>The entry of the request context that names the silo that sent a call.</summary>
    public const string SenderKey = "sender";

    private readonly CancellationTokenSource _killed = new();
    private readonly RaftStoreTestLink? _link;
    private readonly IHost _host;
    private Task? _stopped;

    /// <param name="fromConfiguration">Whether the configuration selects the providers, rather than the code.</param>
    public TestSilo(RaftStoreTestCluster store, string name, bool fromConfiguration = false)
        : this(store.ConnectionString, name, store.CreateLink(), fromConfiguration) { }

    /// <param name="link">Cuts the silo off from the store when it is killed; null for none.</param>
    /// <param name="responseTimeout">
    /// How long a call may take, to a grain or to a system target such as the reminder service; null for the defaults.
    /// </param>
    public TestSilo(
        string connectionString,
        string name,
        RaftStoreTestLink? link = null,
        bool fromConfiguration = false,
        TimeSpan? responseTimeout = null
    )
    {
        (Name, _link) = (name, link);
        HostApplicationBuilder builder = CreateBuilder(
            connectionString,
            fromConfiguration ? ["Clustering", "Reminders", "GrainStorage:Default"] : []
        );
        builder.AddRaftStoreClient("store", options => link?.Attach(options));
        builder.Services.AddSingleton<IFatalErrorHandler>(this);
        builder.UseOrleans(silo =>
        {
            if (!fromConfiguration)
            {
                silo.UseRaftStoreClustering().UseRaftStoreReminderService().AddRaftStoreGrainStorageAsDefault();
            }

            if (responseTimeout is { } timeout)
            {
                silo.Configure<SiloMessagingOptions>(options =>
                {
                    options.ResponseTimeout = timeout;
                    options.SystemResponseTimeout = timeout;
                });
            }

            Configure(silo);
        });
        _host = builder.Build();
    }

    public string Name { get; }

    public SiloAddress Address => _host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    public IMembershipTable Table => _host.Services.GetRequiredService<IMembershipTable>();

    public IGrainFactory Grains => _host.Services.GetRequiredService<IGrainFactory>();

    /// <summary>The silos that this silo takes to be active.</summary>
    public IEnumerable<SiloAddress> ActivePeers =>
        _host
            .Services.GetRequiredService<IClusterMembershipService>()
            .CurrentSnapshot.Members.Values.Where(member => member.Status == SiloStatus.Active)
            .Select(member => member.SiloAddress);

    /// <summary>The error for which Orleans would have ended the process.</summary>
    public string? FatalError { get; private set; }

    /// <summary>
    /// A host whose configuration names the store, and selects RaftStore for these kinds of provider.
    /// </summary>
    public static HostApplicationBuilder CreateBuilder(string connectionString, string[] providers)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddInMemoryCollection(
            providers.Select(kind => KeyValuePair.Create($"Orleans:{kind}:ProviderType", (string?)"RaftStore"))
        );
        builder.Configuration["ConnectionStrings:store"] = connectionString;
        return builder;
    }

    public Task StartAsync() => _host.StartAsync();

    public Task StopAsync() => _stopped ??= _host.StopAsync();

    /// <summary>
    /// Ends the silo like a crash. It first loses the store and all its connections, so it can tell nobody.
    /// </summary>
    public void Kill()
    {
        _link?.Cut();
        _killed.Cancel();
        _stopped ??= Task.Run(() => _host.StopAsync(_killed.Token));
    }

    public async ValueTask DisposeAsync()
    {
        Kill();

        // Even a killed silo tries for two minutes to report its death.
        _link?.Restore();
        await _stopped!.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
        await ((IAsyncDisposable)_host).DisposeAsync();
        _killed.Dispose();
    }

    bool IFatalErrorHandler.IsUnexpected(Exception exception) => true;

    void IFatalErrorHandler.OnFatalException(object? sender, string? context, Exception? exception) =>
        FatalError = $"{sender}: {context}: {exception}";

    private void Configure(ISiloBuilder silo) =>
        silo.ConfigureEndpoints(IPAddress.Loopback, Ports.Next(), Ports.Next())
            .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
            .Configure<ClusterMembershipOptions>(options =>
            {
                // A stall of this process costs a healthy silo only one probe, because the silos that probe it stall
                // too.
                (options.ProbeTimeout, options.NumMissedProbesLimit) = (TimeSpan.FromSeconds(1), 4);
                (options.IAmAliveTablePublishTimeout, options.NumMissedTableIAmAliveLimit) = (
                    TimeSpan.FromSeconds(1),
                    120
                );
            })
            .Configure<SiloConnectionOptions>(options =>
            {
                options.ConfigureSiloInboundConnection(AbortWhenKilled);
                options.ConfigureSiloOutboundConnection(AbortWhenKilled);
                options.ConfigureGatewayInboundConnection(AbortWhenKilled);
            })
            .AddOutgoingGrainCallFilter(call =>
            {
                RequestContext.Set(SenderKey, Name);
                return call.Invoke();
            });

    private void AbortWhenKilled(IConnectionBuilder connections) =>
        connections.Use(next =>
            async connection =>
            {
                await using CancellationTokenRegistration abort = _killed.Token.Register(connection.Abort);
                _killed.Token.ThrowIfCancellationRequested();
                await next(connection);
            }
        );
}
