using System.Runtime.CompilerServices;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Connections;

/// <summary>
/// Counts what one connection holds: its HTTP/2 streams, their pending work, and its buffered bytes. Whatever its
/// requests have not reserved is charged to <see cref="MemoryBudget.SendBuffers"/>. See ADR 50. Thread-safe.
/// </summary>
/// <param name="transfer">The connection's client and progress.</param>
internal sealed class ConnectionMemory(MemoryLimiter limiter, IEvictable transfer) : IEvictable
{
    /// <summary>This much needs no permit, so that a connection can always have a short request.</summary>
    public const int FreeBytes = 32 << 10;

    /// <summary>
    /// The size of each permit. Several short requests share one, so that few of them take the limiter's lock.
    /// </summary>
    public const int StepBytes = 64 << 10;

    private readonly Lock _gate = new();
    private readonly Stack<MemoryLimiter.Permit> _permits = [];

    /// <summary>Permits beyond the limit, for memory that is already allocated and so cannot be refused.</summary>
    private readonly Stack<MemoryLimiter.Permit> _overdrafts = [];

    // Work waits for this node, and buffers wait for the client. Reserved bytes are already charged to requests.
    private long _workBytes;
    private long _bufferBytes;
    private long _reservedBytes;
    private int _unsentResponses;
    private bool _isClosed;

    /// <inheritdoc/>
    public long SentBytes => transfer.SentBytes;

    /// <inheritdoc/>
    public object Client => transfer.Client;

    /// <inheritdoc/>
    public bool WaitsForClient => Volatile.Read(ref _bufferBytes) > 0;

    /// <summary>The responses whose handlers have returned, and that Kestrel has not written yet.</summary>
    public int UnsentResponses => Volatile.Read(ref _unsentResponses);

    /// <summary>What this connection's own permits must cover. It is negative if none are needed.</summary>
    private long UnreservedBytes => _workBytes + _bufferBytes - Volatile.Read(ref _reservedBytes) - FreeBytes;

    private long GrantedBytes => (long)_permits.Count * StepBytes;

    private long OverdraftBytes => (long)_overdrafts.Count * StepBytes;

    /// <summary>Charges work that has not begun yet. Release it with <see cref="AddWork"/>.</summary>
    /// <returns>False if it does not fit. Nothing is charged then.</returns>
    public bool TryAddWork(long bytes)
    {
        lock (_gate)
        {
            bool fits = !_isClosed && TryGrowTo(UnreservedBytes + bytes);
            if (fits)
            {
                _workBytes += bytes;
            }

            AdjustPermits();
            return fits;
        }
    }

    /// <summary>Charges allocated memory that waits for this node. Negative bytes are released.</summary>
    public void AddWork(long bytes)
    {
        lock (_gate)
        {
            _workBytes += bytes;
            AdjustPermits();
        }
    }

    /// <summary>Charges allocated memory that waits for the client. Negative bytes are released.</summary>
    /// <param name="endedWorkBytes">Work to release in the same step.</param>
    public void AddBuffer(long bytes, long endedWorkBytes = 0)
    {
        lock (_gate)
        {
            _bufferBytes += bytes;
            _workBytes -= endedWorkBytes;
            AdjustPermits();
        }
    }

    /// <summary>Charges bytes that wait for the client until a flush completes.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<FlushResult> HoldUntilFlushedAsync(ValueTask<FlushResult> flushing, long bytes)
    {
        AddBuffer(bytes);
        try
        {
            return await flushing;
        }
        finally
        {
            AddBuffer(-bytes);
        }
    }

    /// <summary>Changes <see cref="UnsentResponses"/>.</summary>
    public void AddUnsentResponses(int count) => Interlocked.Add(ref _unsentResponses, count);

    /// <summary>
    /// Records a change of what the connection's requests have reserved, which must not be charged twice. Takes no
    /// lock.
    /// </summary>
    public void AddReserved(long bytes) => Interlocked.Add(ref _reservedBytes, bytes);

    /// <summary>Releases all permits, and admits no more work.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            while (_overdrafts.TryPop(out MemoryLimiter.Permit? permit) || _permits.TryPop(out permit))
            {
                permit.Dispose();
            }
        }
    }

    /// <inheritdoc/>
    public void Evict()
    {
        Close();
        transfer.Evict();
    }

    private bool TryGrowTo(long bytes)
    {
        while (GrantedBytes < bytes && limiter.TryAcquire(this, StepBytes) is { } permit)
        {
            _permits.Push(permit);
        }

        return GrantedBytes >= bytes;
    }

    /// <summary>Makes the permits match the memory, or ends the connection if not even an overdraft is left.</summary>
    private void AdjustPermits()
    {
        long neededBytes = UnreservedBytes;

        // Grow with ordinary permits if the limiter has them. Otherwise add one overdraft, and try again.
        while (!_isClosed && GrantedBytes + OverdraftBytes < neededBytes && !TryGrowTo(neededBytes - OverdraftBytes))
        {
            if (limiter.TryOverdraw(this, StepBytes) is not { } overdraft)
            {
                Evict();
                return;
            }

            _overdrafts.Push(overdraft);
        }

        // When shrinking, return the overdrafts first.
        while (_overdrafts.Count > 0 && GrantedBytes + OverdraftBytes - StepBytes >= neededBytes)
        {
            _overdrafts.Pop().Dispose();
        }

        // A busy connection keeps up to a quarter more than it needs, or each request near a step would acquire and
        // release a permit.
        while (_permits.Count > 0 && GrantedBytes - StepBytes >= neededBytes + (neededBytes / 4))
        {
            _permits.Pop().Dispose();
        }
    }
}
