using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class HandshakeQueueTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ConnectionLimiter _limiter = new(NullLogger.Instance, () => (100, "connection-limit"));
    private readonly HandshakeQueue _queue;

    public HandshakeQueueTests() => _queue = new(maxThreads: 1, _time);

    [Fact]
    public async Task Steps_OfManyHandshakes_RunOldestHandshakeFirst()
    {
        HandshakeQueue.Handshake[] handshakes = [.. Enumerable.Range(0, 50).Select(_ => _queue.Begin(Connect()))];
        ConcurrentQueue<int> steps = [];

        Task[] running = await WhileBusyAsync(() =>
            Enumerable.Range(0, handshakes.Length).Reverse().Select(TwoStepsAsync).ToArray()
        );
        await Task.WhenAll(running).WaitAsync(Eventually.Deadline);

        Assert.Equal(Enumerable.Range(0, 2 * handshakes.Length).Select(step => step / 2), steps);

        async Task TwoStepsAsync(int index)
        {
            await handshakes[index];
            steps.Enqueue(index);
            await handshakes[index];
            steps.Enqueue(index);
        }
    }

    [Fact]
    public async Task Step_WaitedTooLong_IsDroppedAndTheNextOneRuns()
    {
        (Task late, Task timely) = await WhileBusyAsync(() =>
        {
            Task first = StepAsync(() => 0);
            _time.Advance(TimeSpan.FromMilliseconds(1));
            Task second = StepAsync(() => 0);
            _time.Advance(HandshakeQueue.MaxWait);
            return (first, second);
        });

        await Assert.ThrowsAsync<OperationCanceledException>(() => late.WaitAsync(Eventually.Deadline));
        await timely.WaitAsync(Eventually.Deadline);
    }

    [Fact]
    public async Task Connection_WhoseStepWaits_IsBusyUntilItsTurn()
    {
        ConnectionLimiter.ConnectionSlot slot = Connect();
        HandshakeQueue.Handshake handshake = _queue.Begin(slot);
        Assert.False(slot.IsBusy);

        (Task step, bool wasBusy) = await WhileBusyAsync(() => (WaitAsync(), slot.IsBusy));
        await step.WaitAsync(Eventually.Deadline);

        Assert.True(wasBusy);
        Assert.False(slot.IsBusy);

        async Task WaitAsync() => await handshake;
    }

    private ConnectionLimiter.ConnectionSlot Connect() =>
        _limiter.TryAcquire(new DefaultConnectionContext(), IPAddress.Loopback)!;

    /// <summary>Runs an action as a step, so that all steps that it starts must wait for it.</summary>
    private Task<T> WhileBusyAsync<T>(Func<T> action) => StepAsync(action).WaitAsync(Eventually.Deadline);

    private async Task<T> StepAsync<T>(Func<T> step)
    {
        await _queue.Begin(Connect());
        return step();
    }
}
