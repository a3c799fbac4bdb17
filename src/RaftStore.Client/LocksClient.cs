namespace RaftStore.Client;

/// <summary>Acquires locks. Thread-safe.</summary>
public sealed class LocksClient
{
    private static readonly TimeSpan DefaultTtl = TimeSpan.FromSeconds(10);

    private readonly RequestRunner _runner;
    private readonly LeasesClient _leases;

    internal LocksClient(RequestRunner runner, LeasesClient leases)
    {
        _runner = runner;
        _leases = leases;
    }

    /// <summary>Acquires a lock, and holds it until the result is disposed of.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="wait">How long to wait for it; zero does not wait.</param>
    /// <param name="ttl">The time after which the lock is released if this process dies; null for 10 seconds.</param>
    /// <param name="owner">The owner's name, which others can read; null for a random name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>Null if somebody else held the lock until the wait timed out.</returns>
    public async Task<HeldLock?> AcquireAsync(
        string name, TimeSpan wait, TimeSpan? ttl = null, string? owner = null, CancellationToken cancellationToken = default)
    {
        // With an owner name, the request can be retried on another node without losing its position in the lock's queue.
        string self = owner ?? Guid.NewGuid().ToString("N");
        TimeSpan lifetime = ttl ?? DefaultTtl;
        if (await TryAcquireAsync(name, wait, lifetime, self, cancellationToken) is null)
        {
            return null;
        }

        // An earlier attempt may still be pending on another node, and would release the lock when it times out. Acquiring the lock again prevents that
        // release.
        long sentAt = TimeProvider.System.GetTimestamp();
        return await TryAcquireAsync(name, TimeSpan.Zero, lifetime, self, cancellationToken) is { } held
            ? new HeldLock(new Fence(name, held.Token), new HeldLease(_leases, new Lease { Id = held.Lease, Ttl = lifetime }, sentAt)) : null;
    }

    private async Task<LockInfo?> TryAcquireAsync(string name, TimeSpan wait, TimeSpan ttl, string owner, CancellationToken cancellationToken)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, "/v1/locks/" + Uri.EscapeDataString(name))
            .WithJson(new(ApiDuration.Format(ttl), ApiDuration.Format(wait), owner), ApiJson.Default.AcquireLockRequest);
        ApiResponse response = await _runner.RunAsync(call with { IsRepeatable = true, Wait = wait }, cancellationToken);
        return response.Status == 409 ? null : response.Read(ApiJson.Default.LockInfo);
    }
}

/// <summary>A lock that this process holds. Disposing of this object releases the lock.</summary>
public sealed class HeldLock : IAsyncDisposable
{
    private readonly HeldLease _lease;

    internal HeldLock(Fence fence, HeldLease lease)
    {
        Fence = fence;
        _lease = lease;
    }

    /// <summary>The fencing token. Send it with every write that the lock protects: <see cref="PutOptions.Fence"/>. Without the token, this process could still
    /// write after a long pause, when somebody else already holds the lock.</summary>
    public Fence Fence { get; }

    /// <summary>The lock's lease. Keys written under it are deleted when the lock is released or lost.</summary>
    public long Lease => _lease.Id;

    /// <summary>Cancelled when the lock is lost, or may be lost because its lease could not be renewed in time.</summary>
    public CancellationToken Lost => _lease.Lost;

    /// <summary>Releases the lock. The next waiter gets it.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();
}
