using RaftStore.Raft.Protocol;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>
/// The snapshots of a data directory. A file counts as a snapshot only under its final name. The file is written,
/// verified and synced, then renamed, and then the directory is synced. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A snapshot comes from one of two sources. This node writes its own with <see cref="Create"/>. A leader's snapshot
/// arrives through <see cref="Receive"/>, is verified by reading it from <see cref="OpenReceived"/>, and is kept by
/// <see cref="CompleteReceived"/>. Both ways use a temporary file, and end in <see cref="Publish"/>.
/// </para>
/// <para>
/// A complete snapshot is read with <see cref="OpenContent"/> to load it, or with <see cref="ReadRaw"/> to send it to a
/// follower. It stays until a newer one exists and <see cref="DeleteOlder"/> finds it unused.
/// </para>
/// </remarks>
public sealed class SnapshotStore
{
    /// <summary>How many files stay open for sending: one for each follower in a five-node cluster.</summary>
    private const int MaxSending = 4;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ClusterId _cluster;
    private readonly DataKeys _keys;

    /// <summary>The complete snapshots, oldest first.</summary>
    private readonly List<SnapshotFile> _snapshots = [];

    private readonly HashSet<string> _damaged = [];

    /// <summary>One file name for each open reader. These files must not be deleted.</summary>
    private readonly List<string> _reading = [];

    /// <summary>The files that <see cref="ReadRaw"/> keeps open, in the order they were opened.</summary>
    private readonly List<(SnapshotFile Snapshot, IFile File)> _sending = [];

    private SnapshotReceiver? _receiver;

    private SnapshotStore(IFileSystem files, string directory, ClusterId cluster, DataKeys keys)
    {
        _keys = keys;
        _files = files;
        _directory = directory;
        _cluster = cluster;
    }

    /// <summary>
    /// Opens or creates the directory, and removes unfinished files. A partly received snapshot is kept, so that its
    /// transfer can resume. Each snapshot's header and trailer are checked now; its content is checked when it is read.
    /// </summary>
    /// <exception cref="DataDirectoryException">
    /// A file is named like a snapshot, but is not one of this cluster, or needs a missing key.
    /// </exception>
    public static SnapshotStore Open(IFileSystem files, string directory, ClusterId cluster, DataKeys? keys = null)
    {
        SnapshotStore store = OpenReadOnly(files, directory, cluster, keys);
        store.PrepareForWriting();
        return store;
    }

    /// <summary>Opens an existing directory for reading only: nothing in it is removed or synced.</summary>
    /// <param name="skipsDamaged">True to leave out the files whose header or trailer is damaged.</param>
    /// <exception cref="DataDirectoryException">
    /// A file is named like a snapshot, but is not one of this cluster, or needs a missing key.
    /// </exception>
    public static SnapshotStore OpenReadOnly(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        DataKeys? keys = null,
        bool skipsDamaged = false
    )
    {
        SnapshotStore store = new(files, directory, cluster, keys ?? DataKeys.None);
        if (!files.DirectoryExists(directory))
        {
            return store;
        }

        foreach (string name in files.ListFiles(directory).Where(SnapshotFormat.IsSnapshotName))
        {
            try
            {
                store._snapshots.Add(store.Inspect(name));
            }
            catch (DataDirectoryException refusal) when (skipsDamaged && refusal.IsDamage)
            {
                // An older snapshot may do instead, or the log alone.
            }
        }

        return store;
    }

    /// <summary>
    /// Does what <see cref="OpenReadOnly"/> left out: creates the directory, removes unfinished files, and syncs.
    /// </summary>
    public void PrepareForWriting()
    {
        if (!_files.DirectoryExists(_directory))
        {
            DurableFiles.CreateDirectory(_files, _directory);
        }

        // A resumed file keeps its key, so it can be resumed only if that is still the current one.
        string received = PathOf(SnapshotReceiver.Name);
        bool canResume = _files.FileExists(received) && EncryptedFile.KeyOf(_files, received) == _keys.Current;
        DurableFiles.DeleteTemporaries(_files, _directory, kept: canResume ? SnapshotReceiver.Name : null);

        // If a process was killed right after the rename, the snapshot's name may not be durable. The snapshot's name
        // must be durable before the log is purged.
        _files.SyncDirectory(_directory);
    }

