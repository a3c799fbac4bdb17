namespace RaftStore.Kv.Snapshots;

/// <summary>What a <see cref="KvSnapshotLoader"/> does with the versions of a snapshot.</summary>
public enum SnapshotLoadMode
{
    /// <summary>Builds a store that holds each value exactly as the snapshot does, as a member must.</summary>
    Load,

    /// <summary>Builds a store for a new cluster, and compresses the values that a backup holds uncompressed.</summary>
    Restore,

    /// <summary>Only validates the snapshot, with just the tables and a few megabytes of versions in memory.</summary>
    Check,
}
