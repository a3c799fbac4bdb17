using System.Buffers;
using RaftStore.Kv.Archive;
using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Raft.Protocol;

namespace RaftStore.Backup;

/// <summary>A store that was rebuilt from a backup and archived changes.</summary>
/// <param name="Store">The state at the requested point. The caller owns it.</param>
/// <param name="LastEntry">The id of the newest log entry recorded in the restored files.</param>
/// <param name="IsNewest">True if the restore found no change after the requested point in the files that it read.</param>
public sealed record RestoredStore(KvStore Store, EntryId LastEntry, bool IsNewest);

/// <summary>The full backups and archived changes in a directory or in S3. Each cluster has its own folder, named after the cluster id.</summary>
/// <remarks>Full backups and change files both use the checksummed snapshot format, and can be encrypted. Every method blocks, and reports failures as
/// <see cref="BackupException"/>. Each <c>progress</c> callback receives the number of bytes processed since its previous call, and may block. Not
/// thread-safe.</remarks>
public sealed class BackupArchive : IDisposable
{
    private const string S3Scheme = "s3://";

    /// <summary>Sorts after all names.</summary>
    private const string LastName = "\uffff";

    /// <summary>The maximum number of failed files to remember for deletion. If more files fail, pruning eventually deletes the forgotten ones.</summary>
    private const int MaxFailedFiles = 1000;

    // Files whose write or check failed, and that may still exist.
    private readonly List<ArchiveFile> _failed = [];
    private readonly BackupTarget _target;
    private readonly BackupKeys? _keys;

    /// <summary>Validates the arguments and reads the key file. Does not access the backup directory or S3.</summary>
    /// <param name="location">A directory, or <c>s3://BUCKET/PREFIX</c>.</param>
    /// <param name="s3Endpoint">The URL of an S3-compatible server; null for Amazon S3.</param>
    /// <param name="keyFile">The file with the encryption keys; null for no encryption.</param>
    /// <param name="cancellation">Cancels all requests to S3.</param>
    public BackupArchive(string location, string? s3Endpoint, string? keyFile, CancellationToken cancellation)
    {
        _keys = keyFile is null ? null : BackupKeys.Load(keyFile);
        Uri? endpoint = null;
        if (s3Endpoint is not null && !(Uri.TryCreate(s3Endpoint, UriKind.Absolute, out endpoint) && endpoint.Scheme is "http" or "https"))
        {
            throw new BackupException(BackupError.InvalidArgument, $"the S3 endpoint '{s3Endpoint}' is not a URL. Use https://HOST:PORT or http://HOST:PORT");
        }

        if (location.Length > 0 && !location.Contains(":/", StringComparison.Ordinal) && endpoint is null)
        {
            Location = Directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(location));
            _target = new DirectoryTarget(Directory, FileSystems.Default);
        }
        else if (location.StartsWith(S3Scheme, StringComparison.Ordinal)
            && location[S3Scheme.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries) is [string bucket, .. string[] folders]
            && bucket.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_'))
        {
            Location = S3Scheme + string.Join('/', [bucket, .. folders]);
            _target = new S3Target(bucket, string.Concat(folders.Select(folder => folder + "/")), endpoint, cancellation);
        }
        else
        {
            throw new BackupException(BackupError.InvalidArgument,
                $"the target '{location}' must be s3://BUCKET/PREFIX{(endpoint is null ? " or a directory" : ", because an S3 endpoint is given")}");
        }
    }

    /// <summary>The target: an absolute path, or <c>s3://BUCKET/PREFIX</c>.</summary>
    public string Location { get; }

    /// <summary>The target's absolute path; null for S3.</summary>
    public string? Directory { get; }

    /// <summary>Identifies the key that encrypts new files; null without encryption.</summary>
    public string? KeyId => _keys?.Id;

    /// <summary>Parses a cluster id of sixteen hexadecimal digits; null if the text is something else.</summary>
    public static ClusterId? ParseCluster(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) && new ClusterId(id).ToString() == text
            ? new ClusterId(id) : null;

