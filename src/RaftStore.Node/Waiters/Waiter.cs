namespace RaftStore.Node.Waiters;

/// <summary>
/// A request that waits in the event loop until a deadline. Lists, the write table and the timer wheel are intrusive:
/// they link waiters through these fields to avoid allocations. The event loop owns a queued waiter until the waiter
/// completes.
/// </summary>
internal abstract class Waiter
{
    /// <summary>The request's deadline, on the event loop's clock in milliseconds.</summary>
    public long DeadlineMs { get; set; }

    /// <summary>The thread on which the request's caller continues.</summary>
    public ContinuationThread ResumeOn { get; set; }

    /// <summary>True to wait until the deadline even if the cluster has had no leader for a long time.</summary>
    public bool WaitsForLeader { get; set; }

    /// <summary>The request's spans; null unless the request is sampled.</summary>
    public RequestTrace? Trace { get; set; }

    /// <summary>The waiter's slot in the timer wheel; -1 if it has none.</summary>
    public int WheelSlot { get; set; } = -1;

    public Waiter? WheelNext { get; set; }

    public Waiter? WheelPrevious { get; set; }

    /// <summary>The <see cref="WaiterList{T}"/> that contains this waiter, or null.</summary>
    public object? List { get; set; }

    public Waiter? ListNext { get; set; }

    public Waiter? ListPrevious { get; set; }
}
