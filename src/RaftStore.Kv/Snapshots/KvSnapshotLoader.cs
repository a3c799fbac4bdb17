using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// Builds a new store from the output of <see cref="Reads.KvReader.WriteSnapshot"/>, or only validates that output.
/// Loading does not affect the node's current store. Not thread-safe.
/// </summary>
/// <remarks>
/// The loader reads one part of the snapshot (such as a header or a key) at a time. The parts read so far always tell
/// the loader how long the next part is. A snapshot with an oversized key or value is rejected. Versions arrive in
/// index order, so they are appended without a search.
/// <para>
/// <see cref="Expect"/> names the next part and its length, and <see cref="Add"/> collects its bytes. The part's
/// <c>Take</c> method then checks and stores it, and expects the one after it. The order is: the header; each table's
/// header and records; each key's header, the key and its versions (<see cref="KvSnapshotFormat"/>).
/// </para>
/// </remarks>
public sealed class KvSnapshotLoader
{
    private const string IfNewer = "If a newer version of RaftStore wrote it, start that version.";

    // Holds each kind of header in turn.
    private readonly byte[] _headerBuffer = new byte[KvSnapshotFormat.HeaderBytes];
    private readonly bool _checksOnly;

    // The current key, followed by its current value.
    private byte[] _keyAndValue = new byte[2 * HardLimits.MaxKeyBytes];

    // The same with the value decompressed, if the snapshot has it compressed.
    private byte[] _original = [];

    // The previous key, to check the order.
    private readonly byte[] _lastKey = new byte[HardLimits.MaxKeyBytes];
    private int _lastKeyBytes;
    private VersionTotals _totals;

    // The key's previous version, and that version's size (0 for a tombstone).
    private VersionMetadata _previousStamp;
    private KeyVersion? _previousVersion;
    private int _previousBytes;

    // The current part is read into _target. _wantedBytes is the part's length, and _filledBytes counts the bytes
    // received so far.
    private SnapshotSection _part = SnapshotSection.Header;
    private byte[] _target;
    private int _filledBytes;
    private int _wantedBytes = KvSnapshotFormat.HeaderBytes;

    private StateSummary? _header;
    private KvState? _state;

    // The state hash that the header records.
    private UInt128 _hash;

    // Where the loader is: the current table, key and version, and how many of each are still to come.
    private int _tablesLeft;
    private StateTable? _table;
    private long _recordsLeft;
    private int _keyBytes;
    private long _keysLeft;
    private long _versionsLeft;
    private VersionMetadata _stamp;

    /// <summary>Creates a loader that expects the first byte.</summary>
    /// <param name="checksOnly">
    /// True to validate the snapshot without building a store. When only validating, the loader keeps just the tables
    /// and the current version in memory. Finish with <see cref="Check"/>.
    /// </param>
    public KvSnapshotLoader(bool checksOnly = false)
    {
        _target = _headerBuffer;
        _checksOnly = checksOnly;
    }

    private enum SnapshotSection
    {
        Header,
        TableHeader,
        RecordHeader,
        Record,
        KeyHeader,
        Key,
        VersionHeader,
        Value,
        End,
        Refused,
    }

    /// <summary>
    /// The oldest rules version to accept. Lower it only for a restore: a store of older rules cannot serve before
    /// <see cref="Store.KvStore.Fork"/>.
    /// </summary>
    public RulesVersion OldestRules { get; init; } = RulesVersion.Oldest;

    /// <summary>Adds the next block of the snapshot. Blocks may be split at any byte.</summary>
    /// <exception cref="FormatException">
    /// The bytes are not a snapshot in a known format; the loader cannot be used any more.
    /// </exception>
    public void Add(ReadOnlySpan<byte> block)
    {
        try
        {
            while (!block.IsEmpty)
            {
                if (_part is SnapshotSection.End or SnapshotSection.Refused)
                {
                    throw new FormatException(
                        "The snapshot has data after its last key, or after a part that was refused."
                    );
                }

                int count = Math.Min(block.Length, _wantedBytes - _filledBytes);
                block[..count].CopyTo(_target.AsSpan(_filledBytes));
                block = block[count..];
                _filledBytes += count;
                TakeFullParts();
            }
        }
        catch (FormatException)
        {
            _part = SnapshotSection.Refused;
            throw;
        }
    }

    /// <summary>Validates and describes the snapshot after its last block, without creating a store.</summary>
    /// <exception cref="FormatException">The snapshot is incomplete, or does not match its own state hash.</exception>
    public KvSnapshotInfo Check()
    {
        if (_part != SnapshotSection.End || _header is null)
        {
            throw new FormatException("The snapshot ends before its last key, or part of it was refused.");
        }

        // A loader can be completed only once, so that two stores never share the same mutable state.
        _part = SnapshotSection.Refused;
        StateSummary counted = _header with { VersionSum = _totals.HashSum };
        if (!counted.Matches(_totals) || counted.Hash() != _hash)
        {
            throw new FormatException(
                $"The snapshot's {_totals.Keys} keys of {_totals.StoredBytes} bytes do not match the state hash that it records."
            );
        }

        return new KvSnapshotInfo(
            counted.Revision,
            counted.CompactedRevision,
            counted.AppliedIndex,
            counted.ClusterTimeMs,
            _totals.LiveKeys,
            _totals.Versions,
            counted.StoredBytes,
            counted.HashText()
        );
    }