    /// <summary>The clusters that have a folder in the target.</summary>
    public IReadOnlyList<ClusterId> ListClusters() =>
        Use(() => _target.ListFolders().Order(StringComparer.Ordinal).Select(ParseCluster).OfType<ClusterId>().ToList());

    /// <summary>All files of a cluster.</summary>
    public BackupCatalog List(ClusterId cluster) => new(cluster, ListBackups(cluster), List(cluster, isFull: false, after: ""));

    /// <summary>A cluster's full backups, verified or not, oldest first.</summary>
    public IReadOnlyList<ArchiveFile> ListBackups(ClusterId cluster) => List(cluster, isFull: true, after: "");

    /// <summary>True if this archive has the file's key, or if neither the archive nor the file uses encryption.</summary>
    public bool CanRead(ArchiveFile file) => KeyError(file) is null;

    /// <summary>Returns the last revision that is archived without a gap, starting from the given revision. Archiving resumes at the returned
    /// revision.</summary>
    /// <remarks>A listed file may be incomplete, because some S3 servers keep the beginning of an interrupted upload. This method reads the last change file,
    /// and ignores it if it is damaged or encrypted with another key. Only the last file needs a check, because each earlier file was checked before archiving
    /// continued after it.</remarks>
    public long Reach(ClusterId cluster, long revision, Action<int> progress) =>
        BackupCatalog.Follow(revision, List(cluster, isFull: false, ArchiveFile.FirstNameOf(revision))).Reverse()
            .FirstOrDefault(file => file.Revision > revision && IsIntact(file, progress))?.Revision ?? revision;

    /// <summary>Writes a file, reads it back and checks its checksums. A full backup that passes the check is marked as verified. A file that fails the check
    /// is deleted.</summary>
    /// <param name="file">The file to create; its key id must be <see cref="KeyId"/>.</param>
    /// <param name="metadata">The last log entry and the cluster's members.</param>
    /// <param name="write">Writes the content: a snapshot of the store, or a list of changes.</param>
    /// <param name="progress">Called while the file is read back.</param>
    public void Write(ArchiveFile file, SnapshotMetadata metadata, Action<IBufferWriter<byte>> write, Action<int> progress) => Use(() =>
    {
        try
        {
            _target.Write(file.Path, _keys is null ? Encode : sink => _keys.Encrypt(file.Path, sink, Encode));

            // The SHA-256 proves that the file holds the bytes that were written. Do not parse the content: that would build a second copy of the
            // leases in memory.
            Read(file, reader =>
            {
                for (int bytes; (bytes = reader.ReadBlock().Length) > 0;)
                {
                    progress(bytes);
                }

                return reader.Metadata.LastIncluded == metadata.LastIncluded ? 0 : throw new FormatException("It is not the file that was written.");
            });
        }
        catch (BackupException failure)
        {
            // Some S3 servers keep the beginning of a failed upload. Delete the partial file now. After a timeout, postpone the deletion until the files are
            // next listed.
            _failed.Add(file);
            if (failure.InnerException is not OperationCanceledException)
            {
                DeleteFailed();
            }

            throw;
        }

        if (file.After is null)
        {
            _target.Write(file.Path + ArchiveFile.VerifiedSuffix, _ => { });
        }

        return 0;

        void Encode(SnapshotSink sink)
        {
            using SnapshotEncoder encoder = new(file.Cluster, metadata, sink);
            write(encoder);
            encoder.Complete();
        }
    });

