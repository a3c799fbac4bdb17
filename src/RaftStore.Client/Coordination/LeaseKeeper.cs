namespace RaftStore.Client;

/// <summary>
/// Owns the leases and lock claims of one client, from the request that creates them to their release. A dedicated
/// thread notifies the holder when a lease is lost. A timer is not used, because a starved thread pool would delay the
/// timer too.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LeaseKeeper(ClientContext context, RequestRunner runner)
{
    /// <summary>
    /// How long disposal waits for a lease to be revoked, measured on the system clock. The timeout leaves time for a
    /// leader election.
    /// </summary>
    public static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a cancelled call waits for its lease to be revoked. A slower revocation continues in the background.
    /// </summary>
    private static readonly TimeSpan AbandonTimeout = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The longest sleep of the thread that reports lost leases. A lease that is created while the thread sleeps cannot
    /// expire unnoticed, because it has at least 450 ms left (45 % of the minimum TTL).
    /// </summary>
    private static readonly TimeSpan MaxSleep = TimeSpan.FromMilliseconds(250);

    private readonly HashSet<HeldLease> _leases = [];

    /// <summary>The requests that create leases, so that <see cref="CloseAsync"/> can wait for them.</summary>
    private readonly HashSet<Task> _requests = [];

    private bool _hasThread;
    private bool _isClosed;

    /// <summary>
    /// Sends a request that creates a lease. The request is never cancelled, because the client needs the lease id from
    /// the response to revoke the lease.
    /// </summary>
    /// <param name="read">Reads the response. A lease id of 0 means that nothing was created.</param>
    /// <returns>
    /// The new lease and its fencing token, if any. Automatic renewal of the lease has already started.
    /// </returns>
    public async Task<(HeldLease? Lease, long Token)> CreateAsync(
        ApiRequest request,
        TimeSpan ttl,
        Func<ApiResponse, (long Id, long Token)> read,
        CancellationToken caller
    )
    {
        runner.ThrowIfInterrupted(caller);

        // Mark the request as cleanup, so that disposal of the client waits for it instead of cancelling it.
        Task<(HeldLease? Lease, long Token)> creating = RequestAsync(request with { IsCleanup = true }, ttl, read);
        Track(creating);
        try
        {
            return await creating.WaitAsync(caller).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            bool isUndone = await AbandonAsync(UndoAsync(creating)).ConfigureAwait(false);
            throw new RaftStoreCanceledException(isUndone ? WriteOutcome.NotApplied : WriteOutcome.Unknown, caller);
        }
    }

    /// <summary>Waits briefly for the cleanup after a call that has failed or was cancelled.</summary>
    /// <returns>Whether the cleanup has succeeded.</returns>
    public static async Task<bool> AbandonAsync(Task cleanup)
    {
        await cleanup
            .WaitAsync(AbandonTimeout, ClientRuntime.SystemClock)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return cleanup.IsCompletedSuccessfully;
    }

    public void Remove(HeldLease lease)
    {
        lock (_leases)
        {
            _leases.Remove(lease);
        }
    }

    /// <summary>
    /// Reports all leases as lost. A backup may contain them, so their holders still revoke them on disposal.
    /// </summary>
    public void LoseAll()
    {
        lock (_leases)
        {
            foreach (HeldLease lease in _leases)
            {
                lease.Lose("the cluster was restored from a backup");
            }
        }
    }

    /// <summary>Releases all leases, including those that are still being created.</summary>
    public async Task CloseAsync()
    {
        (HeldLease[] leases, Task[] requests) = Close();
        await Task.WhenAll([.. leases.Select(lease => lease.DisposeAsync().AsTask()), .. requests])
            .WaitAsync(ReleaseTimeout, ClientRuntime.SystemClock)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task UndoAsync(Task<(HeldLease? Lease, long Token)> creating)
    {
        if ((await creating.ConfigureAwait(false)).Lease is { } lease)
        {
            await lease.DisposeAsync().ConfigureAwait(false);
        }
    }

    private (HeldLease[] Leases, Task[] Requests) Close()
    {
        lock (_leases)
        {
            _isClosed = true;
            return ([.. _leases], [.. _requests]);
        }
    }

    private void Track(Task request)
    {
        lock (_leases)
        {
            // Remove the finished requests only now and then. Searching on every call would make a burst of lock
            // requests take quadratic time.
            if (int.IsPow2(_requests.Count))
            {
                _requests.RemoveWhere(static earlier => earlier.IsCompleted);
            }

            _requests.Add(request);
        }
    }

    private async Task<(HeldLease? Lease, long Token)> RequestAsync(
        ApiRequest request,
        TimeSpan ttl,
        Func<ApiResponse, (long Id, long Token)> read
    )
    {
        TimeSpan sentAt = context.Now;
        (long id, long token) = read(await runner.RunAsync(request, CancellationToken.None).ConfigureAwait(false));
        if (id == 0)
        {
            return (null, 0);
        }

        HeldLease lease = new(context, runner, this, id, ttl, sentAt);
        if (!TryAdd(lease))
        {
            await lease.DisposeAsync().ConfigureAwait(false);
            throw new RaftStoreDisposedException(WriteOutcome.NotApplied);
        }

        return (lease, token);
    }

    private bool TryAdd(HeldLease lease)
    {
        lock (_leases)
        {
            if (_isClosed)
            {
                return false;
            }

            _leases.Add(lease);
            if (!_hasThread)
            {
                _hasThread = true;
                ClientRuntime.StartLoop("raftstore-leases", ReportExpired);
            }

            return true;
        }
    }

    /// <returns>The time until the next check; null if no lease is left.</returns>
    private TimeSpan? ReportExpired()
    {
        lock (_leases)
        {
            TimeSpan sleep = MaxSleep;
            foreach (HeldLease lease in _leases)
            {
                if (lease.Remaining is { Ticks: > 0 } remaining)
                {
                    if (remaining < sleep)
                    {
                        sleep = remaining + TimeSpan.FromMilliseconds(1);
                    }
                }
                else
                {
                    lease.Expire();
                }
            }

            _hasThread = _leases.Count > 0;
            return _hasThread ? sleep : null;
        }
    }
}
