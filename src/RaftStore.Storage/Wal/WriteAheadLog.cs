using System.Runtime.ExceptionServices;
using RaftStore.Raft.State;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// The log on disk. Not thread-safe: in production, only the thread that currently writes the log uses this object.
/// </summary>
/// <remarks>
/// <para>
/// The log is strictly append-only. Even a truncation is written as a new record, so durable data is never overwritten.
/// Records go into preallocated files called segments. A <i>spare</i> is a file that is ready to be the next segment.
/// <c>FORMAT.md</c> describes the files, and the recovery from every possible crash.
/// </para>
/// <para>
/// <see cref="Open"/> scans the segments, and makes what it finds durable. After that, <see cref="Append"/> buffers
/// records, and <see cref="Sync"/> makes them durable and records how far the log is durable. Between syncs,
/// <see cref="Purge"/> turns the segments that a snapshot covers into spares, and <see cref="PrepareSpare"/> builds a
/// new one. A failed write or sync of the records is final: the log refuses all further work.
/// </para>
/// </remarks>
public sealed class WriteAheadLog : IDisposable
{
    private const int MinSegmentBytes = 64 << 10;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ClusterId _cluster;
    private readonly WalOptions _options;
    private readonly HardStateFile _hardState;
    private readonly DurableLogEndFile _durable;
    private readonly SegmentWriter _writer;
    private readonly SegmentPool _pool;
    private readonly RecordCipher _cipher;
    private readonly List<LogSegment> _segments;

    /// <summary>Where the log begins and ends, and the terms and sizes of its entries.</summary>
    private readonly LogMetadata _extent;

    /// <summary>How many times the log has been opened, including this time. Every record carries it.</summary>
    private readonly uint _epoch;

    /// <summary>The checksum of the last record or segment header. The next record includes it.</summary>
    private uint _chain;

    /// <summary>
    /// How far the log is synced. Each record carries this position, and <see cref="_durable"/> stores it.
    /// </summary>
    private LogPosition _durableEnd;

    private CheckpointFile? _checkpoint;
    private Exception? _failure;

    private WriteAheadLog(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        WalOptions options,
        HardStateFile hardState,
        DurableLogEndFile durable,
        ScannedLog scanned
    )
    {
        _files = files;
        _directory = directory;
        _cluster = cluster;
        _options = options;
        _hardState = hardState;
        _durable = durable;
        _segments = scanned.Segments;
        _extent = scanned.Replay.Extent;
        _chain = scanned.Chain;
        _epoch = durable.Value.Epoch + 1;
        _durableEnd = scanned.End;
        _writer = new SegmentWriter(options.SegmentBytes);
        _pool = new SegmentPool(files, directory, options, _segments.Count > 0 ? _segments[^1].Sequence + 1 : 1);
        _cipher = new RecordCipher(options.Keys);
        Reader = new LogReader(files, directory, options.Keys);
    }

