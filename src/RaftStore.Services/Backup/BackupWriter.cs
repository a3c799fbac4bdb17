using System.Diagnostics;
using System.Globalization;
using RaftStore.Backup;
using RaftStore.Kv;
using RaftStore.Kv.Archive;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Backup;

/// <summary>Streams this node's state and changes to the backup target at a limited rate, and tracks what the target holds.</summary>
/// <remarks>The methods block, and run on the thread of <see cref="BackupScheduler"/>. Any thread may read the properties and call <see cref="Watch"/>.
/// </remarks>
/// <param name="stopping">Abandons a full backup.</param>
internal sealed class BackupWriter(NodeHost host, ServerSettings settings, BackupArchive archive, ILogger log, CancellationToken stopping)
{
    /// <summary>The rate limit for archiving changes, as a multiple of the rate limit for full backups. Archiving must keep up with the clients'
    /// writes.</summary>
    private const int ChangesSpeedup = 4;

    /// <summary>A backup must leave this much space free on the data disk. In addition, twice the store's size must stay free for the node's
    /// snapshots.</summary>
    private const long ReservedBytes = 256 << 20;

    private readonly ChangeTimeEstimator _clock = new();
    private volatile IReadOnlyList<ArchiveFile> _backups = [];
    private long _archived;

    // The revision at which archiving stopped because the next changes were compacted. While _stuckAt equals _archived, archiving cannot continue without a new
    // full backup.
    private long _stuckAt;

    // Keeps unarchived changes in memory, even if a client compacts them.
    private KvReader? _unarchived;
    private volatile KvReader? _captured;
    private double _pausedUntilMs;
    private long _activeMs = NodeClock.SystemMs;

    /// <summary>The cluster's verified backups, oldest first.</summary>
    public IReadOnlyList<ArchiveFile> Backups => _backups;

    /// <summary>The newest revision that can be restored; 0 if there is no backup.</summary>
    public long ArchivedRevision => Volatile.Read(ref _archived);

    /// <summary>True if archiving needs a new full backup, because no backup exists yet or the next changes were compacted.</summary>
    public bool NeedsBackup => ArchivedRevision == Volatile.Read(ref _stuckAt);

    /// <summary>True if changes can be archived: no new full backup is needed, and this node's encryption keys can read the newest backup. A restore uses a
    /// single key file for both the backup and the changes after it.</summary>
    public bool CanArchive => !NeedsBackup && _backups is [.., var newest] && archive.CanRead(newest);

    /// <summary>The hash of the users and settings in the last file that this node wrote; see <see cref="ChangeArchiveWriter.HashOfTables"/>.</summary>
    public UInt128 ArchivedTables { get; private set; }

    /// <summary>Milliseconds since the target last responded.</summary>
    public long SilentMs => NodeClock.SystemMs - Volatile.Read(ref _activeMs);

    private Replica Replica => host.StartedReplica;

    private long DeadlineMs => host.Clock.NowMs + settings.RequestTimeoutMs;

    /// <summary>Records the current revision together with the wall-clock time. If the store's memory is nearly full, this method also closes any backup reader
    /// that keeps compacted history in memory. Call this method often.</summary>
    public void Watch()
    {
        if (Replica.View is not { } view)
        {
            return;
        }

        _clock.Sample(Replica.Status.Term, view.Revision, view.ClusterTimeMs, ArchiveFile.ToUnixMs(DateTime.UtcNow));
        if (Replica.StoreMemoryBytes > host.Budget.MaxStoreBytes / 32 * 31)
        {
            foreach (KvReader? reader in (ReadOnlySpan<KvReader?>)[_captured, Volatile.Read(ref _unarchived)])
            {
                (reader?.FirstChange < view.FirstChange ? reader : null)?.Dispose();
            }
        }
    }

    /// <summary>Lists the backup target again, because other nodes may have written to it.</summary>
    public void Refresh()
    {
        NoteProgress();
        ArchiveFile[] backups = [.. archive.ListBackups(host.Cluster).Where(backup => backup.IsVerified)];

        // Trust _archived only if the newest backup has not changed since the last listing. If someone has replaced the backup target, the changes that this
        // node archived may be missing from it.
        long from = backups is not [.., var newest] ? 0 : _backups is [.., var known] && known == newest ? _archived : newest.Revision;
        long archived = from == 0 ? 0 : archive.Reach(host.Cluster, from, bytes => Pause(bytes / ChangesSpeedup, _unarchived));
        if (archived > Replica.View?.Revision && Wait(Replica.ConfirmReadAsync(DeadlineMs)) == RefusalReason.None && archived > Replica.View?.Revision)
        {
            throw new BackupException(BackupError.Unreadable, string.Create(CultureInfo.InvariantCulture,
                $"the target holds revision {archived}, which this cluster has not reached. A copy of this cluster wrote it: give each its own --backup-to"));
        }

        _backups = backups;
        Volatile.Write(ref _stuckAt, archived == 0 ? 0 : _stuckAt);
        Volatile.Write(ref _archived, archived);
    }

