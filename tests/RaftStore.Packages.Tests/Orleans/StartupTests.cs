using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Orleans.Storage;
using RaftStore.Orleans.Tests.Contracts;

namespace RaftStore.Orleans.Tests;

public sealed class StartupTests(Stores stores) : ProviderTests
{
    [Theory]
    [InlineData("Clustering", "KeyPrefix", "", "KeyPrefix of RaftStore's clustering")]
    [InlineData("Reminders", "ServiceKey", "other", "reminder service needs an IRaftStoreClient with the key 'other'")]
    [InlineData(
        "GrainStorage:carts",
        "ServiceKey",
        "other",
        "grain storage 'carts' needs an IRaftStoreClient with the key 'other'"
    )]
    [InlineData("GrainStorage:carts", "SerializerKey", "xml", "Orleans:GrainStorage:carts:SerializerKey is 'xml'")]
    [InlineData(
        "Clustering",
        "ConnectionString",
        "Password=secret",
        "Orleans:Clustering:ConnectionString is not a setting"
    )]
    public async Task Host_BadSetting_FailsToStartAndNamesIt(string section, string name, string value, string message)
    {
        var failure = await Assert.ThrowsAsync<OrleansConfigurationException>(async () =>
        {
            using IHost host = Configured(section, (name, value)).Build();
            await host.StartAsync();
        });

        Assert.Contains(message, failure.Message);
        Assert.DoesNotContain("secret", failure.Message);
    }

    [Fact]
    public async Task Host_StorageFromTheConfiguration_UsesItsPrefixClientAndSerializer()
    {
        HostApplicationBuilder builder = Configured(
            "GrainStorage:carts",
            ("KeyPrefix", "orleans/shop/"),
            ("ServiceKey", "store"),
            ("SerializerKey", "text")
        );
        builder.Services.AddSingleton(stores.ForClients).AddKeyedSingleton("store", stores.ForSilos);
        builder.Services.AddKeyedSingleton<IGrainStorageSerializer, TextSerializer>("text");
        using IHost host = builder.Build();

        await host
            .Services.GetRequiredKeyedService<IGrainStorage>("carts")
            .WriteStateAsync("cart", GrainId.Create("user", "7"), new GrainState<string>("tea"));

        Assert.Equal("tea", await stores.ForSilos.GetStringAsync($"orleans/shop/state/{ServiceId}/user/7/cart"));
    }

    [Fact]
    public void Provider_WithoutAClient_SaysWhatToCall()
    {
        var failure = Assert.Throws<OrleansConfigurationException>(
            Silo(silo => silo.UseRaftStoreClustering()).GetRequiredService<IMembershipTable>
        );

        Assert.Contains("AddRaftStoreClient", failure.Message);
    }

    [Fact]
    public Task Start_PrefixWithoutPermission_FailsAndNamesThePrefix() =>
        Assert.AllAsync(Starts(stores.ForSilos, "theirs/"), async start =>
            Assert.Contains("'theirs/", (await Assert.ThrowsAsync<OrleansConfigurationException>(start)).Message)
        );

    [Fact]
    public async Task Start_DuringAnOutage_LeavesTheRetriesToOrleans()
    {
        await using RaftStoreClient unreachable = new($"http://127.0.0.1:{Ports.Next()};Timeout=100ms");

        await Assert.AllAsync(Starts(unreachable, "orleans/"), async start =>
            Assert.Null(await Record.ExceptionAsync(start))
        );
    }

    private Func<Task>[] Starts(IRaftStoreClient client, string prefix)
    {
        Action<RaftStoreProviderOptions> configure = options => options.KeyPrefix = prefix;
        IServiceProvider services = Silo(silo =>
            silo.UseRaftStoreClustering(configure)
                .UseRaftStoreReminderService(configure)
                .AddRaftStoreGrainStorageAsDefault(configure)
                .Services.AddSingleton(client)
        );
        return
        [
            () =>
                services
                    .GetRequiredService<IMembershipTable>()
                    .InitializeMembershipTableAsync(tryInitTableVersion: true),
            () => services.GetRequiredService<IReminderTable>().StartAsync(),
            () => StartStorageAsync(services),
        ];
    }

    private HostApplicationBuilder Configured(string section, params (string Name, string Value)[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddInMemoryCollection();
        builder.Configuration["Orleans:ServiceId"] = ServiceId;
        builder.Configuration["Orleans:Clustering:ProviderType"] = builder.Configuration[
            $"Orleans:{section}:ProviderType"
        ] = "RaftStore";
        Array.ForEach(settings, setting => builder.Configuration[$"Orleans:{section}:{setting.Name}"] = setting.Value);
        builder.Services.AddSingleton(stores.ForSilos);
        builder.UseOrleans(silo =>
            silo.ConfigureEndpoints(System.Net.IPAddress.Loopback, Ports.Next(), gatewayPort: 0)
        );
        return builder;
    }
}
