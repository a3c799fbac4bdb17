using RaftStore.Kv.Snapshots;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>A snapshot file outside of a data directory: a backup.</summary>
/// <param name="Cluster">The cluster that the backup comes from.</param>
/// <param name="Metadata">The snapshot's last entry, members and length.</param>
/// <param name="Facts">The revision, key count and state hash of the store in the backup.</param>
public sealed record BackupFile(ClusterId Cluster, SnapshotMetadata Metadata, KvSnapshotInfo Facts)
{
    /// <summary>Reads the whole file and verifies every checksum and the state hash, with only one version in memory at a time.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged; the message has the offset.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static BackupFile Check(IFileSystem files, string path)
    {
        (SnapshotFileReader reader, KvSnapshotInfo facts) = Read(files, path, new KvSnapshotLoader(checksOnly: true), loader => loader.Check());
        if (facts.AppliedIndex != reader.Metadata.LastIncluded.Index || facts.ClusterTimeMs != reader.Metadata.ClusterTimeMs)
        {
            throw new DataDirectoryException(path, -1,
                $"the snapshot says that it ends at entry {reader.Metadata.LastIncluded}, but holds the state at entry {facts.AppliedIndex}");
        }

        return new BackupFile(reader.Cluster, reader.Metadata, facts);
    }

    /// <summary>Loads the store from the file.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged; the message has the offset.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static KvStore Load(IFileSystem files, string path) => Read(files, path, new KvSnapshotLoader(), KvStore.FromSnapshot).Result;

    private static (SnapshotFileReader Reader, T Result) Read<T>(IFileSystem files, string path, KvSnapshotLoader loader, Func<KvSnapshotLoader, T> complete)
    {
        try
        {
            using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(files, path);
            for (ReadOnlyMemory<byte> block = reader.ReadBlock(); !block.IsEmpty; block = reader.ReadBlock())
            {
                loader.Add(block.Span);
            }

            return (reader, complete(loader));
        }
        catch (FormatException exception)
        {
            throw new DataDirectoryException(path, -1, exception.Message);
        }
    }
}
