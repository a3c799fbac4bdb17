using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// Builds a new store from the output of <see cref="Reads.KvReader.WriteSnapshot"/>, or only validates that output.
/// Loading does not affect the node's current store. Not thread-safe.
/// </summary>
/// <remarks>
/// The calling thread reads one section of the snapshot (such as a header or a key) at a time, and checks their order.
/// The sections read so far always tell how long the next one is. The versions are collected in parts, which other
/// threads decode, hash and store (<see cref="SnapshotPartQueue"/>).
/// <para>
/// <see cref="Expect"/> names the next section and its length, and <see cref="Add"/> collects its bytes. The section's
/// <c>Take</c> method then checks it, and expects the one after it. The order is: the header; each table's header and
/// records; each key's header, the key and its versions (<see cref="KvSnapshotFormat"/>).
/// </para>
/// </remarks>
#pragma warning disable CA1001 // The parts are freed at the end of the snapshot, by Abandon, or else by finalizers.
public sealed class KvSnapshotLoader
#pragma warning restore CA1001
{
    private const string IfNewer = "If a newer version of RaftStore wrote it, start that version.";

    // Holds each kind of header in turn.
    private readonly byte[] _headerBuffer = new byte[KvSnapshotFormat.HeaderBytes];

    // The current key, and the previous one, to check the order.
    private readonly byte[] _key = new byte[HardLimits.MaxKeyBytes];
    private readonly byte[] _lastKey = new byte[HardLimits.MaxKeyBytes];
    private int _lastKeyBytes;

    private readonly EventCounts _history = new();
    private SnapshotPartQueue? _parts;
    private VersionTotals _totals;

    // The current section is read into _target, or into the current part if it is a value. _wantedBytes is the
    // section's length, and _filledBytes counts the bytes received so far.
    private SnapshotSection _section = SnapshotSection.Header;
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

    // The current key's latest version so far; the default before its first.
    private VersionMetadata _stamp;

    /// <summary>Creates a loader that expects the first byte.</summary>
    /// <param name="mode">
    /// What to do with the versions. After <see cref="SnapshotLoadMode.Check"/>, finish with <see cref="Check"/>.
    /// </param>
    public KvSnapshotLoader(SnapshotLoadMode mode = SnapshotLoadMode.Load)
    {
        _target = _headerBuffer;
        Mode = mode;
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

    /// <summary>What this loader does with the versions.</summary>
    public SnapshotLoadMode Mode { get; }

    /// <summary>
    /// The oldest rules version to accept. Lower it only for a restore: a store of older rules cannot serve before
    /// <see cref="Store.KvStore.Fork"/>.
    /// </summary>
    public RulesVersion OldestRules { get; init; } = RulesVersion.Oldest;

    /// <summary>Runs a call on another thread, so that all cores share the work; null to use only this one.</summary>
    public Func<Action, Task>? Offload { get; init; }

    /// <summary>How many bytes of versions one thread loads at a time; at most 2 MiB.</summary>
    public int PartBytes { get; init; } = 1 << 20;

    /// <summary>Adds the next block of the snapshot. Blocks may be split at any byte.</summary>
    /// <exception cref="FormatException">
    /// The bytes so far are not a snapshot in a known format; the loader cannot be used any more.
    /// </exception>
    public void Add(ReadOnlySpan<byte> block)
    {
        try
        {
            while (!block.IsEmpty)
            {
                if (_section is SnapshotSection.End or SnapshotSection.Refused)
                {
                    throw new FormatException(
                        "The snapshot has data after its last key, or after a part that was refused."
                    );
                }

                int count = Math.Min(block.Length, _wantedBytes - _filledBytes);
                Span<byte> target = _section == SnapshotSection.Value ? _parts!.Current.End(_wantedBytes) : _target;
                block[..count].CopyTo(target[_filledBytes..]);
                block = block[count..];
                _filledBytes += count;
                TakeFullSections();
            }
        }
        catch (FormatException)
        {
            Abandon();
            throw;
        }
    }

    /// <summary>Validates and describes the snapshot after its last block, without creating a store.</summary>
    /// <exception cref="FormatException">The snapshot is incomplete, or does not match its own state hash.</exception>
    public KvSnapshotInfo Check()
    {
        if (_section != SnapshotSection.End || _header is null)
        {
            throw new FormatException("The snapshot ends before its last key, or part of it was refused.");
        }

        // A loader can be completed only once, so that two stores never share the same mutable state.
        _section = SnapshotSection.Refused;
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
        _parts?.Dispose();
        _state?.Versions.Dispose();
        _state = null;
        _section = SnapshotSection.Refused;
    }

    /// <summary>Returns the loaded state.</summary>
    /// <exception cref="FormatException">The snapshot is incomplete, or does not match its own state hash.</exception>
    internal KvState Complete()
    {
        KvInvariant.Check(Mode != SnapshotLoadMode.Check, "a loader that only checks was asked for its store");
        Check();
        KvState state = _state!;
        state.Restore(_header!, _totals, _history);
        _state = null;
        return state;
    }

    // Loop, because the next section may have length 0 and so be complete already.
    private void TakeFullSections()
    {
        while (_filledBytes == _wantedBytes && _section != SnapshotSection.End)
        {
            switch (_section)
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
                    throw new KvInvariantException("a snapshot's loader took a section that does not exist");
            }
        }
    }

    private void TakeHeader()
    {
        _header = KvSnapshotFormat.ReadHeader(_headerBuffer, out _tablesLeft, out _hash, OldestRules);

        // The rules start out unset, because the snapshot's own table restores them.
        _state = new KvState(KvLimits.Default) { Rules = RulesVersion.None };
        _parts = new SnapshotPartQueue(_state.Versions, Mode, PartBytes, Offload);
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
        Expect(SnapshotSection.Key, _key, _keyBytes);
    }

    private void TakeKey()
    {
        ReadOnlySpan<byte> key = _key.AsSpan(0, _keyBytes);
        if (key.SequenceCompareTo(_lastKey.AsSpan(0, _lastKeyBytes)) <= 0)
        {
            throw new FormatException("The snapshot's keys are not in order.");
        }

        key.CopyTo(_lastKey);
        _lastKeyBytes = _keyBytes;
        _stamp = default;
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

        VersionMetadata previous = _stamp;
        _stamp = KvSnapshotFormat.ReadVersionHeader(_headerBuffer, out int valueBytes);
        CheckFollows(previous);
        _state!.Notes.AddVersion(_stamp.ModRevision, isLive: _versionsLeft == 1 && !_stamp.IsTombstone);
        if (_stamp.ModRevision > _header!.DroppedRevision && Mode != SnapshotLoadMode.Check)
        {
            _history.Add(_stamp.ModRevision);
        }

        // A tombstone stays in the part of the version that it deletes, because it holds that version's address.
        if (!_stamp.IsTombstone && !_parts!.Current.HasRoomFor(_keyBytes + valueBytes))
        {
            _parts.Submit();
        }

        _versionsLeft--;
        bool isCompressed = KvSnapshotFormat.IsCompressed(_headerBuffer);
        _parts!.Current.Add(
            _key.AsSpan(0, _keyBytes),
            _stamp,
            valueBytes,
            isCompressed,
            KvSnapshotFormat.IsErased(_headerBuffer),
            isNewest: _versionsLeft == 0
        );
        Expect(SnapshotSection.Value, target: [], valueBytes);
    }

    /// <summary>
    /// A version that is still in history must be preceded in the snapshot by the version that it replaced. Only a
    /// key's oldest version may be at or below its dropped revision.
    /// </summary>
    /// <param name="previous">The key's previous version; the default if there is none.</param>
    private void CheckFollows(in VersionMetadata previous)
    {
        bool createsKey = _stamp.Version == 1;
        bool keyWasAbsent = previous.Version == 0;
        bool isOldest = previous.ModRevision == 0;
        bool follows =
            _stamp.ModRevision
            > _state!.Retained.Current.DroppedRevisionOf(_key.AsSpan(0, _keyBytes), _header!.DroppedRevision)
                ? createsKey == keyWasAbsent
                : isOldest && !_stamp.IsTombstone;
        if (
            !follows
            || !_stamp.Id.IsAfter(previous.Id)
            || _stamp.ModRevision > _header.Revision
            || _stamp.ClusterTimeMs > _header.ClusterTimeMs
        )
        {
            throw new FormatException(
                $"The snapshot holds a version of revision {_stamp.ModRevision} at {_stamp.ClusterTimeMs} ms "
                    + $"after one of revision {previous.ModRevision}."
            );
        }
    }

    private void TakeVersion()
    {
        if (_versionsLeft > 0)
        {
            Expect(SnapshotSection.VersionHeader, _headerBuffer, KvSnapshotFormat.VersionHeaderBytes);
            return;
        }

        // This was the key's newest version. If it is live, Reindex attaches the key to its lease and its lock.
        if (
            Mode != SnapshotLoadMode.Check
            && !_stamp.IsTombstone
            && !_state!.Reindex(_key.AsSpan(0, _keyBytes), before: default, _stamp)
        )
        {
            throw new FormatException($"The snapshot holds a key of lease {_stamp.Lease}, which does not exist.");
        }

        _keysLeft--;
        ExpectKeyOrEnd();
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
            _totals.Add(_parts!.Finish());
            _parts.Dispose();
            _section = SnapshotSection.End;
        }
    }

    private void Expect(SnapshotSection section, byte[] target, int wantedBytes, int filledBytes = 0)
    {
        _section = section;
        _target = target;
        _filledBytes = filledBytes;
        _wantedBytes = wantedBytes;
    }
}
