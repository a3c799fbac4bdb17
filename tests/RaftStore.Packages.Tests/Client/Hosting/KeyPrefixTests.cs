using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftStore.Testing.Tests.Support;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Client.Tests.Hosting;

public sealed class KeyPrefixTests(SingleNode node)
{
    [Fact]
    public async Task KeyPrefix_ConfiguredAfterTheRegistration_ScopesTheInjectedClient()
    {
        string prefix = SingleNode.NewPrefix();
        HostApplicationBuilder builder = Builder(
            node.Cluster.ConnectionString,
            "RaftStore:Client:HealthCheckTimeout=2m"
        );
        builder.AddRaftStoreClient("store");
        builder.Configuration["RaftStore:Client:KeyPrefix"] = prefix;
        using IHost host = await builder.StartAsync();

        await host.Get<IRaftStoreClient>().PutAsync("key", "1");

        Assert.Equal("1", await node.Client.GetStringAsync(prefix + "key"));
        Assert.Equal(1, (await host.Get<HealthCheckService>().CheckHealthAsync()).Entries["raftstore"].Data["members"]);
    }
}