    /// <summary>
    /// Frees the memory of an unfinished store at once. The loader cannot be used afterwards. A store that was already
    /// created from this loader is not affected.
    /// </summary>
    public void Abandon()
    {
        _state?.Versions.Dispose();
        _state = null;
        _part = SnapshotSection.Refused;
    }

    /// <summary>Returns the loaded state.</summary>
    /// <exception cref="FormatException">The snapshot is incomplete, or does not match its own state hash.</exception>
    internal KvState Complete()
    {
        KvInvariant.Check(!_checksOnly, "a loader that only checks was asked for its store");
        Check();
        KvState state = _state!;
        state.Restore(_header!, _totals);
        _state = null;
        return state;
    }

    // Loop, because the next part may have length 0 and so be complete already.
    private void TakeFullParts()
    {
        while (_filledBytes == _wantedBytes && _part != SnapshotSection.End)
        {
            switch (_part)
            {
                case SnapshotSection.Header:
                    TakeHeader();
                    break;
                case SnapshotSection.TableHeader:
                    TakeTableHeader();
                    break;
                case SnapshotSection.RecordHeader:
                    TakeRecordHeader();
                    break;
                case SnapshotSection.Record:
                    TakeRecord();
                    break;
                case SnapshotSection.KeyHeader:
                    TakeKeyHeader();
                    break;
                case SnapshotSection.Key:
                    TakeKey();
                    break;
                case SnapshotSection.VersionHeader:
                    TakeVersionHeader();
                    break;
                case SnapshotSection.Value:
                    TakeVersion();
                    break;
                default:
                    throw new KvInvariantException("a snapshot's loader took a part that does not exist");
            }
        }
    }

    private void TakeHeader()
    {
        _header = KvSnapshotFormat.ReadHeader(_headerBuffer, out _tablesLeft, out _hash, OldestRules);

        // The rules start out unset, because the snapshot's own table restores them.
        _state = new KvState(KvLimits.Default) { Rules = RulesVersion.None };
        _keysLeft = _header.EntryCount;
        ExpectTableOrKey();
    }

    private void TakeTableHeader()
    {
        uint id = KvSnapshotFormat.ReadTableHeader(_headerBuffer, out _recordsLeft);
        _table = _state!.Tables.Find(id)
            ?? throw new FormatException($"The snapshot holds a table {id} that this version does not know. {IfNewer}");
        _tablesLeft--;
        ExpectRecordOrTable();
    }

    private void TakeRecordHeader()
    {
        uint recordBytes = BinaryPrimitives.ReadUInt32LittleEndian(_headerBuffer);
        if (recordBytes > TableView.MaxRecordBytes)
        {
            throw new FormatException($"The snapshot holds a record of {recordBytes} bytes.");
        }

        Expect(SnapshotSection.Record, new byte[recordBytes], (int)recordBytes);
    }

    private void TakeRecord()
    {
        if (!_table!.TryRestore(_target))
        {
            throw new FormatException(
                $"The snapshot holds a record of {_target.Length} bytes that does not fit table {_table.Freeze().Id}. {IfNewer}"
            );
        }

        _recordsLeft--;
        ExpectRecordOrTable();
    }

    private void TakeKeyHeader()
    {
        uint keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(_headerBuffer);
        _versionsLeft = BinaryPrimitives.ReadUInt32LittleEndian(_headerBuffer.AsSpan(4));
        if (keyBytes is 0 or > HardLimits.MaxKeyBytes || _versionsLeft == 0)
        {
            throw new FormatException($"The snapshot holds a key of {keyBytes} bytes with {_versionsLeft} versions.");
        }

        _keyBytes = (int)keyBytes;
        Expect(SnapshotSection.Key, _keyAndValue, _keyBytes);
    }

    private void TakeKey()
    {
        ReadOnlySpan<byte> key = _keyAndValue.AsSpan(0, _keyBytes);
        if (key.SequenceCompareTo(_lastKey.AsSpan(0, _lastKeyBytes)) <= 0)
        {
            throw new FormatException("The snapshot's keys are not in order.");
        }

        key.CopyTo(_lastKey);
        _lastKeyBytes = _keyBytes;
        _previousStamp = default;
        _previousVersion = null;
        _previousBytes = 0;
        _totals.Keys++;
        Expect(SnapshotSection.VersionHeader, _headerBuffer, KvSnapshotFormat.VersionHeaderBytes);
    }

