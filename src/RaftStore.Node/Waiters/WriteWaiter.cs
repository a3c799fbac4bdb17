namespace RaftStore.Node.Waiters;

internal enum WriteStage : byte
{
    /// <summary>
    /// The write is not proposed or forwarded yet. A write that times out in this stage was certainly not applied.
    /// </summary>
    Waiting,

    /// <summary>The write is in this node's log.</summary>
    Proposed,

    /// <summary>
    /// The write's outcome is known, because the log is applied up to the write's index. Readers cannot see the applied
    /// entry yet.
    /// </summary>
    Applied,

    /// <summary>The write was sent to the leader.</summary>
    Forwarded,

    /// <summary>The result of the forwarded write is known, but this node's readers cannot see the write yet.</summary>
    Committed,
}

/// <summary>A write, from a caller on this node or from a node that forwarded it.</summary>
internal sealed class WriteWaiter(WaiterPool<WriteWaiter> pool) : PooledCompletion<ProposalOutcome>
{
    public ReadOnlyMemory<byte> Command { get; set; }

    /// <summary>The <see cref="KvCommand.UncompressedLength"/> of the command, in bytes.</summary>
    public long UncompressedBytes { get; set; }

    /// <summary>Bytes that count against the input queue's limit; 0 once they are released.</summary>
    public long HeldBytes { get; set; }

    /// <summary>The node that forwarded the write; none if the caller is on this node.</summary>
    public NodeId Origin { get; set; }

    /// <summary>The id that <see cref="Origin"/> assigned to the write.</summary>
    public ulong OriginId { get; set; }

    /// <summary>
    /// On the leader: true if the entry must record <see cref="Origin"/> and <see cref="OriginId"/>. On the node that
    /// forwarded the write: true if the outcome can still be learned from the log.
    /// </summary>
    public bool RecordsOrigin { get; set; }

    public WriteStage Stage { get; set; }

    /// <summary>
    /// The key under which the write is looked up. A proposed write is looked up by its log index, and a forwarded
    /// write by its request id. Once a forwarded write is committed, its key is the log index that this node must apply
    /// before it responds.
    /// </summary>
    public long Key { get; set; }

    /// <summary>
    /// The term of the write's entry. This property is meaningful only for a write in the proposed or the forwarded
    /// stage.
    /// </summary>
    public long Term { get; set; }

    /// <summary>
    /// The node to which the write was forwarded. This property is meaningful only for a write in the forwarded stage.
    /// </summary>
    public NodeId ForwardedTo { get; set; }

    /// <summary>When the write was forwarded, in milliseconds on the event loop's clock.</summary>
    public long ForwardedMs { get; set; }

    /// <summary>The next write in the same hash chain of <see cref="Writes.PendingWriteTable"/>.</summary>
    public WriteWaiter? TableNext { get; set; }

    /// <summary>The outcome to deliver once the write is visible to readers.</summary>
    public ProposalOutcome Outcome { get; set; }

    public bool IsLocal => Origin.IsNone;

    protected override void Recycle()
    {
        Command = default;
        UncompressedBytes = 0;
        HeldBytes = 0;
        Origin = NodeId.None;
        OriginId = 0;
        RecordsOrigin = false;
        Stage = WriteStage.Waiting;
        Key = 0;
        Term = 0;
        ForwardedTo = NodeId.None;
        ForwardedMs = 0;
        Outcome = default;
        WaitsForLeader = false;
        pool.Return(this);
    }
}
