using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>The result of reading the segments at startup.</summary>
internal sealed class ScannedLog
{
    /// <summary>
    /// The segments in use, oldest first, without a gap. New records are appended to the last segment.
    /// </summary>
    internal List<LogSegment> Segments { get; } = [];

    /// <summary>The unused files after the last segment. Spare files are used for future segments.</summary>
    internal List<long> Spares { get; } = [];

    /// <summary>Files before the first segment: left over from a purge that a crash interrupted.</summary>
    internal List<long> Leftovers { get; } = [];

    internal required LogReplay Replay { get; init; }

    /// <summary>
    /// The segment to report in the error message if the start of the log is missing. The error normally names the
    /// oldest segment in use. If an unused file directly precedes the oldest segment, the error names that file
    /// instead, because it may be the missing segment with a damaged header.
    /// </summary>
    internal long GapSequence
    {
        get
        {
            long oldest = Segments.Count > 0 ? Segments[0].Sequence : DurableLogEndFile.Beginning.Position.Segment;
            return Leftovers.Contains(oldest - 1) ? oldest - 1 : oldest;
        }
    }

    /// <summary>The position of the next record.</summary>
    internal LogPosition End { get; set; }

    /// <summary>
    /// The checksum of the last record; if the last segment has no records, the checksum of the segment's header.
    /// </summary>
    internal uint Chain { get; set; }

    /// <summary>The highest commit index seen.</summary>
    internal long CommitIndex { get; set; }

    /// <summary>Bytes dropped after <see cref="End"/>.</summary>
    internal long TornBytes { get; set; }

    /// <summary>The epoch of the last record, or of its segment's header.</summary>
    internal uint Epoch { get; set; }

    /// <summary>
    /// The result of searching the first spare file for records, which would show that the file is part of the log.
    /// </summary>
    internal (long Sequence, TailScanResult Evidence) Spare { get; set; }

    /// <summary>The inputs of the scan: how far the log was known to be durable, and the node's term.</summary>
    internal required (DurableLogEnd Durable, long MaxTerm) ReadBy { get; set; }
}

/// <summary>
/// The result of an earlier scan of the same log. A scan that resumes from an earlier scan reads only the new records.
/// </summary>
/// <param name="Log">
/// The earlier scan's result. A new scan modifies the earlier result in place, so the earlier result must be discarded
/// if the new scan fails.
/// </param>
/// <param name="IsUnchanged">
/// Given a path and a length n, returns true if the file's first n bytes have not changed since the earlier scan. An
/// append that writes to any of the first n bytes counts as a change.
/// </param>
internal readonly record struct CachedLogScan(ScannedLog Log, Func<string, long, bool> IsUnchanged);

/// <summary>
/// Reads the segments at startup. The scanner follows the chain of records from the oldest segment. At the first
/// position without a valid record, <see cref="WalRecoveryTable"/> decides whether the log is intact. Nothing on the
/// disk is changed.
/// </summary>
/// <remarks>
/// <para>
/// Each record includes the checksum of the one before it, which makes the <i>chain</i>. The <i>durable end</i> is the
/// position up to which the log is known to have been synced. A chain that breaks before it is corrupt, and one that
/// breaks later is only a torn write. The recorded durable end may be stale after a power failure, so intact records
/// and segment headers beyond a break also count as evidence of what was synced.
/// </para>
/// <para>
/// A scan finds the segments in use, follows the chain through them, checks that it has passed the durable end, and
/// then examines the unused files. Only the simulator, which reads the same log again and again, resumes an earlier
/// scan (<see cref="CachedLogScan"/>).
/// </para>
/// </remarks>
internal sealed class LogScanner
{
    /// <summary>How many bytes of a spare file are searched for evidence that the file was in use.</summary>
    private const long SpareEvidenceBytes = 1 << 20;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ClusterId _cluster;
    private readonly DurableLogEnd _durable;
    private readonly long _wantedAfter;
    private readonly DataKeys _keys;
    private readonly ReplayBuffer? _replayBuffer;
    private readonly List<long> _sequences;

