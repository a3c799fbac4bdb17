using System.Runtime.InteropServices;
using RaftStore.Kv.Memory;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Export;

/// <summary>
/// Lists the keys of one view in the order in which they were written, while the store changes. With the
/// <see cref="StateAnnex"/>, they give <see cref="StateImporter"/> the same state without its history. Needs 16 bytes
/// of native memory for each key. Not thread-safe.
/// </summary>
/// <remarks>
/// The methods work lazily, a short step for each element, and hold no lock between steps. <see cref="Prepare"/> must
/// end before the others begin. All throw <see cref="RevisionCompactedException"/> if the reader has expired.
/// </remarks>
public sealed class StateExporter : IDisposable
{
    private const int EntryBytes = 16;
    private const int OrdinalBits = 32;
    private const int MaxVarintBytes = 10;

    /// <summary>Bytes to copy under the read lock at a time.</summary>
    private const int BatchBytes = 64 << 10;

    private static readonly UInt128 AddressMask = (UInt128.One << VersionStore.AddressBits) - 1;

    private readonly KvReader _reader;
    private readonly VersionStore _store;
    private readonly NativeSegment _entries;
    private readonly int _count;

    /// <summary>
    /// Versions that the store has moved since the last step. Only the view's versions count, and they move only while
    /// there are sparse segments to empty. Guarded by the store's lock.
    /// </summary>
    private readonly Queue<(ChangeId Id, long From, long To)> _moves = new();

    // Set by Prepare: the totals of the old versions and tombstones, and the cluster time of the newest change.
    private VersionTotals _history;
    private long _lastChangeMs;

    /// <summary>Begins an export. The reader must stay open until the exporter is disposed.</summary>
    public StateExporter(KvReader reader)
    {
        _reader = reader;
        _store = reader.Store;
        _count = (int)reader.View.KeyCount;
        _entries = new NativeSegment(Math.Max(1, _count * EntryBytes));
        _store.Moved += NoteMove;
    }

    /// <summary>The highest mod revision of any key; 0 if there is no key. Valid after <see cref="Prepare"/>.</summary>
    public long LastModRevision => _count == 0 ? 0 : (long)(Entries[^1] >> (OrdinalBits + VersionStore.AddressBits));

    /// <summary>For each key: its revision, ordinal and address, packed so that sorting reads no version.</summary>
    private Span<UInt128> Entries => MemoryMarshal.Cast<byte, UInt128>(_entries.Bytes);

    private ChangeId AsOf => ChangeId.EndOf(_reader.View.Revision);

    /// <summary>
    /// Sorts the keys, and hashes the history. The history is not exported, but the state hash covers it. So the keys
    /// can be checked against the state hash only with the sum of the history's hashes.
    /// </summary>
    public IEnumerable<object?> Prepare()
    {
        // The changes are not filtered by key.
        _reader.View.Demand(KvRange.From(default));
        HistoryBounds past = _reader.View.Past;
        IEnumerable<(EventLog, long, long)> logs = past.Retentions.Items.Select(one =>
            (one.Events, one.DroppedRevision, past.Dropped)
        );
        foreach ((EventLog log, long after, long until) in logs.Append((_store.Events, past.Dropped, past.Revision)))
        {
            for (ChangeId? last = ChangeId.EndOf(after); last is { } id; last = HashHistory(log, after, id, until))
            {
                yield return null;
            }
        }

        RangeScan scan = new(_store, KvRange.From(default), AsOf);
        int found = 0;
        ItemVisitor collect = (in KvItemSpan item) =>
        {
            KvInvariant.Check(found < _count, "the index holds more keys than the state counts");
            Entries[found++] = Pack(item.Stamp.Id, scan.VisitedAddress);
            return true;
        };
        while (!scan.IsOver)
        {
            scan.VisitBatch(collect);
            yield return null;
        }

        KvInvariant.Check(found == _count, "the index holds fewer keys than the state counts");
        Entries.Sort();
    }

    /// <summary>
    /// Passes each key to a visitor, oldest first, without reading its value. The visitor's result is ignored.
    /// </summary>
    public IEnumerable<object?> VisitKeys(ItemVisitor visitor) => Visit(visitor, isReverse: false);

    /// <summary>
    /// Like <see cref="VisitKeys"/>, but the values are read, and <see cref="KvItemSpan.Value"/> does not allocate.
    /// </summary>
    /// <exception cref="KvInvariantException">
    /// Thrown after the last key if the state in memory does not match its hash.
    /// </exception>
    public IEnumerable<object?> VisitValues(ItemVisitor visitor)
    {
        byte[] buffer = new byte[HardLimits.MaxKeyBytes + StoredValue.MaxCompressedLength];
        VersionTotals totals = _history;
        foreach (
            object? step in VisitKeys(
                (in KvItemSpan stored) =>
                {
                    KvItemSpan item = stored.Decompress(buffer);
                    totals.Add(item);
                    return visitor(item);
                }
            )
        )
        {
            yield return step;
        }

        if (totals.HashSum != _reader.View.Summary.VersionSum)
        {
            KvInvariant.Broken(
                $"the {_count} keys in memory do not match the state hash at applied index {_reader.View.AppliedIndex}"
            );
        }
    }