    private void TakeVersionHeader()
    {
        // The header is longer if it has an attribution. Keep what has arrived, and wait for the rest.
        int headerBytes = KvSnapshotFormat.HeaderBytesOf(_headerBuffer);
        if (headerBytes > _wantedBytes)
        {
            Expect(SnapshotSection.VersionHeader, _headerBuffer, headerBytes, _filledBytes);
            return;
        }

        _stamp = KvSnapshotFormat.ReadVersionHeader(_headerBuffer, out int valueBytes);

        // A version that is still in history must be preceded in the snapshot by the version that it replaced. Only a
        // key's oldest version may be at or below the header's DroppedRevision.
        bool createsKey = _stamp.Version == 1;
        bool keyWasAbsent = _previousBytes == 0;
        bool isOldest = _previousStamp.ModRevision == 0;
        bool follows =
            _stamp.ModRevision > _header!.DroppedRevision
                ? createsKey == keyWasAbsent
                : isOldest && !_stamp.IsTombstone;
        if (
            !follows
            || !_stamp.Id.IsAfter(_previousStamp.Id)
            || _stamp.ModRevision > _header.Revision
            || _stamp.ClusterTimeMs > _header.ClusterTimeMs
        )
        {
            throw new FormatException(
                $"The snapshot holds a version of revision {_stamp.ModRevision} at {_stamp.ClusterTimeMs} ms "
                    + $"after one of revision {_previousStamp.ModRevision}."
            );
        }

        if (_keyAndValue.Length < _keyBytes + valueBytes)
        {
            // Grow by at least a quarter, so that slowly growing values cause few copies.
            Array.Resize(ref _keyAndValue, Math.Max(_keyBytes + valueBytes, _keyAndValue.Length / 4 * 5));
        }

        Expect(SnapshotSection.Value, _keyAndValue, _keyBytes + valueBytes, _keyBytes);
    }

    private void TakeVersion()
    {
        ReadOnlySpan<byte> stored = _keyAndValue.AsSpan(0, _wantedBytes);
        bool isCompressed = KvSnapshotFormat.IsCompressed(_headerBuffer);
        KvItemSpan version = new(isCompressed ? Decompress(stored) : stored, _keyBytes, _stamp);
        _totals.Add(version, _previousBytes);
        _previousStamp = _stamp;
        _previousBytes = _stamp.IsTombstone ? 0 : version.Length;
        if (!_checksOnly)
        {
            VersionStore store = _state!.Versions;
            bool isEvent = _stamp.ModRevision > _header!.DroppedRevision;
            KeyLookupResult last = new(store.Index.End, _previousVersion);
            _previousVersion = store.Append(last, version.Key, stored[_keyBytes..], _stamp, isEvent, isCompressed);
        }

        if (--_versionsLeft > 0)
        {
            Expect(SnapshotSection.VersionHeader, _headerBuffer, KvSnapshotFormat.VersionHeaderBytes);
            return;
        }

        // This was the key's newest version. If it is live, Reindex attaches the key to its lease and its lock.
        if (!_checksOnly && !_stamp.IsTombstone && !_state!.Reindex(version.Key, before: default, _stamp))
        {
            throw new FormatException($"The snapshot holds a key of lease {_stamp.Lease}, which does not exist.");
        }

        _keysLeft--;
        ExpectKeyOrEnd();
    }

    /// <returns>The key, followed by the original value.</returns>
    private ReadOnlySpan<byte> Decompress(ReadOnlySpan<byte> stored)
    {
        if (_original.Length == 0)
        {
            _original = new byte[HardLimits.MaxKeyBytes + ValueCompression.MaxValueBytes];
        }

        stored[.._keyBytes].CopyTo(_original);
        int valueBytes = ValueCompression.TryDecompress(stored[_keyBytes..], _original.AsSpan(_keyBytes));
        if (valueBytes < 0)
        {
            throw new FormatException(
                $"The snapshot holds an invalid compressed value at revision {_stamp.ModRevision}."
            );
        }

        return _original.AsSpan(0, _keyBytes + valueBytes);
    }

    private void ExpectRecordOrTable()
    {
        if (_recordsLeft > 0)
        {
            Expect(SnapshotSection.RecordHeader, _headerBuffer, TableView.RecordHeaderBytes);
        }
        else
        {
            ExpectTableOrKey();
        }
    }

    private void ExpectTableOrKey()
    {
        if (_tablesLeft > 0)
        {
            Expect(SnapshotSection.TableHeader, _headerBuffer, KvSnapshotFormat.TableHeaderBytes);
            return;
        }

        if (!_state!.Tables.Freeze().Equals(_header!.Tables))
        {
            throw new FormatException("The snapshot's tables do not match the hash that it records.");
        }

        RulesVersionTable.RequireRules(_state.Tables, hasKeys: _keysLeft > 0);
        ExpectKeyOrEnd();
    }

    private void ExpectKeyOrEnd()
    {
        if (_keysLeft > 0)
        {
            Expect(SnapshotSection.KeyHeader, _headerBuffer, KvSnapshotFormat.KeyHeaderBytes);
        }
        else
        {
            _part = SnapshotSection.End;
        }
    }

    private void Expect(SnapshotSection part, byte[] target, int wantedBytes, int filledBytes = 0)
    {
        _part = part;
        _target = target;
        _filledBytes = filledBytes;
        _wantedBytes = wantedBytes;
    }
}