    /// <summary>True once the scan has reached the recorded durable end, with the recorded checksum.</summary>
    private bool _passedDurableEnd;

    private LogScanner(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        DurableLogEnd durable,
        long wantedAfter,
        ReplayBuffer? replayBuffer,
        DataKeys keys
    )
    {
        _keys = keys;
        _files = files;
        _directory = directory;
        _cluster = cluster;
        _durable = durable;
        _wantedAfter = wantedAfter;
        _replayBuffer = replayBuffer;
        _sequences = WalDirectory.ListSegments(files, directory);

        // Offset 0 means that no sync is on record, so there is no durable end to reach.
        _passedDurableEnd = durable.Position.OffsetBytes == 0;
    }

    /// <summary>Reads all segments.</summary>
    /// <param name="wantedAfter">
    /// Only batches after this index are kept; earlier batches are validated and then discarded.
    /// </param>
    /// <param name="maxTerm">The node's term.</param>
    /// <param name="markStepBytes">For <see cref="LogMetadata"/>.</param>
    /// <param name="earlier">An earlier scan with the same arguments, to continue from if possible.</param>
    /// <param name="replayBuffer">Delivers committed entries during the scan. Without a replay buffer, all batches
    /// after the index <paramref name="wantedAfter"/> stay in memory.</param>
    /// <exception cref="DataDirectoryException">Durable data is damaged or missing, or needs a missing key.</exception>
    internal static ScannedLog Scan(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        DurableLogEnd durable,
        long wantedAfter,
        long maxTerm,
        long markStepBytes,
        CachedLogScan? earlier = null,
        ReplayBuffer? replayBuffer = null,
        DataKeys? keys = null
    )
    {
        LogScanner scanner = new(files, directory, cluster, durable, wantedAfter, replayBuffer, keys ?? DataKeys.None);
        List<(long Sequence, SegmentHeader Header, uint Crc)> inUse = scanner.FindSegmentsInUse();
        ScannedLog log;
        int scanned = 0;
        if (earlier is { } known && !scanner.CanResume(known, inUse, maxTerm))
        {
            earlier = null;
        }

        if (earlier is { } same)
        {
            log = same.Log;
            scanned = log.Segments.Count;
            SegmentHeader? next = scanned < inUse.Count ? inUse[scanned].Header : null;
            scanner.Resume(log, next);
        }
        else
        {
            log = new ScannedLog
            {
                Replay = new LogReplay(inUse.Count > 0 ? inUse[0].Header.Before : EntryId.Zero, maxTerm, markStepBytes),
                End = DurableLogEndFile.Beginning.Position,
                ReadBy = (durable, maxTerm),
            };
        }

        for (int i = scanned; i < inUse.Count; i++)
        {
            SegmentHeader? next = i + 1 < inUse.Count ? inUse[i + 1].Header : null;
            replayBuffer?.BeginSegment(i + 1, inUse.Count);
            scanner.ScanSegment(log, inUse[i].Header, inUse[i].Crc, next);
        }

        replayBuffer?.Push(log);
        scanner.CheckDurableEndReached(log);
        long first = inUse.Count > 0 ? inUse[0].Sequence : 0;
        long last = inUse.Count > 0 ? inUse[^1].Sequence : 0;
        log.Leftovers.AddRange(scanner._sequences.Where(sequence => sequence < first));
        log.Spares.AddRange(scanner._sequences.Where(sequence => sequence > last));
        scanner.CheckSpares(log, earlier);
        return log;
    }

