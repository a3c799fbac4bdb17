using RaftStore.Kv.Commands;
using RaftStore.Services.Leases;

namespace RaftStore.Services.Tests.Leases;

/// <summary>Whose requests get into the next batch, and when it is sent.</summary>
public sealed class LeaseBatcherTests
{
    private readonly TaskCompletionSource _firstBatchEnds = new();
    private readonly List<long[]> _batches = [];
    private readonly LeaseBatcher<long> _batcher;

    public LeaseBatcherTests() => _batcher = new LeaseBatcher<long>(Supervisors.Reporting(_ => { }), SendAsync);

    [Fact]
    public async Task Requests_DuringABatch_ShareTheNextOne()
    {
        Task<long>[] requests = [.. Enumerable.Range(1, 4).Select(id => _batcher.AddAsync(id, connection: id))];
        Assert.Equal(
            [
                [1],
            ],
            _batches
        );

        _firstBatchEnds.SetResult();

        long[] results = await Task.WhenAll(requests);
        Assert.Equal([1, 2, 3, 4], results);
        Assert.Equal(
            [
                [1],
                [2, 3, 4],
            ],
            _batches
        );
    }

    [Fact]
    public async Task Request_BehindAFloodOfAnotherConnection_IsInTheNextBatch()
    {
        const long modest = -1;
        List<Task<long>> requests =
        [
            .. Enumerable.Range(1, 3 * RenewLeasesCommand.MaxCount).Select(id => _batcher.AddAsync(id, connection: 1)),
        ];
        requests.Add(_batcher.AddAsync(modest, connection: 2));

        _firstBatchEnds.SetResult();

        await Task.WhenAll(requests);
        Assert.Contains(modest, _batches[1]);
        Assert.Equal(requests.Count, _batches.Sum(batch => batch.Length));
    }

    [Fact]
    public async Task Request_BehindABatchThatThrows_IsSent()
    {
        Task<long> failing = _batcher.AddAsync(1, connection: 1);
        Task<long> next = _batcher.AddAsync(2, connection: 1);

        _firstBatchEnds.SetException(new InvalidOperationException());

        await Assert.ThrowsAsync<InvalidOperationException>(() => failing);
        Assert.Equal(2, await next);
    }

    private async Task<long[]> SendAsync(long[] ids)
    {
        _batches.Add(ids);
        if (_batches.Count == 1)
        {
            await _firstBatchEnds.Task;
        }

        return ids;
    }
}
