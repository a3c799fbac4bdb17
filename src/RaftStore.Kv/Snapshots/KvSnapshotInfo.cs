namespace RaftStore.Kv.Snapshots;

/// <summary>The contents of a state machine snapshot.</summary>
/// <param name="Revision">The store's revision.</param>
/// <param name="CompactedRevision">The oldest readable revision.</param>
/// <param name="AppliedIndex">The last entry whose effect the snapshot includes.</param>
/// <param name="ClusterTimeMs">Cluster time of the last applied entry, in milliseconds.</param>
/// <param name="Keys">Live keys.</param>
/// <param name="Versions">The number of versions of all keys, including retained ones and tombstones.</param>
/// <param name="StoredBytes">Bytes of keys and values of all versions.</param>
/// <param name="StateHash">The state hash, 32 hexadecimal digits.</param>
public sealed record KvSnapshotInfo(
    long Revision,
    long CompactedRevision,
    long AppliedIndex,
    long ClusterTimeMs,
    long Keys,
    long Versions,
    long StoredBytes,
    string StateHash
);
