using RaftStore.Raft.Protocol;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>
/// Appends the chunks of another node's snapshot to a temporary file, in order. Chunks may arrive twice or from several
/// leaders. Mixing chunks from several leaders is safe, because the file's chain of checksums is verified before it is
/// used.
/// </summary>
internal sealed class SnapshotReceiver : IDisposable
{
    internal const string Name = "received" + DurableFiles.TemporarySuffix;

    private readonly PeriodicSyncWriter _file;

    /// <summary>The length of the file that an earlier process left; 0 for a new file.</summary>
    private readonly long _foundBytes;

    private SnapshotReceiver(IFile file, SnapshotMetadata metadata, long foundBytes)
    {
        _file = new PeriodicSyncWriter(file);
        Metadata = metadata;
        _foundBytes = foundBytes;
    }

    /// <summary>The snapshot being received.</summary>
    internal SnapshotMetadata Metadata { get; }

    /// <summary>
    /// How many bytes of the file have been received without a gap. Bytes received before a restart count only once
    /// they have been written again, because they may be in the page cache without ever having reached the disk. Each
    /// arriving chunk makes the receiver rewrite a part of them.
    /// </summary>
    internal long HeldBytes => _file.WrittenBytes;

    /// <summary>
    /// Continues with the existing file if it begins with <paramref name="header"/>; otherwise starts a new one.
    /// </summary>
    internal static SnapshotReceiver Open(
        IFileSystem files,
        string path,
        ReadOnlySpan<byte> header,
        SnapshotMetadata metadata,
        DataKeys keys
    )
    {
        if (files.FileExists(path))
        {
            IFile found = EncryptedFile.Open(files.Open(path, FileOpenMode.ReadWrite), path, keys);
            byte[] start = new byte[header.Length];
            if (
                found.LengthBytes <= metadata.LengthBytes
                && found.Read(0, start) == start.Length
                && header.SequenceEqual(start)
            )
            {
                return new SnapshotReceiver(found, metadata, found.LengthBytes);
            }

            found.Dispose();
        }

        return new SnapshotReceiver(
            EncryptedFile.Create(DurableFiles.CreateOrReplace(files, path), keys),
            metadata,
            foundBytes: 0
        );
    }

    /// <summary>True once every byte has been read back and matches its checksums.</summary>
    internal bool IsVerified { get; set; }

    /// <summary>True if the metadata describes the snapshot being received.</summary>
    internal bool IsFor(SnapshotMetadata metadata) =>
        Metadata.LastIncluded == metadata.LastIncluded
        && Metadata.ClusterTimeMs == metadata.ClusterTimeMs
        && Metadata.LengthBytes == metadata.LengthBytes;

    /// <summary>
    /// True if the incoming snapshot is still needed: it is fully received, or is newer than this node's own snapshot.
    /// </summary>
    internal bool IsUsefulAfter(SnapshotMetadata own) =>
        HeldBytes == Metadata.LengthBytes || Metadata.LastIncluded.Index > own.LastIncluded.Index;

    /// <summary>
    /// Appends the bytes of a chunk that the file does not have yet. A chunk that would leave a gap, or extend past the
    /// file's length, changes nothing.
    /// </summary>
    internal void Add(long offsetBytes, ReadOnlySpan<byte> chunk)
    {
        if (
            offsetBytes >= 0
            && offsetBytes <= HeldBytes
            && chunk.Length <= Metadata.LengthBytes - offsetBytes
            && offsetBytes + chunk.Length > HeldBytes
        )
        {
            _file.Append(chunk[(int)(HeldBytes - offsetBytes)..]);
        }

        if (HeldBytes < _foundBytes)
        {
            _file.RewriteExisting(_foundBytes);
        }
    }

    /// <summary>Makes the received part durable.</summary>
    internal void DataSync() => _file.DataSync();

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();
}
