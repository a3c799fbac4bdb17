using RaftStore.Node;

namespace RaftStore.Services.Locks;

/// <summary>Wakes a request as soon as this node has applied the entry that gives its claim the lock. Granting a lock always creates a revision, so one loop
/// that watches for new revisions can wake all waiting requests. The loop runs only while requests wait. Thread-safe.</summary>
internal sealed class LockWaiters(NodeHost host)
{
    /// <summary>How often the loop checks whether any request still waits, in milliseconds.</summary>
    private const int CheckMs = 1000;

    /// <summary>The retry delay while the node has no loaded state, in milliseconds.</summary>
    private const int RetryMs = 100;

    /// <summary>Waiting requests end after this many milliseconds without a leader, so that clients can retry on another node.</summary>
    private const int MaxLeaderlessMs = 2000;

    private readonly Lock _gate = new();
    private readonly HashSet<Waiter> _waiting = [];
    private bool _isFollowing;

    /// <summary>Waits until a lease's claim holds its lock.</summary>
    /// <returns>The fencing token; 0 if the wait has timed out or was cancelled, or if this node has no leader.</returns>
    public async Task<long> WaitAsync(string name, long lease, TimeSpan wait, CancellationToken cancellationToken)
    {
        Waiter waiter = new(name, lease);
        lock (_gate)
        {
            if (waiter.TryWake(host.StartedReplica.View?.Table<LocksView>()))
            {
                return waiter.Token;
            }

            _waiting.Add(waiter);
            _ = _isFollowing ? null : Task.Run(FollowAsync, CancellationToken.None);
            _isFollowing = true;
        }

        await waiter.Task.WaitAsync(wait, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            _waiting.Remove(waiter);
            return waiter.Token;
        }
    }

    private async Task FollowAsync()
    {
        long leaderSeenMs = host.Clock.NowMs;
        for (LocksView? seen = null; Wake(ref seen, endsAll: host.Clock.NowMs - leaderSeenMs >= MaxLeaderlessMs) is { } revision;)
        {
            if (await host.StartedReplica.WaitForRevisionAsync(revision + 1, host.Clock.NowMs + CheckMs) is not (RefusalReason.None or RefusalReason.TimedOut))
            {
                await Task.Delay(RetryMs);
            }

            leaderSeenMs = host.StartedReplica.Status.Leader.IsNone ? leaderSeenMs : host.Clock.NowMs;
        }
    }

    /// <returns>The store's current revision; null if no request is waiting for a lock any more.</returns>
    private long? Wake(ref LocksView? seen, bool endsAll)
    {
        lock (_gate)
        {
            KvView? view = host.StartedReplica.View;
            LocksView? locks = view?.Table<LocksView>();
            if (locks != seen || endsAll)
            {
                seen = locks;
                _waiting.RemoveWhere(waiter => waiter.TryWake(locks) || (endsAll && waiter.TrySetResult()));
            }

            _isFollowing = _waiting.Count > 0;
            return _isFollowing ? view?.Revision ?? 0 : null;
        }
    }

    private sealed class Waiter(string name, long lease) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Token { get; private set; }

        public bool TryWake(LocksView? locks) => (Token = locks?.Find(name, lease)?.Token ?? 0) > 0 && TrySetResult();
    }
}
