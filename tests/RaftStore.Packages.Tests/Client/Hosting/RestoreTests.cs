using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftStore.Client.Hosting;

namespace RaftStore.Client.Tests.Hosting;

public sealed class RestoreTests
{
    [Fact]
    public async Task Host_StoreIsRestored_ContinuesWithoutARestart()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new()
            {
                NodeCount = 1,
                UseTls = true,
                UseAuthentication = true,
            }
        );
        HostApplicationBuilder builder = TestHosts.Builder(
            await cluster.AddUserAsync("app", "app-password", [""]) + ";Timeout=2m"
        );
        builder.AddRaftStoreClient("store");
        builder.Services.AddDataProtection().PersistKeysToRaftStore();
        builder.Services.AddLeaderElectedHostedService<Announcer>("leader", options =>
            options.Ttl = TimeSpan.FromHours(1)
        );
        using IHost host = await builder.StartAsync();
        IRaftStoreClient store = host.Get<IRaftStoreClient>();
        IDataProtector protector = host.Services.GetDataProtector("test");
        string secret = protector.Protect("secret");
        await Eventually.HoldsAsync("the service leads", async () => await store.GetAsync("term") is not null);
        string? firstTerm = await store.GetStringAsync("term");
        await store.PutAsync("mode", "old");
        RaftStoreTestSnapshot backup = await cluster.SaveSnapshotAsync();

        long lost = (await store.PutAsync("mode", "lost")).Revision;
        await using ILeaseHandle lease = await store.Leases.HoldAsync(TimeSpan.FromHours(1));
        await using IAsyncEnumerator<StoreView> views = store.FollowAsync("mode").GetAsyncEnumerator();
        await using IAsyncEnumerator<WatchUpdate> watch = store
            .WatchAsync("mode", new WatchOptions { FromRevision = lost })
            .GetAsyncEnumerator();
        Assert.True(await views.MoveNextAsync());

        // A watch that begins only after the restore would have missed nothing.
        Assert.True(await watch.MoveNextAsync());
        Task<bool> change = watch.MoveNextAsync().AsTask();

        await cluster.RestoreAsync(backup);

        Assert.Equal(
            RaftStoreErrorCode.Compacted,
            (await Assert.ThrowsAsync<RaftStoreException>(() => change.WaitAsync(Eventually.Deadline))).Code
        );
        Assert.True(await views.MoveNextAsync());
        Assert.Equal("old", views.Current.GetString("mode"));
        Assert.True(lease.Lost.IsCancellationRequested);
        await Eventually.HoldsAsync(
            "the service leads again",
            async () => await store.GetStringAsync("term") != firstTerm,
            host.Get<LineLogger>().ToString
        );
        Assert.Equal("secret", protector.Unprotect(secret));
        await Eventually.HoldsAsync("it is healthy", async () =>
            (await host.Get<HealthCheckService>().CheckHealthAsync()).Status == HealthStatus.Healthy
        );
        await host.StopAsync();
    }

    [Fact]
    public async Task Follow_UnrelatedClusterAndThenARestore_WaitsAndSaysWhy()
    {
        RaftStoreTestClusterOptions secured = new()
        {
            NodeCount = 1,
            UseTls = true,
            UseAuthentication = true,
        };
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(secured),
            unrelated = await RaftStoreTestCluster.StartAsync(secured);
        await cluster.CreateClient(options => options.Timeout = Eventually.Deadline).PutAsync("mode", "old");
        RaftStoreTestSnapshot backup = await cluster.SaveSnapshotAsync();
        HostApplicationBuilder builder = TestHosts.Builder(cluster.ConnectionString + ";Timeout=3s");
        builder.AddRaftStoreClient("store");
        using IHost host = await builder.StartAsync();
        IRaftStoreClient store = host.Get<IRaftStoreClient>();
        await Eventually.HoldsAsync("the client connects", async () =>
            await Record.ExceptionAsync(() => store.GetAsync("mode")) is null
        );
        await using IAsyncEnumerator<StoreView> views = store.FollowAsync("mode").GetAsyncEnumerator();
        Assert.True(await views.MoveNextAsync());
        await cluster.CreateClient(options => options.Timeout = Eventually.Deadline).PutAsync("mode", "lost");
        Assert.True(await views.MoveNextAsync());
        Task<bool> next = views.MoveNextAsync().AsTask();

        await cluster.RestoreAsync(await unrelated.SaveSnapshotAsync());

        await host.LoggedAsync("and keeps trying");
        await Eventually.HoldsAsync("the health check names the cause", async () =>
            (await host.Get<HealthCheckService>().CheckHealthAsync())
                .Entries["raftstore"]
                .Description!.Contains("was not restored from")
        );
        Assert.False(next.IsCompleted);

        await cluster.RestoreAsync(backup);

        Assert.True(await next.WaitAsync(Eventually.Deadline));
        Assert.Equal("old", views.Current.GetString("mode"));
    }

    private sealed class Announcer(IRaftStoreClient store, LeaderTerm term) : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
            store.Txn().Fenced(term.Fence).Put("term", term.Fence.ToString()).CommitAsync(stoppingToken);
    }
}
