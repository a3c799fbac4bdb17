using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Export;

/// <summary>
/// Builds a store without history from keys that keep their revisions and versions. The rest of the state comes from a
/// <see cref="StateAnnex"/> (the part of an export that only RaftStore reads), or is added piece by piece. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// An import has three phases:
/// <list type="number">
/// <item>The tables. For RaftStore's own export, call <see cref="UseAnnex"/>. For a snapshot that etcd wrote, add the
/// leases, users and roles one by one.</item>
/// <item>The keys, with <see cref="AddKey"/>. The annex is a stream whose rest holds each key's times and author, so
/// each call reads a little more of it.</item>
/// <item><see cref="Complete"/>, which checks the result against the annex's state hash, if there is one.</item>
/// </list>
/// Every method throws <see cref="FormatException"/> for input that no store can hold. The importer is useless
/// afterwards. The messages describe the caller's file as "it", and call the annex "RaftStore's part".
/// </remarks>
/// <param name="checksOnly">
/// True to keep only keys and tables in memory. <see cref="Complete"/> then gives no store.
/// </param>
public sealed class StateImporter(bool checksOnly) : IDisposable
{
    private readonly KvState _state = new(KvLimits.Default);

    private readonly byte[] _compressed = new byte[StoredValue.MaxCompressedLength];

    // The annex's numbers for the previous key. The next key's numbers are stored as differences from these.
    private readonly long[] _numbers = new long[StateAnnex.NumbersPerKey];

    // Reads the annex's next block. _block is the unread rest of the current one.
    private Func<ReadOnlyMemory<byte>>? _readBlock;
    private ReadOnlyMemory<byte> _block;

    // From the annex: its header (null without an annex), the state hash, and the sum of the hashes of the history.
    // The state hash covers the history, which is not exported, so that sum stands in for it.
    private StateSummary? _header;
    private UInt128 _exportedHash;
    private UInt128 _historySum;

    // Of the keys added so far.
    private VersionTotals _totals;
    private long _lastModRevision;

    // True once a store owns the keys' memory.
    private bool _hasGivenStore;

    /// <summary>The users and roles so far.</summary>
    public AuthView Auth => _state.Auth.Current;

    /// <summary>The number of leases so far.</summary>
    public int LeaseCount => _state.Leases.Count;

    /// <summary>
    /// Takes the tables from an annex. Call this first, and then add only the keys of the same export, newest first.
    /// </summary>
    /// <param name="readBlock">
    /// Returns the annex's next bytes, or nothing at its end. They must stay valid until the next call.
    /// </param>
    public void UseAnnex(Func<ReadOnlyMemory<byte>> readBlock)
    {
        _readBlock = readBlock;

        // A new state has the latest rules. Clear them, so that the annex can restore its own.
        _state.Rules = RulesVersion.None;
        Require(
            Take(StateAnnex.Magic.Length).AsSpan().SequenceEqual(StateAnnex.Magic),
            "RaftStore's part has an unknown format"
        );
        _header = KvSnapshotFormat.ReadHeader(
            Take(KvSnapshotFormat.HeaderBytes),
            out int tables,
            out _exportedHash,
            RulesVersion.OldestRestorable
        );
        RestoreTables(tables);
        Require(_state.Tables.Freeze().Equals(_header.Tables), "its tables do not match their hash");
        RulesVersionTable.RequireRules(_state.Tables, hasKeys: _header.EntryCount > 0);
        ReadHistorySummary(_header);
    }

    /// <summary>Adds a lease, which begins with its whole time to live.</summary>
    public void AddLease(long id, long ttlMs)
    {
        Require(id != 0 && !HasLease(id) && KvLease.IsTtl(ttlMs), "a lease has an impossible id or time to live");
        _state.Leases.Add(new KvLease(id, ttlMs, RenewedMs: 0, IsSingleKey: false));
    }

    /// <summary>True if the lease exists.</summary>
    public bool HasLease(long id) => _state.Leases.Find(id) is not null;

    /// <summary>Adds a user, with a new account number.</summary>
    /// <param name="secret">See <see cref="AuthAccount.Secret"/>.</param>
    public void AddUser(string name, string secret, IReadOnlyList<string> roles) =>
        Add(
            new AuthAccount(
                name,
                IsToken: false,
                Auth.NextAccountNumber,
                secret,
                Auth.Revision + 1,
                ExpiresMs: 0,
                roles
            )
        );

    /// <summary>Adds a role without administrative permissions.</summary>
    public void AddRole(string name, IReadOnlyList<KeyPermission> permissions) =>
        Add(new AuthRole(name, permissions, AdminPermissions.None));

    /// <summary>Turns authentication on.</summary>
    public void EnableAuth() => _state.Auth.Change(isEnabled: true, [], []);

    /// <summary>True if the key has been added.</summary>
    public bool HasKey(ReadOnlySpan<byte> key) => _state.Versions.Find(key).IsLive;

