using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using RaftStore.Contracts;

namespace RaftStore.Backup;

/// <summary>
/// A cluster's record of what it has archived. The manifest is read by name, not found by a listing, so it reveals the
/// files that a listing leaves out and those that are gone.
/// </summary>
/// <remarks>The file <c>CLUSTER/manifest</c> is text, and is replaced after each backup and each file of changes:
/// <code>
/// raftstore-manifest 1
/// members NAME,NAME
/// from REVISION
/// backup FILE          any number of these lines
/// last FILE            at most one
/// index NUMBER         the log index of the last file
/// lost FILE            any number
/// repaired FILE        any number
/// see NUMBER           0 or absent in the current manifest
/// sha256 HEX           of all bytes before this line
/// </code>
/// A versioned bucket keeps every replaced file, and limits the versions of one name. So in a bucket, the current
/// manifest is <c>CLUSTER/manifest-NUMBER</c>, and <c>CLUSTER/manifest</c> is replaced only when that number changes.
/// </remarks>
public sealed record BackupManifest(ClusterId Cluster)
{
    /// <summary>Enough for the most backups that the retention flags allow.</summary>
    internal const int MaxBytes = 8 << 20;

    private const string FirstLine = "raftstore-manifest 1";

    private static readonly ImmutableSortedSet<ArchiveFile> None = ImmutableSortedSet.Create<ArchiveFile>(
        ArchiveFile.ByName
    );

    /// <summary>
    /// The names of the cluster's members, separated by commas. They help people to tell clusters apart.
    /// </summary>
    public string Members { get; init; } = "";

    /// <summary>Files of changes that end before this revision have been pruned.</summary>
    public long FirstRevision { get; init; }

    /// <summary>The verified backups, oldest first.</summary>
    public ImmutableSortedSet<ArchiveFile> Backups { get; init; } = None;

    /// <summary>The newest file of changes, or null. Each such file names the one before it.</summary>
    public ArchiveFile? Last { get; init; }

    /// <summary>
    /// The log index up to which <see cref="Last"/> has the users and settings, whose changes create no revision; 0
    /// without that file.
    /// </summary>
    public long LastIndex
    {
        get => Last is null ? 0 : field;
        init;
    }

    /// <summary>The files that were found missing or damaged, and that are not <see cref="Repaired"/> yet.</summary>
    public ImmutableSortedSet<ArchiveFile> Lost { get; init; } = None;

    /// <summary>
    /// Lost files after which the cluster has archived the same changes again, or has taken a new backup.
    /// </summary>
    public ImmutableSortedSet<ArchiveFile> Repaired { get; init; } = None;

    /// <summary>The newest revision in any file that the manifest names; 0 if it names none.</summary>
    public long LastRevision => Math.Max(Backups.Max?.Revision ?? 0, Last?.Revision ?? 0);

    /// <summary>The file's path below the target.</summary>
    public string Path => $"{Cluster}/manifest";

    /// <summary>The number of the file that has the current manifest; 0 if this is the current one.</summary>
    internal long See { get; init; }

    /// <summary>False if a file has been pruned, or was never a verified backup.</summary>
    public bool Keeps(ArchiveFile file) => file.After is null ? Backups.Contains(file) : file.Revision >= FirstRevision;

    /// <summary>Adds a file that has been written and read back.</summary>
    /// <param name="file">A backup, or a file of changes.</param>
    /// <param name="index">The log index of a file of changes.</param>
    public BackupManifest With(ArchiveFile file, long index = 0)
    {
        if (file.After is null)
        {
            return this with { Backups = Backups.Add(file) };
        }

        bool isOlderThanLast = Last?.Revision > file.Revision || LastIndex > index;
        return isOlderThanLast ? this : this with { Last = file, LastIndex = index };
    }

    /// <summary>Takes back a file that was lost, and can be read again.</summary>
    public BackupManifest WithRecovered(ArchiveFile file) =>
        (file.After is null ? With(file) : this) with
        {
            Repaired = Repaired.Remove(file),
        };

    /// <summary>
    /// Adds the verified backups of a listing, such as one whose node crashed before it wrote the manifest. Lost
    /// backups stay lost.
    /// </summary>
    public BackupManifest WithListed(IEnumerable<ArchiveFile> backups) =>
        this with
        {
            Backups = Backups.Union(backups.Where(backup => backup.IsVerified && !Repaired.Contains(backup))),
        };

    /// <summary>
    /// Takes back files that exist after all, such as behind delete markers, whether they were lost or pruned.
    /// </summary>
    public BackupManifest WithFound(IReadOnlyCollection<ArchiveFile> files) =>
        (this with { Lost = Lost.Except(files), Repaired = Repaired.Except(files) }).WithListed(files);

    /// <summary>Adds files that are missing or damaged, unless they are pruned or repaired.</summary>
    public BackupManifest WithLost(IEnumerable<ArchiveFile> files) =>
        this with
        {
            Lost = Lost.Union(files.Where(file => Keeps(file) && !Repaired.Contains(file))),
        };

