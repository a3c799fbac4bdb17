using System.Collections.Immutable;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Faults;

/// <summary>
/// Injects faults into one node: it drops or delays frames to and from other members, slows down log writes, or changes
/// the speed of the clock. The injector wraps the node's interfaces, so the node is unaware of the faults.
/// </summary>
/// <remarks>
/// Connections stay open, so the peer sees only silence, as in a network partition. Only <see cref="Reset"/> closes
/// them.
/// </remarks>
/// <param name="meter">Counts delayed frames that turn out to be invalid when they are delivered.</param>
internal sealed class FaultInjector(NodeClock clock, PeerCounterCollector meter, Supervisor supervisor, ILogger log)
    : IDisposable
{
    private readonly Lock _gate = new();
    private readonly DelayedActionQueue _delays = new(supervisor);
    private FaultPlan _plan = FaultPlan.None;
    private NodeRuntime? _runtime; // under _gate
    private PeerTransport? _transport;
    private long _framesDropped;
    private long _framesDelayed;

    public FaultPlan Plan => Volatile.Read(ref _plan);

    /// <summary>Frames dropped on purpose since the start.</summary>
    public long FramesDropped => Interlocked.Read(ref _framesDropped);

    /// <summary>Frames delayed on purpose since the start.</summary>
    public long FramesDelayed => Interlocked.Read(ref _framesDelayed);

    /// <summary>
    /// Changes the faults for all further frames. Frames already delayed still arrive when they are due.
    /// </summary>
    /// <param name="change">Builds the new plan from the current plan.</param>
    /// <returns>The new plan.</returns>
    public FaultPlan Change(Func<FaultPlan, FaultPlan> change)
    {
        lock (_gate)
        {
            FaultPlan plan = change(_plan);
            Volatile.Write(ref _plan, plan);
            Apply(plan);
            FaultLog.Changed(log, plan.ToString());
            return plan;
        }
    }

    /// <summary>Closes the connections with the named members, in both directions.</summary>
    public void Reset(IReadOnlyCollection<string> peers) => Volatile.Read(ref _transport)?.Reset(peers);

    /// <summary>Wraps the node's transport to inject faults into outgoing frames.</summary>
    public IPeerTransport WrapTransport(PeerTransport transport)
    {
        Volatile.Write(ref _transport, transport);
        return new FaultyTransport(this, transport);
    }

    /// <summary>
    /// Wraps the function that receives frames from the transport, to inject faults into incoming frames. Both
    /// functions return an error message for an invalid frame, and otherwise null.
    /// </summary>
    public Func<NodeId, PeerChannel, ReadOnlyMemory<byte>, string?> WrapReceiver(
        Func<NodeId, PeerChannel, ReadOnlyMemory<byte>, string?> receive
    ) =>
        (from, channel, frame) =>
        {
            if (!TryFindFault(Plan.From, from, out LinkFault fault))
            {
                return receive(from, channel, frame);
            }

            Inject(fault, frame.Length, () =>
            {
                if (receive(from, channel, frame) is not null)
                {
                    meter.CountFrameRefused();
                }
            });
            return null;
        };

    /// <summary>Lets the fault plan slow down the log writes of the given runtime.</summary>
    public void Attach(NodeRuntime runtime)
    {
        lock (_gate)
        {
            _runtime = runtime;
            Apply(_plan);
        }
    }

    /// <summary>Stops all delays. Delayed frames never arrive.</summary>
    public void Dispose() => _delays.Dispose();

    private void Apply(FaultPlan plan)
    {
        if (clock.Factor != plan.TickFactor)
        {
            clock.Factor = plan.TickFactor;
            _runtime?.Wake();
        }

        if (_runtime is not null)
        {
            _runtime.LogStallMs = plan.LogStallMs;
        }
    }

    private bool TryFindFault(ImmutableSortedDictionary<string, LinkFault> faults, NodeId peer, out LinkFault fault)
    {
        fault = default;
        return !faults.IsEmpty
            && Volatile.Read(ref _transport)?.NameOf(peer) is { } name
            && faults.TryGetValue(name, out fault);
    }

    /// <summary>Drops or delays one frame. Returns false if the frame is dropped.</summary>
    /// <param name="deliver">Passes the frame on, after the delay.</param>
    private bool Inject(LinkFault fault, int bytes, Action deliver)
    {
        if (!fault.Drops && _delays.TryAdd(fault.DelayMs, bytes, deliver))
        {
            Interlocked.Increment(ref _framesDelayed);
            return true;
        }

        Interlocked.Increment(ref _framesDropped);
        return false;
    }

    private sealed class FaultyTransport(FaultInjector injector, PeerTransport transport) : IPeerTransport
    {
        public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
        {
            if (!injector.TryFindFault(injector.Plan.To, to, out LinkFault fault))
            {
                return transport.Send(to, channel, frame);
            }

            // A dropped frame is reported as sent, because a real network does not report losses.
            injector.Inject(fault, frame.LengthBytes, () => transport.Send(to, channel, frame));
            return true;
        }

        public void Follow(Configuration configuration) => transport.Follow(configuration);
    }
}

/// <summary>Log lines of fault injection: event ids 2500 to 2599.</summary>
internal static partial class FaultLog
{
    [LoggerMessage(
        2500,
        LogLevel.Warning,
        "Fault injection is on (--enable-fault-injection): anyone who reaches this node's client port can cut it off"
    )]
    public static partial void Enabled(ILogger log);

    [LoggerMessage(2501, LogLevel.Warning, "Injected faults: {Plan}")]
    public static partial void Changed(ILogger log, string plan);
}
