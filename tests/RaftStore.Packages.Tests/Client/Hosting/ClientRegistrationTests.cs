using System.Diagnostics;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.Client.Tests.Hosting;

public sealed class ClientRegistrationTests(SingleNode node)
{
    private const string Address = "http://127.0.0.1:1";

    [Theory]
    [InlineData(null, "Other=1", "ConnectionStrings:store is missing")]
    [InlineData("", "Other=1", "ConnectionStrings:store: The RaftStore connection string is empty")]
    [InlineData(
        Address + ";Pasword=hunter2",
        "Other=1",
        "ConnectionStrings:store: The RaftStore connection string has the unknown name 'Pasword'"
    )]
    [InlineData("http://ada:hunter2@host", "Other=1", "ConnectionStrings:store")]
    [InlineData(Address, "RaftStore:Client:Pasword=hunter2", "RaftStore:Client:Pasword is not an option")]
    [InlineData(Address, "RaftStore:Client:store:Timout=1s", "RaftStore:Client:store:Timout is not an option")]
    [InlineData(Address, "RaftStore:Client:Endpoints:0=http://other", "RaftStore:Client:Endpoints is not an option")]
    [InlineData("User=ada;Password=hunter2", "Other=1", "ConnectionStrings:store is missing, or has no endpoint")]
    [InlineData(Address, "RaftStore:Client:store:Timeout=5", "RaftStore:Client:store:Timeout: Use a time")]
    [InlineData(
        Address,
        "RaftStore:Client:DisableTracing=hunter2",
        "RaftStore:Client:DisableTracing: Use true or false"
    )]
    [InlineData(Address, "RaftStore:Client:HealthCheckTimeout=0s", "HealthCheckTimeout must be above 0")]
    [InlineData(Address, "RaftStore:Client:Password=hunter2", "'store': User and Password must be given together")]
    public async Task Start_BadConfiguration_FailsAndNamesItWithoutSecrets(
        string? connectionString,
        string setting,
        string expected
    )
    {
        HostApplicationBuilder builder = TestHosts.Builder(connectionString, setting);

        OptionsValidationException error = await Assert.ThrowsAsync<OptionsValidationException>(() =>
        {
            builder.AddRaftStoreClient("store");
            return builder.StartAsync();
        });

        Assert.Contains(expected, error.Message);
        Assert.DoesNotContain("hunter2", error.ToString());
    }

    [Theory]
    [InlineData(null, "No RaftStore client is registered")]
    [InlineData("stor", "No RaftStore client has the key 'stor'")]
    public async Task Start_AProviderWithoutItsClient_FailsAndSaysWhatToCall(string? key, string expected)
    {
        Action<IServiceCollection>[] providers =
        [
            services => services.AddRaftStoreDistributedLock(options => options.ClientKey = key),
            services => services.AddDataProtection().PersistKeysToRaftStore(clientKey: key),
        ];
        foreach (Action<IServiceCollection> add in providers)
        {
            HostApplicationBuilder builder = TestHosts.Builder(Address);
            add(builder.AddKeyedRaftStoreClient("store").Services);

            Assert.StartsWith(
                expected,
                (await Assert.ThrowsAsync<InvalidOperationException>(builder.StartAsync)).Message
            );
        }
    }

    [Fact]
    public async Task Options_FromEverySource_LaterOnesWinAndKeysStayApart()
    {
        HostApplicationBuilder builder = TestHosts.Builder(
            $"{Address};ConnectTimeout=3s;AttemptTimeout=3s",
            "ConnectionStrings:archive=http://127.0.0.1:2",
            "RaftStore:Client:RetryDelay=1s",
            "RaftStore:Client:Timeout=1s",
            "RaftStore:Client:store:Timeout=00:00:02",
            "RaftStore:Client:store:ConnectTimeout=2s",
            "RaftStore:Client:store:Token=secret",
            "RaftStore:Client:store:DisableHealthChecks=true"
        );
        FakeTimeProvider time = new();
        builder.Services.AddSingleton<TimeProvider>(time);
        builder
            .AddRaftStoreClient("store", options => options.AttemptTimeout = TimeSpan.FromSeconds(4))
            .AddKeyedRaftStoreClient("archive");
        Assert.Contains(
            "twice",
            Assert.Throws<InvalidOperationException>(() => builder.AddRaftStoreClient("archive")).Message
        );

        using IHost host = await builder.StartAsync();

        RaftStoreClientOptions store = host.Get<IOptionsMonitor<RaftStoreClientOptions>>().CurrentValue;
        RaftStoreClientOptions archive = host.Get<IOptionsMonitor<RaftStoreClientOptions>>().Get("archive");
        Assert.Equal(
            [1, 2, 3, 4],
            new[] { store.RetryDelay, store.Timeout, store.ConnectTimeout, store.AttemptTimeout }.Select(span =>
                span.Seconds
            )
        );
        Assert.Equal((2, 1, null), (archive.Endpoints.Single().Port, archive.Timeout.Seconds, archive.Token));
        Assert.Same(time, store.TimeProvider);
        Assert.Same(host.Get<ILoggerFactory>(), store.LoggerFactory);
        Assert.NotSame(
            host.Get<IRaftStoreClient>(),
            host.Services.GetRequiredKeyedService<IRaftStoreClient>("archive")
        );
        Assert.Equal(
            "raftstore_archive",
            Assert.Single(host.Get<IOptions<HealthCheckServiceOptions>>().Value.Registrations).Name
        );
    }

