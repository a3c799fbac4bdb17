namespace RaftStore.Backup;

/// <summary>Which state to restore. The default is the newest state in the backup target.</summary>
/// <param name="Revision">The last revision to include.</param>
/// <param name="Time">Only changes made up to this time are included. UTC.</param>
/// <param name="Backup">The name of the full backup to start from; null for the newest verified backup before the restore point.</param>
public sealed record RestorePoint(long Revision = long.MaxValue, DateTime? Time = null, string? Backup = null);

/// <summary>A range of restorable revisions, with the times at which its first and last revisions were saved.</summary>
public sealed record RestorableRange(long FirstRevision, DateTime FirstTime, long LastRevision, DateTime LastTime);

/// <summary>The files of one cluster in a target, oldest first.</summary>
/// <remarks>Files of changes may overlap, because two nodes may write at the same time. Overlapping files never conflict, because all nodes archive the same
/// history. A restore cannot continue past a gap between files.</remarks>
public sealed record BackupCatalog(ClusterId Cluster, IReadOnlyList<ArchiveFile> Backups, IReadOnlyList<ArchiveFile> Changes)
{
    /// <summary>The newest revision in any file, whether or not it can be restored; 0 if there are no files.</summary>
    public long LastRevision => Backups.Concat(Changes).Select(file => file.Revision).DefaultIfEmpty().Max();

    /// <summary>True if other files contain all of this file's changes. No data is lost if such a redundant file is unreadable, for example after an
    /// interrupted upload. A file that changes only users or settings is redundant as soon as a later file exists.</summary>
    public bool Replaces(ArchiveFile file) => file.After is { } after && Follow(after, Changes.Where(other => other != file))
        .Any(other => other.Revision >= file.Revision && (after < file.Revision || other.Time >= file.Time));

    /// <summary>The revisions that can be restored from verified backups, oldest first.</summary>
    public IReadOnlyList<RestorableRange> Ranges()
    {
        List<RestorableRange> ranges = [];
        foreach (ArchiveFile backup in Backups.Where(backup => backup.IsVerified))
        {
            if (ranges.Count == 0 || backup.Revision > ranges[^1].LastRevision)
            {
                ArchiveFile last = Follow(backup.Revision, Changes).Append(backup).MaxBy(file => (file.Revision, file.Time))!;
                ranges.Add(new RestorableRange(backup.Revision, backup.Time, last.Revision, last.Time));
            }
        }

        return ranges;
    }

    /// <summary>The files that a restore may need: one full backup, then change files.</summary>
    /// <remarks>For a restore to a given time, the plan includes all files up to the next gap in the archive, because file names do not show when each change
    /// was made.</remarks>
    /// <exception cref="BackupException">The restore point is before the oldest backup, or the requested revision is in a gap or was never
    /// archived.</exception>
    public IReadOnlyList<ArchiveFile> Plan(RestorePoint point)
    {
        DateTime time = point.Time ?? DateTime.MaxValue;
        ArchiveFile start = Backups.LastOrDefault(backup =>
                (point.Backup is null ? backup.IsVerified : backup.Name == point.Backup) && backup.Revision <= point.Revision && backup.Time <= time)
            ?? throw NotFound($"there is no {(point.Backup is null ? "verified backup" : $"backup '{point.Backup}'")} at or before that point");
        List<ArchiveFile> plan = [start];
        foreach (ArchiveFile file in Follow(start.Revision, Changes).Where(file => file.Revision > start.Revision || file.Time > start.Time))
        {
            if (plan[^1].Revision >= point.Revision && file.Revision > point.Revision)
            {
                break;
            }

            plan.Add(file);
        }

        long reached = plan[^1].Revision;
        if (reached >= point.Revision || point.Time is not null || (reached == LastRevision && point.Revision == long.MaxValue))
        {
            return plan;
        }

        throw reached == LastRevision ? NotFound(FormattableString.Invariant($"revision {point.Revision} was not archived")) : GapAfter(reached);
    }

    internal BackupException GapAfter(long revision) => NotFound(FormattableString.Invariant($"the archived changes have a gap after revision {revision}"));

    /// <summary>Returns the consecutive change files that start at the given revision, and stops at the first gap. The result includes files that change only
    /// users or settings.</summary>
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

    private BackupException NotFound(string why)
    {
        string ranges = string.Join(", ", Ranges().Select(range => string.Create(CultureInfo.InvariantCulture,
            $"{range.FirstRevision} to {range.LastRevision} ({ArchiveFile.Format(range.FirstTime)} to {ArchiveFile.Format(range.LastTime)})")));
        return new BackupException(BackupError.NotFound, ranges.Length == 0 ? why : $"{why}. Choose one of these revisions: {ranges}");
    }
}
