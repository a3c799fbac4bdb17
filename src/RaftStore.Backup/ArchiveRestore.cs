using RaftStore.Kv.Archive;
using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Raft.Membership;

namespace RaftStore.Backup;

/// <summary>A store that was rebuilt from a backup and archived changes.</summary>
/// <param name="Store">The store as of the requested revision or time. The caller owns the store.</param>
/// <param name="LastEntry">The id of the newest log entry recorded in the restored files.</param>
/// <param name="Warnings">
/// What the operator should know: damaged files that were not needed, where the archive ends, and any doubts that were
/// allowed.
/// </param>
/// <param name="Members">The members at the time of the full backup.</param>
public sealed record RestoredStore(
    KvStore Store,
    EntryId LastEntry,
    IReadOnlyList<string> Warnings,
    Configuration Members
);

/// <summary>
/// One run of <see cref="BackupArchive.Restore"/>: loads a full backup, and replays change files up to the restore
/// point.
/// </summary>
/// <remarks>
/// The result is in doubt if the files do not prove that it is the requested state. "Tables" are the users and
/// settings, whose changes create no revision.
/// </remarks>
internal sealed class ArchiveRestore(BackupArchive archive, RestorePoint point, Action<int> progress)
{
    private readonly List<string> _warnings = [];

    // The file that is being read, and is therefore to blame for a failure.
    private ArchiveFile? _reading;

    /// <summary>
    /// Restores the point. If a file cannot be used, tries again without it, because other files may hold the same
    /// changes.
    /// </summary>
    public RestoredStore Run(BackupCatalog catalog)
    {
        List<BackupException> failures = [];
        while (true)
        {
            _warnings.Clear();
            _warnings.AddRange(failures.Select(failure => $"{failure.Message}. The restore did without it"));
            _reading = null;
            try
            {
                return Attempt(catalog);
            }
            catch (BackupException failure) when (failure.Error != BackupError.Unavailable && _reading is { } file)
            {
                failures.Add(failure);

                // If the encryption key does not fit this file, drop all such files at once.
                catalog = catalog.Without(
                    archive.CanRead(file)
                        ? [file]
                        : [.. catalog.Backups.Concat(catalog.Changes).Where(one => !archive.CanRead(one))]
                );
            }
            catch (BackupException failure)
                when (failure.Error != BackupError.Unavailable && failures is [var first, ..])
            {
                // The restore is impossible without the dropped files, so the first of them is the real cause.
                throw new BackupException(first.Error, $"{first.Message}. Without that file, {failure.Message}", first);
            }
        }
    }

    private static string Range((long First, long Last) revisions) =>
        revisions.First == revisions.Last
            ? $"revision {revisions.First}"
            : $"revisions {revisions.First} to {revisions.Last}";

