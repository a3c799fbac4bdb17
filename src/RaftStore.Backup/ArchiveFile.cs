using System.Text.RegularExpressions;

namespace RaftStore.Backup;

/// <summary>
/// A file with a full backup or a list of changes. The file's path describes the file completely, so names are enough
/// to plan a restore. Two instances are equal if they have the same path.
/// </summary>
/// <remarks>
/// <code>
/// CLUSTER/snapshots/REVISION-TIME.snap[.enc-KEY]
/// CLUSTER/snapshots/REVISION-TIME.snap[.enc-KEY].verified      empty; written after the backup was read back
/// CLUSTER/changes/REVISION-TIME-after-REVISION.changes[.enc-KEY]
/// </code>
/// Within a folder, the names sort by revision, then by time.
/// </remarks>
/// <param name="Revision">The last revision in the file.</param>
/// <param name="Time">The UTC time at which the store was at <paramref name="Revision"/>, in whole
/// milliseconds.</param>
/// <param name="After">The revision just before the file's first change; null for a full backup.</param>
/// <param name="KeyId">Identifies the encryption key; null if the file is not encrypted.</param>
public sealed partial record ArchiveFile(ClusterId Cluster, long Revision, DateTime Time, long? After, string? KeyId)
{
    internal const string VerifiedSuffix = ".verified";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z'";

    /// <summary>The file's length in the target.</summary>
    public long Bytes { get; init; }

    /// <summary>True for a full backup that its writer has read back and verified.</summary>
    public bool IsVerified { get; init; }

    /// <summary>The file's name, without folders.</summary>
    public string Name =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{FirstNameOf(Revision)}-{Time.ToString(TimeFormat, CultureInfo.InvariantCulture)}"
                + $"{(After is null ? ".snap" : $"-after-{After}.changes")}{(KeyId is null ? "" : $".enc-{KeyId}")}"
        );

    /// <summary>The file's path below the target.</summary>
    public string Path => $"{FolderOf(Cluster, isFull: After is null)}/{Name}";

    [GeneratedRegex(
        @"^([0-9]{16})-([0-9T.]{19}Z)(?:\.snap|-after-([1-9][0-9]{0,15})\.changes)(?:\.enc-([0-9a-f]{8}))?\z"
    )]
    private static partial Regex Pattern { get; }

    /// <summary>Orders one cluster's files by revision, then by time. Null comes first.</summary>
    public static IComparer<ArchiveFile?> ByName { get; } =
        Comparer<ArchiveFile?>.Create(
            (one, other) =>
            {
                int order = (one?.Revision, one?.Time, one?.After).CompareTo(
                    (other?.Revision, other?.Time, other?.After)
                );
                return order != 0 ? order : string.CompareOrdinal(one?.KeyId, other?.KeyId);
            }
        );

    /// <summary>The UTC time for a number of milliseconds since 1970.</summary>
    public static DateTime FromUnixMs(long unixMs) =>
        DateTime.UnixEpoch.AddTicks(unixMs * TimeSpan.TicksPerMillisecond);

    /// <summary>A UTC time in milliseconds since 1970.</summary>
    public static long ToUnixMs(DateTime time) =>
        (time.Ticks - DateTime.UnixEpoch.Ticks) / TimeSpan.TicksPerMillisecond;

    /// <summary>Formats a UTC time as RFC 3339, with milliseconds.</summary>
    public static string Format(DateTime time) =>
        time.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <inheritdoc/>
    public bool Equals(ArchiveFile? other) => Cluster == other?.Cluster && ByName.Compare(this, other) == 0;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Revision, Time, After);

    internal static string FolderOf(ClusterId cluster, bool isFull) =>
        $"{cluster}/{(isFull ? "snapshots" : "changes")}";

    /// <summary>
    /// A name that sorts before all files of this revision, and after all files of earlier revisions.
    /// </summary>
    internal static string FirstNameOf(long revision) => revision.ToString("D16", CultureInfo.InvariantCulture);

    /// <summary>Parses a name; null if it is not the name of an archive file.</summary>
    internal static ArchiveFile? Parse(ClusterId cluster, string name, long bytes)
    {
        // The groups are 1 revision, 2 time, 3 after, 4 key id. If the name does not match, the time is empty.
        GroupCollection parts = Pattern.Match(name).Groups;
        string? keyId = parts[4].Success ? parts[4].Value : null;

        long Number(int group) => long.Parse(parts[group].ValueSpan, CultureInfo.InvariantCulture);

        return DateTime.TryParseExact(
            parts[2].Value,
            TimeFormat,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AdjustToUniversal,
            out DateTime time
        )
            ? new ArchiveFile(
                cluster,
                Number(1),
                DateTime.SpecifyKind(time, DateTimeKind.Utc),
                parts[3].Success ? Number(3) : null,
                keyId
            )
            {
                Bytes = bytes,
            }
            : null;
    }
}