    /// <summary>Free bytes on the disk.</summary>
    /// <exception cref="StorageIoException">The system does not report the free space.</exception>
    public long FreeBytes => _files.FreeBytes(_directory);

    /// <summary>The newest snapshot that is not known to be damaged, or null.</summary>
    public SnapshotFile? Latest => _snapshots.FindLast(snapshot => !_damaged.Contains(snapshot.FileName));

    /// <summary>The path of a snapshot's file, for messages.</summary>
    public string PathOf(SnapshotFile snapshot) => PathOf(snapshot.FileName);

    /// <summary>Starts a snapshot; <see cref="SnapshotMetadata.LengthBytes"/> is ignored.</summary>
    /// <param name="hasSha256">False to write zeros in place of the file's SHA-256.</param>
    /// <exception cref="StorageIoException">The disk is full or failed. No partial file remains.</exception>
    public SnapshotFileWriter Create(SnapshotMetadata metadata, bool hasSha256 = true)
    {
        string temporaryName = SnapshotFormat.NameOf(metadata.LastIncluded) + DurableFiles.TemporarySuffix;
        IFile file = EncryptedFile.Create(DurableFiles.CreateOrReplace(_files, PathOf(temporaryName)), _keys);
        try
        {
            return new SnapshotFileWriter(this, file, temporaryName, _cluster, metadata, hasSha256);
        }
        catch
        {
            file.Dispose();
            Drop(temporaryName);
            throw;
        }
    }

    /// <summary>
    /// Opens a snapshot to read its content from the start. Each block's checksum is verified before the block is
    /// returned.
    /// </summary>
    public SnapshotFileReader OpenContent(SnapshotFile snapshot)
    {
        string path = PathOf(snapshot.FileName);
        IFile file = OpenForReading(path);
        _reading.Add(snapshot.FileName);
        return new SnapshotFileReader(file, path, _cluster, () => _reading.Remove(snapshot.FileName));
    }

    /// <summary>
    /// Marks a snapshot as damaged. A damaged snapshot is no longer sent, and the next snapshot replaces it. The
    /// damaged file is not deleted yet, because the log no longer has the entries that the snapshot covers.
    /// </summary>
    public void MarkDamaged(SnapshotFile snapshot)
    {
        _damaged.Add(snapshot.FileName);
        CloseIfSending(snapshot.FileName);
    }

    /// <summary>
    /// Reads a snapshot file, decrypted, for sending. The file stays open between calls. The file is closed after its
    /// last byte is read, or when too many files are open. <see cref="DeleteOlder"/> also closes files that are no
    /// longer being sent.
    /// </summary>
    /// <returns>The number of bytes read; fewer than requested only at the end of the file.</returns>
    public int ReadRaw(SnapshotFile snapshot, long offsetBytes, Span<byte> target)
    {
        int position = _sending.FindIndex(open => open.Snapshot.FileName == snapshot.FileName);
        if (position < 0)
        {
            if (_sending.Count == MaxSending)
            {
                CloseSending(0);
            }

            _sending.Add((snapshot, OpenForReading(PathOf(snapshot.FileName))));
            position = _sending.Count - 1;
        }

        int count = _sending[position].File.Read(offsetBytes, target);
        if (offsetBytes + count >= snapshot.Metadata.LengthBytes)
        {
            CloseSending(position);
        }

        return count;
    }

