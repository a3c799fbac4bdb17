using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Integration.Hostile;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Fleet;

/// <summary>A full node with a budget of 1 GiB, TLS and users, in a cgroup of four thirds of that.</summary>
public sealed class FullNodeTests(ITestOutputHelper output)
{
    private const int Agents = 1500;
    private const string Key = "agents/config";

    [Fact]
    public async Task Agents_EachWithAConnectionALeaseAndAWatch_AreAllServed()
    {
        using ConfinedCluster nodes = new(size: 1, limitMiB: 1366);
        await nodes.StartAsync();
        await nodes.FillAsync(share: 0.99, new Random(1));
        string token = await nodes.AddUserAsync("fleet", "agents/");
        AccountClient[] clients = [.. Enumerable.Range(0, Agents).Select(_ => nodes.Connect(0, token))];
        try
        {
            var checks = new Func<Task>[Agents];
            await Parallel.ForAsync(0, Agents, async (i, _) => checks[i] = await JoinAsync(clients[i]));

            await clients[0].CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes(Key) });
            await Task.WhenAll(checks.Select(check => check()));

            output.WriteLine($"With {Agents} agents, the node has {nodes.Groups[0].AnonymousBytes >> 20} MiB.");
        }
        finally
        {
            Array.ForEach(clients, client => client.Dispose());
        }
    }

    /// <returns>Checks that the agent gets a change, and still has its lease.</returns>
    private static async Task<Func<Task>> JoinAsync(AccountClient client)
    {
        long lease = (await client.CallAsync(EtcdMethods.LeaseGrant, new() { Ttl = 3600 })).Id;
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals = client.Open(
            EtcdMethods.LeaseKeepAlive
        );
        await RenewAsync();
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = client.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = Bytes(Key) });
        Assert.False((await watch.NextAsync()).Canceled);
        return async () =>
        {
            Assert.Single((await watch.NextAsync()).Events!);
            await RenewAsync();
        };

        async Task RenewAsync()
        {
            await renewals.RequestStream.WriteAsync(new() { Id = lease });
            Assert.True(await renewals.ResponseStream.MoveNext() && renewals.ResponseStream.Current.Ttl > 0);
        }
    }
}
