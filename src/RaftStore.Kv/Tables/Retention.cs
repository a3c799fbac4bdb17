using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Tables;

/// <summary>
/// A prefix's own history. It takes over the prefix's changes when the shared history drops them, and keeps them until
/// they are too old or too many (ADR 62). Only the apply thread changes one; a view holds copies.
/// </summary>
/// <remarks>
/// A record is six i64 and the prefix: the age, the size, 1 if the history is shortened, the dropped revision, its
/// cluster time, and the mixed revision. The rest follows from the versions.
/// </remarks>
public sealed class Retention
{
    /// <summary>The most retentions in a cluster, and the most erasures. Some lookups examine them all.</summary>
    public const int MaxCount = 128;

    /// <summary>A hundred years.</summary>
    public const long MaxAgeMs = 36_500 * 86_400_000L;

    private const int FieldBytes = 6 * sizeof(long);

    internal Retention(ReadOnlyMemory<byte> prefix) => Range = KvRange.Prefix(prefix);

    /// <summary>The keys. The range starts with their prefix.</summary>
    public KvRange Range { get; }

    /// <summary>How long a change is kept, in milliseconds of cluster time.</summary>
    public long AgeMs { get; internal set; }

    /// <summary>The size that is reserved in the quota; 0 while a deleted retention drops its history.</summary>
    public long MaxBytes { get; internal set; }

    /// <summary>The size of the changes that the shared history no longer has.</summary>
    public long UsedBytes { get; internal set; }

    /// <summary>True if the last change that was dropped went for lack of space, and not for its age.</summary>
    public bool IsShortened { get; internal set; }

    /// <summary>The retention keeps the changes after this revision.</summary>
    internal long DroppedRevision { get; set; }

    /// <summary>The cluster time of the last change up to <see cref="DroppedRevision"/>.</summary>
    internal long DroppedMs { get; set; }

    /// <summary>The newest revision that the retention holds only in part, because it changed other keys too.</summary>
    internal long MixedRevision { get; set; }

    /// <summary>The changes that were taken over.</summary>
    internal EventLog Events { get; set; } = new();

    /// <summary>For each revision with a note: how many of its versions are kept here. Apply thread only.</summary>
    internal SortedDictionary<long, int> NotedVersions { get; } = [];

    /// <summary>The position of the oldest event that is not dropped.</summary>
    internal long OldestEvent { get; set; }

    /// <summary>What counts towards the quota: the size, or the usage after the last entry if that is more.</summary>
    internal long ReservedBytes { get; set; }

    /// <summary>The cluster time from which there is something to drop.</summary>
    internal long DueMs { get; set; }

    /// <returns>Null if the record is invalid.</returns>
    internal static Retention? Read(ReadOnlySpan<byte> record) =>
        record.Length < FieldBytes
            ? null
            : new(record[FieldBytes..].ToArray())
            {
                AgeMs = record.FieldAt(0),
                MaxBytes = record.FieldAt(1),
                IsShortened = record.FieldAt(2) == 1,
                DroppedRevision = record.FieldAt(3),
                DroppedMs = record.FieldAt(4),
                MixedRevision = record.FieldAt(5),
            };

    internal byte[] ToRecord() =>
        [
            .. Int64Fields.Encode(AgeMs, MaxBytes, IsShortened ? 1 : 0, DroppedRevision, DroppedMs, MixedRevision),
            .. Range.Start.Span,
        ];

    internal Retention Copy() => (Retention)MemberwiseClone();
}

/// <summary>Revisions at which a prefix cannot be read, whatever history is kept around them.</summary>
/// <param name="First">0 for an erasure; otherwise the first revision that a restore or a bump has skipped.</param>
/// <param name="End">The first revision that can be read again.</param>
/// <remarks>A record is three i64 and the prefix: -1, which is no retention's age, and the two revisions.</remarks>
internal sealed record HistoryGap(KvRange Range, long First, long End)
{
    internal bool IsErasure => First == 0;

    /// <returns>Null if the record is not that of a gap.</returns>
    internal static HistoryGap? Read(ReadOnlySpan<byte> record) =>
        record.Length >= 24 && record.FieldAt(0) == -1
            ? new(KvRange.Prefix(record[24..].ToArray()), record.FieldAt(1), record.FieldAt(2))
            : null;

    internal byte[] ToRecord() => [.. Int64Fields.Encode(-1, First, End), .. Range.Start.Span];
}
