using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;
using RaftStore.TestKit.Processes;

namespace RaftStore.Client.Tests;

/// <summary>One server process with authentication on, which the tests of a class share.
/// The role <c>app</c> may read and write the prefix <c>app/</c>.</summary>
public sealed class NodeWithUsers : IAsyncLifetime
{
    private TestCluster _cluster = null!;

    public RaftStoreClient Root { get; private set; } = null!;

    /// <summary>A token with the role <c>app</c>.</summary>
    public string AppToken { get; private set; } = null!;

    public RaftStoreClient Connect(Action<RaftStoreClientOptions>? configure = null) => Clients.Default([new(_cluster.Nodes[0].ClientAddress)], options =>
    {
        options.ClusterId = null;
        configure?.Invoke(options);
    });

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestCluster.StartAsync(1);
        await using RaftStoreClient setup = Connect();
        await setup.Auth.PutUserAsync("root", "secret", ["root"]);
        await setup.Auth.PutRoleAsync(new RoleInfo { Name = "app", Permissions = [new RolePermission(Prefix: "app/") { Access = "readwrite" }] });
        AppToken = (await setup.Auth.MakeTokenAsync("app", ["app"])).Token!;
        await setup.Auth.SwitchAsync(isOn: true);
        Root = Connect(options => (options.User, options.Password) = ("root", "secret"));
    }

    public async ValueTask DisposeAsync()
    {
        await Root.DisposeAsync();
        _cluster.Dispose();
    }
}
