namespace RaftStore.Kv.Tables;

/// <summary>One kind of replicated data other than keys, with its own hash and its own section in snapshots. <see cref="TableSet"/> lists all tables. Apply
/// thread only.</summary>
internal abstract class Table
{
    /// <summary>Bytes that its records take in a snapshot, each with <see cref="TableView.RecordHeaderBytes"/>. They count towards the quota
    /// like keys and values. Each put asks for the sum, so a table keeps it up to date.</summary>
    internal abstract long StoredBytes { get; }

    /// <summary>The current table; the same object until something changes.</summary>
    internal abstract TableView Freeze();

    /// <summary>Restores one record from a snapshot, in the order of <see cref="TableView.Records"/>.</summary>
    /// <returns>False if the record does not fit the table.</returns>
    internal abstract bool TryRestore(ReadOnlySpan<byte> record);
}
