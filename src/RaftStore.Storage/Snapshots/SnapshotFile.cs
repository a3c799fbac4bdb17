using RaftStore.Raft.Protocol;

namespace RaftStore.Storage.Snapshots;

/// <summary>A snapshot file that is complete, verified and durable.</summary>
/// <param name="Metadata">What it includes; its length is that of the file.</param>
/// <param name="FileName">Its name in the snapshot directory.</param>
public sealed record SnapshotFile(SnapshotMetadata Metadata, string FileName);
