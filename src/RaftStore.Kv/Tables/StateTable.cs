namespace RaftStore.Kv.Tables;

/// <summary>
/// One kind of replicated data other than keys, with its own hash and its own section in snapshots.
/// <see cref="StateTableSet"/> lists all tables. Apply thread only.
/// </summary>
internal abstract class StateTable
{
    /// <summary>
    /// The size of the table's records in a snapshot, including <see cref="TableView.RecordHeaderBytes"/> per record.
    /// This size counts towards the quota. Keep a running total instead of computing the size on demand, because every
    /// put reads this property.
    /// </summary>
    internal abstract long StoredBytes { get; }

    /// <summary>An immutable view of the table. The same object is returned until the table changes.</summary>
    internal abstract TableView Freeze();

    /// <summary>Restores one record from a snapshot, in the order of <see cref="TableView.Records"/>.</summary>
    /// <returns>False if the record is invalid for this table.</returns>
    internal abstract bool TryRestore(ReadOnlySpan<byte> record);
}
