using System.Buffers;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>Writes a snapshot's content to a file. Not thread-safe.</summary>
public sealed class SnapshotFileWriter : IBufferWriter<byte>, IDisposable
{
    private readonly SnapshotStore _store;
    private readonly SnapshotMetadata _metadata;
    private readonly string _temporaryName;
    private readonly SnapshotEncoder _encoder;
    private PeriodicSyncWriter? _file;

    internal SnapshotFileWriter(
        SnapshotStore store,
        IFile file,
        string temporaryName,
        ClusterId cluster,
        SnapshotMetadata metadata,
        bool hasSha256
    )
    {
        _store = store;
        _file = new PeriodicSyncWriter(file);
        _temporaryName = temporaryName;
        _metadata = metadata;
        _encoder = new SnapshotEncoder(cluster, metadata, bytes => File.Append(bytes), hasSha256);
    }

    /// <summary>Bytes written to the file so far, for callers that throttle their writes.</summary>
    public long LengthBytes => _encoder.LengthBytes;

    private PeriodicSyncWriter File => _file ?? throw new ObjectDisposedException(nameof(SnapshotFileWriter));

    /// <inheritdoc/>
    public void Advance(int count) => _encoder.Advance(count);

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0) => _encoder.GetMemory(sizeHint);

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => _encoder.GetSpan(sizeHint);

    /// <summary>Completes the file with its checksum, and makes it durable under its final name.</summary>
    /// <returns>The new snapshot, or an existing snapshot with the same last entry.</returns>
    /// <exception cref="StorageIoException">
    /// The snapshot file could not be made durable, and was discarded. The caller may write a new snapshot.
    /// </exception>
    public SnapshotFile Commit()
    {
        _encoder.Complete();
        File.DataSync();
        CloseFile();
        return _store.Publish(_temporaryName, _metadata with { LengthBytes = LengthBytes });
    }

    /// <summary>Deletes the file if <see cref="Commit"/> was not called.</summary>
    public void Dispose()
    {
        if (_file is not null)
        {
            CloseFile();
            _store.Drop(_temporaryName);
        }
    }

    private void CloseFile()
    {
        _file?.Dispose();
        _file = null;
        _encoder.Dispose();
    }
}