    /// <summary>
    /// Loads a full backup, replays the change files after it, and checks that the result is the requested state.
    /// </summary>
    private RestoredStore Attempt(BackupCatalog catalog)
    {
        ReplayTarget target = point.Time is { } time
            ? TargetAt(time, catalog)
            : ReplayTarget.AtRevision(point.Revision);
        IReadOnlyList<ArchiveFile> plan = catalog.Plan(point);

        // A plan starts with its full backup. Fall back to older backups until the replay may start from one.
        while (
            point.Time is not null
            && !target.MayStartFrom(plan[0].Revision, Read(plan[0], reader => reader.Metadata.ClusterTimeMs))
        )
        {
            catalog = catalog with { Backups = [.. catalog.Backups.Where(backup => backup != plan[0])] };
            plan = catalog.Plan(point);
        }

        (KvStore store, EntryId last, Configuration members) = Read(plan[0], reader =>
        {
            KvStore loaded = BackupFile.Load(reader, plan[0].Path, progress);
            BackupArchive.CheckName(plan[0], after: null, loaded.Current.Revision);
            return (loaded, reader.Metadata.LastIncluded, reader.Metadata.Configuration);
        });
        try
        {
            ChangeArchiveReplayer replay = new(store, target);
            bool needsMore = true;

            // Each change file names the one before it. These names tell the operator which files are missing.
            HashSet<string> linked = [];
            foreach (ArchiveFile file in plan.Skip(1))
            {
                (needsMore, EntryId entry) = Read(file, reader =>
                {
                    ChangeArchiveReader changes = BackupArchive.OpenChanges(file, reader, progress);
                    linked.Add(changes.Previous);
                    return (replay.Apply(changes), reader.Metadata.LastIncluded);
                });
                if (entry.Index > last.Index)
                {
                    last = entry;
                }

                if (!needsMore)
                {
                    break;
                }
            }

            ApplyOverlappedTables(catalog, plan, store, replay);
            replay.Finish();
            CheckDoubts(
                replay,
                plan[0],
                linked
                    .Select(name => ArchiveFile.Parse(catalog.Cluster, name, bytes: 0))
                    .OfType<ArchiveFile>()
                    .Except(catalog.Changes)
            );

            // A restore to a time or to the newest state may have run out of files too early, unless the backup is from
            // exactly the requested time.
            if (needsMore && point.Revision == long.MaxValue && plan[0].Time != point.Time)
            {
                CheckEnd(catalog, plan);
            }

            return new RestoredStore(store, last, [.. _warnings], members);
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Looks for the right tables in files outside the plan. A file that repairs a gap may span many changes of users,
    /// and the shorter files that it overlaps may have the users in between.
    /// </summary>
    private void ApplyOverlappedTables(
        BackupCatalog catalog,
        IReadOnlyList<ArchiveFile> plan,
        KvStore store,
        ChangeArchiveReplayer replay
    )
    {
        // The query is lazy, so it ends as soon as the tables are no longer in doubt.
        IEnumerable<ArchiveFile> overlapped = catalog
            .Changes.Except(plan)
            .Where(file => file.After <= store.Current.Revision && archive.CanRead(file))
            .Reverse()
            .TakeWhile(file => !point.KeysOnly && file.Revision >= replay.TablesInDoubt?.First);
        foreach (ArchiveFile file in overlapped)
        {
            Read(file, reader =>
            {
                replay.ApplyTables(BackupArchive.OpenChanges(file, reader, progress));
                return 0;
            });
        }
    }

    /// <summary>Locates a time with the newest change file, which knows the most about the leaders' clocks.</summary>
    private ReplayTarget TargetAt(DateTime time, BackupCatalog catalog)
    {
        ArchiveFile? newest = catalog
            .Changes.Where(archive.CanRead)
            .MaxBy(file => (file.Revision, file == catalog.Manifest?.Last, file.Time));
        (ChangeArchiveReader, long)? list = newest is null
            ? null
            : Read(newest, reader =>
                (BackupArchive.OpenChanges(newest, reader, progress), reader.Metadata.ClusterTimeMs)
            );
        return ReplayTarget.AtTime(
            ArchiveFile.ToUnixMs(time),
            list,
            ArchiveFile.ToUnixMs(point.Now ?? DateTime.MaxValue)
        );
    }

    /// <param name="absent">The files that others link to, but that the catalog lacks.</param>
    private void CheckDoubts(ChangeArchiveReplayer replay, ArchiveFile backup, IEnumerable<ArchiveFile> absent)
    {
        if (replay.KeysInDoubt is { } keys)
        {
            Doubt(
                $"at {ArchiveFile.Format(point.Time!.Value)}, the store was at one of the {Range(keys)}. Their times are in doubt: a leader's clock was "
                    + "wrong and has stepped, or they have no time. Choose one with --revision"
            );
        }

        if (replay.TablesInDoubt is { } tables && !point.KeysOnly)
        {
            Doubt(
                $"users or settings may have changed at {Range(tables)}, and no file holds them as they were at the requested point"
                    + string.Concat(
                        absent
                            .Where(file => file.Revision >= tables.First && file.Revision <= tables.Last)
                            .Select(file => $". {file.Path} is missing")
                    )
                    + ". Choose another point"
            );
        }

        if (backup.Revision == point.Revision && !point.KeysOnly)
        {
            _warnings.Add(
                $"that revision is only in the backup of {ArchiveFile.Format(backup.Time)}, so users and settings are those of that time"
            );
        }
    }

    /// <summary>The restore has used all files of its plan. Checks that no later file should have followed.</summary>
    private void CheckEnd(BackupCatalog catalog, IReadOnlyList<ArchiveFile> plan)
    {
        long reached = plan[^1].Revision;
        if (reached < catalog.LastRevision)
        {
            string gap = catalog.GapAfter(reached);
            if (!point.AllowsInexact)
            {
                throw catalog.NotFound(gap);
            }

            _warnings.Add(gap);
            return;
        }

        // The last file of changes has the newest users, unless a backup is newer. That happens after a gap, or when
        // encryption is turned on or off.
        ArchiveFile? last = catalog.Manifest?.Last
            ?? catalog.Changes.Concat(catalog.Missing).Where(file => file.After is not null).Max(ArchiveFile.ByName);
        bool isLastSkipped =
            last is not null
            && last.Revision == reached
            && !plan.Contains(last)
            && (archive.CanRead(last) || plan[0].Time < last.Time);

        // Newer users may be in that skipped file, or else in a missing backup of the same revision.
        ArchiveFile? lost = isLastSkipped
            ? last
            : catalog.Missing.FirstOrDefault(file =>
                file.After is null && file.Revision == reached && plan.All(used => used.Time < file.Time)
            );
        if (lost is not null && !point.KeysOnly)
        {
            Doubt(
                $"the newest file, {lost.Path}, is missing or damaged. All keys can be restored, but users or settings may have changed since"
            );
        }

        if (catalog.Manifest is null)
        {
            Doubt(
                $"{catalog.Cluster}/manifest is missing or damaged, so nothing proves that revision {reached} is the newest"
            );
        }

        _warnings.Add(
            $"the archive ends at {ArchiveFile.Format(plan.Max(file => file.Time))}. If the cluster had later changes, they were not archived"
        );
    }

    /// <summary>Fails the restore, or only warns if the caller allows an inexact result.</summary>
    private void Doubt(string what)
    {
        if (!point.AllowsInexact)
        {
            throw new BackupException(BackupError.InDoubt, what);
        }

        _warnings.Add(what);
    }

    private T Read<T>(ArchiveFile file, Func<SnapshotFileReader, T> read)
    {
        _reading = file;
        T result = archive.Read(file, read);
        _reading = null;
        return result;
    }
}
