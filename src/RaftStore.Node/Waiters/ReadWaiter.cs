namespace RaftStore.Node.Waiters;

/// <summary>A caller that waits until this node's state is recent enough to read.</summary>
internal sealed class ReadWaiter(WaiterPool<ReadWaiter> pool) : PooledCompletion<RefusalReason>
{
    /// <summary>The revision to wait for; 0 if the read waits for a ReadIndex instead.</summary>
    public long Revision { get; set; }

    /// <summary>The id of the first ReadIndex request after this read arrived.</summary>
    public long FirstReadId { get; set; }

    /// <summary>Distinguishes reads that wait for the same revision; unique while the read waits.</summary>
    public long RevisionOrder { get; set; }

    protected override void Recycle()
    {
        Revision = 0;
        pool.Return(this);
    }
}
