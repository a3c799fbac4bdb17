using System.Buffers;
using RaftStore.Kv.Archive;
using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Raft.Protocol;

namespace RaftStore.Backup;

/// <summary>A store that was rebuilt from a backup and archived changes.</summary>
/// <param name="Store">The store as of the requested revision or time. The caller owns the store.</param>
/// <param name="LastEntry">The id of the newest log entry recorded in the restored files.</param>
/// <param name="IsNewest">True if the files that were read contain no change newer than the restored state.</param>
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

    /// <summary>The maximum number of failed uploads that are remembered so that their partial files can be deleted. Any other partial files stay until
    /// <see cref="Prune"/> deletes them.</summary>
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

    /// <summary>Lists all of a cluster's full backups and change files.</summary>
    public BackupCatalog List(ClusterId cluster) => new(cluster, ListBackups(cluster), List(cluster, isFull: false, after: ""));

    /// <summary>A cluster's full backups, verified or not, oldest first.</summary>
    public IReadOnlyList<ArchiveFile> ListBackups(ClusterId cluster) => List(cluster, isFull: true, after: "");

    /// <summary>True if this archive has the key to decrypt the file, or if neither the archive nor the file uses encryption.</summary>
    public bool CanRead(ArchiveFile file) => KeyError(file) is null;

    /// <summary>Returns the last revision that is archived without a gap, starting from the given revision. Archiving resumes at the returned
    /// revision.</summary>
    /// <remarks>A listed file may be incomplete, because some S3 servers keep the beginning of an interrupted upload. This method therefore checks the last
    /// change file, and ignores that file if it is damaged or encrypted with another key. Earlier files need no check, because each one was checked before the
    /// next was written.</remarks>
    public long Reach(ClusterId cluster, long revision, Action<int> progress) =>
        BackupCatalog.Follow(revision, List(cluster, isFull: false, ArchiveFile.FirstNameOf(revision))).Reverse()
            .FirstOrDefault(file => file.Revision > revision && IsIntact(file, progress))?.Revision ?? revision;

    /// <summary>Writes a file, reads it back and checks its checksums. A full backup that passes the check is marked as verified. A file that fails the check
    /// is deleted.</summary>
    /// <param name="file">The file to create; its key id must be <see cref="KeyId"/>.</param>
    /// <param name="metadata">The file's metadata: the id of the last log entry, and the cluster's members.</param>
    /// <param name="write">Writes the content: a snapshot of the store, or a list of changes.</param>
    /// <param name="progress">Reports progress while the written file is read back for verification.</param>
    public void Write(ArchiveFile file, SnapshotMetadata metadata, Action<IBufferWriter<byte>> write, Action<int> progress) => Use(() =>
    {
        try
        {
            _target.Write(file.Path, _keys is null ? Encode : sink => _keys.Encrypt(file.Path, sink, Encode));

            // Checking the file's SHA-256 is enough to prove that it was stored correctly. Parsing the file as well would load a second copy of all leases into
            // memory.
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
            // Some S3 servers keep the beginning of a failed upload. Delete the partial file now. If the upload timed out, delete the partial file later,
            // during the next listing.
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
    /// <param name="verified">The backup that the caller has just verified, which is always kept. If the verified backup no longer exists, nothing is
    /// deleted.</param>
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
                // Restart the restore without the damaged file, because some of its changes may already have been applied.
                store.Dispose();
                return Restore(catalog with { Changes = [.. catalog.Changes.Where(other => other != file)] }, point, progress);
            }
        }

        // The restore ran out of files before it reached the requested time. If a gap in the archive follows, changes that belong in the restore may be
        // missing.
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
            // Keep a change file if it is intact, even though its write reported a failure. Deleting an intact file could leave a gap, because another node may
            // already have archived later changes.
            _failed.FindAll(file => !IsIntactChanges(file)).ForEach(file => _target.Delete(file.Path));
            _failed.Clear();
        }
        catch (Exception failure) when (failure is BackupException or IOException or UnauthorizedAccessException)
        {
            // Ignore this error, because the caller reports the original write error. The next listing tries again to delete the partial files.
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

    /// <summary>If the archive has an encryption key, it refuses unencrypted files, because anybody with write access to the target could forge them.</summary>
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
