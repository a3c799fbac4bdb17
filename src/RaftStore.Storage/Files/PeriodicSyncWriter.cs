namespace RaftStore.Storage.Files;

/// <summary>
/// Writes a file of any size sequentially, and syncs it periodically. A single sync at the end could keep a slow disk
/// busy for minutes, and the log's own syncs would wait behind it.
/// </summary>
/// <param name="file">The file to write. The writer takes ownership of the file.</param>
internal sealed class PeriodicSyncWriter(IFile file) : IDisposable
{
    /// <summary>
    /// Maximum unsynced bytes. A disk that writes 100 MiB/s syncs this many bytes in 20 ms. Syncing more often would
    /// halve the throughput of a spinning disk.
    /// </summary>
    internal const int MaxUnsyncedBytes = 2 << 20;

    private long _syncedBytes;

    /// <summary>Bytes written so far.</summary>
    internal long WrittenBytes { get; private set; }

    /// <summary>Writes the next bytes.</summary>
    /// <exception cref="StorageIoException">
    /// It is unknown how much of the file is on disk. The caller must discard the file.
    /// </exception>
    internal void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int count = (int)Math.Min(bytes.Length, MaxUnsyncedBytes - (WrittenBytes - _syncedBytes));
            file.Write(WrittenBytes, bytes[..count]);
            WrittenBytes += count;
            bytes = bytes[count..];
            if (WrittenBytes - _syncedBytes == MaxUnsyncedBytes)
            {
                DataSync();
            }
        }
    }

    /// <summary>
    /// Rewrites the next part of the file's existing data, so that a sync makes it durable. Pages written by an earlier
    /// process may be marked clean even though they never reached the disk.
    /// </summary>
    /// <param name="leftBytes">The offset at which the file's existing data ends.</param>
    internal void RewriteExisting(long leftBytes)
    {
        byte[] piece = new byte[Math.Clamp(leftBytes - WrittenBytes, 0, MaxUnsyncedBytes)];
        int count = file.Read(WrittenBytes, piece);
        Append(piece.AsSpan(0, count));
    }

    /// <summary>Makes the whole file durable.</summary>
    internal void DataSync()
    {
        file.DataSync();
        _syncedBytes = WrittenBytes;
    }

    /// <inheritdoc/>
    public void Dispose() => file.Dispose();
}
