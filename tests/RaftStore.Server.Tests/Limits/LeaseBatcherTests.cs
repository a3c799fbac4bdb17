using Microsoft.Extensions.Time.Testing;
using RaftStore.Kv.Commands;
using RaftStore.Services.Leases;

namespace RaftStore.Server.Tests.Limits;

/// <summary>Whose requests get into the next batch, and when it is sent.</summary>
public sealed class LeaseBatcherTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly FakeTimeProvider _time = new();
    private readonly List<long[]> _batches = [];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Request_BehindAFloodOfAnotherConnection_IsInTheNextBatch(bool gathers)
    {
        const long modest = -1;
        List<Task<long>> requests = [];
        LeaseBatcher<long>? batcher = null;
        batcher = new(_time, gathers, ids =>
        {
            if (_batches.Count == 0)
            {
                // These arrive while the first batch is in flight.
                requests.AddRange(Enumerable.Range(1, 3 * RenewLeasesCommand.MaxCount).Select(id => batcher!.AddAsync(id, connection: 1)));
                requests.Add(batcher!.AddAsync(modest, connection: 2));
            }

            return SendAsync(ids);
        });

        await batcher.AddAsync(id: 1, connection: 1);
        await Task.WhenAll(requests).WaitAsync(Patience);

        Assert.Contains(modest, _batches[1]);
        Assert.Equal(1 + requests.Count, _batches.Sum(batch => batch.Length));
    }

    [Theory]
    [InlineData(10_000, 100)]
    [InlineData(640, 20)]
    public async Task Requests_OfQuietConnections_ShareOneBatchAfterADelay(int quietMs, int delayMs)
    {
        LeaseBatcher<long> batcher = await WithQuietConnectionsAsync(quietMs);

        Task<long>[] requests = [.. Enumerable.Range(1, 3).Select(id => batcher.AddAsync(id, connection: id))];
        _time.Advance(TimeSpan.FromMilliseconds(delayMs - 1));
        Assert.Empty(_batches);
        _time.Advance(TimeSpan.FromMilliseconds(1));

        long[] results = await Task.WhenAll(requests).WaitAsync(Patience);
        Assert.Equal([1, 2, 3], results);
        Assert.Single(_batches);
    }

    // The clock stands still, so a request that waited would never end.
    [Theory]
    [InlineData(4, false)]
    [InlineData(99, false)]
    [InlineData(1, true)]
    public async Task Request_InALoopOrOnANewConnectionOrUrgent_DoesNotWait(int connection, bool isUrgent)
    {
        LeaseBatcher<long> batcher = await WithQuietConnectionsAsync(10_000);

        Assert.Equal(5, await batcher.AddAsync(5, connection, isUrgent).WaitAsync(Patience));
    }

    // Defect: one thread that renewed over many connections in turn waited for each renewal.
    [Fact]
    public async Task Requests_OneAtATimeOverQuietConnections_DoNotWait()
    {
        LeaseBatcher<long> batcher = new(_time, gathers: true, SendAsync);

        for (int id = 0; id < 6; id++)
        {
            Assert.Equal(id, await batcher.AddAsync(id, connection: id % 3).WaitAsync(Patience));
            _time.Advance(TimeSpan.FromSeconds(id == 2 ? 10 : 0));
        }
    }

    /// <summary>Returns a batcher whose connections 1 to 3 have been quiet, and which has just sent a batch of two for connection 4.</summary>
    private async Task<LeaseBatcher<long>> WithQuietConnectionsAsync(int quietMs)
    {
        List<Task<long>> overlapping = [];
        LeaseBatcher<long>? batcher = null;
        batcher = new(_time, gathers: true, ids =>
        {
            overlapping.AddRange(ids is [4] ? [batcher!.AddAsync(4, connection: 4), batcher.AddAsync(4, connection: 4)] : []);
            return SendAsync(ids);
        });
        await Task.WhenAll(Enumerable.Range(1, 3).Select(id => batcher.AddAsync(id, connection: id))).WaitAsync(Patience);
        _time.Advance(TimeSpan.FromMilliseconds(quietMs));
        await batcher.AddAsync(4, connection: 4).WaitAsync(Patience);
        await Task.WhenAll(overlapping).WaitAsync(Patience);
        _batches.Clear();
        return batcher;
    }

    private Task<long[]> SendAsync(long[] ids)
    {
        _batches.Add(ids);
        return Task.FromResult(ids);
    }
}
