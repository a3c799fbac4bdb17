namespace RaftStore.Kv.Mvcc;

/// <summary>Keeps readers out while the apply thread changes the <see cref="VersionStore"/>. Readers and the writer hold the lock for at most about 100
/// microseconds, unless they copy a large value.</summary>
#pragma warning disable CA1001 // Readers may outlive their store's owner. The lock's wait handles are finalized.
internal sealed class StoreLock
#pragma warning restore CA1001
{
    /// <summary>The lock favors the writer. After this many acquisitions in a row, the writer lets waiting readers go first.</summary>
    private const int MaxWriterTurns = 16;

    /// <summary>Maximum number of times that the writer yields to waiting readers.</summary>
    private const int MaxYields = 20;

    private readonly ReaderWriterLockSlim _lock = new();
    private int _writerTurns;

    /// <summary>Takes the read lock, unless this thread is the writer.</summary>
    internal LockScope Read()
    {
        if (_lock.IsWriteLockHeld)
        {
            return default;
        }

        _lock.EnterReadLock();
        LockMeter.BeginHold();
        return new LockScope(_lock, isWriter: false);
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
        LockMeter.BeginHold();
        return new LockScope(_lock, isWriter: true);
    }

    /// <summary>Releases the lock when it is disposed.</summary>
    internal readonly ref struct LockScope(ReaderWriterLockSlim? held, bool isWriter)
    {
        public void Dispose()
        {
            if (held is null)
            {
                return;
            }

            LockMeter.EndHold();
            if (isWriter)
            {
                held.ExitWriteLock();
            }
            else
            {
                held.ExitReadLock();
            }
        }
    }
}