    /// <summary>
    /// Stores a chunk of another node's snapshot. Only one snapshot is received at a time: starting another discards
    /// the first. A chunk that is a duplicate, or that would leave a gap, changes nothing. If an earlier process
    /// received a part of the same snapshot, that part is reused. Any corruption in the reused data is detected when
    /// the whole file is verified.
    /// </summary>
    /// <returns>How many bytes of the file have been received without a gap.</returns>
    /// <exception cref="StorageIoException">The disk is full or failed. The received part is dropped.</exception>
    public long Receive(SnapshotMetadata metadata, long offsetBytes, ReadOnlySpan<byte> chunk)
    {
        if (_receiver is not null && !_receiver.IsFor(metadata))
        {
            DropReceived();
        }

        try
        {
            _receiver ??= SnapshotReceiver.Open(
                _files,
                PathOf(SnapshotReceiver.Name),
                SnapshotFormat.EncodeHeader(_cluster, metadata),
                metadata,
                _keys
            );
            _receiver.Add(offsetBytes, chunk);
            return _receiver.HeldBytes;
        }
        catch (StorageIoException)
        {
            DropReceived();
            throw;
        }
    }

    /// <summary>
    /// Opens a fully received file. Reading the file to the end verifies it. The file keeps its temporary name.
    /// </summary>
    /// <param name="metadata">The expected snapshot.</param>
    /// <exception cref="DataDirectoryException">
    /// The file's header or trailer is damaged, or it is not the expected snapshot. The file was discarded and can be
    /// received again.
    /// </exception>
    public SnapshotFileReader OpenReceived(SnapshotMetadata metadata)
    {
        SnapshotReceiver receiver = CompletedReceiver(metadata);
        try
        {
            return OpenExpected(metadata, receiver);
        }
        catch
        {
            DropReceived();
            throw;
        }
    }

    private SnapshotFileReader OpenExpected(SnapshotMetadata metadata, SnapshotReceiver receiver)
    {
        string path = PathOf(SnapshotReceiver.Name);
        SnapshotFileReader reader = new(OpenForReading(path), path, _cluster, onClose: null, onVerified: () =>
            receiver.IsVerified = true
        );

        // Comparing the encoded headers compares the last entry, the cluster time and the whole configuration.
        if (
            SnapshotFormat
                .EncodeHeader(_cluster, reader.Metadata)
                .AsSpan()
                .SequenceEqual(SnapshotFormat.EncodeHeader(_cluster, metadata))
        )
        {
            return reader;
        }

        reader.Dispose();
        throw new DataDirectoryException(
            path,
            0,
            $"the received snapshot is of entry {reader.Metadata.LastIncluded}, not of {metadata.LastIncluded} with the announced configuration"
        );
    }

    /// <summary>
    /// Makes a received file durable under its final name. The caller must first read the file to the end with
    /// <see cref="OpenReceived"/>, and close the reader.
    /// </summary>
    /// <param name="metadata">The expected snapshot.</param>
    /// <exception cref="StorageIoException">The disk is full or failed. The received file is dropped.</exception>
    public SnapshotFile CompleteReceived(SnapshotMetadata metadata)
    {
        SnapshotReceiver receiver = CompletedReceiver(metadata);
        Invariant.Check(receiver.IsVerified, $"snapshot {metadata.LastIncluded} was received but not verified");
        try
        {
            receiver.DataSync();
            receiver.Dispose();
            _receiver = null;
            return Publish(SnapshotReceiver.Name, metadata);
        }
        catch
        {
            DropReceived();
            throw;
        }
    }

    /// <summary>Drops a file that was only partly received.</summary>
    public void DropReceived()
    {
        _receiver?.Dispose();
        _receiver = null;
        Drop(SnapshotReceiver.Name);
    }

    /// <summary>How many more free bytes are needed to receive a snapshot; 0 or less if the snapshot fits.</summary>
    public long MissingBytes(SnapshotMetadata metadata)
    {
        // A partly received file, even from an earlier process, is either continued or deleted. So its space counts as
        // available.
        long heldBytes = _receiver?.HeldBytes ?? 0;
        if (_receiver is null && _files.FileExists(PathOf(SnapshotReceiver.Name)))
        {
            using IFile found = _files.Open(PathOf(SnapshotReceiver.Name), FileOpenMode.Read);
            heldBytes = found.LengthBytes;
        }

        return metadata.LengthBytes - heldBytes - FreeBytes;
    }

