namespace RaftStore.Kv.Tables;

/// <summary>
/// Records whether the store was compacted at revision 0. A compaction at revision 0 drops nothing. As in etcd,
/// compacting at revision 0 succeeds once, and fails if it is repeated.
/// </summary>
internal sealed class CompactionTable : StateTable
{
    private static readonly CompactionView Never = new(isZeroCompacted: false);
    private static readonly CompactionView Done = new(isZeroCompacted: true);

    internal bool IsZeroCompacted { get; set; }

    /// <inheritdoc/>
    internal override long StoredBytes => 0;

    internal override TableView Freeze() => IsZeroCompacted ? Done : Never;

    internal override bool TryRestore(ReadOnlySpan<byte> record) =>
        !IsZeroCompacted && (IsZeroCompacted = record is [1]);
}

/// <summary>Holds one record (the byte 1) if the store was compacted at revision 0, and is empty otherwise.</summary>
internal sealed class CompactionView(bool isZeroCompacted) : TableView
{
    internal override uint Id => 8;

    internal override UInt128 Hash => 1;

    internal override long Count => isZeroCompacted ? 1 : 0;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() => isZeroCompacted ? [new byte[] { 1 }] : [];
}
