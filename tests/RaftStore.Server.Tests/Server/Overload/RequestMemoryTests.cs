using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Api;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Overload;

/// <summary>Bodies that arrive slowly, or never end.</summary>
public sealed class RequestMemoryTests
{
    private const int BodyBytes = 200_000;

    private static readonly EndpointPolicy AnyLength = new() { BodyLimit = _ => default };

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;

    public RequestMemoryTests() => _budget = Budgets.Create(time: _time);

    [Theory]
    [InlineData(0, false)]
    [InlineData(800, false)]
    [InlineData(10_000, true)]
    public async Task Value_AfterAGoodStart_MustKeepArriving(int bytesPerSecond, bool survives)
    {
        (ManualRequest request, Task<Problem?> reading) = await BeginAsync(50_000);
        for (int seconds = 0; seconds < 8 && !reading.IsCompleted; seconds++)
        {
            await request.SendAsync(bytesPerSecond);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await request.SendAsync(0, isLast: true);
        Assert.Equal(survives ? null : ProblemType.RequestTimeout, (await reading)?.Type);
    }

    // Defect: the timer threw, which ended the process. Anybody could cause that with half-sent logins.
    [Fact]
    public async Task Value_AbortedJustBeforeItsTimeout_EndsOnlyItsRequest()
    {
        (ManualRequest request, Task<Problem?> reading) = await BeginAsync(5000);
        request.IsAborted = true;

        _time.Advance(TimeSpan.FromSeconds(5));

        Assert.Equal(ProblemType.RequestTimeout, (await reading.WaitAsync(Eventually.Deadline))?.Type);
    }

    [Theory]
    [InlineData("own", true)]
    [InlineData("other", false)]
    public async Task Value_StalledForAMoment_GivesWayOnlyToItsOwnClient(string waiter, bool givesWay)
    {
        (ManualRequest request, Task<Problem?> reading) = await BeginAsync(5000);
        ClientId own = ApiRequest.Of(request.Context).Memory.Client;
        ConnectionMemory asking = new(_budget, waiter == "own" ? own : Budgets.Account(waiter));
        _budget.Transfers.Exhaust();
        ValueTask<MemoryPermit?> waiting = asking.AcquireAsync(
            MemoryUse.Request,
            BodyBytes,
            Eventually.Deadline,
            default
        );

        _time.Advance(TimeSpan.FromMilliseconds(400));
        await request.SendAsync(0, isLast: true);

        Assert.False(waiting.IsCompleted);
        Assert.Equal(givesWay ? ProblemType.Overloaded : null, (await reading)?.Type);
    }

    // Defect, found by the fuzzer of conversations: this was logged as an internal error.
    [Fact]
    public async Task Value_AbortedJustAfterARead_CountsAsADisconnect()
    {
        (ManualRequest request, Task<Problem?> reading) = await BeginAsync(5000);
        request.IsAborted = true;

        await request.SendAsync(100);

        await Assert.ThrowsAsync<ConnectionResetException>(() => reading);
    }

    [Fact]
    public async Task Value_WithoutMemory_IsRefusedUnlessItIsShort()
    {
        _budget.Transfers.Exhaust();

        (ManualRequest small, Task<Problem?> taken) = await BeginAsync(100);
        await small.SendAsync(100, isLast: true);

        Assert.Null(await taken);
        (_, Task<Problem?> refused) = await BeginAsync(5000);
        Assert.False(refused.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(ProblemType.Overloaded, (await refused)?.Type);
    }

    [Theory]
    [InlineData(true, BodyBytes)]
    [InlineData(false, 16_384)]
    public async Task Value_Long_HoldsMemoryUntilTheRequestEnds(bool hasLength, int heldBytes)
    {
        (ManualRequest request, Task<Problem?> reading) = await BeginAsync(5000, hasLength);
        await request.SendAsync(5000, isLast: true);

        Assert.Null(await reading);
        Assert.Equal(heldBytes, _budget.Transfers.UsedBytes);
        request.End();
        Assert.Equal(0, _budget.Transfers.UsedBytes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Response_WaitingForMemory_OutlastsItsTimeoutOnlyIfTheClientReads(bool reads)
    {
        ManualRequest request = new(_budget);
        MemoryPermit earlier = ApiRequest.Of(request.Context).Memory.TryAcquire(MemoryUse.Response, 1000)!;
        Action restore = _budget.Transfers.Exhaust();
        Task<Problem?> waiting = request.Context.HoldResponseAsync(1000).AsTask();
        if (reads)
        {
            earlier.Dispose();
        }

        _time.Advance(TimeSpan.FromSeconds(5));
        restore();

        Assert.Equal(reads, await waiting.WaitAsync(Eventually.Deadline) is null);
    }

    private async Task<(ManualRequest, Task<Problem?>)> BeginAsync(int bytes, bool hasLength = true)
    {
        ManualRequest request = new(_budget);
        request.Context.Request.ContentLength = hasLength ? BodyBytes : null;
        await request.SendAsync(bytes);
        return (request, ReadAsync());

        async Task<Problem?> ReadAsync()
        {
            using BodyBuffer body = new();
            return await BodyReader.ReadAsync(request.Context, AnyLength, body);
        }
    }
}
