namespace RaftStore.Cluster.Limits;

/// <summary>
/// A node's memory, <c>--max-memory</c>: the limiters that enforce its <see cref="MemoryShares"/>. See ADR 39.
/// </summary>
internal sealed class MemoryBudget
{
    /// <summary>A message up to this size needs no permit, so that short requests take no lock.</summary>
    public const int FreeBytes = 4 << 10;

    /// <summary>The shares follow the store's size in steps of this fraction of the total.</summary>
    private const int StoreSteps = 128;

    private long _storeBytes;
    private long _maxValueBytes;

    /// <summary>Divides the memory of a node whose store is empty.</summary>
    public MemoryBudget(long totalBytes, Supervisor supervisor)
    {
        TotalBytes = totalBytes;
        Supervisor = supervisor;

        // A request is quickly sent again, and it cannot wait long for memory. So a stalled request gives way sooner
        // than a stalled response.
        Requests = new(supervisor, SharedPool, stallTimeoutMs: 300)
        {
            ThresholdFactor = 7,
            Reserve = (1.0 / 8, 0),
            ServesNewestFirst = true,
            AllowsBursts = true,
        };
        Responses = new(supervisor, SharedPool);
        SendBuffers = new(supervisor, SharedPool) { AllowsBursts = true };

        // A watch that holds changes from history may be waiting for its time slice, and not for its client.
        Watches = new(supervisor, SharedPool, stallTimeoutMs: 20_000);

        // Idle watches are never evicted, so a few greedy clients could otherwise keep out all others for good.
        Streams = new(supervisor) { ThresholdFactor = 7, Reserve = (1.0 / 32, 64 << 10) };
        Resize();
    }

    /// <summary>Raised when the shares have changed.</summary>
    public event Action? Resized;

    /// <summary>
    /// The default for <c>--max-memory</c>, in bytes: the runtime's heap limit. In a container, the heap limit defaults
    /// to three quarters of the container's memory. Outside a container, the default is all of the machine's memory,
    /// unless a heap limit is set.
    /// </summary>
    public static long DefaultBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    public long TotalBytes { get; }

    /// <summary>Runs all timers of memory.</summary>
    public Supervisor Supervisor { get; }

    /// <inheritdoc cref="MemoryShares.Quota"/>
    public long QuotaBytes => Shares.Quota;

    /// <inheritdoc cref="MemoryShares.MaxStore"/>
    public long MaxStoreBytes => Shares.MaxStore;

    /// <inheritdoc cref="MemoryShares.LogCache"/>
    public long LogCacheBytes => Shares.LogCache;

    /// <inheritdoc cref="MemoryShares.Unapplied"/>
    public long UnappliedBytes => Shares.Unapplied;

    /// <inheritdoc cref="MemoryShares.Queued"/>
    public long QueuedBytes => Shares.Queued;

    /// <inheritdoc cref="MemoryShares.FairQueue"/>
    public long FairQueueBytes => Shares.FairQueue;

    /// <inheritdoc cref="MemoryShares.WatchBacklog"/>
    public long WatchBacklogBytes => Shares.WatchBacklog;

    /// <inheritdoc cref="MemoryShares.ReadAhead"/>
    public long ReadAheadBytes => Shares.ReadAhead;

    /// <inheritdoc cref="MemoryShares.ReceiveWindow"/>
    public int ReceiveWindowBytes => Shares.ReceiveWindow;

    /// <inheritdoc cref="MemoryShares.MaxConnections"/>
    public long MaxConnections => Shares.MaxConnections;

    /// <inheritdoc cref="MemoryShares.MaxTlsConnections"/>
    public long MaxTlsConnections => Shares.MaxTlsConnections;

    /// <summary>
    /// Limits long requests of both APIs, from their arrival until their response. One connection may use most of this
    /// memory, because an application may send all its puts over one connection.
    /// </summary>
    public MemoryLimiter Requests { get; }

    /// <summary>
    /// Limits long responses that clients have not read yet, including the new changes that watches are sending.
    /// </summary>
    public MemoryLimiter Responses { get; }

    /// <summary>
    /// Limits what connections hold beyond their reservations: HTTP/2 streams, their pending work, and buffered bytes.
    /// </summary>
    public MemoryLimiter SendBuffers { get; }

    /// <summary>Limits the changes that watches read from history.</summary>
    public MemoryLimiter Watches { get; }

    /// <summary>
    /// Limits the memory that open watches and long-running HTTP/2 streams use even while they are idle. The owner of a
    /// permit is a client: an account, or an address. One client may use seven eighths of what the others leave free,
    /// because it is often the only one.
    /// </summary>
    public MemoryLimiter Streams { get; }

    /// <summary>
    /// The memory for oversized permits and bursts, which all limiters but <see cref="Streams"/> share.
    /// </summary>
    public MemoryPool SharedPool { get; } = new();

    private MemoryShares Shares => new(TotalBytes, Volatile.Read(ref _storeBytes), Volatile.Read(ref _maxValueBytes));

    /// <summary>
    /// Adjusts what clients may borrow to the store's size. Permits that are already granted stay valid. Call this from
    /// one thread only.
    /// </summary>
    /// <param name="maxValueBytes">The cluster's setting <c>valueBytesMax</c>; 0 for its default.</param>
    public void ReportStore(long storeBytes, long maxValueBytes = 0)
    {
        long stepBytes = TotalBytes / StoreSteps;
        long roundedBytes = ((storeBytes / stepBytes) + 1) * stepBytes;
        if (
            (
                Interlocked.Exchange(ref _storeBytes, roundedBytes),
                Interlocked.Exchange(ref _maxValueBytes, maxValueBytes)
            ) != (roundedBytes, maxValueBytes)
        )
        {
            Resize();
            Resized?.Invoke();
        }
    }

    private void Resize()
    {
        MemoryShares shares = Shares;
        lock (SharedPool.Gate)
        {
            SharedPool.CapacityBytes = shares.Shared;
        }

        Requests.Resize(shares.Requests, shares.MaxPermit);
        Responses.Resize(shares.Responses, shares.MaxPermit);
        Watches.Resize(shares.Watches, shares.MaxPermit);
        SendBuffers.Resize(shares.SendBuffers, shares.MaxPermit);
        Streams.Resize(shares.Streams);
    }
}
