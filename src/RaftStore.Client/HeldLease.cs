namespace RaftStore.Client;

/// <summary>A lease that this process renews. Disposing of this object revokes the lease, which deletes its keys.</summary>
public sealed class HeldLease : IAsyncDisposable
{
    private readonly LeasesClient _leases;
    private readonly Lease _lease;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _renewing;

    internal HeldLease(LeasesClient leases, Lease lease, long grantedAt)
    {
        _leases = leases;
        _lease = lease;
        _renewing = Task.Run(() => RenewAsync(grantedAt));
    }

    /// <summary>The lease's id, for <see cref="PutOptions.Lease"/>.</summary>
    public long Id => _lease.Id;

    /// <summary>Cancelled when the lease ends, or when no renewal succeeds in time. The lease's keys are then already deleted, or soon will be.</summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>Stops renewing, and revokes the lease. If no node responds, the lease expires after its time to live.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
        {
            return;
        }

        await _stop.CancelAsync();
#pragma warning disable VSTHRD003 // This object started it.
        await _renewing;
#pragma warning restore VSTHRD003
        try
        {
            await _leases.RevokeAsync(Id);
        }
        catch (RaftStoreException)
        {
            // The lease is no longer renewed, so it expires by itself.
        }

        _stop.Dispose();
        _lost.Dispose();
    }

    /// <summary>Renews three times per TTL. To be safe, the TTL is counted from when the renewal was sent, not from the response.</summary>
    private async Task RenewAsync(long renewedAt)
    {
        TimeProvider time = TimeProvider.System;
        TimeSpan delay = _lease.Ttl / 3;
        while (!_stop.IsCancellationRequested)
        {
            TimeSpan left = _lease.Ttl - time.GetElapsedTime(renewedAt);
            if (left <= TimeSpan.Zero)
            {
                await _lost.CancelAsync();
                return;
            }

            await Task.Delay(delay < left ? delay : left, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            long sentAt = time.GetTimestamp();
            switch (await TryRenewAsync(_lease.Ttl - time.GetElapsedTime(renewedAt)))
            {
                case true:
                    renewedAt = sentAt;
                    delay = _lease.Ttl / 3;
                    break;
                case false:
                    await _lost.CancelAsync();
                    return;
                default:
                    delay = _lease.Ttl / 20;
                    break;
            }
        }
    }

    /// <returns>False if the lease has ended; null if no node responded.</returns>
    private async Task<bool?> TryRenewAsync(TimeSpan atMost)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        limit.CancelAfter(atMost > TimeSpan.Zero ? atMost : TimeSpan.Zero);
        try
        {
            return await _leases.KeepAliveAsync(Id, limit.Token) is not null;
        }
        catch (Exception exception) when (exception is RaftStoreException or OperationCanceledException)
        {
            return null;
        }
    }
}
