namespace RaftStore.Kv.Export;

/// <summary>
/// The annex of an export: all of a state that a list of its keys, values, revisions and lease ids leaves out, except
/// for the history.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
/// 8 bytes  "RSKVANX1"
/// the header and the tables, as in a snapshot
/// u128     the sum of the hashes of the versions in history. With the keys, it gives the header's state hash
/// i64      the cluster time of the newest change in history; 0 if there is none
/// for each key, newest first: ordinal, cluster time, time of day, account. Each is a zigzag varint:
///   the difference from the key before
/// </code>
/// </remarks>
public static class StateAnnex
{
    internal const int NumbersPerKey = 4;

    internal const int HistoryBytes = 16 + sizeof(long);

    /// <summary>The first bytes of an annex.</summary>
    public static ReadOnlySpan<byte> Magic => "RSKVANX1"u8;
}
