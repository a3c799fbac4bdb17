namespace RaftStore.Storage.Wal;

/// <summary>Receives the log while it is read at startup, so that the whole log never has to be in memory.</summary>
/// <param name="Committed">Called once, in order, with each batch after the snapshot that is known to be committed. The batch's effects must stay invisible
/// until the log is open: until then the batch may not be durable here, and a damaged record after it may still prevent the start.</param>
/// <param name="SegmentStarted">Called before each segment is read, with its number, counted from 1, and the number of segments.</param>
public sealed record ReplaySink(Action<EntryBatch> Committed, Action<int, int> SegmentStarted);
