using System.Text;
using RaftStore.Client;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>The test decides when each transaction ends, and how.</summary>
public sealed class BatchPipelineTests
{
    private readonly List<TaskCompletionSource<long?>> _sent = [];
    private readonly BatchPipeline _pipeline;

    public BatchPipelineTests() => _pipeline = new BatchPipeline(Commit);

    [Fact]
    public async Task Send_PipelineIsFull_WaitsForTheOldest()
    {
        for (int i = 0; i < BatchPipeline.MaxInFlight; i++)
        {
            await _pipeline.SendAsync(Put($"k{i}"));
        }

        Task next = _pipeline.SendAsync(Put("next"));
        Assert.Equal(BatchPipeline.MaxInFlight, _sent.Count);

        _sent[0].SetResult(5);
        await next;
        Assert.Equal((BatchPipeline.MaxInFlight + 1, 1L), (_sent.Count, _pipeline.Done));
    }

    [Theory]
    [InlineData("a", 1)]
    [InlineData("b", 600_000)]
    public async Task Send_SameKeyOrTooManyBytes_WaitsForTheEarlierOne(string key, int valueBytes)
    {
        await _pipeline.SendAsync(Put("a", valueBytes));

        Task next = _pipeline.SendAsync(Put(key, valueBytes));
        Assert.Single(_sent);

        _sent[0].SetResult(5);
        await next;
        Assert.Equal(2, _sent.Count);
    }

    [Fact]
    public async Task CommitAlone_OthersAreInFlight_WaitsForAllOfThem()
    {
        await _pipeline.SendAsync(Put("a"));
        await _pipeline.SendAsync(Put("b"));

        Task<bool> delete = _pipeline.CommitAloneAsync([new ImportChange("c"u8.ToArray(), Value: null)]);
        _sent[0].SetResult(7);
        Assert.Equal(2, _sent.Count);
        _sent[1].SetResult(6);
        (await WaitForAsync(2)).SetResult(null);

        Assert.False(await delete);
        Assert.Equal((2L, (long?)7), (_pipeline.Done, _pipeline.Revision));
    }

    [Fact]
    public async Task Stop_AfterARefusal_CountsLaterTransactionsAndReportsAnUnknownOutcome()
    {
        await _pipeline.SendAsync(Put("a"));
        await _pipeline.SendAsync(Put("b"));
        await _pipeline.SendAsync(Put("c"));
        RaftStoreException refusal = Failure(413, WriteOutcome.NotApplied);
        RaftStoreException unknown = Failure(504, WriteOutcome.Unknown);
        _sent[0].SetException(refusal);

        Assert.Same(refusal, await Assert.ThrowsAsync<RaftStoreException>(() => _pipeline.SendAsync(Put("d"))));
        Task<Exception> stopping = _pipeline.StopAsync(refusal);
        _sent[1].SetException(unknown);
        _sent[2].SetResult(5);

        Assert.Same(unknown, await stopping);
        Assert.Equal((3, 1L), (_sent.Count, _pipeline.Done));
    }

    // Defect: on a slow link, or with a low --client-connection-limit, every run of an import stopped at its start.
    [Theory]
    [InlineData(429, WriteOutcome.NotApplied)]
    [InlineData(504, WriteOutcome.Unknown)]
    public async Task Drain_FailedBesideOthers_RepeatsItAloneAndStaysAlone(int status, WriteOutcome outcome)
    {
        await _pipeline.SendAsync(Put("a"));
        await _pipeline.SendAsync(Put("b"));
        _sent[0].SetException(Failure(status, outcome));

        Task draining = _pipeline.DrainAsync();
        Assert.Equal(2, _sent.Count);
        _sent[1].SetResult(5);
        (await WaitForAsync(2)).SetResult(6);
        await draining;

        await _pipeline.SendAsync(Put("c"));
        Task next = _pipeline.SendAsync(Put("d"));
        _sent[3].SetException(Failure(429, WriteOutcome.NotApplied));
        await Assert.ThrowsAsync<RaftStoreException>(() => next);
        Assert.Equal((4, 2L), (_sent.Count, _pipeline.Done));
    }

    [Fact]
    public async Task Send_KeyOfATransactionThatMayStillArrive_StopsTheImport()
    {
        await _pipeline.SendAsync(Put("a"));
        await _pipeline.SendAsync(Put("b"));
        RaftStoreException unknown = Failure(504, WriteOutcome.Unknown);
        _sent[0].SetException(unknown);
        _sent[1].SetResult(5);

        Task again = _pipeline.SendAsync(Put("a"));
        (await WaitForAsync(2)).SetResult(6);

        Assert.Same(unknown, await Assert.ThrowsAsync<RaftStoreException>(() => again));
        Assert.Equal(3, _sent.Count);
    }

    private static List<ImportChange> Put(string key, int valueBytes = 1) =>
        [new ImportChange(Encoding.UTF8.GetBytes(key), new byte[valueBytes])];

    private static RaftStoreException Failure(int status, WriteOutcome outcome) =>
        new(status == 413 ? RaftStoreErrorCode.ValueTooLarge : RaftStoreErrorCode.Timeout, outcome, "failed")
        {
            Status = status,
        };

    private Task<long?> Commit(List<ImportChange> batch)
    {
        TaskCompletionSource<long?> result = new();
        lock (_sent)
        {
            _sent.Add(result);
        }

        return result.Task;
    }

    private async Task<TaskCompletionSource<long?>> WaitForAsync(int index)
    {
        await Eventually.HoldsAsync("the transaction is sent", () => SentCount() > index);
        return _sent[index];
    }

    private int SentCount()
    {
        lock (_sent)
        {
            return _sent.Count;
        }
    }
}
