using System.Collections.Concurrent;
using System.Net;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Retries;

/// <summary>
/// Calls that wait in the client, and the budget for retries. The node is a handler that the test controls, and time
/// passes only on demand.
/// </summary>
public sealed class CallQueueTests : IAsyncDisposable
{
    /// <summary>How many writes run at a time over HTTP/1.1.</summary>
    private const int Slots = 32;

    private readonly ConcurrentQueue<TaskCompletionSource> _heldPuts = [];
    private readonly ManualClock _clock = new();
    private readonly RaftStoreClient _client;
    private volatile HttpStatusCode _status = HttpStatusCode.OK;
    private volatile bool _holdsPuts = true;
    private int _puts;

    public CallQueueTests() => _client = Clients.Default([new("http://127.0.0.1:1")], options =>
        {
            (options.ExactlyOnce, options.UseHttp2, options.Timeout, options.TimeProvider) = (
                false,
                false,
                TimeSpan.FromSeconds(10),
                _clock
            );
            options.ConfigureHandler = inner => new Node(this) { InnerHandler = inner };
        });

    private int Puts => Volatile.Read(ref _puts);

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    [Fact]
    public async Task Writes_WaitLongerThanTheTimeoutWhileTheQueueMoves_AllSucceed()
    {
        Task puts = Task.WhenAll(Put(4 * Slots));

        for (int wave = 1; wave <= 4; wave++)
        {
            await Eventually.HoldsAsync("the next writes are sent", () => _heldPuts.Count == Slots || puts.IsCompleted);
            _clock.Advance(TimeSpan.FromSeconds(6));
            TaskCompletionSource[] held = [.. _heldPuts];
            _heldPuts.Clear();
            Array.ForEach(held, put => put.SetResult());
        }

        await puts;
        Assert.Equal(4 * Slots, Puts);
    }

    [Fact]
    public async Task Write_QueueDoesNotMove_TimesOutUnsent()
    {
        Task queued = Put(Slots + 1)[^1];
        await Eventually.HoldsAsync("the slots are in use", () => Puts == Slots);

        _clock.Advance(TimeSpan.FromSeconds(9));

        RaftStoreException failure = await Clients.FailsAsync(() => queued);
        Assert.Equal(
            (RaftStoreErrorCode.Timeout, WriteOutcome.NotApplied, Slots),
            (failure.Code, failure.Outcome, Puts)
        );
    }

    [Fact]
    public async Task Write_CancelledOrDisposedInTheQueue_IsNotApplied()
    {
        using CancellationTokenSource cancellation = new();
        Task disposed = Put(Slots + 1)[^1];
        Task cancelled = _client.PutAsync("k", "v", cancellationToken: cancellation.Token);

        await cancellation.CancelAsync();
        Assert.Equal(
            WriteOutcome.NotApplied,
            (await Assert.ThrowsAsync<RaftStoreCanceledException>(() => cancelled)).Outcome
        );
        await _client.DisposeAsync();
        Assert.Equal(
            WriteOutcome.NotApplied,
            (await Assert.ThrowsAsync<RaftStoreDisposedException>(() => disposed)).Outcome
        );
    }

    [Fact]
    public async Task RenewalAndRead_BehindABacklogOfWrites_AreSentAtOnce()
    {
        Put(1000);

        await Task.WhenAll(_client.Leases.KeepAliveAsync(1), _client.Leases.GetAsync(1)).WaitAsync(Eventually.Deadline);

        Assert.InRange(Puts, 0, Slots);
    }

    [Fact]
    public async Task Writes_OfLargeValues_RunFewAtATime()
    {
        Task[] puts = [.. Enumerable.Range(0, 8).Select(_ => _client.PutAsync("k", new byte[1 << 20]))];
        await Eventually.HoldsAsync("writes are sent", () => Puts >= 4);

        _clock.Advance(TimeSpan.FromSeconds(9));

        Assert.Equal((WriteOutcome.NotApplied, 4), ((await Clients.FailsAsync(() => puts[^1])).Outcome, Puts));
    }

    [Fact]
    public async Task Retries_NodeRefusesEverything_KeepToTheBudgetAndThenRecover()
    {
        (_holdsPuts, _status) = (false, HttpStatusCode.ServiceUnavailable);
        Task puts = Task.WhenAll(Put(1000));
        await Eventually.HoldsAsync("the budget is used up", () => Puts >= Slots + RetryBudget.MaxTokens);

        _clock.Advance(TimeSpan.FromSeconds(1));
        await Eventually.HoldsAsync("the new tokens are used up", () =>
            Puts >= Slots + RetryBudget.MaxTokens + RetryBudget.TokensPerSecond
        );
        Assert.Equal(Slots + RetryBudget.MaxTokens + RetryBudget.TokensPerSecond, Puts);

        // Two tokens are enough for all calls, because each success earns more.
        _status = HttpStatusCode.OK;
        _clock.Advance(TimeSpan.FromSeconds(2.0 / RetryBudget.TokensPerSecond));
        await puts.WaitAsync(Eventually.Deadline);
    }

    private Task[] Put(int count) => [.. Enumerable.Range(0, count).Select(_ => _client.PutAsync("k", "v"))];

    private sealed class Node(CallQueueTests test) : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            if (request.Method != HttpMethod.Put)
            {
                return new(HttpStatusCode.OK) { Content = new StringContent("""{"id":"1","ttl":"10s"}""") };
            }

            await request.Content!.CopyToAsync(Stream.Null, cancellationToken);
            HttpStatusCode status = test._status;
            Interlocked.Increment(ref test._puts);
            if (test._holdsPuts)
            {
                TaskCompletionSource held = new(TaskCreationOptions.RunContinuationsAsynchronously);
                test._heldPuts.Enqueue(held);
                await held.Task.WaitAsync(cancellationToken);
            }

            string body =
                status == HttpStatusCode.OK ? """{"revision":7,"version":1}""" : """{"outcome":"not-applied"}""";
            return new(status) { Content = new StringContent(body) };
        }
    }
}
