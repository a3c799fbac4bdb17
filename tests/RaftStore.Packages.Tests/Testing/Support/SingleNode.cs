[assembly: AssemblyFixture(typeof(RaftStore.Testing.Tests.Support.SingleNode))]

namespace RaftStore.Testing.Tests.Support;

/// <summary>
/// A cluster of one node with TLS and users, which all tests share. A class that restarts or compacts it gets its own,
/// as a class fixture.
/// </summary>
public sealed class SingleNode : IAsyncLifetime
{
    public RaftStoreTestCluster Cluster { get; private set; } = null!;

    public RaftStoreClient Client { get; private set; } = null!;

    /// <summary>A key prefix that no other test uses.</summary>
    public static string NewPrefix() => $"{Guid.NewGuid():N}/";

    public async ValueTask InitializeAsync()
    {
        Cluster = await RaftStoreTestCluster.StartAsync(
            new()
            {
                NodeCount = 1,
                UseTls = !Requires.IsWine,
                UseAuthentication = true,
            }
        );
        Client = Cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}
