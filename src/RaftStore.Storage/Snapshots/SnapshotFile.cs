using RaftStore.Raft.Protocol;
using RaftStore.Storage.Encryption;

namespace RaftStore.Storage.Snapshots;

/// <summary>A snapshot file that is complete, verified and durable.</summary>
/// <param name="Metadata">The snapshot's last entry and configuration, and the file's length.</param>
/// <param name="FileName">The file's name in the snapshot directory.</param>
/// <param name="Key">The key that encrypts the file.</param>
public sealed record SnapshotFile(SnapshotMetadata Metadata, string FileName, DataKeyId Key = default);