    /// <summary>Deletes a cluster's old backups, and the changes that only those backups need. Ignores files not named like archive files.</summary>
    /// <param name="verified">A backup that was just verified. Pruning never deletes this backup. If this backup no longer exists, pruning deletes
    /// nothing.</param>
    /// <param name="keep">How many verified backups to keep; at least 1.</param>
    /// <param name="afterEach">Called after each deletion.</param>
    public void Prune(ArchiveFile verified, int keep, Action afterEach) => Use(() =>
    {
        IReadOnlyList<ArchiveFile> backups = ListBackups(verified.Cluster);
        ArchiveFile[] good = [.. backups.Where(backup => backup.IsVerified)];
        int position = Array.FindIndex(good, backup => backup.Name == verified.Name);
        string oldest = position < 0 ? "" : good[Math.Clamp(good.Length - keep, 0, position)].Name;

        // There may be millions of change files, so stream the listing.
        foreach (ArchiveFile file in backups.Where(backup => string.CompareOrdinal(backup.Name, oldest) < 0).Concat(Changes(verified.Cluster, "", oldest)))
        {
            if (file.IsVerified)
            {
                _target.Delete(file.Path + ArchiveFile.VerifiedSuffix);
            }

            _target.Delete(file.Path);
            afterEach();
        }

        return 0;
    });

    /// <summary>Reads a whole file. Verifies the file's checksums, its format and, in a full backup, the state hash.</summary>
    public void Verify(ArchiveFile file, Action<int> progress) => Read(file, reader =>
    {
        if (file.After is null)
        {
            CheckName(file, after: null, BackupFile.Check(reader, file.Path, progress).Facts.Revision);
        }
        else
        {
            OpenChanges(file, reader, progress).ReadToEnd();
        }

        return 0;
    });

    /// <summary>Builds a store in memory, from the files of <see cref="BackupCatalog.Plan"/>. Skips an unreadable change file if other files
    /// contain the same changes.</summary>
    public RestoredStore Restore(BackupCatalog catalog, RestorePoint point, Action<int> progress)
    {
        IReadOnlyList<ArchiveFile> plan = catalog.Plan(point);
        (KvStore store, EntryId last) = Read(plan[0], reader =>
        {
            KvStore loaded = BackupFile.Load(reader, plan[0].Path, progress);
            CheckName(plan[0], after: null, loaded.Current.Revision);
            return (loaded, reader.Metadata.LastIncluded);
        });
        ChangeArchiveReplayer replay = new(store, point.Revision, point.Time is { } time ? ArchiveFile.ToUnixMs(time) : long.MaxValue);
        foreach (ArchiveFile file in plan.Skip(1))
        {
            try
            {
                (bool isWhole, EntryId entry) = Read(file, reader => (replay.Apply(OpenChanges(file, reader, progress)), reader.Metadata.LastIncluded));
                last = entry.Index > last.Index ? entry : last;
                if (!isWhole)
                {
                    return new RestoredStore(store, last, IsNewest: false);
                }
            }
            catch (BackupException damage) when (damage.Error != BackupError.Unavailable && catalog.Replaces(file))
            {
                // Some of the damaged file's changes may already be applied, so start again without that file.
                store.Dispose();
                return Restore(catalog with { Changes = [.. catalog.Changes.Where(other => other != file)] }, point, progress);
            }
        }

        // No change after the requested time was found. If the archive has a gap after these files, the gap may hide changes from before the requested time.
        return point.Time is null || plan[^1].Revision == catalog.LastRevision
            ? new RestoredStore(store, last, IsNewest: true) : throw catalog.GapAfter(plan[^1].Revision);
    }

    /// <inheritdoc/>
    public void Dispose() => _target.Dispose();

    private static ChangeArchiveReader OpenChanges(ArchiveFile file, SnapshotFileReader reader, Action<int> progress)
    {
        ChangeArchiveReader changes = new(() =>
        {
            ReadOnlyMemory<byte> block = reader.ReadBlock();
            progress(block.Length);
            return block;
        });
        CheckName(file, changes.Header.AfterRevision, changes.Header.Revision);
        return changes;
    }

