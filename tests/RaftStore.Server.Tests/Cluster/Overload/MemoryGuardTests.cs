using RaftStore.Cluster.Overload;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>The guard, in a process where each stream takes memory until its connection is closed.</summary>
public sealed class MemoryGuardTests
{
    private const long MiB = 1 << 20;
    private const long StreamBytes = 128 << 10;
    private const int Burst = 32;

    private readonly MemoryBudget _budget = Create(256 * MiB);
    private readonly Dictionary<ConnectionMemory, long> _heldBytes = [];
    private readonly MemoryGuard _guard;
    private long _garbageBytes;
    private long _otherBytes;
    private int _collections;

    public MemoryGuardTests() => _guard = new MemoryGuard(_budget, () => ResidentBytes, Collect);

    private long ResidentBytes => _heldBytes.Values.Sum() + _garbageBytes + _otherBytes;

    private long LimitBytes => MemoryGuard.LimitBytes(_budget.Shares, pooledBytes: 0);

    [Fact]
    public async Task Flood_OnEverNewConnections_StaysAtTheLimitAndSparesAModestClient()
    {
        ConnectionMemory modest = Connect("modest");
        await OpenStreamsAsync(modest, 10);
        long peakBytes = 0;
        for (int connections = 0; connections < 15; connections++)
        {
            ConnectionMemory greedy = Connect("greedy");
            for (int reads = 0; reads < 10; reads++)
            {
                await OpenStreamsAsync(greedy, Burst);
                peakBytes = Math.Max(peakBytes, ResidentBytes);
            }
        }

        Assert.InRange(peakBytes, LimitBytes, LimitBytes + (Burst * StreamBytes));
        Assert.False(modest.IsEvicted);
    }

    [Fact]
    public async Task Process_FullOfGarbage_IsCollectedAndClosesNothing()
    {
        ConnectionMemory busy = Connect("busy");
        _garbageBytes = LimitBytes + 1;

        await OpenStreamsAsync(busy, Burst);

        Assert.Equal((1, false), (_collections, busy.IsEvicted));
    }

    [Fact]
    public async Task Process_ThatNoConnectionExplains_CostsConnectionsOnlyOnce()
    {
        _otherBytes = LimitBytes + 1;
        ConnectionMemory first = Connect("client");
        ConnectionMemory second = Connect("client");

        await OpenStreamsAsync(first, Burst);
        await OpenStreamsAsync(second, Burst);

        Assert.Equal((true, false), (first.IsEvicted, second.IsEvicted));
    }

    [Theory]
    [InlineData(128, 32, 144)]
    [InlineData(128, 144, 244)]
    [InlineData(1024, 0, 512)]
    [InlineData(512, 0, 480)]
    public void Limit_OfANode_IsTheLowestOfItsThreeBounds(long totalMiB, long storeMiB, long limitMiB) =>
        Assert.Equal(limitMiB, MemoryGuard.LimitBytes(new(totalMiB * MiB, storeMiB * MiB), pooledBytes: 0) / MiB);

    [Fact]
    public void Count_WithTime_Halves()
    {
        RecentCount count = new();
        count.Add(8, nowMs: 0);
        count.Add(1, nowMs: 10_000);

        Assert.Equal([5, 2, 0], [count.At(19_999), count.At(20_000), count.At(long.MaxValue)]);
    }

    private ConnectionMemory Connect(string account)
    {
        ConnectionMemory connection = new(_budget, Account(account));
        connection.Open(priceBytes: 1);
        _heldBytes[connection] = 0;
        return connection;
    }

    private async Task OpenStreamsAsync(ConnectionMemory connection, int streams)
    {
        // The guard measures only after real allocations.
        GC.KeepAlive(GC.AllocateUninitializedArray<byte>(streams * (int)StreamBytes));
        await _guard.AdmitAsync(connection, streams);
        _heldBytes[connection] += connection.IsEvicted ? 0 : streams * StreamBytes;
    }

    private void Collect()
    {
        _collections++;
        _garbageBytes = 0;
        foreach (ConnectionMemory closed in _heldBytes.Keys.Where(connection => connection.IsEvicted).ToArray())
        {
            _heldBytes[closed] = 0;
        }
    }
}
