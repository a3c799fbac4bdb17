using System.Diagnostics;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.FeatureManagement;
using RaftStore.Testing.Tests.Support;
using Yarp.ReverseProxy;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Configuration.Tests;

/// <summary>Libraries that read the configuration in their own way.</summary>
public sealed class ConfigurationConsumerTests(SingleNode node)
{
    private const string Flag = "feature_management/feature_flags/0/";

    private readonly string _prefix = SingleNode.NewPrefix();

    private IRaftStoreClient Store => node.Client.WithPrefix(_prefix);

    /// <summary>
    /// YARP 2.3.0 reads all routes and clusters in each reload callback (ConfigurationConfigProvider.cs).
    /// </summary>
    [Fact]
    public async Task Yarp_ThreeHundredRoutesAddedOneByOne_ServesThemAll()
    {
        const int Count = 300;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddRaftStore(RaftStoreClientOptions.Parse(node.Cluster.ConnectionString), _prefix);
        builder.Services.AddReverseProxy().LoadFromConfig(builder.Configuration.GetSection("Proxy"));
        await using WebApplication app = builder.Build();
        app.MapReverseProxy();
        await app.StartAsync();

        for (int i = 0; i < Count; i++)
        {
            await Store
                .Txn()
                .Put($"Proxy/Routes/r{i}/ClusterId", $"c{i}")
                .Put($"Proxy/Routes/r{i}/Match/Path", $"/r{i}")
                .Put($"Proxy/Clusters/c{i}/Destinations/d/Address", "http://127.0.0.1:1")
                .CommitAsync();
        }

        await Store.PutAsync("Mode", "closed");
        long written = Stopwatch.GetTimestamp();
        await UntilAsync("the last change arrives", () => app.Configuration["Mode"] == "closed");
        TestContext.Current.TestOutputHelper!.WriteLine($"The last change took {Stopwatch.GetElapsedTime(written)}.");
        await UntilAsync("all routes have a cluster", () =>
            app.Get<IProxyStateLookup>().GetRoutes().Count(route => route.Cluster is not null) == Count
        );
    }

    /// <summary>
    /// With this option, Microsoft.FeatureManagement 4.8.0 reads each provider's <c>Data</c>
    /// (OnDemandConfigurationProvider.cs).
    /// </summary>
    [Fact]
    public async Task FeatureManagement_WithCustomMerging_MergesFlagsByIdAndFollowsChanges()
    {
        await Store.Txn().Put(Flag + "id", "Shop").Put(Flag + "enabled", "true").CommitAsync();
        using IHost host = await StartAsync(
            isMerging: true,
            "feature_management:feature_flags:0:id=Blog",
            "feature_management:feature_flags:0:enabled=true"
        );
        IFeatureManager features = host.Get<IFeatureManager>();

        Assert.True(await features.IsEnabledAsync("Shop"));
        Assert.True(await features.IsEnabledAsync("Blog"));
        await Store.PutAsync(Flag + "enabled", "false");
        await Eventually.HoldsAsync("the flag is off", async () => !await features.IsEnabledAsync("Shop"));
    }

    /// <summary>
    /// Microsoft.FeatureManagement 4.8.0 caches a flag's definition, but reads the parameters of its filters later
    /// (ConfigurationFeatureDefinitionProvider.cs). The second row shows the mix that the guide warns of.
    /// </summary>
    [Theory]
    [InlineData(true, "0")]
    [InlineData(false, "100")]
    public async Task FeatureManagement_ReloadDuringAnEvaluation_SeesOneRevisionWithCustomMerging(
        bool isMerging,
        string expectedPercentage
    )
    {
        const string Filter = Flag + "conditions/client_filters/0/";
        await Store
            .Txn()
            .Put(Flag + "id", "Shop")
            .Put(Flag + "enabled", "true")
            .Put(Filter + "name", "Percentage")
            .Put(Filter + "parameters/Value", "0")
            .CommitAsync();
        using IHost host = await StartAsync(isMerging);
        FeatureDefinition definition = await host.Get<IFeatureDefinitionProvider>().GetFeatureDefinitionAsync("Shop");

        await Store.Txn().Put(Flag + "enabled", "false").Put(Filter + "parameters/Value", "100").CommitAsync();
        await UntilAsync("the change arrives", () =>
            host.Get<IConfiguration>()["feature_management:feature_flags:0:enabled"] == "false"
        );

        Assert.Equal(expectedPercentage, definition.EnabledFor.Single().Parameters["Value"]);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task FeatureManagement_FlagThatIsOffInEveryRevision_IsNeverOn()
    {
        const string Filter = Flag + "conditions/client_filters/0/";
        await Store.Txn().Put(Flag + "id", "Shop").Put(Flag + "enabled", "false").CommitAsync();
        using IHost host = await StartAsync(isMerging: true);
        IFeatureManager features = host.Get<IFeatureManager>();

        for (int i = 0; i < 400; i++)
        {
            Task write =
                i % 2 == 0
                    ? Store
                        .Txn()
                        .Put(Flag + "enabled", "true")
                        .Put(Filter + "name", "Percentage")
                        .Put(Filter + "parameters/Value", "0")
                        .CommitAsync()
                    : Store.Txn().Put(Flag + "enabled", "false").Delete(KeyRange.Prefix(Filter)).CommitAsync();
            while (!write.IsCompleted)
            {
                Assert.False(await features.IsEnabledAsync("Shop"));
                await Task.Yield();
            }

            await write;
        }
    }

    private Task<IHost> StartAsync(bool isMerging, params string[] settings)
    {
        HostApplicationBuilder builder = Builder(node.Cluster.ConnectionString, settings);
        builder.Configuration.AddRaftStore("store", _prefix);
        builder.Services.AddFeatureManagement();
        builder.Services.Configure<ConfigurationFeatureDefinitionProviderOptions>(options =>
            options.CustomConfigurationMergingEnabled = isMerging
        );
        return builder.StartAsync();
    }
}
