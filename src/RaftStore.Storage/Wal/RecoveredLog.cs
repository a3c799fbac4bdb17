namespace RaftStore.Storage.Wal;

/// <summary>The result of recovering the log at startup.</summary>
/// <param name="HardState">Term and vote.</param>
/// <param name="Base">The entry before <paramref name="Batches"/>: the last entry given to a <see cref="ReplaySink"/>,
/// the snapshot's last entry, or (0, 0).</param>
/// <param name="Batches">Every durable batch after <paramref name="Base"/>, contiguous.</param>
/// <param name="CommitIndex">The highest commit index recorded in the log, limited to the last entry.</param>
/// <param name="TornBytes">
/// The size of the torn write that was dropped from the end of the log. A torn write was never acknowledged.
/// </param>
public sealed record RecoveredLog(
    HardState HardState,
    EntryId Base,
    IReadOnlyList<EntryBatch> Batches,
    long CommitIndex,
    long TornBytes
)
{
    /// <summary>
    /// Builds the recovered log from a scan and from the batches that follow the snapshot and were not passed to the
    /// replay sink.
    /// </summary>
    internal static RecoveredLog Of(ScannedLog scanned, HardState hardState, EntryId snapshot, List<EntryBatch> batches)
    {
        EntryId before =
            scanned.Replay.Delivered is var delivered && delivered.Index > snapshot.Index ? delivered : snapshot;
        long lastIndex = batches.Count > 0 ? batches[^1].LastIndex : before.Index;
        return new RecoveredLog(
            hardState,
            before,
            batches,
            Math.Clamp(scanned.CommitIndex, before.Index, lastIndex),
            scanned.TornBytes
        );
    }
}
