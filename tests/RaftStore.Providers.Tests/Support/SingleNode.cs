namespace RaftStore.Providers.Tests.Support;

/// <summary>A cluster of one node, which the tests of a class share.</summary>
public sealed class SingleNode : IAsyncLifetime
{
    public RaftStoreTestCluster Cluster { get; private set; } = null!;

    public RaftStoreClient Client { get; private set; } = null!;

    /// <summary>A key prefix that no other test uses.</summary>
    public static string NewPrefix() => $"{Guid.NewGuid():N}/";

    public async ValueTask InitializeAsync()
    {
        Cluster = await RaftStoreTestCluster.StartAsync(1);
        Client = Cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}