    /// <summary>
    /// Finds the segments in use. The segments in use have valid headers and consecutive numbers, and one of them
    /// contains the end of the log's durable part.
    /// </summary>
    private List<(long Sequence, SegmentHeader Header, uint Crc)> FindSegmentsInUse()
    {
        List<(long Sequence, SegmentHeader Header, uint Crc)> run = [];

        // Start at the segment that holds the durable end. Walk backwards from it, and then forwards.
        long anchor = _durable.Position.Segment;
        for (long sequence = anchor; ReadHeader(sequence) is { } found; sequence--)
        {
            run.Insert(0, (sequence, found.Header, found.Crc));
        }

        if (run.Count == 0 && _durable.Position.OffsetBytes > 0)
        {
            throw Corrupt(
                anchor,
                0,
                _sequences.Contains(anchor)
                    ? "the header of a segment in use is damaged"
                    : "a segment in use is missing"
            );
        }

        for (long sequence = anchor + 1; run.Count > 0 && ReadHeader(sequence) is { } found; sequence++)
        {
            run.Add((sequence, found.Header, found.Crc));
        }

        // A segment is started only after the previous segment is fully durable, including its header. So a valid
        // header beyond the run proves that the segment right after the run is damaged or missing.
        long last = run.Count > 0 ? run[^1].Sequence : anchor - 1;
        foreach (long sequence in _sequences.Where(sequence => sequence > last))
        {
            if (ReadHeader(sequence) is not null)
            {
                throw Corrupt(
                    last + 1,
                    0,
                    _sequences.Contains(last + 1)
                        ? "the header of a segment in use is damaged"
                        : "a segment in use is missing"
                );
            }
        }

        return run;
    }

    /// <summary>
    /// Null if the file is missing, or has no intact header of its own. A recycled spare still has the header of its
    /// old sequence number.
    /// </summary>
    private (SegmentHeader Header, uint Crc)? ReadHeader(long sequence)
    {
        if (!_sequences.Contains(sequence))
        {
            return null;
        }

        using SegmentReader reader = new(_files, _directory, sequence, _keys, SegmentHeader.Bytes);
        if (
            !SegmentHeader.TryDecode(
                reader.Peek(0, SegmentHeader.Bytes),
                out SegmentHeader header,
                out uint crc,
                out ushort format
            )
        )
        {
            return null;
        }

        if (format != SegmentHeader.KnownFormat)
        {
            throw new DataDirectoryException(
                reader.Path,
                0,
                $"the segment has format {format}, but this version reads only format {SegmentHeader.KnownFormat}. Start the version of RaftStore that "
                    + $"wrote it, or a newer one"
            );
        }

        if (header.Cluster != _cluster)
        {
            throw new DataDirectoryException(
                reader.Path,
                0,
                $"the segment belongs to cluster {header.Cluster}, but this directory to cluster {_cluster}: files of two nodes were mixed. Put back "
                    + $"the ones that belong here"
            );
        }

        return header.Sequence == sequence ? (header, crc) : null;
    }

    private void ScanSegment(ScannedLog log, SegmentHeader header, uint headerCrc, SegmentHeader? next)
    {
        LogMetadata extent = log.Replay.Extent;
        bool isFirst = log.Segments.Count == 0;
        if (
            !isFirst
            && (
                header.Chain != log.Chain
                || header.PreviousEndBytes != log.End.OffsetBytes
                || header.Before != extent.Last
            )
        )
        {
            throw Corrupt(
                header.Sequence,
                0,
                $"the segment does not continue the one before it, which ends at entry {extent.Last}, offset {log.End.OffsetBytes}: it names entry "
                    + $"{header.Before}, offset {header.PreviousEndBytes}"
            );
        }

        using SegmentReader reader = new(_files, _directory, header.Sequence, _keys);
        _keys.Demand(header.Key, reader.Path);
        LogSegment segment = new(header.Sequence, reader.LengthBytes, extent.Last.Index, header.Key);
        log.Segments.Add(segment);
        log.Chain = headerCrc;
        log.End = new LogPosition(header.Sequence, SegmentHeader.Bytes);
        log.Epoch = header.Epoch;
        NoteIfAtDurableEnd(log);
        FollowChain(log, reader, next);
    }

