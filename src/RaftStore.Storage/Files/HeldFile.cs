namespace RaftStore.Storage.Files;

/// <summary>
/// A file that <see cref="GuardedFileSystem"/> keeps open, so that its content outlives its name. Its writers share
/// this object, so they continue in the copy after a <see cref="Rewrite"/>. Reads, writes and syncs are thread-safe;
/// the other members need the guard's lock.
/// </summary>
internal sealed class HeldFile(IFileSystem files) : IFile
{
    /// <summary>
    /// How much is copied at a time. <c>SegmentPool</c> explains why larger writes would slow down the log.
    /// </summary>
    private const int PieceBytes = 32 << 10;

    private const string CopyName = "copy" + DurableFiles.TemporarySuffix;

    private readonly Lock _gate = new();
    private IFile? _file;
    private FileId? _id;

    /// <summary>
    /// The length that this node has given the file. A shorter file was truncated by another program.
    /// </summary>
    private long _minLengthBytes;

    /// <summary>Never becomes false again, because a later write may restore the length, but not the content.</summary>
    private bool _wasTruncated;

    /// <inheritdoc/>
    public long LengthBytes
    {
        get
        {
            lock (_gate)
            {
                return File.LengthBytes;
            }
        }
    }

    private IFile File => _file ?? throw new ObjectDisposedException(nameof(HeldFile));

    /// <inheritdoc/>
    public int Read(long offsetBytes, Span<byte> target)
    {
        lock (_gate)
        {
            return File.Read(offsetBytes, target);
        }
    }

    /// <inheritdoc/>
    public void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        lock (_gate)
        {
            File.Write(offsetBytes, source);
            if (!source.IsEmpty && offsetBytes + source.Length > _minLengthBytes)
            {
                Volatile.Write(ref _minLengthBytes, offsetBytes + source.Length);
            }
        }
    }

    /// <inheritdoc/>
    public void DataSync()
    {
        lock (_gate)
        {
            File.DataSync();
        }
    }

    /// <summary>Does nothing: the file stays open until <see cref="Close"/>.</summary>
    public void Dispose() { }

    /// <summary>Holds the file at a path from now on.</summary>
    internal void Open(string path, FileOpenMode mode)
    {
        lock (_gate)
        {
            IFile opened = files.Open(path, mode);
            _file?.Dispose();
            _file = opened;
            _id = files.Stat(path)?.Id;
            Volatile.Write(ref _minLengthBytes, opened.LengthBytes);
        }
    }

    /// <summary>True if a path leads to this file, and no other program has truncated the file.</summary>
    internal bool IsAt(string path)
    {
        // Read this first, because another thread may be extending the file.
        long minLengthBytes = Volatile.Read(ref _minLengthBytes);
        if (files.Stat(path) is not { } found || found.Id != _id)
        {
            return false;
        }

        _wasTruncated |= found.LengthBytes < minLengthBytes;
        return !_wasTruncated;
    }

    /// <summary>
    /// Puts a synced copy of the file at a path, and holds the copy from now on. The caller syncs the directory.
    /// </summary>
    /// <param name="copied">Called after each piece.</param>
    /// <returns>Why that is impossible, as a clause; null on success.</returns>
    /// <exception cref="StorageIoException">The disk failed. The original is still held.</exception>
    internal string? Rewrite(string path, Action copied)
    {
        string directory = path[..path.LastIndexOf('/')];
        lock (_gate)
        {
            if (CheckLength(path) is { } truncated)
            {
                return truncated;
            }

            string temporary = DurableFiles.Combine(directory, CopyName);
            if (files.FileExists(temporary))
            {
                files.Delete(temporary);
            }

            if (files.FreeBytes(directory) < File.LengthBytes)
            {
                return $"the disk has less than the {File.LengthBytes} free bytes that {path} needs";
            }

            CopyTo(temporary, copied);
            if (CheckLength(path) is { } truncatedMeanwhile)
            {
                return truncatedMeanwhile;
            }

            files.Rename(temporary, path);
            Open(path, FileOpenMode.ReadWrite);
            return null;
        }
    }

    /// <summary>Closes the file. If it has no name, the system now frees its space.</summary>
    internal void Close()
    {
        lock (_gate)
        {
            _file?.Dispose();
            _file = null;
        }
    }

    /// <returns>Null unless another program has ever truncated the file.</returns>
    private string? CheckLength(string path)
    {
        _wasTruncated |= File.LengthBytes < _minLengthBytes;
        return _wasTruncated ? $"another program has truncated {path}" : null;
    }

    private void CopyTo(string path, Action copied)
    {
        using PeriodicSyncWriter copy = new(files.Open(path, FileOpenMode.CreateNew));
        byte[] piece = new byte[PieceBytes];
        while (File.Read(copy.WrittenBytes, piece) is > 0 and int count)
        {
            copy.Append(piece.AsSpan(0, count));
            copied();
        }

        copy.DataSync();
    }
}
