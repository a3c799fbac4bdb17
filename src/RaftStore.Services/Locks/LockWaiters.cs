namespace RaftStore.Services.Locks;

/// <summary>Wakes a request as soon as this node has applied the entry that gives its claim the lock. All requests share one wait on the replica, so a write
/// wakes one task, however many requests wait. Thread-safe.</summary>
internal sealed class LockWaiters(ReplicaHost host)
{
    private readonly Lock _gate = new();
    private readonly HashSet<Waiter> _waiting = [];
    private LocksView? _seen;
    private bool _isFollowing;

    private LocksView? Locks => host.StartedReplica.View?.Table<LocksView>();

    /// <summary>Waits until a lease's claim holds its lock. The claim need not be applied on this node yet.</summary>
    /// <param name="waitMs">The longest wait, in milliseconds on the node's clock. A timer has a limit, so a wait of more than 24 days ends early.</param>
    /// <returns>The fencing token; 0 if the wait has timed out or was cancelled.</returns>
    public async Task<long> WaitAsync(string name, long lease, long waitMs, CancellationToken cancellationToken)
    {
        Waiter waiter = new(name, lease);
        lock (_gate)
        {
            if (waiter.TryWake(Locks))
            {
                return waiter.Token;
            }

            _waiting.Add(waiter);
            _ = _isFollowing ? null : FollowAsync();
            _isFollowing = true;
        }

        TimeSpan wait = TimeSpan.FromMilliseconds(Math.Clamp(Math.Ceiling(waitMs / host.Clock.Factor), 0, int.MaxValue));
        using ITimer timeout = host.Time.CreateTimer(Waiter.GiveUp, waiter, wait, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration cancelling = cancellationToken.UnsafeRegister(Waiter.GiveUp, waiter);
        await waiter.Task;
        lock (_gate)
        {
            _waiting.Remove(waiter);
            return waiter.Token;
        }
    }

    private async Task FollowAsync()
    {
        // The caller holds the lock.
        await Task.Yield();
        await host.StartedReplica.WaitUntilAsync(WakeHolders);
    }

    /// <returns>True if no request waits any more.</returns>
    private bool WakeHolders()
    {
        lock (_gate)
        {
            LocksView? locks = Locks;
            if (locks != _seen)
            {
                _seen = locks;
                _waiting.RemoveWhere(waiter => waiter.TryWake(_seen));
            }

            _isFollowing = _waiting.Count > 0;
            return !_isFollowing;
        }
    }

    private sealed class Waiter(string name, long lease) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Token { get; private set; }

        public static void GiveUp(object? waiter) => ((Waiter)waiter!).TrySetResult();

        public bool TryWake(LocksView? locks) => (Token = locks?.Find(name, lease)?.Token ?? 0) > 0 && TrySetResult();
    }
}
