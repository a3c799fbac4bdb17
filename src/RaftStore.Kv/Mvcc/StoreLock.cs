namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Keeps readers out while the apply thread changes the <see cref="VersionStore"/>. Readers and the writer hold the
/// lock for at most about 100 microseconds, unless they copy a large value.
/// </summary>
/// <remarks>
/// While there is no writer, a reader only counts itself in its processor's stripe, like a reader of Linux's
/// <c>percpu_rw_semaphore</c>. Each side announces itself with a full fence before it looks for the other, so at least
/// one of them sees the other. A reader that sees the writer waits at an ordinary reader-writer lock instead. The
/// writer takes that lock, announces itself, and then waits until every counter is 0.
/// </remarks>
#pragma warning disable CA1001 // Readers may outlive their store's owner. The lock's wait handles are finalized.
internal sealed class StoreLock
#pragma warning restore CA1001
{
    /// <summary>
    /// The lock favors the writer. After this many acquisitions in a row, the writer lets waiting readers go first.
    /// </summary>
    private const int MaxWriterTurns = 16;

    /// <summary>Maximum number of times that the writer yields to waiting readers.</summary>
    private const int MaxYields = 20;

    /// <summary>
    /// The distance between two counters in <see cref="_readers"/>: 128 bytes, which is the longest cache line.
    /// </summary>
    private const int Stride = 32;

    // A scope holds one of these, or else the position of a counter.
    private const int ReadLock = -1;
    private const int WriteLock = -2;

    private readonly ReaderWriterLockSlim _lock = new();
    private readonly ManualResetEventSlim _readerLeft = new();

    // One counter for each processor. The first stride is unused, so no counter shares a cache line with the array's
    // length.
    private readonly int[] _readers = new int[(ProcessorStripes.Count + 1) * Stride];
    private bool _hasWriter;
    private int _writerTurns;

    /// <summary>Takes the read lock, unless this thread is the writer. A reader must not take it twice.</summary>
    internal LockScope Read()
    {
        if (!Volatile.Read(ref _hasWriter))
        {
            int counter = (ProcessorStripes.Current + 1) * Stride;
            Interlocked.Increment(ref _readers[counter]);
            if (!Volatile.Read(ref _hasWriter))
            {
                return Hold(counter);
            }

            Release(counter);
        }

        if (_lock.IsWriteLockHeld)
        {
            return default;
        }

        _lock.EnterReadLock();
        return Hold(ReadLock);
    }

    /// <summary>Takes the write lock. Apply thread only.</summary>
    internal LockScope Write()
    {
        _writerTurns = _lock.WaitingReadCount > 0 ? _writerTurns + 1 : 0;
        for (int i = 0; _writerTurns > MaxWriterTurns && i < MaxYields && _lock.WaitingReadCount > 0; i++)
        {
            Thread.Yield();
        }

        _lock.EnterWriteLock();
        Interlocked.Exchange(ref _hasWriter, true);
        for (int counter = Stride; counter < _readers.Length; counter += Stride)
        {
            while (Volatile.Read(ref _readers[counter]) > 0)
            {
                _readerLeft.Wait();
                _readerLeft.Reset();
            }
        }

        return Hold(WriteLock);
    }

    private LockScope Hold(int held)
    {
        LockMeter.BeginHold();
        return new LockScope(this, held);
    }

    private void Release(int held)
    {
        if (held == WriteLock)
        {
            Volatile.Write(ref _hasWriter, false);
            _lock.ExitWriteLock();
        }
        else if (held == ReadLock)
        {
            _lock.ExitReadLock();
        }
        else if (Interlocked.Decrement(ref _readers[held]) == 0 && Volatile.Read(ref _hasWriter))
        {
            _readerLeft.Set();
        }
    }

    /// <summary>Releases the lock when it is disposed.</summary>
    internal readonly ref struct LockScope(StoreLock? owner, int held)
    {
        public void Dispose()
        {
            if (owner is not null)
            {
                LockMeter.EndHold();
                owner.Release(held);
            }
        }
    }
}
