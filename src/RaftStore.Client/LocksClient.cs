using RaftStore.Contracts;

namespace RaftStore.Client;

/// <summary>Takes locks. Thread-safe.</summary>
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

    /// <summary>Takes a lock, and holds it until the result is disposed of.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="wait">How long to wait for it; zero does not wait.</param>
    /// <param name="ttl">How soon others get the lock if this process dies; null for 10 seconds.</param>
    /// <param name="owner">What this process calls itself, for others to see; null for a random name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>Null if somebody else held the lock all the time.</returns>
    public async Task<HeldLock?> AcquireAsync(
        string name, TimeSpan wait, TimeSpan? ttl = null, string? owner = null, CancellationToken cancellationToken = default)
    {
        // With a name of its own, the claim can be made on several nodes, and keeps its place if one of them hangs.
        string self = owner ?? Guid.NewGuid().ToString("N");
        TimeSpan lifetime = ttl ?? DefaultTtl;
        if (await TryAcquireAsync(name, wait, lifetime, self, cancellationToken) is null)
        {
            return null;
        }

        // Another node may still work on an earlier attempt, and would give the lock back. It does not if this one is the last that has asked.
        long askedAt = TimeProvider.System.GetTimestamp();
        return await TryAcquireAsync(name, TimeSpan.Zero, lifetime, self, cancellationToken) is { } held
            ? new HeldLock(new Fence(name, held.Token), new HeldLease(_leases, new Lease { Id = held.Lease, Ttl = lifetime }, askedAt)) : null;
    }

    private async Task<LockInfo?> TryAcquireAsync(string name, TimeSpan wait, TimeSpan ttl, string owner, CancellationToken cancellationToken)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, "/v1/locks/" + Uri.EscapeDataString(name))
            .WithJson(new(ApiDuration.Format(ttl), ApiDuration.Format(wait), owner), ApiJson.Default.AcquireLockRequest);
        ApiResponse answer = await _runner.RunAsync(call with { IsRepeatable = true, Wait = wait }, cancellationToken);
        return answer.Status == 409 ? null : answer.Read(ApiJson.Default.LockInfo);
    }
}

/// <summary>A lock that this process holds. Dispose of it to give it back.</summary>
public sealed class HeldLock : IAsyncDisposable
{
    private readonly HeldLease _lease;

    internal HeldLock(Fence fence, HeldLease lease)
    {
        Fence = fence;
        _lease = lease;
    }

    /// <summary>Send it with every write that the lock protects: <see cref="PutOptions.Fence"/>. Without it, this process could still write after a long
    /// pause, when somebody else already holds the lock.</summary>
    public Fence Fence { get; }

    /// <summary>The lock's lease. Keys written under it are deleted when the lock is given back or lost.</summary>
    public long Lease => _lease.Id;

    /// <summary>Cancelled once the lock is lost, or may be, because it could not be renewed in time.</summary>
    public CancellationToken Lost => _lease.Lost;

    /// <summary>Gives the lock to the next in the queue.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();
}