    /// <summary>Archives all changes after <see cref="ArchivedRevision"/>. If some of the changes are already compacted, archiving stops and
    /// <see cref="CanArchive"/> becomes false.</summary>
    public void WriteChanges()
    {
        long after = _archived;
        KvReader? reader;
        using (KvReader? newest = Replica.OpenReader(ReaderKind.Backup, _unarchived))
        {
            reader = Keep(newest?.View.Revision >= after ? newest.KeepChangesAfter(after) : null);
        }

        if (reader is null || Replica.Status is not { Divergence: null } status)
        {
            return;
        }

        try
        {
            KvView view = reader.FirstChange <= after + 1 ? reader.View : throw new RevisionCompactedException(after + 1);
            ArchiveFile file = new(host.Cluster, view.Revision, ArchiveFile.Now, after, archive.KeyId);
            long nowMs = ArchiveFile.ToUnixMs(file.Time);
            _clock.Sample(status.Term, view.Revision, view.ClusterTimeMs, nowMs);
            CheckSpace(view, fileBytes: 0);
            SnapshotMetadata metadata = new(new EntryId(view.AppliedIndex, status.Term), view.ClusterTimeMs, status.AppliedConfiguration, LengthBytes: 0);
            archive.Write(file, metadata, content =>
            {
                foreach (int bytes in ChangeArchiveWriter.Write(reader, after, nowMs, _clock.TimeOf, content))
                {
                    Pause(bytes / ChangesSpeedup, reader);
                }

                Keep(reader.KeepChangesAfter(view.Revision));
            }, bytes => Pause(bytes / ChangesSpeedup, _unarchived));
            Volatile.Write(ref _archived, view.Revision);
            ArchivedTables = ChangeArchiveWriter.HashOfTables(view);
        }
        catch (RevisionCompactedException)
        {
            Keep(null);
            Volatile.Write(ref _stuckAt, after);
            BackupLog.Gap(log, after);
        }
    }

    /// <summary>Takes a full backup, and verifies it.</summary>
    /// <param name="meanwhile">Called repeatedly during the backup, so that the caller can keep archiving changes.</param>
    public ArchiveFile WriteBackup(Action meanwhile)
    {
        long startedMs = NodeClock.SystemMs;
        using CapturedState captured = Capture();
        KvView view = captured.View;
        ArchiveFile file = new(host.Cluster, view.Revision, ArchiveFile.Now, After: null, archive.KeyId);
        CheckSpace(view, view.UsedBytes);
        if (CanArchive)
        {
            // Archive the pending changes before taking the backup. Once a new backup exists, changes from before its revision might never be archived.
            WriteChanges();
        }

        if (!CanArchive)
        {
            Keep(captured.Reader.KeepChangesAfter(view.Revision));
        }

        _captured = captured.Reader;
        archive.Write(file, captured.Metadata, content =>
        {
            long writtenBytes = 0;
            foreach (long bytes in captured.Reader.WriteSnapshotInSteps(content))
            {
                Step((int)(bytes - writtenBytes));
                writtenBytes = bytes;
            }

            _captured = null;
            captured.Dispose();
        }, Step);
        Refresh();
        if (!Backups.Any(backup => backup.Name == file.Name))
        {
            throw new BackupException(BackupError.Unavailable, $"the new backup {file.Name} is missing from the target's listing");
        }

        BackupLog.Taken(log, file.Name, archive.Location, view.Revision, NodeClock.SystemMs - startedMs);
        return file;

        void Step(int bytes)
        {
            stopping.ThrowIfCancellationRequested();
            Pause(bytes, _captured ?? _unarchived);
            meanwhile();
        }
    }

