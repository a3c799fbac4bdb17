namespace RaftStore.Server.Limits;

/// <summary>One share of the <see cref="MemoryBudget"/>. Whoever is about to hold memory for a client takes a permit first. Any thread.</summary>
/// <remarks>An owner, such as a connection, gets a further permit only while it holds less than is free: the dynamic threshold of Choudhury and Hahne (1998).
/// So a client that does not read holds up only itself. If nothing else is held, one permit may exceed the capacity.</remarks>
/// <param name="capacityBytes">The size of the share.</param>
internal sealed class MemoryLimiter(long capacityBytes)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<object, long> _heldByOwner = [];
    private readonly LinkedList<(object Owner, long Bytes, TaskCompletionSource<Permit?> Granted)> _waiting = [];
    private long _usedBytes;

    /// <summary>The size of the share, in bytes.</summary>
    public long CapacityBytes => capacityBytes;

    /// <summary>The largest permit, in bytes. It always suffices for the longest value in any encoding, together with the one that it replaced.</summary>
    public long MaxPermitBytes => Math.Max(2 * capacityBytes, 68 << 20);

    /// <summary>Bytes of all permits.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>Takes a permit if it fits now.</summary>
    public Permit? TryAcquire(object owner, long bytes)
    {
        lock (_gate)
        {
            long held = _heldByOwner.GetValueOrDefault(owner);
            long free = capacityBytes - _usedBytes - bytes;
            if (bytes > MaxPermitBytes || (_usedBytes > 0 && free < held))
            {
                return null;
            }

            _heldByOwner[owner] = held + bytes;
            _usedBytes += bytes;
            return new Permit(this, owner, bytes);
        }
    }

    /// <summary>Waits for a permit. Those who wait get theirs in order, as far as they fit.</summary>
    /// <returns>Null if the time is up, or if it can never fit.</returns>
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

    private void Release(object owner, long bytes)
    {
        _usedBytes -= bytes;
        if ((_heldByOwner[owner] -= bytes) == 0)
        {
            _heldByOwner.Remove(owner);
        }

        for (var waiter = _waiting.First; waiter is not null && _usedBytes < capacityBytes;)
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

    /// <summary>The right to hold some memory, until it is disposed.</summary>
    internal sealed class Permit(MemoryLimiter limiter, object owner, long bytes) : IDisposable
    {
        /// <summary>Its size in bytes.</summary>
        public long Bytes { get; private set; } = bytes;

        /// <summary>Gives back all but this many bytes.</summary>
        public void ShrinkTo(long keptBytes)
        {
            lock (limiter._gate)
            {
                if (keptBytes < Bytes)
                {
                    (long released, Bytes) = (Bytes - keptBytes, keptBytes);
                    limiter.Release(owner, released);
                }
            }
        }

        /// <inheritdoc/>
        public void Dispose() => ShrinkTo(0);
    }
}
