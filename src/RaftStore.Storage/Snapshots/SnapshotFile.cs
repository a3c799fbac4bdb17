using RaftStore.Raft.Protocol;

namespace RaftStore.Storage.Snapshots;

/// <summary>A snapshot file that is complete, verified and durable.</summary>
/// <param name="Metadata">The snapshot's last entry and configuration, and the file's length.</param>
/// <param name="FileName">The file's name in the snapshot directory.</param>
public sealed record SnapshotFile(SnapshotMetadata Metadata, string FileName);
