using System.Collections.Immutable;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>Consecutive batches of the log.</summary>
/// <param name="Before">The id of the entry that precedes the first batch in the slice.</param>
/// <param name="Batches">The batches; never empty.</param>
public sealed record LogSlice(EntryId Before, IReadOnlyList<EntryBatch> Batches);

/// <summary>
/// Reads committed entries from the segments of an open log, while the log's own thread writes and purges them. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// The reader takes no lock. If a segment is purged and reused during a read, the reader sees bytes that do not
/// continue the log. The <see cref="SegmentMap"/> is replaced before a segment is recycled, so the reader can
/// distinguish a purge from corruption.
/// </remarks>
public sealed class LogReader
{
    /// <summary>
    /// The maximum number of cached read positions. Each follower that is catching up needs only one cached position.
    /// </summary>
    private const int MaxCursors = 16;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly DataKeys _keys;

    /// <summary>Where earlier reads stopped, by the last entry that each returned.</summary>
    private readonly Dictionary<EntryId, RecordCursor> _cursors = [];

    private volatile SegmentMap _map;

    /// <summary>The value of <see cref="LogMetadata.Changes"/> when the map was built.</summary>
    private long _followedChanges = -1;

    internal LogReader(IFileSystem files, string directory, DataKeys keys)
    {
        _files = files;
        _keys = keys;
        _directory = directory;
        _map = new SegmentMap(EntryId.Zero, Terms: [], Segments: [], Epoch: 0);
    }

    /// <summary>
    /// Updates the reader's map. The log's thread calls this method after each sync, and before it recycles any
    /// segment.
    /// </summary>
    internal void Follow(LogMetadata extent, List<LogSegment> segments, uint epoch)
    {
        // Most syncs change neither the segments nor the terms, and need no new map. Segments are numbered without
        // gaps, so their count and the last number identify them.
        ImmutableArray<(long Sequence, long BeforeIndex)> known = _map.Segments;
        bool isSame = known.Length == segments.Count && (known.IsEmpty || known[^1].Sequence == segments[^1].Sequence);
        if (!isSame || _followedChanges != extent.Changes)
        {
            _map = new SegmentMap(
                extent.Base,
                extent.Terms,
                [.. segments.Select(segment => (segment.Sequence, segment.BeforeIndex))],
                epoch
            );
            _followedChanges = extent.Changes;
        }
    }

    /// <summary>The entry before the first readable entry. Its index never decreases.</summary>
    public EntryId Base => _map.Base;

    /// <summary>Reads consecutive batches from the log.</summary>
    /// <param name="notAfter">
    /// An upper bound on an index and a term. Reading starts after the last entry that exceeds neither bound.
    /// </param>
    /// <param name="upTo">
    /// Reading stops at the batch that contains this index. The index must be committed, and durable on this node.
    /// </param>
    /// <param name="maxBytes">
    /// Stop before the result exceeds this many bytes; a single larger batch is returned alone.
    /// </param>
    /// <returns>Null if the requested entries were purged.</returns>
    /// <exception cref="DataDirectoryException">The requested entries are damaged on this disk.</exception>
    /// <exception cref="StorageIoException">The disk failed.</exception>
    public LogSlice? Read(EntryId notAfter, long upTo, int maxBytes)
    {
        while (true)
        {
            SegmentMap map = _map;
            if (map.LastNotAfter(notAfter) is not EntryId last)
            {
                return null;
            }

            Invariant.Check(last.Index < upTo, $"cannot read the entries after {last} up to {upTo}");

            try
            {
                return new EntryBatchCollector(this, map, last, upTo, maxBytes).Run();
            }
            catch (StorageException) when (map != _map)
            {
                // The segment map changed during the read: a segment was purged, or the log continues in a new segment.
                // Retry with the new segment map.
            }
        }
    }

    /// <summary>
    /// The position of the next record to read, and the checksum that this record must be chained to.
    /// </summary>
    private readonly record struct RecordCursor(LogPosition Position, uint Chain, uint Epoch);

    /// <summary>One read: collects the batches after the entry <c>last</c>, using one version of the map.</summary>
    private sealed class EntryBatchCollector(LogReader log, SegmentMap map, EntryId last, long upTo, int maxBytes)
    {
        private readonly List<EntryBatch> _batches = [];

        /// <summary>The entry before the first collected batch.</summary>
        private EntryId _before = last;

        /// <summary>The last collected entry. The next batch must continue from it.</summary>
        private EntryId _last = last;

        private long _bytes;
        private RecordCursor _cursor;

