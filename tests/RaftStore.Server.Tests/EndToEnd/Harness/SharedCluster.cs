namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>Three nodes that the tests of a class share. They inject no fault, and each uses its own keys.</summary>
public sealed class SharedCluster : IAsyncLifetime
{
    internal LoopbackCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync() =>
        Cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            "--heartbeat-interval",
            "200ms",
            "--election-timeout-min",
            "10s",
            "--election-timeout-max",
            "11s",
            "--request-timeout",
            "1m"
        );

    public ValueTask DisposeAsync()
    {
        Cluster.Dispose();
        return ValueTask.CompletedTask;
    }
}
