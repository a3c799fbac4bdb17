using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage;

/// <summary>
/// Finds out which keys the files of a data directory need. Each file holds the data of only one key, and names it in
/// its header.
/// </summary>
internal static class StoredKeys
{
    /// <summary>
    /// The keys of the segments and snapshots in one directory, with <see cref="DataKeyId.None"/> for plaintext. A node
    /// may be using it.
    /// </summary>
    /// <exception cref="StorageIoException">The directory cannot be read.</exception>
    internal static IEnumerable<DataKeyId> In(IFileSystem files, string directory) =>
        files.ListFiles(directory).Select(name => KeyOf(files, directory, name)).OfType<DataKeyId>();

    /// <returns>Null if the file holds no data.</returns>
    private static DataKeyId? KeyOf(IFileSystem files, string directory, string name)
    {
        string path = DurableFiles.Combine(directory, name);
        try
        {
            if (name.Contains(".wal", StringComparison.Ordinal))
            {
                using IFile segment = files.Open(path, FileOpenMode.Read);
                Span<byte> start = stackalloc byte[SegmentHeader.Bytes];
                int count = segment.Read(0, start);
                return SegmentHeader.TryDecode(start[..count], out SegmentHeader header, out _, out _)
                    ? header.Key
                    : null;
            }

            bool isSnapshot = name.Contains(".snap", StringComparison.Ordinal) || name == SnapshotReceiver.Name;
            return isSnapshot && files.Stat(path)?.LengthBytes > 0 ? KeyOfSnapshot(files, path) : null;
        }
        catch (StorageIoException failure) when (failure.Errno == Errno.NoEntry)
        {
            // The node has deleted the file. It renames only those of its current key.
            return null;
        }
    }

    private static DataKeyId KeyOfSnapshot(IFileSystem files, string path)
    {
        DataKeyId key = EncryptedFile.KeyOf(files, path);
        if (key != DataKeyId.None)
        {
            return key;
        }

        using IFile file = files.Open(path, FileOpenMode.Read);
        Span<byte> magic = stackalloc byte[sizeof(uint)];
        file.Read(0, magic);
        bool isPlaintext = BinaryPrimitives.ReadUInt32LittleEndian(magic) == SnapshotFormat.HeaderMagic;
        return isPlaintext ? DataKeyId.None : DataKeyId.Unknown;
    }
}
