namespace RaftStore.Services.Locks;

/// <summary>
/// Wakes a request as soon as this node has applied the entry that gives its claim the lock, or deletes the claim. All
/// requests share one wait on the replica, so a write wakes one task, however many requests wait. Thread-safe.
/// </summary>
/// <param name="maxStalenessMs">
/// All requests are woken while the node's state may be older than this many milliseconds, as they could miss their
/// turn.
/// </param>
internal sealed class LockWaiters(LocalNode host, int maxStalenessMs)
{
    private readonly Lock _gate = new();
    private readonly HashSet<Waiter> _waiting = [];

    // The locks at the last check. While they are unchanged, no waiter needs to be checked again.
    private LockIndex? _seen;
    private SharedClaimsView? _seenShared;

    /// <summary>True while the one task that follows the replica's state is running.</summary>
    private bool _isFollowing;

    /// <summary>Waits until a claim holds its lock or is gone, or until this node has fallen behind.</summary>
    /// <param name="waitMs">
    /// The longest wait, in milliseconds on the node's clock. A timer has a limit, so a wait of more than 24 days ends
    /// early.
    /// </param>
    /// <returns>False if the wait has timed out or was cancelled.</returns>
    public async Task<bool> WaitAsync(LockTicket ticket, long waitMs, CancellationToken cancellationToken)
    {
        Waiter waiter = new(ticket);
        lock (_gate)
        {
            if (host.StartedReplica.View is { } view && waiter.TryWake(view))
            {
                return true;
            }

            _waiting.Add(waiter);
            if (!_isFollowing)
            {
                _isFollowing = true;
                host.Supervisor.Start(Job.LockWaits, FollowAsync, _ => StopFollowing());
            }
        }

        // The node's clock may be set to run faster or slower than the machine's, which the timer uses.
        TimeSpan wait = TimeSpan.FromMilliseconds(
            Math.Clamp(Math.Ceiling(waitMs / host.Clock.Factor), 0, int.MaxValue)
        );
        using ITimer timeout = host.Supervisor.StartTimer(
            Job.Request,
            () => Waiter.GiveUp(waiter),
            wait,
            Timeout.InfiniteTimeSpan
        );
        using CancellationTokenRegistration cancelling = cancellationToken.UnsafeRegister(Waiter.GiveUp, waiter);
        bool isWoken = await waiter.Task;
        lock (_gate)
        {
            _waiting.Remove(waiter);
        }

        return isWoken;
    }

    private async Task FollowAsync()
    {
        // Leave the caller's thread, which holds _gate.
        await Task.Yield();
        TimeSpan interval = TimeSpan.FromMilliseconds(maxStalenessMs / 2);
        using ITimer checking = host.Supervisor.StartTimer(Job.LockWaits, WakeAllIfStale, interval, interval, _ =>
            WakeAll()
        );
        await host.StartedReplica.WaitUntilAsync(WakeDecided);
    }

    /// <returns>True if no request waits any more.</returns>
    private bool WakeDecided()
    {
        lock (_gate)
        {
            if (
                host.StartedReplica.View is { } view
                && (view.Locks != _seen || view.Table<SharedClaimsView>() != _seenShared)
            )
            {
                _seen = view.Locks;
                _seenShared = view.Table<SharedClaimsView>();
                _waiting.RemoveWhere(waiter => waiter.TryWake(view));
            }

            _isFollowing = _waiting.Count > 0;
            return !_isFollowing;
        }
    }

    private void WakeAllIfStale()
    {
        if (host.Clock.NowMs - host.StartedReplica.Status.FreshAsOfMs > maxStalenessMs)
        {
            WakeAll();
        }
    }

    /// <summary>
    /// After a failure, each request checks its own claim. The first one that waits again starts a new job.
    /// </summary>
    private void StopFollowing()
    {
        lock (_gate)
        {
            _isFollowing = false;
            WakeAll();
        }
    }

    private void WakeAll()
    {
        lock (_gate)
        {
            _waiting.RemoveWhere(waiter => waiter.TrySetResult(true));
        }
    }

    private sealed class Waiter(LockTicket ticket)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public static void GiveUp(object? waiter) => ((Waiter)waiter!).TrySetResult(false);

        public bool TryWake(KvView view)
        {
            LockClaim claim = ticket.Claim;

            // Note this while the claim exists. If it is deleted later, the request then knows that it may join again.
            if (view.Table<SharedClaimsView>().LastRequestOf(claim) > ticket.Request)
            {
                ticket.IsSuperseded = true;
            }

            // A missing claim is gone only if this node has reached the revision that created it, which is its token.
            LockClaim? current = view.Locks.Find(claim);
            bool isDecided = current is null
                ? view.Revision >= claim.Token
                : current == view.Locks.Holder(claim.Name.Span);
            return isDecided && TrySetResult(true);
        }
    }
}