    /// <summary>
    /// Whether this scan can resume where the earlier scan ended. To resume, the term, the epoch and the scanned
    /// segments must be unchanged, and the durable part of the log must not have shrunk.
    /// </summary>
    private bool CanResume(
        CachedLogScan earlier,
        List<(long Sequence, SegmentHeader Header, uint Crc)> inUse,
        long maxTerm
    )
    {
        List<LogSegment> segments = earlier.Log.Segments;
        (DurableLogEnd durable, long term) = earlier.Log.ReadBy;
        bool isDurableEndCompatible =
            durable.Epoch == _durable.Epoch && (durable == _durable || _durable.Position >= earlier.Log.End);
        if (segments.Count == 0 || segments.Count > inUse.Count || term != maxTerm || !isDurableEndCompatible)
        {
            return false;
        }

        for (int i = 0; i < segments.Count; i++)
        {
            // The earlier scan read all segments completely, except the last one. In the last segment, only the part
            // that was already scanned must be unchanged, because this scan reads the rest.
            long readBytes = i + 1 < segments.Count ? long.MaxValue : earlier.Log.End.OffsetBytes;
            if (
                segments[i].Sequence != inUse[i].Sequence
                || !earlier.IsUnchanged(WalDirectory.SegmentPath(_directory, segments[i].Sequence), readBytes)
            )
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Continues where an earlier scan ended.</summary>
    private void Resume(ScannedLog log, SegmentHeader? next)
    {
        using SegmentReader reader = new(_files, _directory, log.End.Segment, _keys);
        log.Segments[^1].FileBytes = reader.LengthBytes;
        log.TornBytes = 0;
        log.Spares.Clear();
        log.Leftovers.Clear();

        // The end of the log's durable part needs no second verification if it has not moved since the earlier scan.
        _passedDurableEnd |= log.ReadBy.Durable == _durable;
        log.ReadBy = log.ReadBy with { Durable = _durable };
        NoteIfAtDurableEnd(log);
        FollowChain(log, reader, next);
    }

    /// <summary>Replays the records of a segment, as long as each includes the checksum of the one before.</summary>
    /// <param name="next">The header of the next segment; null for the last segment.</param>
    private void FollowChain(ScannedLog log, SegmentReader reader, SegmentHeader? next)
    {
        while (true)
        {
            RecordScanResult found = RecordReader.Read(
                reader,
                log.End,
                log.Chain,
                minEpoch: log.Epoch,
                maxEpoch: _durable.Epoch,
                _wantedAfter,
                out ScannedRecord record
            );
            if (found != RecordScanResult.Record)
            {
                EndSegment(log, reader, found, next);
                return;
            }

            Take(log, log.Segments[^1], record);
            log.Epoch = record.Header.Epoch;
        }
    }

    private void Take(ScannedLog log, LogSegment segment, ScannedRecord record)
    {
        LogReplay replay = log.Replay;
        string? error = record.Header.Kind switch
        {
            RecordKind.Batch => replay.Append(record.Entries, record.Batch, record.LengthBytes),
            RecordKind.Truncate => replay.TruncateTo(record.EntryId, record.LengthBytes),
            RecordKind.Reset => replay.Reset(record.EntryId),
            _ => throw new InvalidOperationException($"record kind {record.Header.Kind} was let through"),
        };
        if (error is not null)
        {
            throw Corrupt(log.End.Segment, log.End.OffsetBytes, error);
        }

        if (record.Header.Kind == RecordKind.Batch)
        {
            segment.LastIndex = replay.Extent.Last.Index;
        }
        else
        {
            // A truncation or a reset also removes entries from earlier segments.
            foreach (LogSegment earlier in log.Segments)
            {
                earlier.LastIndex = Math.Min(earlier.LastIndex, replay.Extent.Last.Index);
            }
        }

        log.CommitIndex = Math.Max(log.CommitIndex, record.Header.CommitIndex);
        log.Chain = record.Crc;
        log.End = new LogPosition(log.End.Segment, log.End.OffsetBytes + record.LengthBytes);
        _replayBuffer?.Add(log, record.LengthBytes);
        NoteIfAtDurableEnd(log);
    }

    /// <summary>
    /// Decides why the chain of records stopped at <see cref="ScannedLog.End"/>: a clean end, a torn write or
    /// corruption.
    /// </summary>
    private void EndSegment(ScannedLog log, SegmentReader reader, RecordScanResult found, SegmentHeader? next)
    {
        // Every segment but the last was synced completely. Any bytes after the records of a synced segment are left
        // over from the file's previous use.
        TailScanResult evidence = next is null
            ? TailScanResult.Collect(reader, log.End.OffsetBytes, reader.LengthBytes, _durable.Epoch)
            : default;
        LogPosition proven = next?.ProvenDurable ?? Later(_durable.Position, evidence.ProvenDurable);
        switch (WalRecoveryTable.Decide(found, isBelowDurableEnd: log.End < proven))
        {
            case RecoveryVerdict.End:
            case RecoveryVerdict.TornTail:
                log.TornBytes += next is not null ? 0 : TornBytes(reader, log.End.OffsetBytes, found, evidence);
                return;
            case RecoveryVerdict.Corrupt:
                throw Corrupt(
                    log.End.Segment,
                    log.End.OffsetBytes,
                    $"{WalRecoveryTable.RuleFor(found).What} (the log was durable up to {proven})"
                );
            case RecoveryVerdict.Unsupported:
                throw new DataDirectoryException(
                    reader.Path,
                    log.End.OffsetBytes,
                    WalRecoveryTable.RuleFor(found).What,
                    WalDirectory.Advice
                );
            default:
                throw new InvalidOperationException($"{found} cannot be accepted where the chain ends");
        }
    }

    /// <summary>
    /// The length of the torn write. The search finds only intact headers, so a damaged one is counted here.
    /// </summary>
    private static long TornBytes(SegmentReader reader, long endBytes, RecordScanResult found, TailScanResult evidence)
    {
        long least =
            found == RecordScanResult.DamagedHeader ? Math.Min(RecordHeader.Bytes, reader.LengthBytes - endBytes) : 0;
        return Math.Max(least, evidence.TornEndBytes - endBytes);
    }

    /// <summary>Records whether the scan's position is exactly the end of the log's durable part.</summary>
    private void NoteIfAtDurableEnd(ScannedLog log)
    {
        if (log.End == _durable.Position && log.Chain == _durable.Chain)
        {
            _passedDurableEnd = true;
        }
    }

    private void CheckDurableEndReached(ScannedLog log)
    {
        if (!_passedDurableEnd)
        {
            throw Corrupt(
                _durable.Position.Segment,
                _durable.Position.OffsetBytes,
                "the log was durable up to here, but no record with the recorded checksum ends here"
            );
        }

        if (log.Segments.Count > 0 && log.End < _durable.Position)
        {
            throw Corrupt(
                log.End.Segment,
                log.End.OffsetBytes,
                $"the log ends here, but it was durable up to {_durable.Position}"
            );
        }
    }

    /// <summary>
    /// Checks whether the first spare file was ever in use. A segment with a corrupt header looks like a spare file.
    /// </summary>
    private void CheckSpares(ScannedLog log, CachedLogScan? earlier)
    {
        if (log.Spares.Count == 0)
        {
            return;
        }

        // Search the file, unless an earlier scan has searched it and it is unchanged.
        long spare = log.Spares[0];
        if (
            earlier is not { } same
            || log.Spare.Sequence != spare
            || !same.IsUnchanged(WalDirectory.SegmentPath(_directory, spare), long.MaxValue)
        )
        {
            using SegmentReader reader = new(_files, _directory, spare, _keys);
            log.Spare = (spare, TailScanResult.Collect(reader, 0, SpareEvidenceBytes, _durable.Epoch));
        }

        if (log.Spare.Evidence.ProvenDurable > log.End)
        {
            throw Corrupt(spare, 0, "the header of a segment in use is damaged");
        }

        log.TornBytes += log.Spare.Evidence.TornEndBytes;
    }

    private static LogPosition Later(LogPosition left, LogPosition right) => left > right ? left : right;

    private DataDirectoryException Corrupt(long sequence, long offsetBytes, string what) =>
        WalDirectory.Damage(WalDirectory.SegmentPath(_directory, sequence), offsetBytes, what);
}
