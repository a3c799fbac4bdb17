using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Limits;
using RaftStore.Server.Api;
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
    private readonly MemoryLimiter _memory;
    private readonly BodyReader _reader;

    public RequestMemoryTests()
    {
        MemoryBudget budget = new(128 << 20, Supervisors.Strict(_time));
        (_memory = budget.Requests).Resize(4 * BodyBytes);
        _reader = new BodyReader(budget);
    }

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
    public async Task Value_StalledWhileAnotherWaits_IsAbortedAndTheOthersAreNot()
    {
        (ManualRequest stalled, Task<Problem?> aborted) = await BeginAsync(5000);
        (ManualRequest moving, Task<Problem?> slow) = await BeginAsync(5000);
        (ManualRequest whole, Task<Problem?> arrived) = await BeginAsync(BodyBytes);
        await whole.SendAsync(0, isLast: true);
        using MemoryLimiter.Permit? rest = _memory.TryAcquire("other", BodyBytes);
        (ManualRequest newcomer, Task<Problem?> waiting) = await BeginAsync(BodyBytes);
        await newcomer.SendAsync(0, isLast: true);

        for (int step = 0; step < 8; step++)
        {
            await moving.SendAsync(2000);
            _time.Advance(TimeSpan.FromMilliseconds(50));
        }

        Assert.Equal(ProblemType.Overloaded, (await aborted)?.Type);
        stalled.End();
        await moving.SendAsync(0, isLast: true);
        Assert.All(await Task.WhenAll(slow, arrived, waiting), Assert.Null);
    }

    [Fact]
    public async Task Value_WithoutMemory_IsRefusedUnlessItIsShort()
    {
        _memory.Resize(0);

        (ManualRequest small, Task<Problem?> taken) = await BeginAsync(100);
        await small.SendAsync(100, isLast: true);

        Assert.Null(await taken);
        (_, Task<Problem?> refused) = await BeginAsync(5000);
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
        Assert.Equal(heldBytes, _memory.UsedBytes);
        request.End();
        Assert.Equal(0, _memory.UsedBytes);
    }

    private async Task<(ManualRequest, Task<Problem?>)> BeginAsync(int bytes, bool hasLength = true)
    {
        ManualRequest request = new();
        request.Context.Request.ContentLength = hasLength ? BodyBytes : null;
        await request.SendAsync(bytes);
        return (request, ReadAsync());

        async Task<Problem?> ReadAsync()
        {
            using BodyBuffer body = new();
            return await _reader.ReadAsync(request.Context, AnyLength, body);
        }
    }
}
