namespace RaftStore.Cluster.Limits;

/// <summary>An owner of permits. The permits are held until the client has read the response data.</summary>
internal interface IEvictable
{
    /// <summary>The number of bytes sent to the client so far.</summary>
    long SentBytes { get; }

    /// <summary>Closes the owner's connection, which releases the owner's permits. Must not block.</summary>
    void Evict();
}

/// <summary>Enforces one of the limits of the <see cref="MemoryBudget"/>. Code that is about to hold memory for a client acquires a permit first.
/// Thread-safe.</summary>
/// <remarks>Each permit has an owner, such as a connection. A new permit is granted only if the owner's existing permits total less than the limiter's free
/// bytes. This per-owner limit is known as a dynamic threshold (Choudhury and Hahne, 1998). A permit is oversized if it exceeds a quarter of the capacity.
/// Oversized permits are granted outside the capacity, to one owner at a time. If a client stops reading while others wait for memory, its
/// connection is closed.</remarks>
/// <param name="capacityBytes">The memory that this limiter manages, in bytes.</param>
/// <param name="stallTimeoutMs">The time within which an <see cref="IEvictable"/> must send <see cref="MinProgressBytes"/> to avoid eviction. An owner is
/// evicted only while other owners are waiting for memory.</param>
internal sealed class MemoryLimiter(long capacityBytes, int stallTimeoutMs = 3000)
{
    private const int MinProgressBytes = 64 << 10;

    /// <summary>An owner is evicted after this many consecutive checks without progress. Checks are counted instead of elapsed time, so that a pause of this
    /// process does not cause evictions.</summary>
    private const int MaxStalledSweeps = 6;

    private readonly Lock _gate = new();
    private readonly Dictionary<object, OwnerMemoryUsage> _holders = [];
    private readonly LinkedList<(object Owner, long Bytes, TaskCompletionSource<Permit?> Granted)> _waiting = [];
    private long _usedBytes;
    private long _largeBytes;
    private object? _largeOwner;
    private long _nextSweepMs;

    /// <summary>The memory that this limiter manages, in bytes.</summary>
    public long CapacityBytes => capacityBytes;

    /// <summary>The most memory that one owner (such as a connection) may hold, as a multiple of the limiter's free bytes.</summary>
    public int ThresholdFactor { get; init; } = 1;

    /// <summary>The part of the capacity that only an owner's first permit may use, in bytes. Many busy owners then still leave room for another.</summary>
    public long ReservedBytes { get; init; }

    /// <summary>The maximum size of a permit, in bytes. The maximum is large enough for a key's new and previous value, even at the largest value size and in
    /// any encoding.</summary>
    public long MaxPermitBytes => Math.Max(2 * capacityBytes, 68 << 20);

    /// <summary>The total size of all granted permits, in bytes.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    private int SweepIntervalMs => stallTimeoutMs / MaxStalledSweeps;

    /// <summary>Acquires a permit if there is capacity now; otherwise returns null.</summary>
    public Permit? TryAcquire(object owner, long bytes)
    {
        lock (_gate)
        {
            OwnerMemoryUsage? holder = _holders.GetValueOrDefault(owner);
            bool isLarge = bytes > capacityBytes / 4;
            long ownLargeBytes = _largeOwner == owner ? _largeBytes : 0;
            long freeBytes = capacityBytes - (_usedBytes - _largeBytes) - (holder is null ? 0 : ReservedBytes);
            if (isLarge ? _largeBytes > ownLargeBytes || _largeBytes + bytes > MaxPermitBytes
                : (freeBytes - bytes) * ThresholdFactor < (holder?.Bytes ?? 0) - ownLargeBytes)
            {
                return null;
            }

            holder ??= _holders[owner] = new OwnerMemoryUsage { SentBytes = (owner as IEvictable)?.SentBytes ?? 0 };
            holder.Bytes += bytes;
            _usedBytes += bytes;
            (_largeOwner, _largeBytes) = isLarge ? (owner, _largeBytes + bytes) : (_largeOwner, _largeBytes);
            return new Permit(this, owner, bytes, isLarge);
        }
    }

