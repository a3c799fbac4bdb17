using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>One archived change. The key and the value are valid until the next change is read.</summary>
/// <param name="TimeMs">
/// With an attribution, the cluster time. Otherwise a time of day by which the change had been made.
/// </param>
/// <param name="Version">The key's version; 0 for a deletion.</param>
/// <param name="Lease">
/// The key's lease, or null. The lease's TTL is 0 if the lease had already ended when the change was archived.
/// </param>
internal readonly record struct ArchivedChange(
    long Revision,
    long TimeMs,
    long Version,
    KvLease? Lease,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    Attribution Attribution,
    ChangeNote? Note = null
);

/// <summary>
/// Reads and validates a list of archived changes (<see cref="ChangeArchiveFormat"/>), with one change in memory at a
/// time. Not thread-safe.
/// </summary>
/// <remarks>
/// Every member of this class throws <see cref="FormatException"/> if the bytes are not a valid list of changes.
/// </remarks>
public sealed class ChangeArchiveReader
{
    /// <summary>Revisions stay below this, because many JSON parsers keep only 53 bits of a number.</summary>
    private const long RevisionLimit = 1L << 53;

    // The kinds of a lease in the file. An ordinary lease has kind 0.
    private const long SingleKeyKind = 1;
    private const long SessionKind = 2;

    private readonly Func<ReadOnlyMemory<byte>> _readBlock;
    private ReadOnlyMemory<byte> _unread;
    private byte[] _buffer = new byte[ChangeArchiveFormat.HeaderBytes];
    private long _changesLeft;
    private long _minNextRevision;

    /// <summary>Reads the header and the tables.</summary>
    /// <param name="readBlock">
    /// Returns the next bytes, or an empty block at the end. Blocks may be split at any byte.
    /// </param>
    public ChangeArchiveReader(Func<ReadOnlyMemory<byte>> readBlock)
    {
        _readBlock = readBlock;

        // ChangeArchiveFormat shows the layout. FieldAt counts in fields of 8 bytes.
        ReadOnlySpan<byte> head = Read(ChangeArchiveFormat.HeaderBytes).Span;
        (uint format, uint records) = ChangeArchiveFormat.Unpack(head.FieldAt(1));
        if (!head.StartsWith(ChangeArchiveFormat.Magic))
        {
            throw Invalid($"The file is not a list of changes.");
        }

        RulesVersionTable.CheckFormat(format, RulesVersion.OldestRestorable);
        Header = new ChangeArchiveHeader(
            AfterRevision: head.FieldAt(2),
            Revision: head.FieldAt(3),
            AppliedIndex: head.FieldAt(4),
            TimeMs: head.FieldAt(5),
            Keys: head.FieldAt(6),
            Changes: head.FieldAt(7)
        );
        if (
            Header is not { AfterRevision: > 0, Revision: < RevisionLimit, Changes: >= 0 }
            || Header.Revision < Header.AfterRevision
        )
        {
            throw Invalid($"The header is impossible: {Header}.");
        }

        _changesLeft = Header.Changes;
        _minNextRevision = Header.AfterRevision + 1;
        for (; records > 0; records--)
        {
            (uint id, uint recordBytes) = ChangeArchiveFormat.Unpack(
                Read(ChangeArchiveFormat.RecordHeaderBytes).Span.FieldAt(0)
            );
            if (recordBytes > TableView.MaxRecordBytes || !TryRestore(id, Read((int)recordBytes).Span))
            {
                throw Invalid(
                    $"A record of {recordBytes} bytes does not fit table {id}. If a newer RaftStore wrote the file, use that version."
                );
            }
        }

        if (TableChanges.Count == 0)
        {
            throw Invalid($"The list does not say when its tables changed.");
        }
    }

    /// <summary>Describes the list.</summary>
    public ChangeArchiveHeader Header { get; }

    /// <summary>The name of the file with the changes before these; empty if there is none.</summary>
    public string Previous { get; private set; } = "";

    /// <summary>
    /// The settings, the users, the rules version, the quotas and the leaders' clocks at the end of the list.
    /// </summary>
    internal StateTableSet Tables { get; } = new();

    /// <summary>
    /// When the tables changed since the store reached <see cref="ChangeArchiveHeader.AfterRevision"/>; see
    /// <see cref="TableChangeLog.Changes"/>.
    /// </summary>
    internal List<TableChange> TableChanges { get; } = [];

    /// <summary>Validates the remaining changes without applying them.</summary>
    public void ReadToEnd()
    {
        while (TryRead(out _)) { }
    }

