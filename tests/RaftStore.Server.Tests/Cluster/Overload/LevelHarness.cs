using RaftStore.Cluster.Overload;
using RaftStore.Simulation.Time;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>A <see cref="PriorityLevel"/> in virtual time, on one thread.</summary>
internal sealed class LevelHarness : VirtualTimeProvider
{
    private readonly PriorityQueue<Action, (long AtUs, long Sequence)> _events = new();
    private long _sequence;

    public LevelHarness(AdaptiveLimit limit) => Level = AddLevel(limit);

    public PriorityLevel Level { get; }

    public long NowUs { get; private set; }

    public override long GetTimestamp() => NowUs;

    /// <summary>Creates the level of another node.</summary>
    public PriorityLevel AddLevel(AdaptiveLimit limit) =>
        new("test", limit, Supervisors.Strict(this)) { Resume = request => After(0, request.Execute) };

    public override void After(long delayUs, Action action) => _events.Enqueue(action, (NowUs + delayUs, _sequence++));

    /// <summary>Lets time pass within the current event.</summary>
    public void Spend(long durationUs) => NowUs += durationUs;

    public void RunFor(long durationUs)
    {
        long endUs = NowUs + durationUs;
        while (_events.TryPeek(out Action? action, out (long AtUs, long) key) && key.AtUs <= endUs)
        {
            _events.Dequeue();
            NowUs = Math.Max(NowUs, key.AtUs);
            action();
        }

        NowUs = Math.Max(NowUs, endUs);
    }

    /// <summary>Sends a request as the server does: past the queue if a seat is free.</summary>
    public static void Send(QueuedRequest request, Action<ConcurrencyPermit> admitted, Action? rejected = null)
    {
        if (request.Level.TryTake(request.Cost, out ConcurrencyPermit seats))
        {
            admitted(seats);
            return;
        }

        request.OnCompleted(() =>
            (
                request.GetResult()
                    ? () => admitted(request.Seats)
                    : rejected ?? (() => Assert.Fail("A request was rejected."))
            )()
        );
    }
}
