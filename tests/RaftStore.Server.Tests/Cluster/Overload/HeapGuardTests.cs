using RaftStore.Cluster.Overload;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>The guard, on a heap in which each stream takes memory until its connection is closed.</summary>
public sealed class HeapGuardTests
{
    private const long MiB = 1 << 20;
    private const long StreamBytes = 128 << 10;

    private readonly MemoryBudget _budget = Create(256 * MiB);
    private readonly Dictionary<ConnectionMemory, long> _heldBytes = [];
    private readonly HeapGuard _guard;
    private long _garbageBytes;
    private long _otherBytes;
    private int _collections;

    public HeapGuardTests() => _guard = new HeapGuard(_budget, () => HeapBytes, Collect);

    private long HeapBytes => _heldBytes.Values.Sum() + _garbageBytes + _otherBytes;

    private long LimitBytes => HeapGuard.LimitBytes(_budget.Shares, pooledBytes: 0);

    [Fact]
    public async Task Flood_OnEverNewConnections_StaysAtTheLimitAndSparesAModestClient()
    {
        ConnectionMemory modest = Connect("modest");
        await OpenStreamsAsync(modest, 10);
        long peakBytes = 0;
        for (int connections = 0; connections < 30; connections++)
        {
            ConnectionMemory greedy = Connect("greedy");
            for (int reads = 0; reads < 10; reads++)
            {
                await OpenStreamsAsync(greedy, HeapGuard.StreamsPerCheck);
                peakBytes = Math.Max(peakBytes, HeapBytes);
            }
        }

        Assert.InRange(peakBytes, LimitBytes, LimitBytes + (HeapGuard.StreamsPerCheck * StreamBytes));
        Assert.False(modest.IsEvicted);
    }

    [Fact]
    public async Task Heap_FullOfGarbage_IsCollectedAndClosesNothing()
    {
        ConnectionMemory busy = Connect("busy");
        _garbageBytes = LimitBytes + 1;

        await OpenStreamsAsync(busy, HeapGuard.StreamsPerCheck);

        Assert.Equal((1, false), (_collections, busy.IsEvicted));
    }

    [Fact]
    public async Task Heap_ThatNoConnectionExplains_CostsConnectionsOnlyOnce()
    {
        _otherBytes = LimitBytes + 1;
        ConnectionMemory first = Connect("client");
        ConnectionMemory second = Connect("client");

        await OpenStreamsAsync(first, HeapGuard.StreamsPerCheck);
        await OpenStreamsAsync(second, HeapGuard.StreamsPerCheck);

        Assert.Equal((true, false), (first.IsEvicted, second.IsEvicted));
    }

    [Theory]
    [InlineData(128, 0, 102)]
    [InlineData(128, 32, 83)]
    [InlineData(1024, 672, 415)]
    [InlineData(16_384, 0, 512)]
    public void Limit_OfANode_LeavesRoomInItsContainer(long totalMiB, long storeMiB, long limitMiB) =>
        Assert.Equal(limitMiB, HeapGuard.LimitBytes(new(totalMiB * MiB, storeMiB * MiB), pooledBytes: 0) / MiB);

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
