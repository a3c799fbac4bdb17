namespace RaftStore.Cluster.Overload;

/// <summary>A node's memory, <c>--max-memory</c>: its shares, and the two pools for clients. See ADR 39.</summary>
internal sealed class MemoryBudget
{
    /// <summary>A message up to this size needs no permit, so that short requests take no lock.</summary>
    public const int FreeBytes = 4 << 10;

    /// <summary>The shares follow the store's size in steps of this fraction of the total.</summary>
    private const int StoreSteps = 128;

    private long _storeBytes;
    private long _maxValueBytes;

    /// <summary>Divides the memory of a node whose store is empty.</summary>
    public MemoryBudget(long totalBytes, ClientLoads clients)
    {
        TotalBytes = totalBytes;
        Clients = clients;
        Resident = new MemoryPool(index: 0, clients);
        Transfers = new MemoryPool(index: 1, clients);
        Resize();
    }

    /// <summary>
    /// The default for <c>--max-memory</c>, in bytes: the runtime's heap limit. In a container, the heap limit defaults
    /// to three quarters of the container's memory. Outside a container, the default is all of the machine's memory,
    /// unless a heap limit is set.
    /// </summary>
    public static long DefaultBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    public long TotalBytes { get; }

    /// <summary>The shares at the store's present size.</summary>
    public MemoryShares Shares => new(TotalBytes, Volatile.Read(ref _storeBytes), Volatile.Read(ref _maxValueBytes));

    /// <summary>Who holds the memory of the pools.</summary>
    public ClientLoads Clients { get; }

    /// <summary>The pool for what stays as long as its client likes: connections, watches, and their streams.</summary>
    public MemoryPool Resident { get; }

    /// <summary>The pool for requests and responses, from their first byte to their last.</summary>
    public MemoryPool Transfers { get; }

    /// <summary>
    /// Call this with the length of a long message from a client or a peer, before it is copied. It may collect
    /// garbage. Null until the node runs.
    /// </summary>
    public Action<long>? MakeRoomFor { get; set; }

    /// <summary>
    /// Adjusts what clients may borrow to the store's size. If they hold more, connections are closed. Call this from
    /// one thread only.
    /// </summary>
    /// <param name="maxValueBytes">The cluster's setting <c>valueBytesMax</c>; 0 for its default.</param>
    public void ReportStore(long storeBytes, long maxValueBytes = 0)
    {
        long stepBytes = TotalBytes / StoreSteps;
        long roundedBytes = ((storeBytes / stepBytes) + 1) * stepBytes;
        if (roundedBytes != _storeBytes || maxValueBytes != _maxValueBytes)
        {
            Volatile.Write(ref _storeBytes, roundedBytes);
            Volatile.Write(ref _maxValueBytes, maxValueBytes);
            Resize();
        }
    }

    private void Resize()
    {
        MemoryShares shares = Shares;
        Resident.Resize(shares.Resident, limitBytes: shares.Resident, maxPermitBytes: shares.Resident);

        // The streams that were admitted still fill their buffers, which must not cost a busy client its connection.
        Transfers.Resize(shares.Transfers, limitBytes: shares.Transfers / 2 * 3, shares.MaxPermit);
    }
}
