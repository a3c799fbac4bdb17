using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// The spares: files that are ready to become segments. Each file is zero-filled or recycled, so writes allocate no
/// space and change no metadata. Each file already has its final name, so switching to it needs no directory sync.
/// </summary>
/// <param name="nextSequence">The sequence of the next segment.</param>
internal sealed class SegmentPool(IFileSystem files, string directory, WalOptions options, long nextSequence)
{
    /// <summary>
    /// How much of a spare segment is written and synced at a time. Even on a slow disk (100 MiB/s), writing this many
    /// bytes delays a commit by only 10 ms.
    /// </summary>
    private const int SliceBytes = 1 << 20;

    /// <summary>
    /// Zeros are written in small pieces. Large writes make Linux cache the file in multi-page units (large folios). On
    /// ext4, multi-page cache units slow down every later write and sync.
    /// </summary>
    private const int ZeroWriteBytes = 32 << 10;

    private const string BuildName = "spare" + DurableFiles.TemporarySuffix;

    private static readonly byte[] Zeros = new byte[ZeroWriteBytes];

    private IFile? _building;

    /// <summary>The sequence of the first spare. The other spares follow it without a gap.</summary>
    private long _firstSpare = nextSequence;

    private int _spareCount;

    /// <summary>True if no spare is ready.</summary>
    internal bool NeedsSpare => _spareCount == 0;

    /// <summary>Bytes available for records in the spares.</summary>
    internal long SpareBytes => (long)_spareCount * (options.SegmentBytes - SegmentHeader.Bytes);

    /// <summary>How many bytes of the unfinished spare have been written.</summary>
    internal long BuiltBytes { get; private set; }

    private string BuildPath => DurableFiles.Combine(directory, BuildName);

    /// <summary>
    /// Adds the spare segment files found at startup to the pool. The files are renumbered consecutively. A spare file
    /// is deleted if it has the wrong length, or if the pool is full.
    /// </summary>
    internal void Adopt(IReadOnlyList<long> spares)
    {
        foreach (long sequence in spares)
        {
            Keep(sequence, LengthOf(sequence));
        }

        if (spares.Count > 0)
        {
            files.SyncDirectory(directory);
        }
    }

    /// <summary>Opens the next segment, creating it now if no spare is ready.</summary>
    /// <exception cref="StorageIoException">No spare segment was ready, and none could be created.</exception>
    internal IFile TakeNext(out long sequence)
    {
        BuildNow();
        sequence = _firstSpare;
        _firstSpare++;
        _spareCount--;
        return files.Open(WalDirectory.SegmentPath(directory, sequence), FileOpenMode.ReadWrite);
    }

    /// <summary>If no spare segment is ready, writes a complete one before returning.</summary>
    internal void BuildNow()
    {
        while (NeedsSpare)
        {
            BuildSlice(syncsEachSlice: false);
        }
    }

    /// <summary>Preallocates the next part of a spare segment.</summary>
    /// <returns>
    /// False if the finished segment would leave less than <paramref name="minFreeBytes"/> free on the disk.
    /// </returns>
    internal bool TryBuildSlice(long minFreeBytes)
    {
        if (minFreeBytes > 0 && files.FreeBytes(directory) - (options.SegmentBytes - BuiltBytes) < minFreeBytes)
        {
            return false;
        }

        BuildSlice(syncsEachSlice: true);
        return true;
    }

    /// <summary>Writes the next part (slice) of a spare segment.</summary>
    /// <param name="syncsEachSlice">
    /// True to sync after each slice, so that log writes never wait for a whole spare segment to be synced.
    /// </param>
    /// <exception cref="StorageIoException">
    /// The write failed. If the disk is full, the unfinished spare is removed, and a later attempt may succeed.
    /// </exception>
    internal void BuildSlice(bool syncsEachSlice)
    {
        try
        {
            _building ??= DurableFiles.CreateOrReplace(files, BuildPath);
            long end = Math.Min(BuiltBytes + SliceBytes, options.SegmentBytes);
            while (BuiltBytes < end)
            {
                _building.Write(BuiltBytes, Zeros);
                BuiltBytes += Zeros.Length;
            }

            if (syncsEachSlice || BuiltBytes == options.SegmentBytes)
            {
                _building.DataSync();
            }

            if (BuiltBytes == options.SegmentBytes)
            {
                EndBuilding();
                files.Rename(BuildPath, WalDirectory.SegmentPath(directory, _firstSpare + _spareCount));
                files.SyncDirectory(directory);
                _spareCount++;
            }
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            Abandon();
            throw;
        }
    }

    /// <summary>Frees the disk space of the unfinished spare.</summary>
    internal void Abandon()
    {
        EndBuilding();
        if (files.FileExists(BuildPath))
        {
            files.Delete(BuildPath);
        }
    }

    /// <summary>Deletes the partly written spare segment, and all complete spare segments except one.</summary>
    internal void Release()
    {
        Abandon();
        while (_spareCount > 1)
        {
            _spareCount--;
            files.Delete(WalDirectory.SegmentPath(directory, _firstSpare + _spareCount));
        }
    }

    /// <summary>
    /// Recycles a segment whose entries are no longer needed. The segment becomes a spare, or is removed if there are
    /// enough spares. The caller must sync the directory before it uses a spare.
    /// </summary>
    internal void Recycle(LogSegment segment)
    {
        // A recycled file keeps its old bytes, so it must stay with one key.
        if (segment.Key == options.Keys.Current)
        {
            Keep(segment.Sequence, segment.FileBytes);
        }
        else
        {
            files.Delete(WalDirectory.SegmentPath(directory, segment.Sequence));
        }
    }

    /// <summary>Closes all open files.</summary>
    internal void Close() => EndBuilding();

    /// <summary>Makes a file the next spare, or deletes it if it has the wrong length or the pool is full.</summary>
    private void Keep(long sequence, long fileBytes)
    {
        string path = WalDirectory.SegmentPath(directory, sequence);
        if (fileBytes != options.SegmentBytes || _spareCount > options.MaxRecycledSegments)
        {
            files.Delete(path);
            return;
        }

        long target = _firstSpare + _spareCount;
        if (sequence != target)
        {
            files.Rename(path, WalDirectory.SegmentPath(directory, target));
        }

        _spareCount++;
    }

    private long LengthOf(long sequence)
    {
        using IFile file = files.Open(WalDirectory.SegmentPath(directory, sequence), FileOpenMode.Read);
        return file.LengthBytes;
    }

    private void EndBuilding()
    {
        _building?.Dispose();
        _building = null;
        BuiltBytes = 0;
    }
}
