namespace RaftStore.Client;

/// <summary>One attempt of a call, or one wait between its attempts. The attempt can be cancelled by the caller or by the
/// <see cref="AttemptTimeoutMonitor"/>.</summary>
/// <remarks>The code that begins an attempt must call <see cref="End"/>. This token source has no timer, so it needs no disposal.</remarks>
internal sealed class CallAttempt : CancellationTokenSource
{
    private readonly AttemptTimeoutMonitor _monitor;
    private readonly CancellationTokenRegistration _caller;
    private long _limitTicks;

    public CallAttempt(AttemptTimeoutMonitor monitor, ClientCall call, NodeEndpoint? node)
    {
        (_monitor, Call, Node) = (monitor, call, node);
        _caller = call.Caller.UnsafeRegister(static attempt => ((CallAttempt)attempt!).Cancel(), this);
    }

    public ClientCall Call { get; }

    /// <summary>The node to monitor during this attempt; null for a wait between attempts, a probe or a request that targets a specific node.</summary>
    public NodeEndpoint? Node { get; }

    public TimeSpan StartedAt { get; init; }

    /// <summary>The term of the latest known leader when the attempt began; 0 if none was known.</summary>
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

    /// <summary>The connection pool that counts this attempt among its long-running requests; null for none.</summary>
    public ConnectionPool? Pool { get; set; }

    public void End()
    {
        _caller.Unregister();
        _monitor.Remove(this);
        Pool?.Leave();
        Pool = null;
    }
}