    /// <summary>Applies the retention rule.</summary>
    /// <param name="verified">The backup that this node has just written and verified.</param>
    /// <param name="meanwhile">Called after each deletion.</param>
    public void Prune(ArchiveFile verified, Action meanwhile)
    {
        archive.Prune(verified, settings.BackupsKept, () =>
        {
            stopping.ThrowIfCancellationRequested();
            Pause(bytes: 64 << 10, reader: null);
            meanwhile();
        });
        Refresh();
    }

    /// <summary>Restarts <see cref="SilentMs"/>.</summary>
    public void NoteProgress() => Volatile.Write(ref _activeMs, NodeClock.SystemMs);

    /// <summary>Stops retaining unarchived changes, so that compaction can free them.</summary>
    public void ReleaseChanges() => Keep(null);

#pragma warning disable VSTHRD002 // This class runs on its own thread.
    private static T Wait<T>(ValueTask<T> task) => task.AsTask().GetAwaiter().GetResult();
#pragma warning restore VSTHRD002

    private KvReader? Keep(KvReader? unarchived)
    {
        Interlocked.Exchange(ref _unarchived, unarchived)?.Dispose();
        return unarchived;
    }

    /// <summary>Captures a state that includes every acknowledged write. If a node could back up a stale state, an isolated node could replace newer backups
    /// with outdated ones.</summary>
    private CapturedState Capture() => OutcomeMapper.OfRead(Wait(Replica.ConfirmReadAsync(DeadlineMs))) is { } refused
        ? throw new BackupException(BackupError.Unavailable, refused.Detail.TrimEnd('.'))
        : Wait(Replica.CaptureAsync()) ?? throw new BackupException(BackupError.Unavailable, "this node is quarantined, overloaded or loading a snapshot");

    /// <summary>Throws if the backup would fill the data directory's disk, which would stop writes. If the backup target and the data directory report the same
    /// total disk size, they are assumed to share a disk.</summary>
    private void CheckSpace(KvView view, long fileBytes)
    {
        string? existing = archive.Directory;
        while (existing is not null && !Directory.Exists(existing))
        {
            existing = Path.GetDirectoryName(existing);
        }

        if (existing is not null && Directory.Exists(settings.DataPath)
            && new DriveInfo(existing) is var disk && disk.TotalSize == new DriveInfo(settings.DataPath).TotalSize
            && disk.AvailableFreeSpace - fileBytes < ReservedBytes + (2 * view.UsedBytes))
        {
            throw new BackupException(BackupError.Unavailable,
                "the target is on the data directory's disk, and the node needs the remaining space. Free some space, or back up to another disk");
        }
    }

    /// <summary>Sleeps long enough to stay within <c>--backup-rate</c>. Many short pauses disturb requests less than a few long bursts.</summary>
    /// <param name="reader">The reader in use. If memory is low and the reader prevents compacted revisions from being freed, the backup runs at full
    /// speed.</param>
    private void Pause(int bytes, KvReader? reader)
    {
        NoteProgress();
        double nowMs = Stopwatch.GetTimestamp() * 1000.0 / Stopwatch.Frequency;
        bool isUrgent = stopping.IsCancellationRequested
            || (reader?.FirstChange < Replica.View?.FirstChange && Replica.StoreMemoryBytes > host.Budget.QuotaBytes);
        _pausedUntilMs = isUrgent ? nowMs : Math.Max(_pausedUntilMs, nowMs - 1) + (1000.0 * bytes / settings.BackupBytesPerSecond);
        if (_pausedUntilMs - nowMs >= 1)
        {
            stopping.WaitHandle.WaitOne((int)(_pausedUntilMs - nowMs));
        }
    }
}

/// <summary>Log lines of automatic backups: event ids 2800 to 2899. The ids are stable.</summary>
internal static partial class BackupLog
{
    [LoggerMessage(2800, LogLevel.Information, "Backup {Name} in {Target} is verified: revision {Revision}, {ElapsedMs} ms")]
    public static partial void Taken(ILogger logger, string name, string target, long revision, long elapsedMs);

    [LoggerMessage(2801, LogLevel.Warning, "Backups are failing: {Error}. Writes are not affected, and this node keeps retrying")]
    public static partial void Failing(ILogger logger, string error);

    [LoggerMessage(2802, LogLevel.Information, "Backups to {Target} work again")]
    public static partial void Recovered(ILogger logger, string target);

    [LoggerMessage(2803, LogLevel.Warning,
        "The changes after revision {Revision} were compacted before they were archived. Revisions from there to the next backup cannot be restored")]
    public static partial void Gap(ILogger logger, long revision);
}
