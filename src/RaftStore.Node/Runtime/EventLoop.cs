using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Runs one iteration at a time: handles the inputs, ticks the core, processes its <see cref="Raft.State.Ready"/>, and
/// applies committed entries for a few milliseconds. The <see cref="LoopComponents"/> make all decisions. Not
/// thread-safe, unless marked otherwise.
/// </summary>
internal sealed class EventLoop
{
    /// <summary>
    /// The longest sleep of an idle loop. It bounds the delay of the timers that no component reports.
    /// </summary>
    public const int MaxSleepMs = 250;

    /// <summary>
    /// The tick interval. Ticks need not be more frequent, because the core's shortest timer is the heartbeat interval.
    /// </summary>
    private const int TickMs = 10;

    private readonly LoopContext _context;
    private readonly LoopComponents _components;
    private readonly LoopComponent[] _ordered;
    private readonly InputRouter _router;
    private long _nextTickMs;

    // The end of the planned sleep; long.MinValue if none is planned.
    private long _wakeMs = long.MinValue;

    // True if the last iteration ended a ReadIndex or applied entries. Both happen after Submit, and both can leave a
    // component with something to submit: the next ReadIndex, a write to retry, or a job's next command.
    private bool _mustSubmitAgain;

    public EventLoop(LoopContext context, LoopComponents components)
    {
        _context = context;
        _components = components;
        _ordered = components.InOrder;
        _nextTickMs = context.NowMs;
        _router = new InputRouter(context.Core);
        foreach (LoopComponent component in _ordered)
        {
            component.Register(_router);
        }
    }

    /// <summary>The status after the last iteration. Any thread may read the status.</summary>
    public ReplicaStatus Status => _components.StatusPublisher.Status;

    /// <inheritdoc cref="StatusPublisher.Changes"/>
    public ChangeSignal Changes => _components.StatusPublisher.Changes;

    /// <summary>The state machine; null while a snapshot is being loaded. Any thread may read this property.</summary>
    public KvStore? Store => _components.Applier.Store;

    /// <inheritdoc cref="LeaderClock.OffsetMs"/>
    public long LeaderTimeOffsetMs => _components.LeaderClock.OffsetMs;

    /// <inheritdoc cref="Replica.HasWork"/>
    public bool HasWork => _mustSubmitAgain || _components.Applier.HasWork;

    /// <summary>Selects the threads on which callers' continuations run.</summary>
    public ContinuationMode ContinuationMode
    {
        set => _context.Completions.Mode = value;
    }

    /// <summary>How many reads and writes have completed.</summary>
    public long ResponseCount => _context.Completions.ResultCount;

    public EventLoopStats Load => _components.Load;

    /// <inheritdoc cref="LoopComponents.CreateProposer"/>
    public JobProposer CreateProposer() => _components.CreateProposer();

    /// <inheritdoc cref="Replica.PlanSleep"/>
    public long PlanSleep()
    {
        // Find the earliest time at which a component is due. Nothing can run before the next tick, so the search ends
        // there.
        long dueMs = _context.NowMs + MaxSleepMs;
        for (int i = 0; i < _ordered.Length && dueMs > _nextTickMs; i++)
        {
            dueMs = Math.Clamp(_ordered[i].DueMs, _nextTickMs, dueMs);
        }

        // Timers fire only at ticks, so round up to one.
        _wakeMs = _nextTickMs + ((dueMs - _nextTickMs + TickMs - 1) / TickMs * TickMs);
        return _wakeMs;
    }

    /// <inheritdoc cref="Replica.WaitForInput"/>
    public bool WaitForInput(int timeoutMs) =>
        _context.Inputs.Wait(timeoutMs, forReads: !_components.Reads.IsReadIndexPending);

    /// <inheritdoc cref="Replica.RunOnce"/>
    public bool Run(long nowMs, NodeClock? clock)
    {
        CatchUp(nowMs);
        _context.NowMs = Math.Max(_context.NowMs, nowMs);
        bool worked = TakeInputs();

        // Read the clock again, so that the time is not older than any input.
        _context.NowMs = Math.Max(_context.NowMs, clock?.NowMs ?? nowMs);
        Tick();
        foreach (LoopComponent component in _ordered)
        {
            component.Submit();
        }

        bool wasReadIndexPending = _components.Reads.IsReadIndexPending;
        worked |= _components.Ready.Process();
        _mustSubmitAgain = wasReadIndexPending && !_components.Reads.IsReadIndexPending;

        // No frame may wait while entries are applied.
        _context.Outbox.Flush();
        if (_components.Applier.Apply())
        {
            _mustSubmitAgain = true;
            foreach (LoopComponent component in _ordered)
            {
                component.Applied();
            }
        }

        foreach (LoopComponent component in _ordered)
        {
            component.EndIteration();
        }

        _components.StatusPublisher.Publish();
        _context.EndIteration();
        return worked || HasWork;
    }

    /// <summary>Tells all waiting callers that the node has stopped.</summary>
    public void Stop()
    {
        TakeInputs();
        foreach (LoopComponent component in _ordered)
        {
            component.Stop();
        }

        _context.EndIteration();
    }

    private bool TakeInputs()
    {
        ReadOnlySpan<object> inputs = _context.Inputs.TakeAll();
        foreach (object input in inputs)
        {
            _router.Dispatch(input);
        }

        return inputs.Length > 0;
    }

    /// <summary>
    /// Runs the ticks of a planned sleep, so that the core's clock is current when the inputs are handled. If the loop
    /// wakes later than planned, it has stalled, and the ticks of that extra time are not run here. After a stall, the
    /// inputs come first: a waiting heartbeat must prevent an election.
    /// </summary>
    private void CatchUp(long nowMs)
    {
        while (_nextTickMs <= nowMs && _nextTickMs < _wakeMs)
        {
            _context.NowMs = _nextTickMs;
            Tick();
        }

        _wakeMs = long.MinValue;
    }

    private void Tick()
    {
        if (_context.NowMs < _nextTickMs)
        {
            return;
        }

        _nextTickMs = _context.NowMs + TickMs;
        foreach (LoopComponent component in _ordered)
        {
            component.Tick();
        }
    }
}
