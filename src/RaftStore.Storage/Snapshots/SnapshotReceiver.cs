using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>A snapshot that arrives from another node in chunks, in a temporary file. The file grows without gaps. Chunks may arrive twice and from
/// several leaders, since the checksum of the whole file decides in the end.</summary>
internal sealed class SnapshotReceiver : IDisposable
{
    /// <summary>The temporary file's name.</summary>
    internal const string Name = "received" + DurableFiles.TemporarySuffix;

    private readonly GrowingFile _file;
    private readonly long _foundBytes;

    private SnapshotReceiver(IFile file, SnapshotMetadata metadata, long foundBytes)
    {
        _file = new GrowingFile(file);
        Metadata = metadata;
        _foundBytes = foundBytes;
    }

    /// <summary>The snapshot being received.</summary>
    internal SnapshotMetadata Metadata { get; }

    /// <summary>How much of the file is here without a gap. What an earlier process left counts piece by piece as chunks arrive, because each piece
    /// must be written again first.</summary>
    internal long HeldBytes => _file.WrittenBytes;

    /// <summary>Continues with the existing file if it begins with <paramref name="header"/>; otherwise starts a new one.</summary>
    internal static SnapshotReceiver Open(IFileSystem files, string path, ReadOnlySpan<byte> header, SnapshotMetadata metadata)
    {
        if (files.FileExists(path))
        {
            IFile found = files.Open(path, FileOpenMode.ReadWrite);
            byte[] start = new byte[header.Length];
            if (found.LengthBytes <= metadata.LengthBytes && found.Read(0, start) == start.Length && header.SequenceEqual(start))
            {
                return new SnapshotReceiver(found, metadata, found.LengthBytes);
            }

            found.Dispose();
        }

        return new SnapshotReceiver(DurableFiles.CreateOrReplace(files, path), metadata, foundBytes: 0);
    }

    /// <summary>True once every byte has been read back and matches its checksums.</summary>
    internal bool IsVerified { get; set; }

    /// <summary>True if both describe the same file.</summary>
    internal bool IsFor(SnapshotMetadata metadata)
        => Metadata.LastIncluded == metadata.LastIncluded && Metadata.ClusterTimeMs == metadata.ClusterTimeMs && Metadata.LengthBytes == metadata.LengthBytes;

    /// <summary>True if this snapshot is complete, and so being checked, or reaches further than one of this node's own.</summary>
    internal bool IsUsefulAfter(SnapshotMetadata own) => HeldBytes == Metadata.LengthBytes || Metadata.LastIncluded.Index > own.LastIncluded.Index;

    /// <summary>Adds the new part of a chunk. A chunk that would leave a gap, or extend past the file's length, changes nothing.</summary>
    internal void Add(long offsetBytes, ReadOnlySpan<byte> chunk)
    {
        if (offsetBytes >= 0 && offsetBytes <= HeldBytes && chunk.Length <= Metadata.LengthBytes - offsetBytes && offsetBytes + chunk.Length > HeldBytes)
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
