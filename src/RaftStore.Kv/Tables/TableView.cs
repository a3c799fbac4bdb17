namespace RaftStore.Kv.Tables;

/// <summary>
/// A table as of one applied index. The view is immutable, so any thread can keep and read it.
/// <see cref="Reads.KvView.Table"/> finds a view by its type. Readers use the view's public members.
/// </summary>
public abstract class TableView
{
    private protected TableView() { }

    /// <summary>The size of the u32 length prefix of each record in a snapshot.</summary>
    internal const int RecordHeaderBytes = 4;

    /// <summary>The maximum record size: the longest result of a command, plus metadata.</summary>
    internal const int MaxRecordBytes = HardLimits.MaxResultBytes + (1 << 20);

    /// <summary>
    /// Identifies the table in snapshots and in the state hash. An id is never reused for another table.
    /// </summary>
    internal abstract uint Id { get; }

    /// <summary>
    /// A hash over the table's contents. A large table updates the hash incrementally, as
    /// <see cref="State.VersionTotals"/> does.
    /// </summary>
    internal abstract UInt128 Hash { get; }

    /// <summary>The number of records.</summary>
    internal abstract long Count { get; }

    /// <summary>
    /// The table's records as snapshots store them, in a deterministic order. Each record is valid until the next is
    /// read.
    /// </summary>
    internal abstract IEnumerable<ReadOnlyMemory<byte>> Records();
}
