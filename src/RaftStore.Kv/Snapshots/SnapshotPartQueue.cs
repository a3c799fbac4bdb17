using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

#pragma warning disable VSTHRD002 // Loading is a blocking call, and the other threads need nothing from the waiting one.

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// Loads the parts of a snapshot on several threads, and joins them in their order. The result does not depend on the
/// threads' timing. Not thread-safe.
/// </summary>
/// <param name="target">Receives the versions, unless they are only checked.</param>
/// <param name="partBytes">The capacity of a part.</param>
/// <param name="offload">Runs a call on another thread; null to use only the caller's.</param>
internal sealed class SnapshotPartQueue(
    VersionStore target,
    SnapshotLoadMode mode,
    int partBytes,
    Func<Action, Task>? offload
) : IDisposable
{
    /// <summary>A smaller part is loaded sooner than another thread would wake up.</summary>
    private const int MinOffloadedBytes = 64 << 10;

    /// <summary>The one thread that reads the file cannot keep more than eight others busy.</summary>
    private static readonly int MaxLoading = Math.Min(Environment.ProcessorCount, 8);

    private readonly Queue<(SnapshotPart Part, Task Done)> _loading = new();
    private readonly Stack<SnapshotPart> _free = new();
    private long _loadingBytes;
    private VersionTotals _totals;

    /// <summary>The part to which versions are added.</summary>
    internal SnapshotPart Current { get; private set; } = new(partBytes);

    /// <summary>Starts to load the current part, and begins the next one. Waits while all cores are busy.</summary>
    /// <exception cref="FormatException">This part or an earlier one is invalid.</exception>
    internal void Submit()
    {
        SnapshotPart part = Current;
        if (part.LengthBytes == 0)
        {
            return;
        }

        Task done = Task.CompletedTask;
        if (offload is not null && part.LengthBytes >= MinOffloadedBytes)
        {
            done = offload(() => part.Load(mode));
        }
        else
        {
            part.Load(mode);
        }

        _loading.Enqueue((part, done));
        _loadingBytes += part.LengthBytes;

        // The limit is in bytes, because one long value makes a part larger than its capacity.
        long maxBytes = (long)MaxLoading * partBytes;
        while (_loadingBytes > maxBytes || (_loading.Count > 0 && _loading.Peek().Done.IsCompleted))
        {
            JoinOldest();
        }

        Current = _free.TryPop(out SnapshotPart? free) ? free : new SnapshotPart(partBytes);
    }

    /// <summary>Loads the last part, and waits for all.</summary>
    /// <returns>The totals of all versions, without the number of keys.</returns>
    /// <exception cref="FormatException">A part is invalid.</exception>
    internal VersionTotals Finish()
    {
        Submit();
        while (_loading.Count > 0)
        {
            JoinOldest();
        }

        return _totals;
    }

    /// <summary>Frees the memory of all parts, once no other thread uses them.</summary>
    public void Dispose()
    {
        while (_loading.TryDequeue(out (SnapshotPart Part, Task Done) loading))
        {
            // Unlike Wait, WaitAny does not throw the task's exception.
            Task.WaitAny(loading.Done);
            loading.Part.Dispose();
        }

        while (_free.TryPop(out SnapshotPart? part))
        {
            part.Dispose();
        }

        Current.Dispose();
    }

    private void JoinOldest()
    {
        (SnapshotPart part, Task done) = _loading.Peek();
        done.GetAwaiter().GetResult();
        _totals.Add(part.Totals);
        if (part.Store is { } store)
        {
            target.Append(store);
        }

        _loading.Dequeue();
        _loadingBytes -= part.LengthBytes;
        if (part.LengthBytes > 2 * partBytes)
        {
            // Otherwise every part could end up with a buffer for the longest value.
            part.Dispose();
        }
        else
        {
            part.Clear();
            _free.Push(part);
        }
    }
}
