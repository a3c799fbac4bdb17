using RaftStore.Backup;
using RaftStore.Kv;
using RaftStore.Kv.Archive;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Backup;

/// <summary>
/// Streams this node's state and changes to the backup target at a limited rate, and tracks what the target holds.
/// </summary>
/// <remarks>
/// The methods block, and run on the thread of <see cref="BackupScheduler"/>. Any thread may read the properties. The
/// target holds full backups, files of the changes after them, and a manifest that names these files.
/// <para>
/// Several nodes may write the manifest without a lock. So this node keeps its own copy, and merges the target's into
/// it. A file that is missing or damaged is first recorded as lost. It becomes repaired once its changes are archived
/// again from the store's history, or once a new backup makes it unnecessary.
/// </para>
/// </remarks>
/// <param name="stopping">Once this task has ended, a full backup is abandoned.</param>
internal sealed class BackupWriter(
    LocalNode host,
    ServerSettings settings,
    BackupArchive archive,
    ILogger log,
    BlockingThread thread,
    Task stopping
)
{
    /// <summary>
    /// The rate limit for archiving changes, as a multiple of the rate limit for full backups. Archiving must keep up
    /// with the clients' writes.
    /// </summary>
    private const int ChangesSpeedup = 4;

    /// <summary>
    /// A backup must leave this much space free on the data disk. In addition, twice the store's size must stay free
    /// for the node's snapshots.
    /// </summary>
    private const long ReservedBytes = 256 << 20;

    /// <summary>Deleting a file counts as this many bytes towards the rate limit.</summary>
    private const int BytesPerDeletion = 64 << 10;

    /// <summary>A smaller file counts as this many bytes in an audit.</summary>
    private const int MinAuditedBytes = 32 << 10;

    // A pass over all files can take days. So it takes turns with a pass over the newest backup and its changes, which
    // matter most.
    private readonly ArchiveAuditor _allFiles = new(archive),
        _newestFiles = new(archive);
    private bool _auditsNewest;

    // The lost files that this node's own audit has found.
    private readonly SortedSet<ArchiveFile> _lostInAudit = new(ArchiveFile.ByName);

    private volatile IReadOnlyList<ArchiveFile> _backups = [];
    private long _archivedRevision;

    // What the target's manifest should say, and whether it does.
    private volatile BackupManifest? _manifest;
    private volatile bool _isPublished = true;

    // The manifest that this node wrote last; null once the target is seen to have another.
    private BackupManifest? _written;

    // The last listing of the target: all backups, and the changes after the newest one.
    private BackupCatalog? _listed;

    // The revision at which archiving stopped because the next changes were compacted. While _stuckAt equals
    // _archivedRevision, archiving cannot continue without a new full backup.
    private long _stuckAt;

    // Keeps unarchived changes in memory, even if a client compacts them.
    private KvReader? _unarchived;

    // The reader of the state that a full backup is writing now; otherwise null.
    private KvReader? _captured;

    // The time until which the rate limit makes the thread sleep.
    private double _pausedUntilMs;

    // When the target last responded.
    private long _activeMs = host.Clock.NowMs;

    /// <summary>The cluster's verified and intact backups, oldest first.</summary>
    public IReadOnlyList<ArchiveFile> Backups => _backups;

    /// <summary>
    /// The ids of the keys that the kept backups need, and of the one that this node writes with. Until the target has
    /// been listed, every key that the node has read counts.
    /// </summary>
    public IEnumerable<string> NeededKeys =>
        _manifest is { } manifest
            ? manifest
                .Backups.Select(backup => backup.KeyId)
                .Concat([manifest.Last?.KeyId, archive.KeyId])
                .OfType<string>()
            : archive.KeyIds;

    /// <summary>The newest revision that can be restored; 0 if there is no backup.</summary>
    public long ArchivedRevision => Volatile.Read(ref _archivedRevision);

    /// <summary>
    /// True if archiving needs a new full backup, because no backup exists yet or the next changes were compacted.
    /// </summary>
    public bool NeedsBackup => ArchivedRevision == Volatile.Read(ref _stuckAt);

    /// <summary>
    /// True if changes can be archived: no new full backup is needed, and this node's encryption keys can read the
    /// newest backup. A restore uses a single key file for both the backup and the changes after it.
    /// </summary>
    public bool CanArchive => !NeedsBackup && _backups is [.., var newest] && archive.CanRead(newest);

    /// <summary>What is wrong with the files in the target; null if nothing is known to be.</summary>
    public string? Damage =>
        _manifest switch
        {
            { Lost: [var first, ..] lost } =>
                $"{first.Path}{(lost.Count == 1 ? " is" : $" and {lost.Count - 1} more files are")} missing or damaged",
            { } manifest when !_isPublished => $"{manifest.Path} is missing, damaged or outdated",
            _ => null,
        };

    /// <summary>
    /// True if <see cref="WriteChanges"/> would repair some of the <see cref="Damage"/>, or at least record it in the
    /// manifest.
    /// </summary>
    public bool CanRepairFromHistory => !_isPublished || Manifest.Lost.Any(IsInHistory);

    /// <summary>True if only a new backup can make up for a lost file.</summary>
    public bool NeedsRepairByBackup => Manifest.Lost.Any(file => !CanArchive || !IsInHistory(file));

    /// <summary>True if no other node has written to the target since this node did.</summary>
    public bool WroteLast => _written is not null;

    /// <summary>The log index up to which the target has the users and settings, whichever node wrote them.</summary>
    public long ArchivedIndex => Manifest.LastIndex;

    /// <summary>Milliseconds since the target last responded.</summary>
    public long SilentMs => host.Clock.NowMs - Volatile.Read(ref _activeMs);

    private Replica Replica => host.StartedReplica;

    private BackupManifest Manifest => _manifest ?? new BackupManifest(host.Cluster);

    private DateTime Now => ArchiveFile.FromUnixMs(host.UnixTimeMs);

    /// <summary>
    /// Finds out what a restore of the newest state would find in the target. Other nodes may have written to it, and
    /// files may be gone.
    /// </summary>
    /// <param name="found">A file that has turned out to be missing or damaged, if any.</param>
    public void Refresh(ArchiveFile? found = null)
    {
        NoteProgress();

        // Remember only the losses that this listing cannot show again. Otherwise, after a file has come back, the
        // nodes would keep reporting its loss to each other.
        _lostInAudit.IntersectWith(Manifest.Lost);
        _lostInAudit.UnionWith(found is null ? [] : [found]);
        BackupManifest known = (Manifest with { Lost = Manifest.Lost.Clear() }).WithLost(_lostInAudit);
        BackupCatalog catalog = archive.ListNewest(known);
        BackupManifest manifest = Reconcile(known, catalog);

        // A restore can use only intact files. Their newest unbroken chain ends at 'reached'.
        catalog = catalog.Without(manifest.Lost.Union(manifest.Repaired));
        ArchiveFile[] backups = [.. catalog.Backups.Where(manifest.Keeps)];
        long reached = (catalog with { Backups = backups }).Ranges() is [.., var range] ? range.LastRevision : 0;

        // But a file counts as archived only once the manifest names it, because nothing else would reveal its loss.
        long archived = Math.Min(reached, manifest.LastRevision);
        CheckTargetIsNotAhead(reached);
        foreach (ArchiveFile lost in manifest.Lost.Except(Manifest.Lost))
        {
            BackupLog.Lost(log, lost.Path, archive.Location);
        }

        // The target's manifest must equal ours. It may be missing only while we knew of no file and no changes are
        // archived, because the first backup is written before the first manifest.
        _isPublished = catalog.Manifest?.HasSameText(manifest)
            ?? (known.LastRevision == 0 && catalog.Changes.Count == 0);
        if (_written is not null && catalog.Manifest?.HasSameText(_written) == false)
        {
            // Another node has written the manifest since.
            _written = null;
        }

        _manifest = manifest;
        _backups = backups;
        _listed = catalog;
        if (archived == 0)
        {
            // The target has no usable backup. This makes NeedsBackup true.
            Volatile.Write(ref _stuckAt, 0);
        }

        Volatile.Write(ref _archivedRevision, archived);
    }

    /// <summary>
    /// Archives all changes after <see cref="ArchivedRevision"/>, and those of lost files that the history still has.
    /// If some of the changes are already compacted, archiving stops and <see cref="CanArchive"/> becomes false.
    /// </summary>
    public void WriteChanges()
    {
        // One new file covers both: it begins where the oldest lost file began, if that is earlier.
        ArchiveFile[] repaired = [.. Manifest.Lost.Where(IsInHistory)];
        long after = repaired.Select(file => file.After!.Value).Append(_archivedRevision).Min();

        // Take the newest state, with the changes that _unarchived has kept. A node that lags behind the archive has
        // nothing to add.
        KvReader? reader;
        using (KvReader? newest = Replica.OpenReader(continued: _unarchived))
        {
            reader = ReplaceUnarchived(newest?.View.Revision >= after ? newest.KeepChangesAfter(after) : null);
        }

        if (reader is null || Replica.Status is not { Divergence: null } status)
        {
            return;
        }

        try
        {
            if (reader.FirstChange > after + 1 || after < reader.View.Past.ErasedBefore(Kv.KvRange.From(default)))
            {
                throw new RevisionCompactedException(after + 1);
            }

            KvView view = reader.View;
            ArchiveFile file = new(host.Cluster, view.Revision, Now, after, archive.KeyId);

            // Each file names the one before it. In a repair, that may be an older file than the manifest's last.
            ArchiveFile? previous =
                Manifest.Last?.Revision <= after
                    ? Manifest.Last
                    : _listed!.Changes.LastOrDefault(one => one.Revision <= after);
            CheckSpace(view, fileBytes: 0);
            SnapshotMetadata metadata = new(
                new EntryId(view.AppliedIndex, status.Term),
                view.ClusterTimeMs,
                status.AppliedConfiguration,
                LengthBytes: 0
            );
            archive.Write(
                file,
                metadata,
                content =>
                {
                    foreach (
                        int bytes in ChangeArchiveWriter.Write(
                            reader,
                            after,
                            ArchiveFile.ToUnixMs(file.Time),
                            previous?.Name ?? "",
                            content
                        )
                    )
                    {
                        Pause(bytes / ChangesSpeedup, reader);
                    }

                    // These changes are written, so keep only the later ones while the file is verified.
                    ReplaceUnarchived(reader.KeepChangesAfter(view.Revision));
                },
                bytes => Pause(bytes / ChangesSpeedup, _unarchived)
            );
            host.Supervisor.Failpoint?.Invoke(Job.Backups);
            Publish(manifest =>
                manifest
                    .With(file, view.AppliedIndex)
                    .WithRepaired([.. repaired.Where(lost => lost.Revision <= file.Revision)])
            );
            Volatile.Write(ref _archivedRevision, view.Revision);
        }
        catch (RevisionCompactedException)
        {
            ReplaceUnarchived(null);
            Volatile.Write(ref _stuckAt, after);
            BackupLog.Gap(log, after);
        }
    }

    /// <summary>Takes a full backup, and verifies it.</summary>
    /// <param name="meanwhile">
    /// Called repeatedly during the backup, so that the caller can keep archiving changes.
    /// </param>
    public ArchiveFile WriteBackup(Action meanwhile)
    {
        long startedMs = host.Clock.NowMs;
        using CapturedState captured = Capture();
        KvView view = captured.View;
        ArchiveFile file = new(host.Cluster, view.Revision, Now, After: null, archive.KeyId);
        IReadOnlyCollection<ArchiveFile> lost = Manifest.Lost;
        CheckSpace(view, view.UncompressedBytes);
        if (CanArchive)
        {
            // Archive the pending changes before taking the backup. Once a new backup exists, changes from before its
            // revision might never be archived.
            WriteChanges();
        }

        if (!CanArchive)
        {
            // Archiving will resume from this backup, so keep the changes after it. The step above may have found a
            // gap, which is why CanArchive is read again.
            ReplaceUnarchived(captured.Reader.KeepChangesAfter(view.Revision));
        }

        _captured = captured.Reader;
        archive.Write(
            file,
            captured.Metadata,
            content =>
            {
                long writtenBytes = 0;
                foreach (long bytes in captured.Reader.WriteSnapshotInSteps(content))
                {
                    Step((int)(bytes - writtenBytes), meanwhile);
                    writtenBytes = bytes;
                }

                // Release the state now. Reading the file back to verify it takes long, and does not need it.
                _captured = null;
                captured.Dispose();
            },
            bytes => Step(bytes, meanwhile)
        );

        // The backup makes up only for the files that were lost before it began.
        Publish(manifest => manifest.With(file).WithRepaired([.. lost.Where(manifest.Lost.Contains)]));
        Refresh();
        BackupLog.Taken(log, file.Name, archive.Location, view.Revision, host.Clock.NowMs - startedMs);
        return file;
    }

    /// <summary>Applies the retention rule.</summary>
    /// <param name="verified">The backup that this node has just written and verified.</param>
    /// <param name="meanwhile">Called after each deletion.</param>
    public void Prune(ArchiveFile verified, Action meanwhile)
    {
        Refresh();
        RetentionPolicy retention = new(
            settings.BackupsKept,
            settings.HourlyBackupsKept,
            settings.DailyBackupsKept,
            settings.WeeklyBackupsKept
        );

        // Publish first, so that the manifest never names a deleted file. The callback sets 'before' to the manifest
        // that it prunes, which may include other nodes' files.
        BackupManifest before = Manifest;
        Publish(manifest =>
        {
            before = manifest.WithListed(_listed!.Backups);
            return before.Pruned(retention, verified);
        });
        archive.DeletePruned(before, Manifest, () => Step(BytesPerDeletion, meanwhile));
        Refresh();
    }

    /// <summary>Reads the next files of the target again, and notes those that are missing or damaged.</summary>
    /// <param name="maxBytes">
    /// No further file is started after this many bytes. A file counts as at least 32 KiB.
    /// </param>
    /// <param name="meanwhile">Called repeatedly, so that the caller can keep archiving changes.</param>
    /// <returns>The bytes that were counted.</returns>
    public long Audit(long maxBytes, Action meanwhile)
    {
        long countedBytes = 0;
        long fileBytes = 0;
        while (countedBytes < maxBytes && CheckNext() is (var file, var damage))
        {
            countedBytes += Math.Max(fileBytes, MinAuditedBytes);
            fileBytes = 0;

            // Files that were lost and have been replaced are checked too, because they may come back.
            bool wasLost = Manifest.Repaired.Contains(file);
            if (damage is not null && !wasLost)
            {
                Refresh(found: file);
            }
            else if (damage is null && wasLost)
            {
                Publish(manifest => manifest.WithRecovered(file));
                Refresh();
            }
        }

        // The newest files get the next turn only if the pass over all files did not end within this one.
        _auditsNewest = !_auditsNewest && countedBytes >= maxBytes;
        return countedBytes;

        (ArchiveFile, string?)? CheckNext() =>
            _auditsNewest && _backups is [.., var newest]
                ? _newestFiles.CheckNext(
                    Manifest with
                    {
                        Backups = Manifest.Backups.Intersect([newest]),
                        FirstRevision = newest.Revision,
                    },
                    Progress
                )
                : _allFiles.CheckNext(Manifest, Progress);

        void Progress(int bytes)
        {
            fileBytes += bytes;
            Step(bytes, meanwhile);
        }
    }

    /// <summary>Restarts <see cref="SilentMs"/>.</summary>
    public void NoteProgress() => Volatile.Write(ref _activeMs, host.Clock.NowMs);

    /// <summary>Stops retaining unarchived changes, so that compaction can free them.</summary>
    public void ReleaseChanges() => ReplaceUnarchived(null);

    /// <summary>
    /// Computes what the manifest should say, from this node's copy, the target's copy and the files that exist.
    /// </summary>
    private static BackupManifest Reconcile(BackupManifest known, BackupCatalog catalog)
    {
        BackupManifest manifest = catalog.Manifest?.Merge(known) ?? known;

        // A slow node may have put back a manifest that names backups which were pruned since. Those are the missing
        // files that this node no longer keeps, and that are older than its newest backup. Only the other missing files
        // are lost.
        IEnumerable<ArchiveFile> pruned = catalog.Missing.Where(file =>
            !known.Keeps(file) && ArchiveFile.ByName.Compare(file, known.Backups.Max) < 0
        );
        manifest = manifest with { Backups = manifest.Backups.Except(pruned), Lost = manifest.Lost.Except(pruned) };
        manifest = manifest.WithLost(catalog.Missing);

        // Without a manifest, start from the listed backups.
        if (manifest.LastRevision <= 0)
        {
            manifest = manifest.WithListed(catalog.Backups);
        }

        return manifest;
    }

    /// <summary>Throws if the target holds a revision that this cluster has not reached.</summary>
    private void CheckTargetIsNotAhead(long reached)
    {
        // The target may only seem ahead because this node lags, so catch up and compare again.
        if (
            reached > Replica.View?.Revision
            && thread.Wait(Replica.ConfirmReadAsync(host.DefaultDeadlineMs)) == RefusalReason.None
            && reached > Replica.View?.Revision
        )
        {
            throw new BackupException(
                BackupError.Unreadable,
                $"the target holds revision {reached}, which this cluster has not reached. A copy of this cluster wrote it: give each its own --backup-to"
            );
        }
    }

    /// <summary>True for a file of changes that this node's history still has; false for a full backup.</summary>
    private bool IsInHistory(ArchiveFile file) =>
        file.After + 1 >= Replica.View?.FirstChange
        && file.After >= Replica.View?.Past.ErasedBefore(Kv.KvRange.From(default));

    /// <summary>
    /// Changes the target's manifest. Reads it first, because other nodes may have changed it since the last listing.
    /// </summary>
    private void Publish(Func<BackupManifest, BackupManifest> change)
    {
        // Unless the target's manifest has changed since, this node's is better: it has what the last listing found.
        BackupManifest? found = archive.ReadManifest(host.Cluster);
        BackupManifest manifest = change(
            found is null || (_written ?? _listed?.Manifest)?.HasSameText(found) == true
                ? Manifest
                : found.Merge(Manifest)
        );
        manifest = manifest with
        {
            Members = string.Join(',', Replica.Status.Configuration.Voters.Select(voter => voter.Name)),
        };
        archive.Publish(manifest);
        _manifest = manifest;
        _written = manifest;
        _isPublished = true;
    }

    /// <summary>
    /// Runs between the pieces of long work: checks for a shutdown, keeps the rate limit, and lets other work run.
    /// </summary>
    private void Step(int bytes, Action meanwhile)
    {
        if (stopping.IsCompleted)
        {
            throw new OperationCanceledException();
        }

        Pause(bytes, _captured ?? _unarchived);
        meanwhile();
    }

    private KvReader? ReplaceUnarchived(KvReader? unarchived)
    {
        _unarchived?.Dispose();
        _unarchived = unarchived;
        return unarchived;
    }

    /// <summary>
    /// Captures a state that includes every acknowledged write. If a node could back up a stale state, an isolated node
    /// could replace newer backups with outdated ones.
    /// </summary>
    private CapturedState Capture()
    {
        if (OutcomeMapper.OfRead(thread.Wait(Replica.ConfirmReadAsync(host.DefaultDeadlineMs))) is { } refused)
        {
            throw new BackupException(BackupError.Unavailable, refused.Detail.TrimEnd('.'));
        }

        return thread.Wait(Replica.CaptureAsync())
            ?? throw new BackupException(
                BackupError.Unavailable,
                "this node is quarantined, overloaded or loading a snapshot"
            );
    }

    /// <summary>
    /// Throws if the backup would fill the data directory's disk, which would stop writes. If the backup target and the
    /// data directory report the same total disk size, they are assumed to share a disk.
    /// </summary>
    private void CheckSpace(KvView view, long fileBytes)
    {
        string? existing = archive.Directory;
        while (existing is not null && !Directory.Exists(existing))
        {
            existing = Path.GetDirectoryName(existing);
        }

        if (existing is null || !Directory.Exists(settings.DataPath))
        {
            return;
        }

        DriveInfo disk = new(existing);
        if (
            disk.TotalSize == new DriveInfo(settings.DataPath).TotalSize
            && disk.AvailableFreeSpace - fileBytes < ReservedBytes + (2 * view.UsedBytes)
        )
        {
            throw new BackupException(
                BackupError.Unavailable,
                "the target is on the data directory's disk, and the node needs the remaining space. Free some space, lower the --backup-keep flags, "
                    + "or back up to another disk"
            );
        }
    }

    /// <summary>
    /// Sleeps long enough to stay within <c>--backup-rate</c>. Many short pauses disturb requests less than a few long
    /// bursts.
    /// </summary>
    /// <param name="reader">
    /// The reader in use. If memory is low and the reader prevents compacted revisions from being freed, the backup
    /// runs at full speed.
    /// </param>
    private void Pause(int bytes, KvReader? reader)
    {
        NoteProgress();
        double nowMs = host.Time.GetTimestamp() * 1000.0 / host.Time.TimestampFrequency;
        bool isUrgent =
            stopping.IsCompleted
            || (reader?.FirstChange < Replica.View?.FirstChange && Replica.StoreMemoryBytes > host.Budget.Shares.Quota);

        // Pauses add up until they reach a millisecond. Idle time earns at most a millisecond of credit.
        _pausedUntilMs = isUrgent
            ? nowMs
            : Math.Max(_pausedUntilMs, nowMs - 1) + (1000.0 * bytes / settings.BackupBytesPerSecond);
        if (_pausedUntilMs - nowMs >= 1)
        {
            thread.Wait(stopping, TimeSpan.FromMilliseconds((int)(_pausedUntilMs - nowMs)));
        }
    }
}

/// <summary>Log lines of automatic backups: event ids 2800 to 2899. The ids are stable.</summary>
internal static partial class BackupLog
{
    [LoggerMessage(
        2800,
        LogLevel.Information,
        "Backup {Name} in {Target} is verified: revision {Revision}, {ElapsedMs} ms"
    )]
    public static partial void Taken(ILogger logger, string name, string target, long revision, long elapsedMs);

    [LoggerMessage(
        2801,
        LogLevel.Warning,
        "Backups are failing: {Error}. Writes are not affected, and this node keeps retrying"
    )]
    public static partial void Failing(ILogger logger, string error);

    [LoggerMessage(2802, LogLevel.Information, "Backups to {Target} work again")]
    public static partial void Recovered(ILogger logger, string target);

    [LoggerMessage(
        2803,
        LogLevel.Warning,
        "The changes after revision {Revision} were compacted before they were archived. Revisions from there to the next backup cannot be restored"
    )]
    public static partial void Gap(ILogger logger, long revision);

    [LoggerMessage(
        2804,
        LogLevel.Warning,
        "{Path} in {Target} is missing or damaged. The cluster archives its changes again, or takes a new backup"
    )]
    public static partial void Lost(ILogger logger, string path, string target);
}
