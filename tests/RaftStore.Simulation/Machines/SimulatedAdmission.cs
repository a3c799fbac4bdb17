using System.Runtime.ExceptionServices;
using RaftStore.Cluster.Overload;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// Runs the product's fair queuing in one process, and checks its invariants. The limits are so low that a few clients
/// overload it.
/// </summary>
internal sealed class SimulatedAdmission : VirtualTimeProvider
{
    private readonly SimulatedWorld _world;
    private readonly SimulatedMachine _machine;
    private readonly PriorityLevel _level;

    /// <summary>The queued requests, oldest first, each with the end of its maximum wait in milliseconds.</summary>
    private readonly OrderedDictionary<QueuedRequest, long> _waiting = [];
    private long _usedSeats;

    public SimulatedAdmission(SimulatedWorld world, SimulatedMachine machine)
    {
        _world = world;
        _machine = machine;
        int minSeats = world.Profile.MinSeats;
        AdaptiveLimit limit = new(minSeats, 4 * minSeats, TimeSpan.FromMilliseconds(5), () =>
            machine.Replica!.Counters.ApplyTimeUs
        );
        Supervisor supervisor = new(this, Fail, (_, failure) => Fail(failure));
        _level = new PriorityLevel("requests", limit, supervisor) { Resume = Resume };
    }

    public override long GetTimestamp() => _machine.NowMs * 1000;

    public override void After(long delayUs, Action action) => _machine.Schedule(delayUs, action);

    /// <summary>Starts a request at once if a seat is free, and queues it otherwise.</summary>
    /// <param name="resume">
    /// Receives the request's permit, or null if the request is rejected. Not called if the process ends first.
    /// </param>
    public void Admit(RequestFlowId flow, long cost, long maxWaitMs, Action<ConcurrencyPermit?> resume)
    {
        if (_level.TryTake(cost, out ConcurrencyPermit permit))
        {
            SimAssert.That(_waiting.Count == 0, $"a request of {flow.Client} bypasses the queue of {_machine.Id}");
            _usedSeats += cost;
            resume(permit);
        }
        else
        {
            QueuedRequest request = new(_level, flow, cost) { MaxWaitMs = maxWaitMs };
            _waiting.Add(request, _machine.NowMs + maxWaitMs);
            request.OnCompleted(() => resume(request.GetResult() ? request.Seats : null));
        }

        CheckLoad();
    }

    /// <summary>Releases the seats of a request that has its response.</summary>
    public void Release(ConcurrencyPermit permit, bool hasSucceeded)
    {
        _usedSeats -= permit.Count;
        permit.Release(hasSucceeded);
        CheckLoad();
    }

    // The supervisor catches every exception, so this one has to leave through an event.
    private void Fail(Exception failure) => _world.Events.After(0, () => ExceptionDispatchInfo.Throw(failure));

    private void Resume(QueuedRequest request)
    {
        ClientId client = request.Flow.Client;
        _world.Coverage.Hit(
            "queued request overtook an older one",
            request.GetResult() && _waiting.IndexOf(request) > 0 ? 1 : 0
        );
        SimAssert.That(
            _waiting.Remove(request, out long deadlineMs),
            $"{_machine.Id} resumes a request of {client} twice"
        );
        SimAssert.That(
            request.IsRejected == _machine.NowMs >= deadlineMs,
            $"{_machine.Id} starts a request of {client} after its maximum wait, or rejects it before"
        );
        if (request.IsRejected)
        {
            _world.Coverage.Hit("request timed out in the queue");
        }
        else
        {
            _world.Coverage.Hit(
                request.Seats.IsReserve ? "queued request took a reserve seat" : "queued request started"
            );
            _usedSeats += request.Cost;
        }

        After(0, request.Execute);
    }

    private void CheckLoad()
    {
        PriorityLevelStats load = _level.Load;
        SimAssert.That(
            load.UsedSeats == _usedSeats && load.Waiting == _waiting.Count,
            $"{_machine.Id} reports {load}, but {_usedSeats} seats are in use and {_waiting.Count} requests wait"
        );
        SimAssert.That(
            load.Waiting == 0 || load.UsedSeats >= load.Seats,
            $"requests wait on {_machine.Id} although a seat is free: {load}"
        );
        _world.Coverage.Hit("concurrency limit grew", load.Seats > _world.Profile.MinSeats ? 1 : 0);
    }
}