    /// <summary>Adds a key that has not been added yet, and compresses its value. Its lease must exist.</summary>
    public void AddKey(
        ReadOnlySpan<byte> keyAndValue,
        int keyBytes,
        long createRevision,
        long modRevision,
        long version,
        long lease
    )
    {
        if (keyBytes is 0 or > HardLimits.MaxKeyBytes || keyAndValue.Length - keyBytes > HardLimits.MaxValueBytes)
        {
            throw new FormatException(
                $"a key has {keyBytes} bytes and its value {keyAndValue.Length - keyBytes}, but RaftStore "
                    + $"holds keys of 1 to {HardLimits.MaxKeyBytes} bytes and values of up to {HardLimits.MaxValueBytes}"
            );
        }

        Require(
            createRevision > 0
                && createRevision <= modRevision
                && version is > 0 and <= BumpRevisionCommand.MaxRevision,
            "a key has impossible revisions or an impossible version"
        );
        VersionMetadata stamp = ReadKeyMetadata(
            new VersionMetadata(createRevision, modRevision, version, lease, ClusterTimeMs: 0)
        );
        KvItemSpan item = new(keyAndValue, keyBytes, stamp);
        KeyLookupResult was = _state.Versions.Find(item.Key);
        const string Problem = "a key is repeated, or its lease does not exist";
        Require(was.Newest is null, Problem);
        if (checksOnly)
        {
            Require(lease == 0 || HasLease(lease), Problem);
        }
        else
        {
            // Attaches the key to its lease, and records it if it is a claim on a lock.
            bool leaseExists = _state.Reindex(item.Key, before: default, stamp);
            Require(leaseExists, Problem);
        }

        if (checksOnly)
        {
            _state.Versions.Append(was, item.Key, value: default, stamp, isEvent: false);
            _totals.Add(item);
        }
        else
        {
            StoredValue value = StoredValue.Compress(item.Value, _compressed);
            KeyVersion added = _state.Versions.Append(was, item.Key, value, stamp, isEvent: false);
            _totals.Add(added.AsSpan(), item.HashKeyAndValue());
        }

        _totals.Keys++;
        _state.Notes.AddVersion(modRevision, isLive: true);
        _lastModRevision = Math.Max(_lastModRevision, modRevision);
    }

    /// <summary>Ends the import. With an annex, checks that the state is the one that was exported.</summary>
    /// <param name="revision">The store's revision.</param>
    /// <returns>
    /// The store, which the caller must dispose, and its description. With an annex, the state hash is that of the
    /// exported state with its history. Without one, it is empty.
    /// </returns>
    public (KvStore? Store, KvSnapshotInfo Facts) Complete(long revision)
    {
        Require(
            revision >= Math.Max(1, _lastModRevision)
                && (_header is not null || revision <= BumpRevisionCommand.MaxRevision),
            "its revision is impossible, or above 2^52"
        );
        StateSummary? exported = _header is null ? null : VerifyExport(_header, revision);

        // Without an annex, the state counts as the result of one log entry. In both cases all history is compacted.
        StateSummary summary = exported ?? _state.Summarize() with { AppliedIndex = 1 };
        foreach (Retention retention in _state.Retained.Current.Items)
        {
            retention.DroppedRevision = revision;
            retention.DroppedMs = _state.Clock.DroppedMs;
        }

        _state.Restore(
            summary with
            {
                Revision = revision,
                CompactedRevision = revision,
                DroppedRevision = revision,
                OwedTrims = 0,
            },
            _totals,
            new EventCounts()
        );
        _state.DroppedDeletions.AddAll(revision);
        _hasGivenStore = !checksOnly;

        // Without history, the compacted revision is the revision, and there are as many versions as keys.
        return (
            checksOnly ? null : new KvStore(_state),
            new KvSnapshotInfo(
                revision,
                revision,
                summary.AppliedIndex,
                summary.ClusterTimeMs,
                _totals.Keys,
                _totals.Keys,
                _totals.StoredBytes,
                exported?.HashText() ?? ""
            )
        );
    }

    /// <summary>Frees the keys, unless they belong to a completed store.</summary>
    public void Dispose()
    {
        if (!_hasGivenStore)
        {
            _state.Versions.Dispose();
        }
    }

    private static void Require(bool holds, string problem)
    {
        if (!holds)
        {
            throw new FormatException(problem);
        }
    }

    private void RestoreTables(int tables)
    {
        for (; tables > 0; tables--)
        {
            StateTable? table = _state.Tables.Find(
                KvSnapshotFormat.ReadTableHeader(Take(KvSnapshotFormat.TableHeaderBytes), out long records)
            );
            Require(
                table is not null,
                "it holds an unknown table. If a newer version of RaftStore wrote it, use that version"
            );
            for (; records > 0; records--)
            {
                uint bytes = BinaryPrimitives.ReadUInt32LittleEndian(Take(TableView.RecordHeaderBytes));
                Require(
                    bytes <= TableView.MaxRecordBytes && table!.TryRestore(Take((int)bytes)),
                    "it holds a record that does not fit its table"
                );
            }
        }
    }

