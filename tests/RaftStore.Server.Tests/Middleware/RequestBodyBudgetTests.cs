using System.IO.Pipelines;
using System.Net;
using RaftStore.Server.Middleware;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Middleware;

public sealed class RequestBodyBudgetTests : IDisposable
{
    private const int MaxBytes = 1000;

    private readonly ManualTime _time = new();
    private readonly RequestBodyBudget _arriving;
    private bool _isShortOfMemory;

    public RequestBodyBudgetTests() => _arriving = new RequestBodyBudget(MaxBytes, _time, () => _isShortOfMemory);

    public void Dispose() => _arriving.Dispose();

    [Fact]
    public void Value_StalledAfterAGoodStart_IsAborted()
    {
        PendingRequestBody stalled = Begin(client: 1, bytes: 100);
        PendingRequestBody slow = Begin(client: 1, bytes: 100);
        _arriving.Advance(stalled, 1_000_000);

        for (int halfSeconds = 1; halfSeconds <= 20; halfSeconds++)
        {
            _time.Advance(TimeSpan.FromMilliseconds(500));
            _arriving.Advance(slow, halfSeconds * 5_000);
            Assert.Equal(halfSeconds >= 10, stalled.AbortReason is not null);
        }

        Assert.Equal(ProblemType.RequestTimeout, stalled.AbortReason?.Type);
        Assert.True(IsWoken(stalled));
        Assert.Null(slow.AbortReason);
        Assert.Equal(100, _arriving.Bytes);
    }

    [Fact]
    public void Value_ArrivingTooSlowly_IsAborted()
    {
        PendingRequestBody value = Begin(client: 1, bytes: 100);

        for (int seconds = 1; seconds <= 5; seconds++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            _arriving.Advance(value, seconds * 800);
        }

        Assert.Equal(ProblemType.RequestTimeout, value.AbortReason?.Type);
    }

    [Fact]
    public void ProcessShortOfMemory_NewBodies_AreRefusedAndOthersContinue()
    {
        PendingRequestBody begun = Begin(client: 1, bytes: 100);
        PendingRequestBody newcomer = New(client: 1);
        _isShortOfMemory = true;

        Assert.False(_arriving.TryReserve(newcomer, 100));
        Assert.Equal(ProblemType.Overloaded, newcomer.AbortReason?.Type);
        Assert.True(_arriving.TryReserve(begun, 100));
    }

    [Fact]
    public void RequestBodyBudget_MemoryShort_SlowestIsAborted()
    {
        PendingRequestBody slowest = Begin(client: 1, bytes: 500);
        PendingRequestBody moving = Begin(client: 1, bytes: 500);
        PendingRequestBody newcomer = New(client: 1);
        Assert.False(_arriving.TryReserve(newcomer, 1));

        _time.Advance(TimeSpan.FromMilliseconds(199));
        _arriving.Advance(moving, RequestBodyBudget.StepBytes);
        Assert.False(_arriving.TryReserve(newcomer, 1));

        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.True(_arriving.TryReserve(newcomer, 1));
        Assert.Equal(ProblemType.Overloaded, slowest.AbortReason?.Type);
        Assert.True(IsWoken(slowest));
        Assert.False(_arriving.TryReserve(slowest, 1));
        Assert.Null(moving.AbortReason);
        Assert.Equal(501, _arriving.Bytes);
    }

    [Fact]
    public void RequestBodyBudget_OneClientHoldsAll_IsAbortedForAnother()
    {
        PendingRequestBody[] greedy = [.. Enumerable.Range(0, 10).Select(_ => Begin(client: 1, bytes: 100))];
        PendingRequestBody[] modest = [.. Enumerable.Range(0, 7).Select(_ => New(client: 2))];

        int taken = modest.Count(value => _arriving.TryReserve(value, 100));

        Assert.Equal(5, taken);
        Assert.Equal([true, true, true, true, true, false, false, false, false, false], greedy.Select(value => value.AbortReason is not null));
        Assert.All(modest, value => Assert.Null(value.AbortReason));
        Assert.Equal(MaxBytes, _arriving.Bytes);
    }

    [Fact]
    public void RequestBodyBudget_ValueEnded_FreesItsMemory()
    {
        PendingRequestBody value = Begin(client: 1, bytes: MaxBytes);
        _arriving.Leave(value);
        _arriving.Leave(value);
        Assert.Equal(0, _arriving.Bytes);

        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Null(value.AbortReason);
        Assert.False(IsWoken(value));
        Assert.True(_arriving.TryReserve(New(client: 2), MaxBytes));
    }

    [Theory]
    [InlineData(256, 17)]
    [InlineData(1024, 64)]
    [InlineData(65536, 64)]
    public void RequestBodyBudget_AnyMemory_UseAFixedShare(long memoryMebibytes, long mebibytes)
        => Assert.Equal(mebibytes << 20, RequestBodyBudget.MaxBytesFor(memoryMebibytes << 20));

    private static PendingRequestBody New(byte client)
    {
        PendingRequestBody value = new();
        value.Begin(new Pipe().Reader, new IPAddress([10, 0, 0, client]));
        return value;
    }

    private static bool IsWoken(PendingRequestBody value) => value.Reader.TryRead(out ReadResult result) && result.IsCanceled;

    private PendingRequestBody Begin(byte client, int bytes)
    {
        PendingRequestBody value = New(client);
        Assert.True(_arriving.TryReserve(value, bytes));
        return value;
    }
}
