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

    [Fact]
    public async Task Requests_OfManyConnections_ShareOneBatchAfterTheInterval()
    {
        (LeaseBatcher<long> batcher, Task<long>[] requests) = await OverlapAsync();
        Assert.Single(_batches);

        _time.Advance(TimeSpan.FromMilliseconds(25));

        long[] results = await Task.WhenAll(requests).WaitAsync(Patience);
        Assert.Equal([1, 2, 3, 4], results);
        Assert.Equal([1, 3], _batches.Select(batch => batch.Length));
    }

    // The clock stands still, so a request that waited for the interval would never end.
    [Fact]
    public async Task Requests_OneAfterAnotherOnNewConnections_NeverWait()
    {
        LeaseBatcher<long> batcher = new(_time, gathers: true, SendAsync);

        for (int id = 1; id <= 10; id++)
        {
            Assert.Equal(id, await batcher.AddAsync(id, connection: id).WaitAsync(Patience));
        }
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(9, true)]
    public async Task Request_UrgentOrAfterItsConnectionsResult_EndsTheGathering(int connection, bool isUrgent)
    {
        (LeaseBatcher<long> batcher, _) = await OverlapAsync();

        Assert.Equal(5, await batcher.AddAsync(5, connection, isUrgent).WaitAsync(Patience));
    }

    /// <summary>Sends a request on connection 1, and three on other connections while it is in flight. Returns once the first has its result.</summary>
    private async Task<(LeaseBatcher<long> Batcher, Task<long>[] Requests)> OverlapAsync()
    {
        TaskCompletionSource<long[]> first = new();
        LeaseBatcher<long> batcher = new(_time, gathers: true, ids =>
        {
            _batches.Add(ids);
            return _batches.Count == 1 ? first.Task : Task.FromResult(ids);
        });
        Task<long>[] requests = [.. Enumerable.Range(1, 4).Select(id => batcher.AddAsync(id, connection: id))];
        first.SetResult([1]);
        await requests[0].WaitAsync(Patience);
        return (batcher, requests);
    }

    private Task<long[]> SendAsync(long[] ids)
    {
        _batches.Add(ids);
        return Task.FromResult(ids);
    }
}