    private static void CheckName(ArchiveFile file, long? after, long revision)
    {
        if ((after, revision) != (file.After, file.Revision))
        {
            throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"It ends at revision {revision}, and does not match its name."));
        }
    }

    private static T Use<T>(Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception failure) when (failure is StorageIoException or IOException or UnauthorizedAccessException)
        {
            throw new BackupException(BackupError.Unavailable, failure.Message.TrimEnd('.'), failure);
        }
    }

    private void DeleteFailed()
    {
        try
        {
            // Keep a change file that is intact despite the failure. Another node may already have archived the changes that follow an intact file, so deleting
            // it would leave a gap.
            _failed.FindAll(file => !IsIntactChanges(file)).ForEach(file => _target.Delete(file.Path));
            _failed.Clear();
        }
        catch (Exception failure) when (failure is BackupException or IOException or UnauthorizedAccessException)
        {
            // Ignore this error, because the caller reports the original write error. The deletion is retried when the files are next listed.
            _failed.RemoveRange(0, Math.Max(0, _failed.Count - MaxFailedFiles));
        }
    }

    private bool IsIntactChanges(ArchiveFile file) =>
        Changes(file.Cluster, ArchiveFile.FirstNameOf(file.Revision), LastName).Any(found => found.Name == file.Name) && IsIntact(file, _ => { });

    private bool IsIntact(ArchiveFile file, Action<int> progress)
    {
        try
        {
            Verify(file, progress);
            return true;
        }
        catch (BackupException damage) when (damage.Error != BackupError.Unavailable)
        {
            return false;
        }
    }

    /// <summary>Enumerates the change files whose names sort between the two bounds, in no particular order.</summary>
    private IEnumerable<ArchiveFile> Changes(ClusterId cluster, string after, string before) =>
        _target.List(ArchiveFile.FolderOf(cluster, isFull: false), after, before).Select(file => ArchiveFile.Parse(cluster, file.Name, file.Bytes))
            .OfType<ArchiveFile>().Where(file => file.After is not null);

    private List<ArchiveFile> List(ClusterId cluster, bool isFull, string after) => Use(() =>
    {
        (string Name, long Bytes)[] found = [.. _target.List(ArchiveFile.FolderOf(cluster, isFull), after, LastName)];
        HashSet<string> names = [.. found.Select(file => file.Name)];
        HashSet<string> failed = [.. _failed.Select(file => file.Name)];
        DeleteFailed();
        return found.OrderBy(file => file.Name, StringComparer.Ordinal).Select(file => ArchiveFile.Parse(cluster, file.Name, file.Bytes)).OfType<ArchiveFile>()
            .Where(file => isFull == (file.After is null) && !failed.Contains(file.Name))
            .Select(file => isFull && names.Contains(file.Name + ArchiveFile.VerifiedSuffix) ? file with { IsVerified = true } : file).ToList();
    });

    /// <summary>With a key, an unencrypted file is refused: anybody who can write to the target could have forged it.</summary>
    private string? KeyError(ArchiveFile file) => (file.KeyId, _keys) switch
    {
        (null, not null) => "is not encrypted. If you trust it, leave out the key file",
        (not null, null) => "is encrypted. Give the key file",
        ({ } id, { } keys) when !keys.Has(id) => $"was encrypted with key {id}, which is not in the key file. The file's first key is {keys.Id}",
        _ => null,
    };

    private T Read<T>(ArchiveFile file, Func<SnapshotFileReader, T> read) => Use(() =>
    {
        try
        {
            using IReadableFile stored = KeyError(file) is not { } keyError
                ? _target.Open(file.Path) : throw new BackupException(BackupError.Unreadable, $"{file.Path} {keyError}");
            using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(_keys?.Decrypt(stored, file.Path, file.KeyId!) ?? stored, file.Path);
            return reader.Cluster == file.Cluster ? read(reader) : throw new FormatException($"It belongs to cluster {reader.Cluster}.");
        }
        catch (BackupException missing) when (missing.Error == BackupError.NotFound)
        {
            throw new BackupException(BackupError.NotFound, $"{file.Path} is no longer in the target. If a running node has pruned it, try again", missing);
        }
        catch (Exception damage) when (damage is FormatException or DataDirectoryException)
        {
            string finding = damage is DataDirectoryException found ? found.Diagnosis : $"{file.Path} is damaged. {damage.Message}";
            throw new BackupException(BackupError.Unreadable, finding.TrimEnd('.'), damage);
        }
    });
}