    [Fact]
    public async Task Services_WithoutAHost_GiveAClientThatEndsWithTheContainer()
    {
        ServiceProvider services = new ServiceCollection()
            .AddRaftStoreClient(node.Cluster.ConnectionString)
            .BuildServiceProvider();
        IRaftStoreClient client = services.GetRequiredService<IRaftStoreClient>();
        await client.PutAsync("plain", "1");

        await services.DisposeAsync();

        Assert.Equal("1", await node.Client.GetStringAsync("plain"));
        await Assert.ThrowsAnyAsync<ObjectDisposedException>(() => client.GetAsync("plain"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task OpenTelemetry_AddedByTheApplication_GetsTracesAndMetricsUnlessDisabled(bool isDisabled)
    {
        SpanObserver spans = new();
        List<Metric> metrics = [];
        HostApplicationBuilder builder = TestHosts.Builder(node.Cluster.ConnectionString);
        builder.AddRaftStoreClient("store", configureSettings: settings =>
            settings.DisableTracing = settings.DisableMetrics = isDisabled
        );
        builder
            .Services.AddOpenTelemetry()
            .WithTracing(tracing => tracing.AddProcessor(spans))
            .WithMetrics(meters => meters.AddInMemoryExporter(metrics));
        using IHost host = await builder.StartAsync();

        await host.Get<IRaftStoreClient>().GetAsync("traced");
        host.Get<MeterProvider>().ForceFlush();

        Assert.Equal(!isDisabled, spans.HasSeenClient);
        Assert.Equal(!isDisabled, metrics.Exists(metric => metric.MeterName == RaftStoreTelemetry.Name));
    }

    [Fact]
    public async Task HealthCheck_AsNodesDie_TellsEachStateToAnAccountWithFewPermissions()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        using IHost host = await StartAsync(await cluster.RestrictAsync("elsewhere/", "read"));
        using IHost intruder = await StartAsync($"{cluster.ConnectionString};Token=wrong");

        await ReportsAsync(host, HealthStatus.Healthy, "All members");
        await ReportsAsync(intruder, HealthStatus.Unhealthy, "refused");
        await cluster.Nodes[0].KillAsync();
        await ReportsAsync(host, HealthStatus.Degraded, "n1 does not respond");
        await cluster.Nodes[1].KillAsync();
        await ReportsAsync(host, HealthStatus.Unhealthy, "no quorum");
        await cluster.Nodes[2].KillAsync();
        await ReportsAsync(host, HealthStatus.Unhealthy, "No node");

        static Task<IHost> StartAsync(string connectionString)
        {
            HostApplicationBuilder builder = TestHosts.Builder(
                connectionString,
                "RaftStore:Client:HealthCheckTimeout=1s"
            );
            builder.AddRaftStoreClient("store");
            return builder.StartAsync();
        }
    }

    private static Task ReportsAsync(IHost host, HealthStatus status, string text) =>
        Eventually.HoldsAsync(
            $"the check is {status}: {text}",
            async () =>
                (await host.Get<HealthCheckService>().CheckHealthAsync()).Entries["raftstore"] is var entry
                && entry.Status == status
                && entry.Description!.Contains(text),
            host.Get<LineLogger>().ToString
        );

    private sealed class SpanObserver : OpenTelemetry.BaseProcessor<Activity>
    {
        public bool HasSeenClient { get; private set; }

        public override void OnEnd(Activity data) => HasSeenClient |= data.Source.Name == RaftStoreTelemetry.Name;
    }
}
