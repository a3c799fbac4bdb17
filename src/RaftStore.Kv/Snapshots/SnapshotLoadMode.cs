namespace RaftStore.Kv.Snapshots;

/// <summary>What a <see cref="KvSnapshotLoader"/> does with the versions of a snapshot.</summary>
public enum SnapshotLoadMode
{
    /// <summary>Builds a store that holds each value exactly as the snapshot does. This is what a member needs.</summary>
    Load,

    /// <summary>Builds a store for a new cluster, and compresses the values that a backup holds uncompressed.</summary>
    Restore,

    /// <summary>Only validates the snapshot. Just the tables and a few megabytes of versions are kept in memory.</summary>
    Check,
}