    /// <summary>Writes the <see cref="StateAnnex"/>.</summary>
    public IEnumerable<object?> WriteAnnex(IBufferWriter<byte> target)
    {
        target.Write(StateAnnex.Magic);
        foreach (ReadOnlyMemory<byte> part in SnapshotWriter.HeaderAndTables(_reader.View.Summary))
        {
            target.Write(part.Span);
            yield return null;
        }

        byte[] history = new byte[StateAnnex.HistoryBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(history, _history.HashSum);
        BinaryPrimitives.WriteInt64LittleEndian(history.AsSpan(16), _lastChangeMs);
        target.Write(history);

        // The keys' numbers follow newest first, because the importer gets the keys in that order.
        // The target may compute checksums, which must not happen under the lock.
        ArrayBufferWriter<byte> batch = new();
        long[] previous = new long[StateAnnex.NumbersPerKey];
        foreach (
            object? step in Visit((in KvItemSpan item) => WriteStamp(batch, item.Stamp, previous), isReverse: true)
        )
        {
            target.Write(batch.WrittenSpan);
            batch.ResetWrittenCount();
            yield return step;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _store.Moved -= NoteMove;
        _entries.Dispose();
    }

    private static UInt128 Pack(ChangeId id, long address) =>
        ((((UInt128)id.Revision << OrdinalBits) | (uint)id.Ordinal) << VersionStore.AddressBits) | (ulong)address;

    /// <summary>
    /// Writes a key's numbers as zigzag varints of their differences from the previous key's. Returns true, as a
    /// visitor.
    /// </summary>
    private static bool WriteStamp(ArrayBufferWriter<byte> target, in VersionMetadata stamp, long[] previous)
    {
        ReadOnlySpan<long> numbers =
        [
            stamp.Ordinal,
            stamp.ClusterTimeMs,
            stamp.Attribution.TimeMs,
            stamp.Attribution.Account,
        ];
        Span<byte> bytes = target.GetSpan(MaxVarintBytes * numbers.Length);
        int length = 0;
        for (int i = 0; i < numbers.Length; i++)
        {
            long difference = unchecked(numbers[i] - previous[i]);
            KeyVersion.WriteVarint(bytes, ref length, (difference << 1) ^ (difference >> 63));
        }

        numbers.CopyTo(previous);
        target.Advance(length);
        return true;
    }

    private void NoteMove(ChangeId id, long from, long to)
    {
        if (!id.IsAfter(AsOf))
        {
            _moves.Enqueue((id, from, to));
        }
    }

    /// <summary>Hashes the versions that a batch of changes replaced, and its tombstones.</summary>
    /// <param name="after">The log's dropped revision in the view.</param>
    /// <param name="last">The change after which the batch begins.</param>
    /// <param name="until">The log's newest revision in the view.</param>
    /// <returns>The batch's last change; null at the end.</returns>
    private ChangeId? HashHistory(EventLog log, long after, ChangeId last, long until)
    {
        using StoreLock.LockScope scope = _store.EnterRead(ChangeId.EndOf(after), log);
        long endBytes = _history.StoredBytes + BatchBytes;
        long position = _store.FindEventAfter(last, log: log);
        for (
            long end = position + VersionStore.ReadBatch;
            position < end && _history.StoredBytes < endBytes;
            position++
        )
        {
            if (position == log.End || _store[log[position]] is var change && change.ModRevision > until)
            {
                return null;
            }

            last = change.Stamp.Id;
            _lastChangeMs = Math.Max(_lastChangeMs, change.Stamp.ClusterTimeMs);
            KeyVersion? previous = change.IsTombstone
                ? _store[change.DeletedAddress]
                : _store.FindReplaced(change.Key, change.Stamp);
            if (previous is { } replaced)
            {
                bool isErased = _reader.View.Past.Retentions.IsErased(change.Key, change.ModRevision);
                _history.Add(replaced.AsSpan(), VersionTotals.ContentHashIf(isErased));
            }

            if (change.IsTombstone)
            {
                _history.Add(change.AsSpan());
            }
        }

        return last;
    }

    private IEnumerable<object?> Visit(ItemVisitor visitor, bool isReverse)
    {
        for (int done = 0; done < _count; )
        {
            done = VisitBatch(visitor, isReverse, done);
            yield return null;
        }
    }

    private int VisitBatch(ItemVisitor visitor, bool isReverse, int done)
    {
        using StoreLock.LockScope scope = _store.EnterRead(AsOf);
        Span<UInt128> entries = Entries;
        for (int work = 0, bytes = 0; done < _count && work < VersionStore.ReadBatch && bytes < BatchBytes; work++)
        {
            // Apply all moves before reading an address.
            if (_moves.TryDequeue(out (ChangeId Id, long From, long To) move))
            {
                UpdateAddress(entries, Pack(move.Id, move.From), move.To);
                continue;
            }

            KvItemSpan item = _store[(long)(entries[isReverse ? _count - 1 - done : done] & AddressMask)].AsSpan();
            visitor(item);
            done++;
            bytes += item.Length;
        }

        return done;
    }

    /// <summary>
    /// Updates the address of a moved version. There is no such entry if the version is history, or was found after its
    /// move.
    /// </summary>
    private static void UpdateAddress(Span<UInt128> entries, UInt128 moved, long address)
    {
        // Keys that were restored from a snapshot of etcd may share an id, and earlier moves leave their addresses
        // unsorted. So search for the place just before the id, and try every entry that has it.
        UInt128 id = moved & ~AddressMask;
        int before = entries.BinarySearch(id - 1);
        for (int i = before < 0 ? ~before : before + 1; i < entries.Length && (entries[i] & ~AddressMask) == id; i++)
        {
            if (entries[i] == moved)
            {
                entries[i] = id | (ulong)address;
            }
        }
    }
}
