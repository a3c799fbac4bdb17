using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>What is left of a damaged log.</summary>
/// <param name="Log">The entries that follow the snapshot without a gap.</param>
/// <param name="LastLostIndex">The last entry that is known to be lost; null if none is.</param>
/// <param name="IsEndKnown">
/// False if the file with the log's durable end is lost, so that later entries may be missing without a trace.
/// </param>
public sealed record SalvagedLog(RecoveredLog Log, long? LastLostIndex, bool IsEndKnown);

/// <summary>
/// Reads a log that startup refuses, for <c>raftstore recover</c>. Nothing on the disk is changed. The result may lack
/// acknowledged entries, so the node must never run on it as the same member.
/// </summary>
/// <remarks>
/// A record names its own position, so intact records can be found after damage. They are used only while the chain of
/// checksums is unbroken. A new chain may begin only where the snapshot covers all earlier entries.
/// </remarks>
public sealed class LogSalvage
{
    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ClusterId _cluster;
    private readonly EntryId _snapshot;
    private readonly DataKeys _keys;
    private readonly List<long> _segments;
    private LogReplay _replay;

    /// <summary>The checksum that the next record must be chained to; null until a record has been taken.</summary>
    private uint? _chain;

    /// <summary>The epoch of the last record that was taken: how many times the log had been opened.</summary>
    private uint _epoch;

    /// <summary>The position after the last record or segment header that was taken.</summary>
    private LogPosition _end;

    private long _commitIndex;

    private LogSalvage(IFileSystem files, string directory, ClusterId cluster, EntryId snapshot, DataKeys keys)
    {
        _keys = keys;
        _files = files;
        _directory = directory;
        _cluster = cluster;
        _snapshot = snapshot;
        _segments = files.DirectoryExists(directory) ? WalDirectory.ListSegments(files, directory) : [];
        _replay = ReplayAfter(snapshot);
    }

    /// <summary>Reads the entries after a snapshot, up to the first damage that the snapshot does not cover.</summary>
    /// <param name="committed">
    /// Receives the batches that are known to be committed, in order. The result has the remaining ones.
    /// </param>
    /// <param name="lost">Then receives the intact batches beyond the damage, which cannot be used.</param>
    /// <exception cref="DataDirectoryException">
    /// A file belongs to another cluster, has a newer format, or needs a missing key.
    /// </exception>
    public static SalvagedLog Read(
        IFileSystem files,
        string directory,
        ClusterId cluster,
        EntryId snapshot,
        Action<EntryBatch> committed,
        Action<EntryBatch> lost,
        DataKeys? keys = null
    )
    {
        HardState? hardState = ReadIfIntact(files, directory, HardStateFile.Name, () =>
        {
            using HardStateFile file = HardStateFile.Open(files, directory, cluster);
            return file.Value;
        });
        DurableLogEnd? recordedEnd = ReadIfIntact(files, directory, DurableLogEndFile.Name, () =>
        {
            using DurableLogEndFile file = DurableLogEndFile.Open(files, directory, cluster);
            return file.Value;
        });
        DurableLogEnd end = recordedEnd ?? DurableLogEndFile.Beginning;

        // The recovered cluster is a new one, so it can do without a lost term and vote.
        LogSalvage salvage = new(files, directory, cluster, snapshot, keys ?? DataKeys.None);
        RecoveredLog log = salvage.ReadUsable(hardState ?? default, committed);
        long lastIndex = log.Batches.Count > 0 ? log.Batches[^1].LastIndex : log.Base.Index;
        long lastKnownIndex = Math.Max(end.LastIndex, salvage.ReadLost(lastIndex, lost));

        // Damage can also hide that entries were replaced by others with the same indexes. So the position decides,
        // unless the snapshot has everything.
        bool reachesEnd = salvage._end >= end.Position || snapshot.Index >= end.LastIndex;
        bool isComplete = reachesEnd && lastKnownIndex <= lastIndex;
        return new SalvagedLog(
            log,
            isComplete ? null : Math.Max(lastKnownIndex, lastIndex + 1),
            IsEndKnown: recordedEnd is not null
        );
    }

    /// <returns>Null if the file is missing or damaged.</returns>
    private static T? ReadIfIntact<T>(IFileSystem files, string directory, string name, Func<T> read)
        where T : struct
    {
        try
        {
            return files.FileExists(DurableFiles.Combine(directory, name)) ? read() : null;
        }
        catch (DataDirectoryException refusal) when (refusal.IsDamage)
        {
            return null;
        }
    }

    private static LogReplay ReplayAfter(EntryId before) =>
        new(before, maxTerm: long.MaxValue, markStepBytes: long.MaxValue);

    /// <summary>All intact records of a segment from an offset onwards, chained or not.</summary>
    private static IEnumerable<ScannedRecord> IntactRecords(SegmentReader reader, long offsetBytes, long wantedAfter)
    {
        while (offsetBytes + RecordHeader.Bytes <= reader.LengthBytes)
        {
            if (TryRead(reader, new LogPosition(reader.Sequence, offsetBytes), wantedAfter, out ScannedRecord record))
            {
                yield return record;
                offsetBytes += record.LengthBytes;
            }
            else
            {
                offsetBytes += RecordHeader.Alignment;
            }
        }
    }

