using RaftStore.Backup;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Storage.Files;

namespace RaftStore.Services.Backup;

/// <summary>
/// Decides when this node takes a backup, archives changes, prunes and audits, and reports failures. The scheduler
/// exists only if <c>--backup-to</c> is set.
/// </summary>
/// <remarks>
/// The scheduler reads the backup target to learn what is already backed up, so a restart or a leader change loses no
/// progress. Normally the leader takes the backups and archives the changes. A follower takes over if the files in its
/// own backup target show that a backup or an archive is overdue (ADR 30). All work runs on one dedicated thread, so a
/// target that hangs blocks nothing else. The public members are thread-safe.
/// <para>
/// At each tick, the thread runs those of five jobs that are due: list the target, archive the new changes, take a full
/// backup, prune old files, and audit (read files again to find damage). The last three can take long, so they call
/// back to keep archiving changes meanwhile. While the listing fails, no other job runs.
/// </para>
/// </remarks>
#pragma warning disable CA1001 // The thread may outlive the server if the target hangs, so only the thread disposes of anything.
internal sealed class BackupScheduler
#pragma warning restore CA1001
{
    /// <summary>The longest sleep between two checks for due jobs. It is also the first backoff.</summary>
    private const int MaxTickMs = 1000;

    private const int LongestBackoffMs = 300_000;

    /// <summary>
    /// How much the audit reads per listing, on average. By default, this is at most 6 GB and 185,000 files a day.
    /// </summary>
    private const int AuditBytes = 2 << 20;

    /// <summary>
    /// Before a follower takes over an overdue full backup, it waits for the expected upload time multiplied by this
    /// factor.
    /// </summary>
    private const int UploadTimeFactor = 10;

    /// <summary>
    /// The time without a response after which the target is considered unresponsive. Requests to S3 time out earlier,
    /// but a network file system may block forever.
    /// </summary>
    private const int HangingMs = 60_000;

    private const ConfigureAwaitOptions StayAndIgnoreTimeout =
        ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing;

    /// <summary>How long <see cref="DescribeAsync"/> waits for a new listing.</summary>
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long a stopping node may take to archive its last changes.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    private readonly LocalNode _host;
    private readonly ServerSettings _settings;
    private readonly ILogger _log;
    private readonly BackupArchive _archive;
    private readonly BackupWriter _writer;
    private readonly BlockingThread _thread;
    private readonly BackupJob _list,
        _changes,
        _backup,
        _prune,
        _audit;
    private readonly CancellationTokenSource _aborted = new();
    private readonly TaskCompletionSource _stopping = NewSignal();

    /// <summary>Ends the thread's sleep early. The thread replaces it after each use.</summary>
    private TaskCompletionSource _wake = NewSignal();

    /// <summary>Completes when the thread has ended; null until it has started.</summary>
    private volatile TaskCompletionSource? _stopped;

    // Set by DescribeAsync to ask for a listing, and completed after it.
    private TaskCompletionSource? _wantedList;
    private volatile bool _isLeader;

    // True while a job runs. Only then does a silent target count as hanging.
    private volatile bool _isWorking;

    // When the target was last listed, and when this node last archived changes.
    private long _listedMs;
    private long _archivedMs;
    private long _nextAuditMs;

    // An unscheduled backup is one that archiving needs before the interval is over, as after a gap. This is the
    // earliest time for the next one, and the pause that led to it.
    private (long AtMs, long PauseMs) _nextUnscheduled;

    // The backup after which pruning is due; null if it is not due.
    private ArchiveFile? _justVerified;
    private string? _loggedError;

    // A follower waits for the leader to archive changes and to take backups. These fields record what the follower is
    // waiting for, and since when.
    private (long Revision, long TablesIndex, long SinceMs) _expectedChanges;
    private (ArchiveFile? After, long SinceMs)? _expectedBackup;
    private long? _damagedSinceMs;

    /// <param name="thread">The thread to run on; null for a real one.</param>
    /// <param name="target">The target to use in place of <c>--backup-to</c>, or null.</param>
    /// <exception cref="SettingsException">
    /// The backup target, the S3 endpoint or the encryption key file is not valid.
    /// </exception>
    public BackupScheduler(
        LocalNode host,
        ServerSettings settings,
        ILoggerFactory loggers,
        BlockingThread? thread = null,
        BackupTarget? target = null
    )
    {
        _host = host;
        _settings = settings;
        _log = loggers.CreateLogger("RaftStore.Backup");
        _thread = thread ?? BlockingThread.Real;
        try
        {
            _archive = target is not null
                ? new BackupArchive(target, settings.BackupTarget!, settings.BackupKeyFile)
                : new BackupArchive(
                    settings.BackupTarget!,
                    settings.BackupS3Endpoint,
                    settings.BackupKeyFile,
                    _aborted.Token
                );
        }
        catch (BackupException invalid)
        {
            throw new SettingsException($"The --backup flags are not valid: {invalid.Message}.");
        }

        _writer = new BackupWriter(host, settings, _archive, _log, _thread, _stopping.Task);
        _list = new BackupJob("list", PollMs, () => NowMs >= _listedMs + PollMs, Refresh);
        _changes = new BackupJob("archive changes to", PollMs, AreChangesDue, WriteChanges);
        _backup = new BackupJob(
            "back up to",
            Math.Min(settings.BackupIntervalMs, LongestBackoffMs),
            IsBackupDue,
            WriteBackup
        );
        _prune = new BackupJob("delete old backups in", LongestBackoffMs, () => _justVerified is not null, Prune);
        _audit = new BackupJob(
            "check the files in",
            LongestBackoffMs,
            () => IsResponsible && NowMs >= _nextAuditMs,
            Audit
        );
    }

    /// <inheritdoc cref="BackupWriter.ArchivedRevision"/>
    public long ArchivedRevision => _writer.ArchivedRevision;

    /// <inheritdoc cref="BackupWriter.NeededKeys"/>
    public IEnumerable<string> NeededKeys => _writer.NeededKeys;

    /// <summary>Why backups are failing; null while they work.</summary>
    public string? Error
    {
        get
        {
            if (_isWorking && _writer.SilentMs > HangingMs)
            {
                return $"{_archive.Location} does not respond";
            }

            return _list.Error ?? _backup.Error ?? _changes.Error ?? _prune.Error ?? _audit.Error ?? ArchiveError();
        }
    }

    /// <summary>
    /// When the newest verified backup was taken. Backups with a future timestamp are ignored, so that a wrong clock
    /// cannot postpone the next backup.
    /// </summary>
    public DateTime? LastSuccess =>
        _writer.Backups.Select(backup => (DateTime?)backup.Time).Where(time => time < Now.AddMinutes(1)).Max();

    private long NowMs => _host.Clock.NowMs;

    private DateTime Now => _host.Time.GetUtcNow().UtcDateTime;

    private bool IsStopping => _stopping.Task.IsCompleted;

    /// <summary>
    /// True if this node audits and repairs the target without waiting for another. A follower does so if it has a
    /// target of its own.
    /// </summary>
    private bool IsResponsible => _isLeader || _writer.WroteLast;

    /// <summary>True if there is a backup, and it is younger than the backup interval.</summary>
    private bool HasRecentBackup => Now < LastSuccess?.AddMilliseconds(_settings.BackupIntervalMs);

    private bool IsRepairDue => IsResponsible || NowMs >= _damagedSinceMs + GraceMs;

    /// <summary>The backup status as of the last time the target was listed.</summary>
    private BackupStatus Status =>
        new(
            _archive.Location,
            _settings.BackupIntervalMs,
            LastSuccess,
            Error,
            ArchivedRevision == 0 ? null : ArchivedRevision
        )
        {
            Backups =
            [
                .. _writer
                    .Backups.Reverse()
                    .Select(backup => new BackupInfo(backup.Name, backup.Time, backup.Revision, backup.Bytes)),
            ],
        };

    /// <summary>How often the scheduler lists the target: every six archive intervals, but within 3 to 60 s.</summary>
    public int PollMs => Math.Clamp(6 * _settings.BackupArchiveIntervalMs, 3000, 60_000);

    /// <summary>
    /// How long a follower waits for the leader to do overdue backup work before doing the work itself. Each member
    /// waits for a different time, so that only one follower takes over the backups. The order is by id, and read
    /// replicas come last.
    /// </summary>
    private long GraceMs
    {
        get
        {
            int staggerMs = PollMs / 3;
            int earlierMembers = _host.StartedReplica.Status.Configuration.Members.Count(member =>
                (member.IsReadReplica, member.Id.Value).CompareTo((_host.IsReadReplica, _host.Id.Value)) < 0
            );
            return _settings.BackupArchiveIntervalMs + PollMs + (staggerMs * earlierMembers);
        }
    }

    /// <summary>
    /// Returns the backup status. A follower first lists the files in the backup target, unless it has just done so.
    /// </summary>
    public async Task<BackupStatus> DescribeAsync()
    {
        if (
            !_isLeader
            && _list.Error is null
            && NowMs >= Volatile.Read(ref _listedMs) + _settings.BackupArchiveIntervalMs
        )
        {
            TaskCompletionSource listed = NewSignal();
            listed = Interlocked.CompareExchange(ref _wantedList, listed, null) ?? listed;
            Volatile.Read(ref _wake).TrySetResult();
            await listed.Task.WaitAsync(ListTimeout, _host.Time).ConfigureAwait(StayAndIgnoreTimeout);
        }

        return Status;
    }

    /// <summary>Starts the thread. Call this method once, after the node has started.</summary>
    public void Start()
    {
        _stopped = NewSignal();
        _thread.Start(_host.Supervisor, Run);
    }

    /// <summary>Abandons a running backup, and archives the last changes if the target responds quickly.</summary>
    /// <param name="isUrgent">True to stop at once, without waiting for the last changes to be archived.</param>
    public async Task StopAsync(bool isUrgent)
    {
        _stopping.TrySetResult();
        Volatile.Read(ref _wake).TrySetResult();
        await (_stopped?.Task ?? Task.CompletedTask)
            .WaitAsync(isUrgent ? TimeSpan.Zero : StopTimeout, _host.Time)
            .ConfigureAwait(StayAndIgnoreTimeout);
        Abort();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// True for a failure of the target, a lack of memory or a shutdown. <see cref="Error"/> describes these.
    /// </summary>
    private static bool IsExpected(Exception failure) =>
        failure
            is BackupException
                or StorageException
                or IOException
                or UnauthorizedAccessException
                or RevisionCompactedException
                or OperationCanceledException;

    private void Abort() => _aborted.Cancel();

    private void MakeListingDue() => _listedMs = NowMs - PollMs;

    private void Run()
    {
        MakeListingDue();
        _nextAuditMs = NowMs + PollMs;
        while (!IsStopping)
        {
            Step();
            TimeSpan tick = TimeSpan.FromMilliseconds(Math.Min(MaxTickMs, _settings.BackupArchiveIntervalMs));
            bool isWoken = _thread.Wait(_wake.Task, tick);
            if (isWoken)
            {
                Interlocked.Exchange(ref _wake, NewSignal());
            }
        }

        // The whole cluster may be stopping, so no node can rely on another to archive the last changes. Act as a
        // follower, for which they are due at once during a stop; a leader would wait for its interval.
        _isLeader = false;
        _changes.RetryMs = 0;
        Attempt(_changes);
        _writer.ReleaseChanges();
        _archive.Dispose();
        _stopped!.SetResult();
    }

    private void Step()
    {
        TaskCompletionSource? wanted = Interlocked.Exchange(ref _wantedList, null);
        bool wasLeader = _isLeader;
        _isLeader = _host.StartedReplica.Status.Leader == _host.Id;
        if (wanted is not null || (_isLeader && !wasLeader))
        {
            MakeListingDue();
        }

        Attempt(_list);
        wanted?.SetResult();
        _damagedSinceMs = _writer.Damage is null ? null : _damagedSinceMs ?? NowMs;
        Array.ForEach([_changes, _backup, _prune, _audit], Attempt);
        if (!_isLeader)
        {
            _writer.ReleaseChanges();
        }
    }

    /// <summary>
    /// Runs a backup job if the job is due. A failed job is retried with exponential backoff. The job's error is
    /// cleared when the job succeeds or is no longer due.
    /// </summary>
    private void Attempt(BackupJob job)
    {
        bool lacksListing = job != _list && _list.Error is not null;
        if (lacksListing || (job.IsDue() && NowMs < job.RetryMs))
        {
            return;
        }

        // Attempts nest: a long job archives changes meanwhile.
        bool wasWorking = _isWorking;
        try
        {
            if (job.IsDue())
            {
                _writer.NoteProgress();
                _isWorking = true;

                // List the backup target again, because another node may already have done this job.
                if (job != _list && (!_isLeader || job == _backup))
                {
                    Refresh();
                }

                if (job.IsDue())
                {
                    job.Run();
                }
            }

            job.Error = null;
            job.BackoffMs = 0;
        }
        catch (Exception failure)
        {
            if (!IsExpected(failure))
            {
                _host.Supervisor.Report(Job.Backups, failure);
            }

            Fail(job, failure);
        }

        _isWorking = wasWorking;
        LogChange();
    }

    /// <summary>What is wrong with the archive although no job has failed; null if nothing is.</summary>
    private string? ArchiveError()
    {
        if (_writer.Damage is { } damage)
        {
            return $"{damage} in {_archive.Location}; the cluster is repairing that";
        }

        if (_writer.CanArchive || ArchivedRevision == 0)
        {
            return null;
        }

        return _writer.NeedsBackup
            ? $"the changes after revision {_writer.ArchivedRevision} were compacted; archiving resumes with the next backup"
            : "the newest backup does not match this node's --backup-key-file; archiving resumes with a backup that does";
    }

    private void Fail(BackupJob job, Exception failure)
    {
        _writer.ReleaseChanges();
        MakeListingDue();

        // Prune after a failed backup too: the target may be full, and the retention flags may have been lowered.
        if (_justVerified is null && job == _backup && _writer.Backups is [.., var newest])
        {
            _justVerified = newest;
        }

        job.BackoffMs = Math.Min(job.MaxBackoffMs, Math.Max(MaxTickMs, 2 * job.BackoffMs));
        job.RetryMs = NowMs + job.BackoffMs;
        if (failure is OperationCanceledException && IsStopping)
        {
            return;
        }

        string reason =
            failure is RevisionCompactedException
                ? "the values overwritten meanwhile did not fit into --max-memory. Raise that or --backup-rate"
                : failure.Message.TrimEnd('.');
        job.Error = $"cannot {job.Verb} {_archive.Location}: {reason}";
    }

    /// <summary>
    /// Logs when backups begin to fail, and when they work again. Logging every failed retry would flood the log.
    /// </summary>
    private void LogChange()
    {
        string? error = Error;
        if (error is not null && _loggedError is null)
        {
            BackupLog.Failing(_log, error);
        }
        else if (error is null && _loggedError is not null)
        {
            BackupLog.Recovered(_log, _archive.Location);
        }

        _loggedError = error;
    }

    private bool AreChangesDue()
    {
        if (!_writer.CanArchive || _host.StartedReplica.View is not { } view)
        {
            return false;
        }

        if (_writer.CanRepairFromHistory && IsRepairDue)
        {
            return true;
        }

        // A follower's grace period starts anew only when the changes that it has waited for are archived. So it
        // measures how long the oldest change has waited, however many newer ones arrive.
        if (IsArchived(_expectedChanges.Revision, _expectedChanges.TablesIndex))
        {
            _expectedChanges = (view.Revision, view.TablesIndex, NowMs);
        }

        if (IsArchived(view.Revision, view.TablesIndex))
        {
            return false;
        }

        if (!_isLeader)
        {
            return IsStopping || NowMs >= _expectedChanges.SinceMs + GraceMs;
        }

        // A change of users or settings is archived at once, so that a restore can tell which revisions came before
        // that change.
        bool hasNewTables = view.TablesIndex > _writer.ArchivedIndex;
        long waitMs = hasNewTables
            ? Math.Min(MaxTickMs, _settings.BackupArchiveIntervalMs)
            : _settings.BackupArchiveIntervalMs;
        return NowMs >= _archivedMs + waitMs;
    }

    /// <summary>
    /// True if the target has the keys up to a revision, and the users and settings (the tables) up to a log index.
    /// </summary>
    private bool IsArchived(long revision, long tablesIndex) =>
        revision <= _writer.ArchivedRevision && tablesIndex <= _writer.ArchivedIndex;

    private bool IsBackupDue()
    {
        ArchiveFile? newest = _writer.Backups is [.., var last] ? last : null;

        // Archiving needs a new backup to start from after a gap, a lost file, or a change of the encryption key.
        bool needsNewStart =
            _writer.NeedsBackup || _writer.NeedsRepairByBackup || (_isLeader && newest?.KeyId != _archive.KeyId);
        bool isDue = !HasRecentBackup || (needsNewStart && NowMs >= _nextUnscheduled.AtMs);

        // A follower's grace period starts when a backup becomes due, and again if a newer backup appears.
        if (!isDue)
        {
            _expectedBackup = null;
        }
        else if (_expectedBackup is not { } expected || expected.After != newest)
        {
            _expectedBackup = (newest, NowMs);
        }

        long uploadMs = (_host.StartedReplica.View?.UncompressedBytes ?? 0) * 1000 / _settings.BackupBytesPerSecond;
        return isDue && (_isLeader || NowMs >= _expectedBackup?.SinceMs + GraceMs + (UploadTimeFactor * uploadMs));
    }

    private void Refresh()
    {
        _writer.Refresh();
        Volatile.Write(ref _listedMs, NowMs);
    }

    private void WriteChanges()
    {
        _writer.WriteChanges();
        _archivedMs = NowMs;
    }

    private void WriteBackup()
    {
        bool isUnscheduled = HasRecentBackup;
        _justVerified = _writer.WriteBackup(ArchiveMeanwhile);

        // Every gap triggers a backup. Repeated gaps could create so many that all older changes are pruned within
        // minutes, so back off while they recur.
        if (isUnscheduled)
        {
            long maxPauseMs = _settings.BackupIntervalMs / 4;
            long pauseMs = Math.Min(
                maxPauseMs,
                NowMs < _nextUnscheduled.AtMs + maxPauseMs
                    ? Math.Max(MaxTickMs, 2 * _nextUnscheduled.PauseMs)
                    : MaxTickMs
            );
            _nextUnscheduled = (NowMs + pauseMs, pauseMs);
        }
    }

    private void Prune()
    {
        _writer.Prune(_justVerified!, ArchiveMeanwhile);
        _justVerified = null;
    }

    private void Audit()
    {
        long bytes = _writer.Audit(AuditBytes, ArchiveMeanwhile);

        // A large file overshoots the budget, so the next audit waits that much longer.
        _nextAuditMs = NowMs + (PollMs * Math.Max(1, bytes / AuditBytes));
    }

    private void ArchiveMeanwhile() => Attempt(_changes);

    /// <param name="verb">The verb that describes the job in error messages.</param>
    private sealed class BackupJob(string verb, int maxBackoffMs, Func<bool> isDue, Action run)
    {
        public volatile string? Error;

        public string Verb => verb;

        public int MaxBackoffMs => maxBackoffMs;

        public Func<bool> IsDue => isDue;

        public Action Run => run;

        public int BackoffMs { get; set; }

        public long RetryMs { get; set; }
    }
}