        public LogSlice? Run()
        {
            // Resume where an earlier read stopped, if that segment is still in use.
            int segment = log._cursors.Remove(_last, out _cursor) ? map.IndexOf(_cursor.Position.Segment) : -1;
            if (segment < 0)
            {
                segment = map.SegmentAfter(_last.Index);
                _cursor = default;
            }

            while (!ReadSegment(map.Segments[segment].Sequence, isLast: segment == map.Segments.Length - 1))
            {
                segment++;
                Invariant.Check(
                    segment < map.Segments.Length,
                    $"entry {upTo} is committed, but the log ends in {_last}"
                );
            }

            // Batches are returned whole, and the first one may begin with entries that were purged.
            if (_before.Index < map.Base.Index)
            {
                return null;
            }

            if (log._cursors.Count == MaxCursors)
            {
                log._cursors.Clear();
            }

            log._cursors[_last] = _cursor;
            return new LogSlice(_before, _batches);
        }

        /// <returns>False if reading must continue in the next segment.</returns>
        private bool ReadSegment(long sequence, bool isLast)
        {
            using SegmentReader reader = new(log._files, log._directory, sequence, log._keys);
            if (_cursor.Position.Segment != sequence)
            {
                Begin(reader);
            }

            while (true)
            {
                RecordScanResult found = RecordReader.Read(
                    reader,
                    _cursor.Position,
                    _cursor.Chain,
                    minEpoch: _cursor.Epoch,
                    maxEpoch: map.Epoch,
                    wantedAfter: _last.Index,
                    out ScannedRecord record
                );
                if (found != RecordScanResult.Record)
                {
                    // This looks like the end of the segment. If it is damage instead, Begin notices that in the next
                    // segment's header.
                    if (!isLast)
                    {
                        return false;
                    }

                    throw Damaged(
                        _cursor.Position,
                        $"{WalRecoveryTable.RuleFor(found).What}, where entry {_last.Index + 1} should follow"
                    );
                }

                // A batch whose term differs from the map's was truncated later, and is skipped.
                if (record.Batch is EntryBatch batch && map.TermAt(batch.LastIndex) == batch.Term)
                {
                    bool isTaken = TryTake(batch);
                    if (!isTaken)
                    {
                        return true;
                    }
                }

                _cursor = new RecordCursor(
                    _cursor.Position with
                    {
                        OffsetBytes = _cursor.Position.OffsetBytes + record.LengthBytes,
                    },
                    record.Crc,
                    record.Header.Epoch
                );
                if (_last.Index >= upTo)
                {
                    return true;
                }
            }
        }

        /// <returns>False if the batch would exceed the size limit, and is left for the next read.</returns>
        private bool TryTake(EntryBatch batch)
        {
            if (_batches.Count > 0 && _bytes + batch.LengthBytes > maxBytes)
            {
                return false;
            }

            if (_batches.Count == 0 && batch.FirstIndex <= _last.Index)
            {
                // The first requested entry is in the middle of this batch. Batches are never split, so return the
                // whole batch.
                long beforeIndex = batch.FirstIndex - 1;
                if (beforeIndex == map.Base.Index)
                {
                    _before = map.Base;
                }
                else
                {
                    _before = new EntryId(beforeIndex, beforeIndex == 0 ? 0 : map.TermAt(beforeIndex));
                }
            }
            else
            {
                Invariant.Check(batch.FirstIndex == _last.Index + 1, $"batch {batch} follows entry {_last} in the log");
            }

            _batches.Add(batch);
            _bytes += batch.LengthBytes;
            _last = batch.Last;
            return true;
        }

        // Starts reading a segment. The segment's header says where the previous segment ends, so check that no record
        // was skipped.
        private void Begin(SegmentReader reader)
        {
            if (
                !SegmentHeader.TryDecode(
                    reader.Peek(0, SegmentHeader.Bytes),
                    out SegmentHeader header,
                    out uint crc,
                    out _
                )
                || header.Sequence != reader.Sequence
            )
            {
                throw Damaged(new LogPosition(reader.Sequence, 0), "the header of a segment in use is damaged");
            }

            if (
                _cursor != default
                && (header.Chain != _cursor.Chain || header.PreviousEndBytes != _cursor.Position.OffsetBytes)
            )
            {
                throw Damaged(
                    _cursor.Position,
                    $"a durable record is damaged, where entry {_last.Index + 1} should follow"
                );
            }

            _cursor = new RecordCursor(new LogPosition(reader.Sequence, SegmentHeader.Bytes), crc, header.Epoch);
        }

        private DataDirectoryException Damaged(LogPosition position, string finding) =>
            WalDirectory.Damage(
                WalDirectory.SegmentPath(log._directory, position.Segment),
                position.OffsetBytes,
                finding
            );
    }
}