    /// <returns>False after the last change.</returns>
    internal bool TryRead(out ArchivedChange change)
    {
        change = default;
        if (_changesLeft == 0)
        {
            if (!_unread.IsEmpty || !_readBlock().IsEmpty)
            {
                throw Invalid($"There is data after the last change.");
            }

            return false;
        }

        ReadOnlySpan<byte> head = Read(ChangeArchiveFormat.ChangeBytes).Span;
        long revision = head.FieldAt(0);
        long timeMs = head.FieldAt(1);
        long version = head.FieldAt(2);
        long leaseId = head.FieldAt(3);
        (uint keyBytes, uint valueBytes) = ChangeArchiveFormat.Unpack(head.FieldAt(4));
        bool isAttributed = keyBytes >= ChangeArchiveFormat.AttributedFlag;
        bool hasNote = (keyBytes & ChangeArchiveFormat.NoteFlag) != 0;
        keyBytes &= ChangeArchiveFormat.NoteFlag - 1;
        if (
            revision < _minNextRevision
            || revision > Header.Revision
            || version < 0
            || keyBytes is 0 or > HardLimits.MaxKeyBytes
            || valueBytes > HardLimits.MaxValueBytes
        )
        {
            throw Invalid(
                $"A change is impossible: revision {revision}, version {version}, a key of {keyBytes} and a value of {valueBytes} bytes."
            );
        }

        Attribution attribution = isAttributed ? Attribution.Read(Read(Attribution.EncodedBytes).Span) : default;
        ChangeNote? note = hasNote ? ReadNote() : null;
        KvLease? lease = leaseId == 0 ? null : ReadLease(leaseId);
        ReadOnlyMemory<byte> keyAndValue = Read((int)(keyBytes + valueBytes));
        change = new ArchivedChange(
            revision,
            timeMs,
            version,
            lease,
            keyAndValue[..(int)keyBytes],
            keyAndValue[(int)keyBytes..],
            attribution,
            note
        );

        // The next change may belong to the same revision.
        _minNextRevision = revision;
        _changesLeft--;
        return true;
    }

    internal static FormatException Invalid(FormattableString why) => new(FormattableString.Invariant(why));

    private bool TryRestore(uint id, ReadOnlySpan<byte> record)
    {
        switch (id)
        {
            case ChangeArchiveFormat.LinkId:
                Previous = Encoding.UTF8.GetString(record);
                return true;
            case ChangeArchiveFormat.TableChangeId when record.Length == ChangeArchiveFormat.TableChangeBytes:
                TableChanges.Add(
                    new TableChange(
                        Index: record.FieldAt(0),
                        Revision: record.FieldAt(1),
                        TimeMs: record.FieldAt(2),
                        ClusterTimeMs: record.FieldAt(3)
                    )
                );
                return TableChanges[^1].TimeMs is >= 0 and <= Attribution.MaxTimeMs;
            default:
                return Tables.Find(id)?.TryRestore(record) == true;
        }
    }

    private ChangeNote ReadNote()
    {
        int bytes = (int)Math.Clamp(Read(sizeof(long)).Span.FieldAt(0), 0, ushort.MaxValue);
        return ChangeNote.Read(Read(bytes).Span) ?? throw Invalid($"A note of {bytes} bytes is impossible.");
    }

    private KvLease ReadLease(long id)
    {
        ReadOnlySpan<byte> bytes = Read(ChangeArchiveFormat.LeaseBytes).Span;
        long ttlMs = bytes.FieldAt(0);
        long kind = bytes.FieldAt(1);
        long owner = bytes.FieldAt(2);
        bool isValid = (ttlMs == 0 || KvLease.IsTtl(ttlMs)) && kind is >= 0 and <= SessionKind && owner >= 0;
        if (!isValid)
        {
            throw Invalid($"Lease {id} is impossible: a time to live of {ttlMs} ms, kind {kind}, owner {owner}.");
        }

        return new KvLease(id, ttlMs, RenewedMs: 0, IsSingleKey: kind == SingleKeyKind)
        {
            IsSession = kind == SessionKind,
            Owner = owner,
        };
    }

    /// <summary>Reads exactly this many bytes. They are valid until the next call.</summary>
    private ReadOnlyMemory<byte> Read(int count)
    {
        if (count > _buffer.Length)
        {
            int aQuarterLonger = _buffer.Length / 4 * 5;
            _buffer = new byte[Math.Max(count, aQuarterLonger)];
        }

        for (int filled = 0; filled < count; )
        {
            if (_unread.IsEmpty)
            {
                _unread = _readBlock();
            }

            if (_unread.IsEmpty)
            {
                throw Invalid($"The list ends before its last change.");
            }

            int taken = Math.Min(_unread.Length, count - filled);
            _unread[..taken].CopyTo(_buffer.AsMemory(filled));
            _unread = _unread[taken..];
            filled += taken;
        }

        return _buffer.AsMemory(0, count);
    }
}