    private static bool TryRead(SegmentReader reader, LogPosition position, long wantedAfter, out ScannedRecord record)
    {
        record = default;
        ReadOnlySpan<byte> bytes = reader.Peek(position.OffsetBytes, RecordHeader.Bytes);
        return RecordHeader.ClaimsPosition(bytes, position)
            && RecordHeader.TryDecode(bytes, out RecordHeader header, out _)
            && RecordReader.Read(
                reader,
                position,
                header.Chain,
                minEpoch: 0,
                maxEpoch: uint.MaxValue,
                wantedAfter,
                out record
            ) == RecordScanResult.Record;
    }

    private RecoveredLog ReadUsable(HardState hardState, Action<EntryBatch> committed)
    {
        foreach (long sequence in _segments)
        {
            using SegmentReader reader = new(_files, _directory, sequence, _keys);
            if (!TryEnter(reader))
            {
                continue;
            }

            foreach (ScannedRecord record in IntactRecords(reader, SegmentHeader.Bytes, _snapshot.Index))
            {
                Take(record);
                _replay.Deliver(_commitIndex, _snapshot, committed);
            }
        }

        List<EntryBatch> batches = _replay.ContinuesFrom(_snapshot, out _) ? _replay.After(_snapshot.Index) : [];
        ScannedLog scanned = new()
        {
            Replay = _replay,
            CommitIndex = _commitIndex,
            ReadBy = default,
        };
        return RecoveredLog.Of(scanned, hardState, _snapshot, batches);
    }

    /// <summary>Follows the chain into a segment, if the segment's header continues it.</summary>
    /// <returns>False if the segment belongs to another cluster.</returns>
    private bool TryEnter(SegmentReader reader)
    {
        if (
            !SegmentHeader.TryDecode(reader.Peek(0, SegmentHeader.Bytes), out SegmentHeader header, out uint crc, out _)
        )
        {
            // The records behind a damaged header may be intact, and may begin a new chain.
            return true;
        }

        if (header.Sequence == reader.Sequence && header.Chain == _chain)
        {
            _chain = crc;
            _end = new LogPosition(reader.Sequence, SegmentHeader.Bytes);
        }

        return header.Cluster == _cluster;
    }

    private void Take(ScannedRecord record)
    {
        RecordHeader header = record.Header;
        if (header.Epoch < _epoch)
        {
            // This is left from a write that a crash interrupted.
            return;
        }

        bool isTaken = header.Chain == _chain ? TryContinue(record) : TryBeginChain(record);
        if (isTaken)
        {
            _chain = record.Crc;
            _epoch = header.Epoch;
            _end = header.Position with { OffsetBytes = header.Position.OffsetBytes + record.LengthBytes };
            _commitIndex = Math.Max(_commitIndex, header.CommitIndex);
        }
    }

    /// <summary>
    /// Replays a record; false if it does not fit the log. A reset beyond the snapshot does not fit, because it refers
    /// to a snapshot that is not available.
    /// </summary>
    private bool TryContinue(ScannedRecord record) =>
        record.Header.Kind switch
        {
            RecordKind.Batch => _replay.Append(record.Entries, record.Batch, record.LengthBytes) is null,
            RecordKind.Truncate => _replay.TruncateTo(record.EntryId, record.LengthBytes) is null,
            _ => record.EntryId.Index <= _snapshot.Index && _replay.Reset(record.EntryId) is null,
        };

    /// <summary>
    /// Restarts the replay at a batch after damage, if the snapshot covers all earlier entries. It is too late for that
    /// once entries after the snapshot have been delivered.
    /// </summary>
    private bool TryBeginChain(ScannedRecord record)
    {
        long beforeIndex = record.Entries.FirstIndex - 1;
        if (
            record.Header.Kind != RecordKind.Batch
            || beforeIndex > _snapshot.Index
            || _replay.Delivered.Index > _snapshot.Index
        )
        {
            return false;
        }

        // The term of an earlier entry is unknown, and does not matter: the chain must pass through the snapshot's last
        // entry.
        _replay = ReplayAfter(beforeIndex == _snapshot.Index ? _snapshot : new EntryId(beforeIndex, 0));
        return TryContinue(record);
    }

    /// <summary>Passes on the intact batches that follow the usable part of the log.</summary>
    /// <param name="lastIndex">The last usable entry.</param>
    /// <returns>The index of the last entry that was passed on, or <paramref name="lastIndex"/>.</returns>
    private long ReadLost(long lastIndex, Action<EntryBatch> lost)
    {
        foreach (long sequence in _segments.Where(sequence => sequence >= _end.Segment))
        {
            using SegmentReader reader = new(_files, _directory, sequence, _keys);
            foreach (
                ScannedRecord record in IntactRecords(
                    reader,
                    sequence == _end.Segment ? _end.OffsetBytes : SegmentHeader.Bytes,
                    lastIndex
                )
            )
            {
                if (record.Batch is { } batch && batch.FirstIndex > lastIndex && record.Header.Epoch >= _epoch)
                {
                    lost(batch);
                    lastIndex = batch.LastIndex;
                }
            }
        }

        return lastIndex;
    }
}