    /// <summary>
    /// Removes every snapshot that is older than <see cref="Latest"/>, unless it is being sent or read.
    /// </summary>
    public void DeleteOlder(params IReadOnlyList<SnapshotFile> sending)
    {
        for (int position = _sending.Count - 1; position >= 0; position--)
        {
            if (!sending.Any(one => one.FileName == _sending[position].Snapshot.FileName))
            {
                CloseSending(position);
            }
        }

        int latest = Latest is { } newest ? _snapshots.IndexOf(newest) : 0;
        for (int i = latest - 1; i >= 0; i--)
        {
            string name = _snapshots[i].FileName;
            if (!_reading.Contains(name) && !sending.Any(one => one.FileName == name))
            {
                _files.Delete(PathOf(name));
                _snapshots.RemoveAt(i);
                _damaged.Remove(name);
            }
        }
    }

    /// <summary>Gives a complete, synced file its final name, durably.</summary>
    internal SnapshotFile Publish(string temporaryName, SnapshotMetadata metadata)
    {
        string name = SnapshotFormat.NameOf(metadata.LastIncluded);
        if (_snapshots.Find(existing => existing.FileName == name) is { } same)
        {
            bool wasDamaged = _damaged.Remove(name);
            if (!wasDamaged && same.Key == _keys.Current)
            {
                // Two snapshots with the same last entry have the same content. Keep the existing file, which may be
                // open for sending.
                Drop(temporaryName);
                return same;
            }

            // The existing file is damaged or has an old key, so the rename below replaces it.
            _snapshots.Remove(same);
            CloseIfSending(name);
        }

        bool isOwnSnapshot = temporaryName != SnapshotReceiver.Name;
        if (isOwnSnapshot && (_receiver is null || !_receiver.IsUsefulAfter(metadata)))
        {
            // Discard any partly received snapshot: its sender has given up, or this node no longer needs it.
            DropReceived();
        }

        _files.Rename(PathOf(temporaryName), PathOf(name));
        _files.SyncDirectory(_directory);
        SnapshotFile snapshot = new(metadata, name, _keys.Current);
        _snapshots.Add(snapshot);
        _snapshots.Sort((left, right) => string.CompareOrdinal(left.FileName, right.FileName));
        return snapshot;
    }

    /// <summary>Removes a temporary file if it still exists.</summary>
    internal void Drop(string temporaryName)
    {
        string path = PathOf(temporaryName);
        if (_files.FileExists(path))
        {
            _files.Delete(path);
        }
    }

    private string PathOf(string name) => DurableFiles.Combine(_directory, name);

    private IFile OpenForReading(string path) => EncryptedFile.Open(_files.Open(path, FileOpenMode.Read), path, _keys);

    private SnapshotFile Inspect(string name)
    {
        string path = PathOf(name);
        using SnapshotFileReader reader = new(OpenForReading(path), path, _cluster);
        if (SnapshotFormat.NameOf(reader.Metadata.LastIncluded) != name)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: 24, // The index in the header; see SnapshotFormat.
                $"the file is the snapshot of entry {reader.Metadata.LastIncluded}, but its name says otherwise: it was renamed. Restore its "
                    + $"old name"
            );
        }

        return new SnapshotFile(reader.Metadata, name, EncryptedFile.KeyOf(_files, path));
    }

    private SnapshotReceiver CompletedReceiver(SnapshotMetadata metadata)
    {
        Invariant.Check(
            _receiver is not null && _receiver.IsFor(metadata) && _receiver.HeldBytes == metadata.LengthBytes,
            $"snapshot {metadata.LastIncluded} of {metadata.LengthBytes} bytes is incomplete: this node holds {_receiver?.HeldBytes} bytes of "
                + $"{_receiver?.Metadata.LastIncluded}"
        );
        return _receiver!;
    }

    private void CloseIfSending(string name)
    {
        int position = _sending.FindIndex(open => open.Snapshot.FileName == name);
        if (position >= 0)
        {
            CloseSending(position);
        }
    }

    private void CloseSending(int position)
    {
        _sending[position].File.Dispose();
        _sending.RemoveAt(position);
    }
}
