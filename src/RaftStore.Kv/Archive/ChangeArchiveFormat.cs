using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>Describes a list of archived changes: all changes of the revisions after <paramref name="AfterRevision"/>,
/// up to <paramref name="Revision"/>.
/// </summary>
/// <param name="AppliedIndex">The index of the last Raft log entry whose changes are in this list.</param>
/// <param name="TimeMs">When the list was written, in milliseconds since 1970.</param>
/// <param name="Keys">The number of live keys at <paramref name="Revision"/>.</param>
/// <param name="Changes">The number of key changes in the list; 0 if only users or settings changed.</param>
public sealed record ChangeArchiveHeader(
    long AfterRevision,
    long Revision,
    long AppliedIndex,
    long TimeMs,
    long Keys,
    long Changes
);

/// <summary>
/// The binary format of a list of archived changes. RaftStore.Backup defines the enclosing file and its checksums.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
/// header
///   0  8 bytes  "RSKVCHGS"
///   8  u32  the rules version; see RulesVersionTable.FormatOf
///  12  u32  records
///  16  i64  the fields of ChangeArchiveHeader, in their order
///  64  the records of the settings, the users, the rules version, the quotas (without usage),
///      the deleted accounts, the leaders' clocks, the retentions and the erasures,
///      as of the last change; the recent changes of tables, at least one; one link; then the changes, oldest first
///
/// record
///   0  u32  the table's id
///   4  u32  bytes of the record
///   8  the record, as in a snapshot
///      id 1001, the link: the name of the previous file, in UTF-8; empty if there is none
///      id 1002, a change of tables: i64 index, i64 revision, i64 time of day, i64 cluster time. See TableChangeLog
///
/// change
///   0  i64  revision
///   8  i64  with an attribution, the cluster time; otherwise a time of day by which the change had been made,
///           in milliseconds since 1970
///  16  i64  version; 0 marks a deletion
///  24  i64  lease; 0 for none, and in a deletion
///  32  u32  bytes of the key; bit 31 is set if an attribution follows, and bit 30 if a note does
///  36  u32  bytes of the value
///  40  only with an attribution: i64 the leader's time of day, i64 account
///      only with a note, in a revision's first change: i64 bytes of the note's record, the record
///      only with a lease: its i64 time to live in milliseconds (0 if the lease has ended since),
///        i64 kind and i64 owner
///      the key and the value
/// </code>
/// </remarks>
internal static class ChangeArchiveFormat
{
    internal const int HeaderBytes = 64;
    internal const int RecordHeaderBytes = 8;
    internal const int ChangeBytes = 40;
    internal const int LeaseBytes = 24;
    internal const uint AttributedFlag = 1U << 31;
    internal const uint NoteFlag = 1U << 30;
    internal const uint LinkId = 1001;
    internal const uint TableChangeId = 1002;
    internal const int TableChangeBytes = 32;

    internal static ReadOnlySpan<byte> Magic => "RSKVCHGS"u8;

    /// <summary>
    /// The tables that are archived with the changes. All other tables are left out, because they change constantly and
    /// a restore does not need them.
    /// </summary>
    internal static TableView[] TablesOf(TableViews all) =>
        [
            all.Get<SettingsView>(),
            all.Get<AuthView>(),
            all.Get<RulesVersionView>(),
            all.Get<QuotasView>().WithoutUsage(),
            all.Get<FormerAccountsView>(),
        ];

    /// <summary>Packs two u32 fields into one i64 field.</summary>
    internal static long Pack(uint first, int second) => ((long)second << 32) | first;

    internal static (uint First, uint Second) Unpack(long pair) => unchecked(((uint)pair, (uint)(pair >> 32)));
}
