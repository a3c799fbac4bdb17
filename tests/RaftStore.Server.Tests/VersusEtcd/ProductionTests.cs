using Grpc.Core;

namespace RaftStore.VersusEtcd.Tests;

public sealed class ProductionTests
{
    private readonly List<Sample> _samples = [];

    [Fact]
    public async Task Measure_StoreFails_RecordsWhy()
    {
        Assert.False(await MeasureAsync(new RpcException(new Status(StatusCode.Unavailable, "no leader"))));

        Assert.Equal("Unavailable, no leader", Assert.Single(_samples).Failure);
    }

    [Fact]
    public async Task Measure_BenchmarkHasABug_DoesNotBlameTheStore()
    {
        await Assert.ThrowsAsync<KeyNotFoundException>(() => MeasureAsync(new KeyNotFoundException()));

        Assert.Empty(_samples);
    }

    private Task<bool> MeasureAsync(Exception failure) =>
        new Production(new(1000, [1], [1], [1], 1, 1), _samples).MeasureAsync(
            Scenario.Agents,
            "etcd",
            "agents",
            100,
            () => Task.FromException<Dictionary<Metric, double>>(failure)
        );
}
