namespace RaftStore.Backup;

/// <summary>Which state to restore. The default is the newest state in the backup target.</summary>
/// <param name="Revision">
/// The last revision to include. Users and settings are those in force when it was written.
/// </param>
/// <param name="Time">Only changes made up to this time are included. UTC.</param>
/// <param name="Backup">
/// The name of the full backup to start from; null for the newest verified backup before the restore point.
/// </param>
public sealed record RestorePoint(long Revision = long.MaxValue, DateTime? Time = null, string? Backup = null)
{
    /// <summary>
    /// True to restore the nearest earlier state with a warning, instead of refusing a state that is in doubt or that
    /// follows a gap.
    /// </summary>
    public bool AllowsInexact { get; init; }

    /// <summary>
    /// True if the caller needs only the keys, so that doubts about users and settings do not matter.
    /// </summary>
    public bool KeysOnly { get; init; }

    /// <summary>The caller's wall clock in UTC, if it has one. Changes that are dated after it are in doubt.</summary>
    public DateTime? Now { get; init; }
}

/// <summary>A range of restorable revisions, with the times at which its first and last revisions were saved.</summary>
public sealed record RestorableRange(long FirstRevision, DateTime FirstTime, long LastRevision, DateTime LastTime);

/// <summary>The files of one cluster that exist in a target, oldest first.</summary>
/// <remarks>
/// Files of changes may overlap, because two nodes may write at the same time. Overlapping files never conflict,
/// because all nodes archive the same history. A restore cannot continue past a gap between files.
/// </remarks>
public sealed record BackupCatalog(
    ClusterId Cluster,
    IReadOnlyList<ArchiveFile> Backups,
    IReadOnlyList<ArchiveFile> Changes
)
{
    /// <summary>The target's manifest; null if it is missing or damaged.</summary>
    public BackupManifest? Manifest { get; init; }

    /// <summary>The files that the manifest or another file names, but that do not exist or cannot be used.</summary>
    public IReadOnlyList<ArchiveFile> Missing { get; init; } = [];

    /// <summary>The newest revision in any file, whether or not it can be restored; 0 if there are no files.</summary>
    public long LastRevision =>
        Backups.Concat(Changes).Concat(Missing).Select(file => file.Revision).Append(Manifest?.LastRevision ?? 0).Max();

    /// <summary>Moves files to <see cref="Missing"/>.</summary>
    public BackupCatalog Without(IReadOnlyCollection<ArchiveFile> files) =>
        this with
        {
            Backups = [.. Backups.Except(files)],
            Changes = [.. Changes.Except(files)],
            Missing = [.. Missing.Union(files)],
        };

    /// <summary>
    /// True if other files contain all of this file's changes. No data is lost if such a redundant file is unreadable,
    /// for example after an interrupted upload. A file that changes only users or settings is redundant as soon as a
    /// later file exists.
    /// </summary>
    public bool Replaces(ArchiveFile file)
    {
        // Nothing makes up for a full backup, or for the newest file.
        if (file.After is not { } after || file == Manifest?.Last)
        {
            return false;
        }

        bool changesKeys = after < file.Revision;
        bool IsLater(ArchiveFile other) => other.Time >= file.Time || other == Manifest?.Last;
        return Follow(after, Changes.Where(other => other != file))
            .Any(other => other.Revision >= file.Revision && (changesKeys || IsLater(other)));
    }

    /// <summary>
    /// The revisions that can be restored from verified backups, oldest first. Files that the cluster has found damaged
    /// do not count.
    /// </summary>
    public IReadOnlyList<RestorableRange> Ranges()
    {
        BackupCatalog intact = Manifest is null ? this : Without(Manifest.Lost.Union(Manifest.Repaired));
        List<RestorableRange> ranges = [];

        // A node may have crashed before it added its backup to the manifest. Nobody audits that backup, so it counts
        // only until a newer one is added.
        IEnumerable<ArchiveFile> usable = intact.Backups.Where(backup =>
            backup.IsVerified
            && (
                Manifest is null
                || Manifest.Keeps(backup)
                || ArchiveFile.ByName.Compare(backup, Manifest.Backups.Max) > 0
            )
        );
        foreach (ArchiveFile backup in usable)
        {
            if (ranges.Count == 0 || backup.Revision > ranges[^1].LastRevision)
            {
                ArchiveFile last = Follow(backup.Revision, intact.Changes)
                    .Append(backup)
                    .MaxBy(file => (file.Revision, file.Time))!;
                ranges.Add(new RestorableRange(backup.Revision, backup.Time, last.Revision, last.Time));
            }
        }

        return ranges;
    }

    /// <summary>The files that a restore may need: one full backup, then change files.</summary>
    /// <remarks>
    /// For a restore to a given time, the plan includes all files up to the next gap in the archive, because file names
    /// do not show when each change was made.
    /// </remarks>
    /// <exception cref="BackupException">
    /// The restore point is before the oldest backup, or the requested revision is in a gap or was never archived.
    /// </exception>
    public IReadOnlyList<ArchiveFile> Plan(RestorePoint point)
    {
        ArchiveFile[] starts =
        [
            .. Backups.Where(backup =>
                (point.Backup is null ? backup.IsVerified : backup.Name == point.Backup)
                && backup.Revision <= point.Revision
                && backup.Time <= (point.Time ?? DateTime.MaxValue)
            ),
        ];

        // A backup of the requested revision may have been taken long after that revision was written, when the users
        // had changed. So it is the last resort.
        List<ArchiveFile> plan = [.. starts.Where(backup => backup.Revision < point.Revision).TakeLast(1)];
        IEnumerable<ArchiveFile> following = plan is [var start] ? Follow(start.Revision, Changes) : [];
        foreach (ArchiveFile file in following)
        {
            if (plan[^1].Revision < point.Revision)
            {
                plan.Add(file);
            }
        }

        bool fallsShort = plan.Count == 0 || plan[^1].Revision < point.Revision;
        if (fallsShort && Array.Find(starts, backup => backup.Revision == point.Revision) is { } exact)
        {
            return [exact];
        }

        long reached = plan.LastOrDefault()?.Revision
            ?? throw NotFound(
                $"there is no {(point.Backup is null ? "verified backup" : $"backup '{point.Backup}'")} at or before that point"
            );

        // Only the replay can tell whether a time was reached. The newest state needs an archive without a gap, unless
        // an inexact result is allowed.
        if (
            reached >= point.Revision
            || point.Time is not null
            || (point.Revision == long.MaxValue && (reached == LastRevision || point.AllowsInexact))
        )
        {
            return plan;
        }

        throw NotFound(reached == LastRevision ? $"revision {point.Revision} was not archived" : GapAfter(reached));
    }

    /// <summary>
    /// Returns the consecutive change files that start at the given revision, and stops at the first gap. The result
    /// includes files that change only users or settings.
    /// </summary>
    internal static IEnumerable<ArchiveFile> Follow(long revision, IEnumerable<ArchiveFile> changes)
    {
        foreach (ArchiveFile file in changes)
        {
            if (file.After <= revision && file.Revision >= revision)
            {
                revision = file.Revision;
                yield return file;
            }
        }
    }

    internal string GapAfter(long revision) =>
        $"the archived changes have a gap after revision {revision}"
        + (
            Missing.Where(file => file.Revision > revision).Min(ArchiveFile.ByName) is { } next
                ? $", and {next.Path} is missing or unreadable"
                : ""
        );

    internal BackupException NotFound(string why)
    {
        string ranges = string.Join(
            ", ",
            Ranges()
                .Select(range =>
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{range.FirstRevision} to {range.LastRevision} ({ArchiveFile.Format(range.FirstTime)} to {ArchiveFile.Format(range.LastTime)})"
                    )
                )
        );
        string missing = Missing.FirstOrDefault(file => file.After is null && !why.Contains(file.Path)) is { } backup
            ? $". The backup {backup.Path} is missing or unreadable"
            : "";

        // A backup that the cluster once found damaged is still listed, and may be intact after all.
        string more = Manifest?.Repaired.Overlaps(Backups) == true ? ". kvctl backup verify may find more" : "";
        return new BackupException(
            BackupError.NotFound,
            why + missing + (ranges.Length == 0 ? "" : $". Choose one of these revisions: {ranges}") + more
        );
    }
}
