using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;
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
    private readonly ConcurrentDictionary<ConnectionMemory, long> _heldBytes = [];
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

        Assert.InRange(peakBytes, LimitBytes, LimitBytes + (_budget.TotalBytes / 16) + (Burst * StreamBytes));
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

    // Defect: all waiters went on together after one check, and took several times the budget.
    [Fact]
    public async Task Flood_OnManyConnectionsAtOnce_IsCheckedAgainAfterEachRelief()
    {
        _garbageBytes = LimitBytes + 1;
        long peakBytes = 0;

        await Task.WhenAll(
            Enumerable
                .Range(0, 120)
                .Select(_ => Connect("greedy"))
                .ToArray()
                .Select(async connection =>
                {
                    await OpenStreamsAsync(connection, Burst);
                    peakBytes = Math.Max(peakBytes, ResidentBytes);
                })
        );

        Assert.InRange(peakBytes, 0, LimitBytes / 4 * 5);
    }

    // Defect: the only client with streams was closed for memory that others held.
    [Fact]
    public async Task Process_ShortForAnotherReason_SparesAFewStreamsAndIsCollectedOnlyOnce()
    {
        _otherBytes = LimitBytes + 1;
        ConnectionMemory modest = Connect("modest");

        for (int i = 0; i < 10; i++)
        {
            await OpenStreamsAsync(modest, 1);
            await _guard.AdmitAsync(streams: 1000, CancellationToken.None);
        }

        Assert.Equal((false, 1), (modest.IsEvicted, _collections));
    }

    [Theory]
    [InlineData(128, 32, 144)]
    [InlineData(128, 144, 244)]
    [InlineData(1024, 0, 512)]
    [InlineData(512, 0, 480)]
    public void Limit_OfANode_IsTheLowestOfItsThreeBounds(long totalMiB, long storeMiB, long limitMiB) =>
        Assert.Equal(limitMiB, MemoryGuard.LimitBytes(new(totalMiB * MiB, storeMiB * MiB), pooledBytes: 0) / MiB);

    [Fact]
    public void RecentStreams_WithTime_Halve()
    {
        FakeTimeProvider time = new();
        ConnectionMemory connection = new(Create(time: time), Account("client"));
        connection.NoteStreams(8);
        time.Advance(TimeSpan.FromSeconds(5));
        connection.NoteStreams(2);
        time.Advance(TimeSpan.FromSeconds(5));

        Assert.Equal(3, connection.RecentStreamBytes);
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
        long bytes = streams * StreamBytes;
        connection.NoteStreams(bytes);
        await _guard.AdmitAsync(streams, CancellationToken.None);
        _heldBytes[connection] += connection.IsEvicted ? 0 : bytes;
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