    /// <summary>Waits for a permit. Waiters are served in order, but those whose request does not fit yet are skipped.</summary>
    /// <returns>Null on timeout, or if the request exceeds <see cref="MaxPermitBytes"/>.</returns>
    public async ValueTask<Permit?> AcquireAsync(object owner, long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        TaskCompletionSource<Permit?> granted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        LinkedListNode<(object, long, TaskCompletionSource<Permit?>)> waiter;
        lock (_gate)
        {
            if (TryAcquire(owner, bytes) is var permit && (permit is not null || bytes > MaxPermitBytes))
            {
                return permit;
            }

            waiter = _waiting.AddLast((owner, bytes, granted));
        }

        await using Timer sweeper = new(_ => EvictStalled(), state: null, 0, SweepIntervalMs);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        end.CancelAfter(timeout);
        using CancellationTokenRegistration leaving = end.Token.Register(() =>
        {
            lock (_gate)
            {
                waiter.List?.Remove(waiter);
                granted.TrySetResult(null);
            }
        });
        return await granted.Task ?? (cancellationToken.IsCancellationRequested ? throw new OperationCanceledException(cancellationToken) : null);
    }

    private void EvictStalled()
    {
        lock (_gate)
        {
            long nowMs = Environment.TickCount64;
            if (nowMs < _nextSweepMs)
            {
                return;
            }

            _nextSweepMs = nowMs + (SweepIntervalMs * 9 / 10);
            foreach ((object owner, OwnerMemoryUsage holder) in _holders.Where(held => held.Key is IEvictable))
            {
                var client = (IEvictable)owner;
                if (client.SentBytes - holder.SentBytes >= MinProgressBytes)
                {
                    (holder.SentBytes, holder.StalledSweeps) = (client.SentBytes, 0);
                }
                else if (++holder.StalledSweeps > MaxStalledSweeps && _waiting.Any(waiter => waiter.Owner != owner))
                {
                    client.Evict();
                }
            }
        }
    }

    private void Release(object owner, long bytes, bool isLarge)
    {
        _usedBytes -= bytes;
        _largeBytes -= isLarge ? bytes : 0;
        _largeOwner = _largeBytes > 0 ? _largeOwner : null;
        if ((_holders[owner].Bytes -= bytes) == 0)
        {
            _holders.Remove(owner);
        }

        for (var waiter = _waiting.First; waiter is not null;)
        {
            var next = waiter.Next;
            if (TryAcquire(waiter.Value.Owner, waiter.Value.Bytes) is { } permit)
            {
                _waiting.Remove(waiter);
                waiter.Value.Granted.SetResult(permit);
            }

            waiter = next;
        }
    }

    /// <summary>Reserved memory. Disposing of the permit releases it.</summary>
    internal sealed class Permit(MemoryLimiter limiter, object owner, long bytes, bool isLarge) : IDisposable
    {
        public long Bytes { get; private set; } = bytes;

        /// <summary>Shrinks the permit to the given size, and releases the remaining bytes.</summary>
        public void ShrinkTo(long keptBytes)
        {
            lock (limiter._gate)
            {
                if (keptBytes < Bytes)
                {
                    (long released, Bytes) = (Bytes - keptBytes, keptBytes);
                    limiter.Release(owner, released, isLarge);
                }
            }
        }

        /// <inheritdoc/>
        public void Dispose() => ShrinkTo(0);
    }

    /// <summary>Tracks how much memory one permit owner holds, and how much data it has sent.</summary>
    private sealed class OwnerMemoryUsage
    {
        public long Bytes { get; set; }

        public long SentBytes { get; set; }

        public int StalledSweeps { get; set; }
    }
}