    /// <summary>Reads all that the annex keeps of the history: its hash, and the time of its last change.</summary>
    private void ReadHistorySummary(StateSummary header)
    {
        byte[] history = Take(StateAnnex.HistoryBytes);
        _historySum = BinaryPrimitives.ReadUInt128LittleEndian(history);
        long lastChangeMs = BinaryPrimitives.ReadInt64LittleEndian(history.AsSpan(16));
        Require(lastChangeMs >= 0 && lastChangeMs <= header.ClusterTimeMs, "its last change has an impossible time");
        if (lastChangeMs > 0)
        {
            // The history is gone. Without this, a read at a time before its last change would get the imported state.
            _state.Clock.NoteDropped(lastChangeMs);
        }
    }

    private void Add(AuthRecord record)
    {
        // Decoding the encoded record checks it as the loading of a snapshot would.
        if (
            AuthRecord.Read(record.ToRecord()) is null
            || Auth.FindSameAs(record) is not null
            || Auth.Content.Count == AuthView.MaxRecords
        )
        {
            throw new FormatException(
                $"'{record.Name[..Math.Min(record.Name.Length, AuthRecord.MaxPlainNameLength)]}' cannot be stored. "
                    + $"RaftStore holds {AuthView.MaxRecords} users and roles of {AuthRecord.MaxBytes >> 10} KiB each, with distinct "
                    + $"names of 1 to {AuthRecord.MaxNameLength} characters. Change it in the source, and save that again"
            );
        }

        _state.Auth.Change(Auth.IsEnabled, [record], []);
    }

    /// <summary>Checks that the keys give the exported state hash, and that they have used up the annex.</summary>
    /// <returns>The summary of the exported state.</returns>
    private StateSummary VerifyExport(StateSummary header, long revision)
    {
        StateSummary exported = header with { VersionSum = unchecked(_totals.HashSum + _historySum) };
        Require(
            exported.Revision == revision && exported.Hash() == _exportedHash && IsAnnexAtEnd(),
            "its keys do not match the state hash that it records"
        );
        return exported;
    }

    private bool IsAnnexAtEnd() => _block.IsEmpty && _readBlock!().IsEmpty;

    /// <summary>Adds the next key's ordinal, times and author from the annex, if there is one.</summary>
    private VersionMetadata ReadKeyMetadata(VersionMetadata stamp)
    {
        if (_header is null)
        {
            return stamp;
        }

        for (int i = 0; i < _numbers.Length; i++)
        {
            long zigzag = TakeVarint();
            _numbers[i] = unchecked(_numbers[i] + ((zigzag >>> 1) ^ -(zigzag & 1)));
        }

        long ordinal = _numbers[0];
        long clusterTimeMs = _numbers[1];
        long timeMs = _numbers[2];
        long account = _numbers[3];
        bool hasNoAuthor = timeMs == 0 && account == 0;
        bool hasValidAuthor = timeMs is > 0 and <= Attribution.MaxTimeMs && account >= Attribution.LeaseExpiry;
        Require(
            ordinal is >= 0 and <= int.MaxValue
                && clusterTimeMs >= 0
                && clusterTimeMs <= _header.ClusterTimeMs
                && (hasNoAuthor || hasValidAuthor),
            "a key has an impossible time or author"
        );
        return stamp with
        {
            Ordinal = (int)ordinal,
            ClusterTimeMs = clusterTimeMs,
            Attribution = new Attribution(timeMs, account),
        };
    }

    private long TakeVarint()
    {
        long number = 0;
        for (int shift = 0; shift < 64; shift += 7)
        {
            byte part = TakeUpTo(1)[0];
            number |= (part & 0x7FL) << shift;
            if (part < 0x80)
            {
                return number;
            }
        }

        throw new FormatException("RaftStore's part holds a number that is too long");
    }

    private byte[] Take(int length)
    {
        // The buffer grows with the bytes that are there, because the length may be wrong.
        ArrayBufferWriter<byte> bytes = new();
        while (bytes.WrittenCount < length)
        {
            bytes.Write(TakeUpTo(length - bytes.WrittenCount));
        }

        return bytes.WrittenSpan.ToArray();
    }

    private ReadOnlySpan<byte> TakeUpTo(int length)
    {
        if (_block.IsEmpty)
        {
            _block = _readBlock!();
        }

        Require(!_block.IsEmpty, "RaftStore's part ends too early");
        ReadOnlySpan<byte> taken = _block.Span[..Math.Min(length, _block.Length)];
        _block = _block[taken.Length..];
        return taken;
    }
}
