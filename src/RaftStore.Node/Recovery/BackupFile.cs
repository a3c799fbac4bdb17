using RaftStore.Kv.Snapshots;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>A snapshot file outside of a data directory: a backup.</summary>
/// <param name="Cluster">The cluster that the backup comes from.</param>
/// <param name="Metadata">The snapshot's last entry, members and length.</param>
/// <param name="Facts">The revision, key count and state hash of the store in the backup.</param>
public sealed record BackupFile(ClusterId Cluster, SnapshotMetadata Metadata, KvSnapshotInfo Facts)
{
    /// <summary>
    /// Reads the whole file and verifies every checksum and the state hash, without holding the store in
    /// memory.
    /// </summary>
    /// <exception cref="DataDirectoryException">The file is damaged; the message has the offset.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static BackupFile Check(IFileSystem files, string path)
    {
        using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(files.Open(path, FileOpenMode.Read), path);
        return Check(reader, path, progress: null);
    }

    /// <inheritdoc cref="Check(IFileSystem, string)"/>
    /// <param name="progress">Receives the length of each block that was read.</param>
    public static BackupFile Check(SnapshotFileReader reader, string path, Action<int>? progress)
    {
        KvSnapshotInfo facts = Read(reader, path, progress, SnapshotLoadMode.Check, loader => loader.Check());
        if (
            facts.AppliedIndex != reader.Metadata.LastIncluded.Index
            || facts.ClusterTimeMs != reader.Metadata.ClusterTimeMs
        )
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"the snapshot says that it ends at entry {reader.Metadata.LastIncluded}, but holds the state at entry {facts.AppliedIndex}"
            );
        }

        return new BackupFile(reader.Cluster, reader.Metadata, facts);
    }

    /// <summary>Loads the store from the file, and compresses its values.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged; the message has the offset.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static KvStore Load(IFileSystem files, string path)
    {
        using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(files.Open(path, FileOpenMode.Read), path);
        return Load(reader, path, progress: null);
    }

    /// <inheritdoc cref="Load(IFileSystem, string)"/>
    /// <param name="progress">Receives the length of each block that was read.</param>
    public static KvStore Load(SnapshotFileReader reader, string path, Action<int>? progress) =>
        Read(reader, path, progress, SnapshotLoadMode.Restore, KvStore.FromSnapshot);

    private static T Read<T>(
        SnapshotFileReader reader,
        string path,
        Action<int>? progress,
        SnapshotLoadMode mode,
        Func<KvSnapshotLoader, T> complete
    )
    {
        KvSnapshotLoader loader = new(mode) { OldestRules = RulesVersion.OldestRestorable, Offload = Offload.RunAsync };
        try
        {
            for (ReadOnlyMemory<byte> block = reader.ReadBlock(); !block.IsEmpty; block = reader.ReadBlock())
            {
                loader.Add(block.Span);
                progress?.Invoke(block.Length);
            }

            return complete(loader);
        }
        catch (FormatException exception)
        {
            throw new DataDirectoryException(path, offsetBytes: -1, exception.Message);
        }
    }
}
