namespace RaftStore.Raft;

/// <summary>Entries that a node removed from its log before it knew them to be committed.</summary>
/// <param name="Last">The last of them.</param>
/// <param name="IsForSnapshot">
/// True if a snapshot replaced the log, which may include the entries. False if they conflicted with the leader's.
/// </param>
public sealed record DiscardedEntries(long FirstIndex, EntryId Last, bool IsForSnapshot);
