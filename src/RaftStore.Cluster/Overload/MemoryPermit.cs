namespace RaftStore.Cluster.Overload;

/// <summary>What a connection needs memory for. That decides the pool, and the part in a node's status.</summary>
internal enum MemoryUse
{
    /// <summary>The connection's flat price, in <see cref="MemoryBudget.Resident"/>.</summary>
    Connection,

    /// <summary>An open watch, or a stream that waits, in <see cref="MemoryBudget.Resident"/>.</summary>
    Watch,

    /// <summary>A request that has not been answered yet, in <see cref="MemoryBudget.Transfers"/>.</summary>
    Request,

    /// <summary>A response or a watch's changes, in <see cref="MemoryBudget.Transfers"/>.</summary>
    Response,
}

/// <summary>Memory that a connection has reserved. Disposing of the permit releases it. Thread-safe.</summary>
internal sealed class MemoryPermit(MemoryHolding holding, MemoryUse use) : IDisposable
{
    public MemoryHolding Holding => holding;

    public ConnectionMemory Connection => holding.Connection;

    public MemoryUse Use => use;

    /// <summary>Only the pool sets this, under its lock.</summary>
    public long Bytes { get; set; }

    /// <inheritdoc cref="MemoryPool.TryGrow"/>
    public bool TryGrowTo(long bytes, bool mayEvict) => holding.Pool.TryGrow(this, bytes, mayEvict);

    /// <inheritdoc cref="MemoryPool.GrowAsync"/>
    public ValueTask<bool> GrowToAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken) =>
        holding.Pool.GrowAsync(this, bytes, timeout, cancellationToken);

    /// <summary>Releases all bytes beyond the given size.</summary>
    public void ShrinkTo(long bytes) => holding.Pool.Shrink(this, bytes);

    /// <inheritdoc/>
    public void Dispose() => ShrinkTo(0);
}

/// <summary>What one connection holds in one pool. Only the pool changes it, under its lock.</summary>
internal sealed class MemoryHolding(MemoryPool pool, ConnectionMemory connection)
{
    public MemoryPool Pool => pool;

    public ConnectionMemory Connection => connection;

    /// <summary>The sum of the connection's permits.</summary>
    public long ReservedBytes { get; set; }

    /// <summary>The streams and buffers that exist, whether or not a request has reserved them.</summary>
    public long MeasuredBytes { get; set; }

    /// <summary>Permits pay for buffers in advance, so the two counts are not added up.</summary>
    public long Bytes => Math.Max(ReservedBytes, MeasuredBytes);

    /// <summary>How often a permit has released bytes.</summary>
    public long Releases { get; set; }

    /// <summary>How many sweeps the pool had made when this holding last changed.</summary>
    public long ChangedAtSweep { get; set; }
}
