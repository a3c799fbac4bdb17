namespace RaftStore.Client;

/// <summary>
/// A single attempt to send a request, or the pause before a retry. The attempt can be cancelled by the caller or by
/// the <see cref="AttemptTimeoutMonitor"/>.
/// </summary>
/// <remarks>
/// The code that begins an attempt must call <see cref="End"/>. This token source has no timer, so it needs no
/// disposal.
/// </remarks>
internal sealed class CallAttempt : CancellationTokenSource
{
    private readonly AttemptTimeoutMonitor _monitor;
    private readonly CancellationTokenRegistration _caller;
    private long _limitTicks;

    public CallAttempt(AttemptTimeoutMonitor monitor, ClientCall call, NodeEndpoint? node)
    {
        _monitor = monitor;
        Call = call;
        Node = node;
        _caller = call.Caller.UnsafeRegister(static attempt => ((CallAttempt)attempt!).Cancel(), this);
    }

    public ClientCall Call { get; }

    /// <summary>
    /// The node to monitor during this attempt. There is no node to monitor for a probe, for a request that targets a
    /// specific node, or for the pause before a retry.
    /// </summary>
    public NodeEndpoint? Node { get; }

    public TimeSpan StartedAt { get; init; }

    /// <summary>
    /// The leader's term, as known to the client when the attempt began; 0 if no leader was known yet.
    /// </summary>
    public long Term { get; init; }

    /// <summary>The time at which the attempt times out.</summary>
    public TimeSpan Limit
    {
        get => new(Volatile.Read(ref _limitTicks));
        set => Volatile.Write(ref _limitTicks, value.Ticks);
    }

    /// <summary>Whether the caller is reading the response as a stream.</summary>
    public bool IsStreaming { get; set; }

    /// <summary>Whether the monitor ended the attempt because another node is now a better choice.</summary>
    public bool IsMoved { get; set; }

    /// <summary>
    /// The connection pool in which this attempt holds a slot for a long-running request; null for none.
    /// </summary>
    public ConnectionPool? Pool { get; set; }

    /// <summary>
    /// Records that the request may reach the node from now on. A write that must not be repeated can no longer go to
    /// another node, so it waits for this one until the call times out.
    /// </summary>
    public void BeginSending()
    {
        if (Call.MustNotRepeat)
        {
            Limit = Call.Deadline;
        }
    }

    public void End()
    {
        _caller.Unregister();
        _monitor.Remove(this);
        Pool?.Leave();
        Pool = null;
    }
}
