using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Storage.Files;

namespace RaftStore.Testing;

/// <summary>
/// A backup of a test cluster, from <see cref="RaftStoreTestCluster.SaveSnapshotAsync"/>. It can be restored any number
/// of times.
/// </summary>
public sealed class RaftStoreTestSnapshot
{
    private const string Path = "/backup.snap";

    private readonly MemoryFileSystem _files = new();
    private readonly BackupFile _backup;

    internal RaftStoreTestSnapshot(ReadOnlySpan<byte> bytes)
    {
        using (IFile file = _files.Open(Path, FileOpenMode.CreateNew))
        {
            file.Write(0, bytes);
        }

        _backup = BackupFile.Check(_files, Path);
    }

    /// <summary>
    /// Replaces the data of these stopped nodes with the backup. Unlike with kvctl, all of them are members from the
    /// start.
    /// </summary>
    internal void RestoreTo(IReadOnlyList<RaftStoreTestNode> nodes)
    {
        (string Name, string PeerAddress)[] members = [.. nodes.Select(node => (node.Name, node.PeerAddress))];
        RestoredCluster plan = RestoredCluster.Create(
            _backup.Cluster,
            members[0].Name,
            members[0].PeerAddress,
            (_backup.Metadata.LastIncluded.Index, _backup.Facts.Revision),
            TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds()
        )!;
        foreach (RaftStoreTestNode node in nodes)
        {
            using KvStore store = BackupFile.Load(_files, Path);
            (IFileSystem files, string directory) = node.EraseData();
            (plan with { Name = node.Name }).Write(
                files,
                directory,
                store,
                _backup.Metadata.LastIncluded.Term,
                members
            );
        }
    }
}
