using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests;

/// <summary>
/// One server with TLS and authentication, which the tests of a class share. The role <c>app</c> may read and write the
/// prefix <c>app/</c>.
/// </summary>
public class NodeWithUsers : IAsyncLifetime
{
    private LoopbackCluster _cluster = null!;

    private protected virtual ILauncher Launcher => Launchers.Any;

    public RaftStoreClient Root { get; private set; } = null!;

    /// <summary>The connection string of the user root.</summary>
    public string ConnectionString => $"{_cluster.Nodes[0].ClientAddress};{_cluster.RootLogin}";

    /// <summary>A token with the role <c>app</c>.</summary>
    public string AppToken { get; private set; } = null!;

    public RaftStoreClient Connect(Action<RaftStoreClientOptions>? configure = null) =>
        Clients.Default([new(_cluster.Nodes[0].ClientAddress)], options =>
        {
            (options.ClusterId, options.CaFile) = (null, _cluster.Certificates!.CaFile);
            configure?.Invoke(options);
        });

    /// <summary>
    /// Creates another node with the same certificate. It never finishes starting, because the cluster that it joins
    /// does not exist.
    /// </summary>
    public TestNode CreateStuckNode() => new(_cluster, "stuck") { Joins = "https://127.0.0.1:1" };

    public async ValueTask InitializeAsync()
    {
        _cluster = await LoopbackCluster.StartSecuredAsync(Launcher, 1);
        Root = Connect(options => (options.User, options.Password) = ("root", "secret"));
        await Root.Auth.PutRoleAsync(
            new RoleInfo { Name = "app", Permissions = [new RolePermission(Prefix: "app/") { Access = "readwrite" }] }
        );
        AppToken = (await Root.Auth.MakeTokenAsync("app", ["app"])).Token!;
    }

    public async ValueTask DisposeAsync()
    {
        await Root.DisposeAsync();
        _cluster.Dispose();
        GC.SuppressFinalize(this);
    }
}

/// <summary>
/// The same server in a process of its own, for tests that count connections. In the test's process it would share the
/// thread pool with all other tests, and a client opens more connections to a node that stalls.
/// </summary>
public sealed class NodeProcessWithUsers : NodeWithUsers
{
    private protected override ILauncher Launcher => new ProcessLauncher();
}
