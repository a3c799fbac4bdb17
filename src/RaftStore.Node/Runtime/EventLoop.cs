using RaftStore.Kv.Store;
using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Runtime;

/// <summary>One pass of the pump: handles the inputs, advances the core, carries out its requests, and applies committed entries for a few milliseconds. The
/// <see cref="LoopComponents"/> do the rest. Pump thread, unless marked otherwise.</summary>
internal sealed class EventLoop
{
    /// <summary>The core's clock needs no finer steps: the shortest time it measures is a heartbeat.</summary>
    private const int TickMs = 10;

    private readonly LoopContext _context;
    private readonly LoopComponents _all;
    private readonly LoopComponent[] _parts;
    private readonly InputRouter _inputs;
    private long _nextTickMs;

    public EventLoop(LoopContext context, LoopComponents parts)
    {
        _context = context;
        _all = parts;
        _parts = parts.InOrder;
        _nextTickMs = context.NowMs;
        _inputs = new InputRouter(context.Core);
        foreach (LoopComponent part in _parts)
        {
            part.Listen(_inputs);
        }
    }

    /// <summary>The status after the last pass. Any thread may read it.</summary>
    public NodeStatus Status => _all.Board.Status;

    /// <summary>The state machine; null while a snapshot is being loaded. Any thread may read it.</summary>
    public KvStore? Store => _all.Applier.Store;

    /// <summary>True if there is something to apply, so that the next pass is due at once.</summary>
    public bool HasWork => _all.Applier.HasWork;

    /// <summary>True while new reads have to wait for the next confirmation.</summary>
    public bool IsReadConfirmationUnderWay => _all.Reads.IsConfirmationUnderWay;

    /// <summary>On which threads callers continue.</summary>
    public ResumeMode ResumeMode
    {
        set => _context.Completions.Mode = value;
    }

    /// <summary>How many callers have been answered.</summary>
    public long ResponseCount => _context.Completions.ResultsGiven;

    /// <summary>The load of the queues and tables.</summary>
    public LoopLoad Load => _all.Load;

    /// <inheritdoc cref="LoopComponents.MakeJob"/>
    public JobProposer MakeJob() => _all.MakeJob();

    /// <inheritdoc cref="Replica.RunOnce"/>
    public bool Run(long nowMs, NodeClock? clock)
    {
        _context.NowMs = Math.Max(_context.NowMs, nowMs);
        bool worked = TakeInputs();
        _context.NowMs = Math.Max(_context.NowMs, clock?.NowMs ?? nowMs);
        Tick();
        foreach (LoopComponent part in _parts)
        {
            part.Push();
        }

        worked |= _all.Ready.CarryOut();
        if (_all.Applier.Apply())
        {
            worked = true;
            foreach (LoopComponent part in _parts)
            {
                part.Applied();
            }
        }

        foreach (LoopComponent part in _parts)
        {
            part.EndPass();
        }

        _all.Board.Publish();
        _context.EndPass();
        return worked || HasWork;
    }

    /// <summary>Tells all waiting callers that the node has stopped.</summary>
    public void Stop()
    {
        TakeInputs();
        foreach (LoopComponent part in _parts)
        {
            part.Stop();
        }

        _context.EndPass();
    }

    private bool TakeInputs()
    {
        ReadOnlySpan<object> inputs = _context.Inputs.TakeAll();
        foreach (object input in inputs)
        {
            _inputs.Take(input);
        }

        return inputs.Length > 0;
    }

    private void Tick()
    {
        if (_context.NowMs < _nextTickMs)
        {
            return;
        }

        _nextTickMs = _context.NowMs + TickMs;
        foreach (LoopComponent part in _parts)
        {
            part.Tick();
        }
    }
}