    /// <summary>Moves files from <see cref="Lost"/> to <see cref="Repaired"/>.</summary>
    public BackupManifest WithRepaired(IReadOnlyCollection<ArchiveFile> files)
    {
        ArchiveFile? last = Last is null || files.Contains(Last) ? null : Last;
        return this with
        {
            Backups = Backups.Except(files),
            Last = last,
            Lost = Lost.Except(files),
            Repaired = Repaired.Union(files),
        };
    }

    /// <summary>
    /// Adds what a node knew earlier. The manifest has no lock, so a slow node may overwrite it with an older one.
    /// </summary>
    public BackupManifest Merge(BackupManifest earlier)
    {
        // Take only newer backups. An older one that this manifest lacks may have been pruned.
        IEnumerable<ArchiveFile> newer = earlier.Backups.Where(backup =>
            ArchiveFile.ByName.Compare(backup, Backups.Max) > 0 && !Repaired.Contains(backup)
        );
        BackupManifest merged = this with { Backups = Backups.Union(newer) };
        if (
            earlier.Last is { } last
            && (last.Revision > (Last?.Revision ?? 0) || earlier.LastIndex > LastIndex)
            && Keeps(last)
            && !Repaired.Contains(last)
        )
        {
            merged = merged.With(last, earlier.LastIndex);
        }

        return merged.WithLost(earlier.Lost);
    }

    /// <summary>
    /// Leaves out the backups that the retention rules do not select, and the changes that only those need.
    /// </summary>
    /// <param name="verified">
    /// A backup that is always kept. If the manifest lacks it, or if files are lost, nothing is left out.
    /// </param>
    public BackupManifest Pruned(RetentionPolicy retention, ArchiveFile verified)
    {
        if (!Backups.Contains(verified) || !Lost.IsEmpty)
        {
            return this;
        }

        // Changes are kept from the oldest of the last few backups on, or from the verified backup if that is older.
        long oldestNeeded =
            Backups.Count > retention.Last ? Math.Min(Backups[^retention.Last].Revision, verified.Revision) : 0;
        long first = Math.Max(FirstRevision, oldestNeeded);

        // Lost backups may come back, so their loss must not lead to deletions. They go only when the rules would drop
        // them anyway.
        IReadOnlyList<ArchiveFile> keptIfIntact = retention.Select(
            Backups.Union(Repaired.Where(file => file.After is null))
        );
        ArchiveFile? last = Last?.Revision >= first ? Last : null;
        return this with
        {
            FirstRevision = first,
            Backups = None.Union(retention.Select(Backups)).Add(verified),
            Last = last,
            Repaired = None.Union(
                Repaired.Where(file => file.After is null ? keptIfIntact.Contains(file) : file.Revision >= first)
            ),
        };
    }

    /// <summary>True if both manifests have the same text.</summary>
    public bool HasSameText(BackupManifest other) => Encode().AsSpan().SequenceEqual(other.Encode());

    /// <returns>Null if the bytes are damaged.</returns>
    internal static BackupManifest? Decode(ClusterId cluster, ReadOnlySpan<byte> bytes)
    {
        int end = bytes.LastIndexOf("sha256 "u8);
        if (
            end < 0
            || !bytes[end..].SequenceEqual(ChecksumOf(bytes[..end]))
            || Encoding.UTF8.GetString(bytes[..end]).Split('\n') is not [FirstLine, .. var rest]
        )
        {
            return null;
        }

        ILookup<string, string> lines = rest.Select(line => line.Split(' ', 2))
            .ToLookup(parts => parts[0], parts => parts[^1]);

        ImmutableSortedSet<ArchiveFile> Files(string kind) =>
            None.Union(lines[kind].Select(name => ArchiveFile.Parse(cluster, name, bytes: 0)).OfType<ArchiveFile>());

        long Number(string kind) => Digits.TryParse(lines[kind].FirstOrDefault(), out long number) ? number : 0;

        return !Digits.TryParse(lines["from"].FirstOrDefault(), out long first)
            ? null
            : new(cluster)
            {
                Members = string.Concat(
                    lines["members"].SelectMany(text => text).Where(letter => !char.IsControl(letter))
                ),
                FirstRevision = first,
                Backups = Files("backup"),
                Last = Files("last").Max,
                LastIndex = Number("index"),
                Lost = Files("lost"),
                Repaired = Files("repaired"),
                See = Number("see"),
            };
    }

    internal byte[] Encode()
    {
        IEnumerable<string> lines =
        [
            FirstLine,
            $"members {Members}",
            FormattableString.Invariant($"from {FirstRevision}"),
            .. Backups.Select(file => $"backup {file.Name}"),
            .. Last is null
                ? Array.Empty<string>()
                : [$"last {Last.Name}", FormattableString.Invariant($"index {LastIndex}")],
            .. Lost.Select(file => $"lost {file.Name}"),
            .. Repaired.Select(file => $"repaired {file.Name}"),
            $"see {See}",
        ];
        byte[] text = Encoding.UTF8.GetBytes(string.Concat(lines.Select(line => line + "\n")));
        return [.. text, .. ChecksumOf(text)];
    }

    private static byte[] ChecksumOf(ReadOnlySpan<byte> text) =>
        Encoding.ASCII.GetBytes($"sha256 {Convert.ToHexStringLower(SHA256.HashData(text))}\n");
}