    /// <summary>
    /// Opens the log of a data directory, or creates an empty one, and recovers the entries after
    /// <paramref name="snapshot"/>. The <paramref name="snapshot"/> argument is the last entry in the newest valid
    /// snapshot, or (0, 0) if there is none.
    /// </summary>
    /// <param name="sink">Receives committed entries while they are read; if null, all entries are returned in
    /// <paramref name="recovered"/>.</param>
    /// <exception cref="DataDirectoryException">
    /// The log is damaged, is from another cluster, has a newer format, needs a missing key, or starts after the
    /// snapshot ends.
    /// </exception>
    public static WriteAheadLog Open(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        WalOptions options,
        EntryId snapshot,
        out RecoveredLog recovered,
        ReplaySink? sink = null
    )
    {
        Invariant.Check(
            options.SegmentBytes >= MinSegmentBytes && System.Numerics.BitOperations.IsPow2(options.SegmentBytes),
            $"a segment cannot have {options.SegmentBytes} bytes"
        );
        WalDirectory.InitializeIfEmpty(files, directory, cluster);
        HardStateFile? hardState = null;
        DurableLogEndFile? durable = null;
        WriteAheadLog? log = null;
        try
        {
            hardState = HardStateFile.Open(files, directory, cluster);
            durable = DurableLogEndFile.Open(files, directory, cluster);
            ScannedLog scanned = LogScanner.Scan(
                files,
                directory,
                cluster,
                durable.Value,
                snapshot.Index,
                hardState.Value.Term,
                LengthStepBytes(options),
                replayBuffer: BufferFor(snapshot, sink, options),
                keys: options.Keys
            );
            bool continuesFromSnapshot = ContinuesFrom(snapshot, scanned, directory);
            List<EntryBatch> batches = continuesFromSnapshot ? scanned.Replay.After(snapshot.Index) : [];
            sink?.BeforeOpening?.Invoke(batches);
            log = new WriteAheadLog(files, directory, cluster, options, hardState, durable, scanned);
            log.Begin(scanned, snapshot, mustReset: !continuesFromSnapshot);
            recovered = RecoveredLog.Of(scanned, hardState.Value, snapshot, batches);
            return log;
        }
        catch
        {
            log?.Dispose();
            hardState?.Dispose();
            durable?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Reads what <see cref="Open"/> would recover, and changes nothing on the disk. The data that is read may not be
    /// durable, so a node must not rely on it to vote or to acknowledge entries.
    /// </summary>
    /// <exception cref="DataDirectoryException">No log exists, or <see cref="Open"/> would reject it.</exception>
    public static RecoveredLog Read(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        WalOptions options,
        EntryId snapshot,
        ReplaySink? sink = null
    )
    {
        WalDirectory.CheckInitialized(files, directory);
        using HardStateFile hardState = HardStateFile.Open(files, directory, cluster);
        using DurableLogEndFile durable = DurableLogEndFile.Open(files, directory, cluster);
        ScannedLog scanned = LogScanner.Scan(
            files,
            directory,
            cluster,
            durable.Value,
            snapshot.Index,
            hardState.Value.Term,
            LengthStepBytes(options),
            replayBuffer: BufferFor(snapshot, sink, options),
            keys: options.Keys
        );
        List<EntryBatch> batches = ContinuesFrom(snapshot, scanned, directory)
            ? scanned.Replay.After(snapshot.Index)
            : [];
        return RecoveredLog.Of(scanned, hardState.Value, snapshot, batches);
    }

    /// <summary>
    /// Reads the log for followers that are behind. The reader may run on a different thread than the log's writer.
    /// </summary>
    public LogReader Reader { get; }

    /// <summary>Free bytes on the disk. Any thread may read this property.</summary>
    public long FreeBytes => _files.FreeBytes(_directory);

    /// <summary>The size of a segment. The log grows by this many bytes at a time.</summary>
    public int SegmentBytes => _options.SegmentBytes;

    /// <summary>
    /// Bytes that can still be written without asking the file system for more space. Each record adds a 64-byte header
    /// and up to 7 bytes of padding to its batch. The rest of a segment is wasted if the next record does not fit.
    /// </summary>
    public long ReservedBytes =>
        _pool.SpareBytes + Math.Max(0, _segments.Count > 0 ? _segments[^1].FileBytes - _writer.EndBytes : 0);

    /// <summary>
    /// Bytes of records that no snapshot covers. The log's growth since the last snapshot determines when the next
    /// snapshot is taken.
    /// </summary>
    public long LengthBytes => _extent.LengthBytes;

    /// <summary>
    /// The last entry in a segment that does not have the current key; null if there is no such segment. Once a
    /// snapshot covers that entry, those segments are deleted.
    /// </summary>
    public long? LastIndexOfOldKeys => _segments.FindLast(segment => segment.Key != _options.Keys.Current)?.LastIndex;

    /// <summary>The index of the last entry that is known to be in a snapshot.</summary>
    internal long CoveredIndex => _extent.CoveredIndex;

    /// <summary>
    /// True if no spare segment is ready: call <see cref="PrepareSpare"/> when there is nothing else to do.
    /// </summary>
    public bool WantsSpare => _pool.NeedsSpare && _failure is null;

    /// <summary>
    /// True if the spare segment is behind schedule and must be written even though the log is busy. Writing the spare
    /// segment should start when the current segment is a quarter full, and finish when it is three quarters full.
    /// So the spare must grow twice as fast as the log.
    /// </summary>
    internal bool IsSpareLate => WantsSpare && _pool.BuiltBytes < 2 * (_writer.EndBytes - (_options.SegmentBytes / 4));

    /// <summary>
    /// Adds a request to the next <see cref="Sync"/>. The request's term and vote are synced before this method
    /// returns, so an entry never reaches the disk before its term.
    /// </summary>
    /// <exception cref="StorageIoException">As for <see cref="Sync"/>.</exception>
    public void Append(PersistRequest request)
    {
        CheckUsable();
        try
        {
            if (request.HardState is { } hardState && hardState != _hardState.Value)
            {
                Invariant.Check(
                    hardState.Term >= _hardState.Value.Term,
                    $"the term would go back from {_hardState.Value.Term} to {hardState.Term}"
                );
                _hardState.Write(hardState);
            }

            if (request.ResetTo is { } reset)
            {
                AppendEntryId(RecordKind.Reset, reset, request.CommitIndex);
            }

            if (request.TruncateFrom is { } from)
            {
                AppendEntryId(RecordKind.Truncate, _extent.IdAt(from - 1), request.CommitIndex);
            }

            foreach (EntryBatch batch in request.Batches)
            {
                AppendBatch(batch, request.CommitIndex);
            }
        }
        catch (Exception failure)
        {
            _failure = failure;
            throw;
        }
    }

    /// <summary>Writes everything appended since the last call, and returns once it is durable.</summary>
    /// <exception cref="StorageIoException">
    /// A write or a sync failed: the node must stop, and must never acknowledge the unsynced requests. After a failed
    /// sync, every later call fails too.
    /// </exception>
    public void Sync()
    {
        CheckUsable();
        try
        {
            if (_writer.IsDirty)
            {
                _writer.DataSync();
                NoteDurableEnd();
            }
        }
        catch (Exception failure)
        {
            _failure = failure;
            throw;
        }
    }

    /// <summary>Overwrites the state hash checkpoint, without syncing its file.</summary>
    /// <exception cref="StorageIoException">The disk failed: the node must stop.</exception>
    internal void Write(Checkpoint checkpoint) =>
        _checkpoint!.Write(
            checkpoint == default
                ? default
                : checkpoint with
                {
                    StateHash = _options.Keys.Conceal(checkpoint.StateHash),
                }
        );

    /// <summary>
    /// Call this when a durable snapshot covers the entries up to <paramref name="index"/>. A segment is recycled if
    /// the snapshot covers all of its entries. Entries after <paramref name="neededAfter"/> are kept for followers, up
    /// to <see cref="WalOptions.MaxRetainedBytes"/>, unless they have an old key. The caller must sync all appended
    /// entries first.
    /// </summary>
    public void Purge(long index, long neededAfter = long.MaxValue)
    {
        CheckUsable();
        Invariant.Check(!_writer.IsDirty, $"the log cannot be purged up to {index} between an append and its sync");
        _extent.Cover(index);

        // Keep the entries that followers need, except those with an old key and those beyond the size limit.
        neededAfter = Math.Max(neededAfter, LastIndexOfOldKeys ?? 0);
        long maxRetainedBytes = _options.RetainedBytes(_files.FreeBytes(_directory) + _extent.HeldBytes);
        long keptAfter = Math.Max(neededAfter, _extent.IndexBefore(maxRetainedBytes));
        index = Math.Min(index, keptAfter);
        _extent.Purge(index);

        // Count the segments to recycle. The last one is being written, so it always stays.
        int count = 0;
        while (count < _segments.Count - 1 && _segments[count].LastIndex <= index)
        {
            count++;
        }

        // Update the reader before recycling any segment, so that the reader can distinguish a purge from corruption.
        Reader.Follow(_extent, _segments[count..], _epoch);
        if (count == 0)
        {
            return;
        }

        try
        {
            // First sync the file that records how far the log is durable. A power failure could restore an older
            // recorded position, which might lie in a recycled segment.
            _durable.DataSync();
            for (int done = 0; done < count; done++)
            {
                _pool.Recycle(_segments[done]);
            }

            _files.SyncDirectory(_directory);
            _segments.RemoveRange(0, count);
        }
        catch (Exception failure)
        {
            _failure = failure;
            throw;
        }
    }

    /// <summary>Writes the next slice of a spare segment, at most 1 MiB.</summary>
    /// <param name="minFreeBytes">
    /// How many bytes must remain free on the disk once the spare segment is complete.
    /// </param>
    /// <returns>False if the disk is full: nothing is lost yet, and a later attempt may succeed.</returns>
    /// <exception cref="StorageIoException">The disk failed: the node must stop.</exception>
    public bool PrepareSpare(long minFreeBytes = 0)
    {
        CheckUsable();
        try
        {
            return !_pool.NeedsSpare || _pool.TryBuildSlice(minFreeBytes);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            return false;
        }
        catch (Exception failure)
        {
            _failure = failure;
            throw;
        }
    }

    /// <summary>Frees disk space by releasing spare segments and the entries kept for followers.</summary>
    public void ReleaseSpace()
    {
        Purge(CoveredIndex);
        _pool.Release();
    }

    /// <summary>Closes the files. Appended entries that were not synced are lost, as in a crash.</summary>
    public void Dispose()
    {
        _failure ??= new ObjectDisposedException(nameof(WriteAheadLog));
        _writer.Close();
        _pool.Close();
        _cipher.Dispose();
        _checkpoint?.Dispose();
        _durable.Dispose();
        _hardState.Dispose();
    }

    /// <summary>
    /// Whether the scanned log continues from the snapshot; see <see cref="LogReplay.ContinuesFrom"/>.
    /// </summary>
    /// <exception cref="DataDirectoryException">The log and the snapshot are inconsistent.</exception>
    internal static bool ContinuesFrom(EntryId snapshot, ScannedLog scanned, string directory)
    {
        bool continuesFromSnapshot = scanned.Replay.ContinuesFrom(snapshot, out string? error);
        if (error is not null)
        {
            throw WalDirectory.Damage(WalDirectory.SegmentPath(directory, scanned.GapSequence), offsetBytes: 0, error);
        }

        return continuesFromSnapshot;
    }

    /// <summary>Buffers the replay in pieces of 1/64 of a segment; null without a sink.</summary>
    private static ReplayBuffer? BufferFor(EntryId snapshot, ReplaySink? sink, WalOptions options) =>
        sink is null ? null : new ReplayBuffer(snapshot, sink, pieceBytes: options.SegmentBytes >> 6);

    /// <summary>The precision of <see cref="LengthBytes"/>: 1/1024 of a segment.</summary>
    private static long LengthStepBytes(WalOptions options) => options.SegmentBytes >> 10;

    /// <summary>
    /// Makes the recovered log durable, repairs damage from a crash or bit rot, and prepares the log for writing. This
    /// method is the first step of recovery that writes to the disk.
    /// </summary>
    private void Begin(ScannedLog scanned, EntryId snapshot, bool mustReset)
    {
        // The bytes just read may exist only in the page cache, even if their pages are marked clean.
        if (_segments.Count > 0)
        {
            LogTailRewriter.MakeDurable(
                _files,
                _directory,
                _durable.Value.Position,
                scanned.End,
                scanned.Chain,
                _options.Keys
            );
            _writer.Use(
                _files.Open(WalDirectory.SegmentPath(_directory, _segments[^1].Sequence), FileOpenMode.ReadWrite),
                scanned.End.OffsetBytes
            );
        }

        DurableFiles.DeleteTemporaries(_files, _directory);
        _files.SyncDirectory(_directory);
        _hardState.Repair();
        _checkpoint = CheckpointFile.Open(_files, _directory, _cluster);
        if (snapshot.Term > _hardState.Value.Term)
        {
            // The process died after installing a leader's snapshot, but before saving the leader's term. The node has
            // not voted in the snapshot's term: a vote would have saved that term before the vote was sent.
            _hardState.Write(new HardState(snapshot.Term, NodeId.None));
        }

        // The new epoch is durable before any record uses it, so bytes that an earlier process wrote past the end are
        // never mistaken for new records.
        _durable.WriteBothDurably(new DurableLogEnd(_durableEnd, _chain, _extent.Last.Index, _epoch));
        DataKeyId lastKey = _segments.LastOrDefault()?.Key ?? DataKeyId.None;
        if (lastKey == _options.Keys.Current)
        {
            _pool.Adopt(scanned.Spares);
            DeleteSegments(scanned.Leftovers);
        }
        else
        {
            ChangeKey(scanned);
        }

        if (_segments.Count == 0)
        {
            _pool.BuildNow();
        }

        if (mustReset)
        {
            // The log does not hold the snapshot's last entry, so its entries are discarded.
            AppendEntryId(RecordKind.Reset, snapshot, snapshot.Index);
            Sync();
        }

        // This also gives the reader its map of the segments, even if there is nothing to purge.
        Purge(snapshot.Index);
    }

    /// <summary>
    /// Continues the log with the current key. The spares and the checkpoint always belong to the key of the last
    /// segment, so they are gone before the next segment begins. After a crash in between, the next start does this
    /// again.
    /// </summary>
    private void ChangeKey(ScannedLog scanned)
    {
        DeleteSegments([.. scanned.Leftovers, .. scanned.Spares]);
        _files.SyncDirectory(_directory);
        _checkpoint!.Clear();
        try
        {
            BeginNextSegment();
        }
        catch (StorageIoException full) when (full.IsDiskFull)
        {
            string reason =
                $"the disk is full, and a new data key needs a new segment of {_options.SegmentBytes >> 20} MiB";
            throw new StorageIoException(full.Operation, full.Path, full.OffsetBytes, full.Errno, reason, full);
        }

        Sync();
    }

    private void DeleteSegments(List<long> sequences)
    {
        foreach (long sequence in sequences)
        {
            _files.Delete(WalDirectory.SegmentPath(_directory, sequence));
        }
    }

    private void AppendEntryId(RecordKind kind, EntryId id, long commitIndex)
    {
        Span<byte> body = stackalloc byte[RecordHeader.EntryIdBytes];
        RecordHeader.EncodeEntryId(body, id);
        AppendRecord(NextHeader(kind, body.Length, commitIndex) with { BodyCrc = Crc32C.Compute(body) }, body);
        if (kind == RecordKind.Reset)
        {
            _extent.Reset(id);
        }
        else
        {
            _extent.TruncateTo(id, RecordHeader.RecordBytes(RecordHeader.EntryIdBytes));
        }

        // The removed entries may be in any segment.
        foreach (LogSegment segment in _segments)
        {
            segment.LastIndex = Math.Min(segment.LastIndex, id.Index);
        }
    }

    private void AppendBatch(EntryBatch batch, long commitIndex)
    {
        Invariant.Check(
            batch.FirstIndex == _extent.Last.Index + 1 && batch.Term >= _extent.Last.Term,
            $"batch {batch} does not follow entry {_extent.Last}"
        );
        Invariant.Check(
            batch.Term <= _hardState.Value.Term,
            $"batch {batch} is of a later term than the durable one, {_hardState.Value.Term}"
        );
        RecordHeader header;
        if (_options.Keys.Current == DataKeyId.None)
        {
            header = NextHeader(RecordKind.Batch, batch.LengthBytes, commitIndex);
            AppendRecord(header with { BodyCrc = batch.Crc }, batch.Bytes.Span);
        }
        else
        {
            header = NextHeader(RecordKind.EncryptedBatch, batch.LengthBytes + RecordCipher.OverheadBytes, commitIndex);
            ReadOnlySpan<byte> body = _cipher.Encrypt(header, batch.Bytes.Span);
            AppendRecord(header with { BodyCrc = Crc32C.Compute(body) }, body);
        }

        _extent.Append(batch.Range, RecordHeader.RecordBytes(header.BodyBytes));
        _segments[^1].LastIndex = batch.LastIndex;
    }

    /// <summary>
    /// Finds the place for a record, in a new segment if necessary. The header still lacks the body's checksum.
    /// </summary>
    private RecordHeader NextHeader(RecordKind kind, int bodyBytes, long commitIndex)
    {
        long recordBytes = RecordHeader.RecordBytes((uint)bodyBytes);

        // A record that does not fit begins a new segment. An empty segment takes any record, and grows.
        if (
            !_writer.HasFile
            || (_writer.EndBytes + recordBytes > _segments[^1].FileBytes && _writer.EndBytes > SegmentHeader.Bytes)
        )
        {
            BeginNextSegment();
        }

        LogPosition position = new(_segments[^1].Sequence, _writer.EndBytes);
        return new RecordHeader(_chain, position, kind, _epoch, (uint)bodyBytes, BodyCrc: 0, commitIndex, _durableEnd);
    }

    private void AppendRecord(RecordHeader header, ReadOnlySpan<byte> body)
    {
        _chain = header.Encode(_writer.Reserve(RecordHeader.Bytes));
        _writer.AppendBody(body);
        _segments[^1].FileBytes = Math.Max(_segments[^1].FileBytes, _writer.EndBytes);
    }

    /// <summary>
    /// Switches to the next segment. The previous segment is synced completely first, because the new segment's header
    /// declares the previous segment durable.
    /// </summary>
    private void BeginNextSegment()
    {
        long previousEnd = _writer.HasFile ? _writer.EndBytes : 0;
        if (_writer.HasFile)
        {
            _writer.DataSync();
            _durableEnd = new LogPosition(_segments[^1].Sequence, previousEnd);
        }

        IFile file = _pool.TakeNext(out long sequence);
        _writer.Use(file, 0);
        SegmentHeader header = new(
            _cluster,
            sequence,
            _chain,
            _extent.Last,
            previousEnd,
            _epoch,
            _options.Keys.Current
        );
        _chain = header.Encode(_writer.Reserve(SegmentHeader.Bytes));
        _segments.Add(new LogSegment(sequence, file.LengthBytes, _extent.Last.Index, header.Key));
    }

    /// <summary>
    /// Records how far the log is durable, before the sync is reported. The recorded position is not synced to disk;
    /// see <see cref="DurableLogEndFile"/>.
    /// </summary>
    private void NoteDurableEnd()
    {
        _durableEnd = new LogPosition(_segments[^1].Sequence, _writer.EndBytes);
        _durable.Write(new DurableLogEnd(_durableEnd, _chain, _extent.Last.Index, _epoch));
        Reader.Follow(_extent, _segments, _epoch);
    }

    /// <summary>Throws if an earlier operation has failed or the log is closed.</summary>
    internal void CheckUsable()
    {
        if (_failure is StorageIoException first)
        {
            throw new StorageIoException(
                "the log was used after a failure",
                _directory,
                offsetBytes: -1,
                first.Errno,
                $"the log failed earlier and stays closed: {first.Message}",
                first
            );
        }

        if (_failure is not null)
        {
            ExceptionDispatchInfo.Throw(_failure);
        }
    }
}
