using RaftStore.Contracts;
using RaftStore.Orleans.Tests;
using RaftStore.TestKit.Processes;

[assembly: AssemblyFixture(typeof(Stores))]

namespace RaftStore.Orleans.Tests;

/// <summary>
/// One RaftStore and one Redis for all tests that leave the store running. Each test uses its own service id.
/// </summary>
public sealed class Stores : IAsyncLifetime
{
    private Task<RedisServer>? _redis;
    private object? _redisLock;
    private RaftStoreTestCluster _cluster = null!;
    private string _siloToken = "";
    private string _clientToken = "";

    /// <summary>May read and write the default prefix, and nothing else.</summary>
    public IRaftStoreClient ForSilos { get; private set; } = null!;

    /// <summary>May only read the membership tables.</summary>
    public IRaftStoreClient ForClients { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await RaftStoreTestCluster.StartAsync(
            new()
            {
                NodeCount = 1,
                UseTls = !Requires.IsWine,
                UseAuthentication = true,
            }
        );
        AuthClient auth = _cluster.CreateClient(options => options.Timeout = Eventually.Deadline).Auth;
        _siloToken = await GrantAsync("silo", "orleans/", "readwrite");
        _clientToken = await GrantAsync("client", "orleans/clusters/", "read");
        (ForSilos, ForClients) = (CreateClient(), CreateClient(options => options.Token = _clientToken));

        async Task<string> GrantAsync(string name, string prefix, string access)
        {
            await auth.PutRoleAsync(
                new RoleInfo { Name = name, Permissions = [new RolePermission(Prefix: prefix) { Access = access }] }
            );
            return (await auth.MakeTokenAsync(name, [name])).Token!;
        }
    }

    public IRaftStoreClient CreateClient(Action<RaftStoreClientOptions>? configure = null) =>
        _cluster.CreateClient(options =>
        {
            (options.Token, options.Timeout) = (_siloToken, Eventually.Deadline);
            configure?.Invoke(options);
        });

    /// <summary>The connection string of Redis. Skips the test if Redis is not installed.</summary>
    public async Task<string> RedisAsync()
    {
        Requires.Programs("redis-server");
        return (
                await LazyInitializer.EnsureInitialized(ref _redis, ref _redisLock, RedisServer.StartAsync)
            ).ConnectionString + ",connectTimeout=120000,syncTimeout=120000";
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        if (_redis is not null)
        {
            (await _redis).Dispose();
        }
    }
}
