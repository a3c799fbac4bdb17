using System.Collections.Concurrent;

namespace RaftStore.Node.Waiters;

/// <summary>A pool of reusable waiters. Thread-safe.</summary>
/// <param name="make">Makes a new waiter for this pool.</param>
internal sealed class WaiterPool<T>(Func<WaiterPool<T>, T> make)
    where T : class
{
    /// <summary>
    /// The maximum pool size. In the rare case that the pool is full, a returned waiter is left to the garbage
    /// collector.
    /// </summary>
    private const int MaxKept = 4096;

    private readonly ConcurrentQueue<T> _kept = new();
    private int _count;

    public T Rent()
    {
        if (_kept.TryDequeue(out T? waiter))
        {
            Interlocked.Decrement(ref _count);
            return waiter;
        }

        return make(this);
    }

    public void Return(T waiter)
    {
        if (Volatile.Read(ref _count) < MaxKept)
        {
            Interlocked.Increment(ref _count);
            _kept.Enqueue(waiter);
        }
    }
}
