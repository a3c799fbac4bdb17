using System.Buffers;
using RaftStore.Kv.Archive;
using RaftStore.Node.Recovery;
using RaftStore.Raft.Protocol;

namespace RaftStore.Backup;

/// <summary>
/// The full backups and archived changes in a directory or in S3. Each cluster has its own folder, named after the
/// cluster id.
/// </summary>
/// <remarks>
/// <para>
/// The target is the directory or the S3 prefix. A file whose <see cref="ArchiveFile.After"/> is null is a full backup;
/// any other is a change file. Both use the checksummed snapshot format, and can be encrypted.
/// </para>
/// <para>
/// A listing may leave out files, so files are also found by name. The cluster's <see cref="BackupManifest"/> names the
/// backups and the newest change file, and each change file links to the one before it. To archive, a node calls
/// <see cref="Write"/> and then <see cref="Publish"/>. To prune, it publishes a manifest that no longer keeps the old
/// files, and then calls <see cref="DeletePruned"/>.
/// </para>
/// <para>
/// Every method blocks, and reports failures as <see cref="BackupException"/>. Each <c>progress</c> callback receives
/// the number of bytes processed since its previous call, and may block. Not thread-safe.
/// </para>
/// </remarks>
public sealed class BackupArchive : IDisposable
{
    private const string S3Scheme = "s3://";

    /// <summary>Sorts after all names.</summary>
    private const string LastName = "\uffff";

    /// <summary>
    /// The maximum number of failed uploads that are remembered so that their partial files can be deleted. Any other
    /// partial files stay until <see cref="DeletePruned"/> deletes them.
    /// </summary>
    private const int MaxFailedFiles = 1000;

    /// <summary>
    /// How often a node writes a bucket's manifest under one name. With the default intervals, the file that names it
    /// then gets at most 9,000 versions in four weeks. MinIO advises at most 10,000.
    /// </summary>
    private const int WritesPerManifest = 64;

    // Files whose write or check failed, and that may still exist.
    private readonly List<ArchiveFile> _failed = [];
    private readonly BackupTarget _target;
    private readonly BackupKeys? _keys;

    // If true, the target also shows deleted files. The manifest may count them as lost or pruned, but they can be
    // restored.
    private readonly bool _showsDeleted;

    private long _manifestWrites;

    /// <summary>Validates the arguments and reads the key file. Does not access the backup directory or S3.</summary>
    /// <param name="location">A directory, or <c>s3://BUCKET/PREFIX</c>.</param>
    /// <param name="s3Endpoint">The URL of an S3-compatible server; null for Amazon S3.</param>
    /// <param name="keyFile">The file with the encryption keys; null for no encryption.</param>
    /// <param name="cancellation">Cancels all requests to S3.</param>
    /// <param name="versionAt">
    /// Reads a versioned bucket's objects as of this UTC time; see <see cref="S3Target"/>. Null for the current
    /// objects.
    /// </param>
    public BackupArchive(
        string location,
        string? s3Endpoint,
        string? keyFile,
        CancellationToken cancellation,
        DateTime? versionAt = null
    )
    {
        _keys = keyFile is null ? null : BackupKeys.Load(keyFile);
        Uri? endpoint = null;
        if (
            s3Endpoint is not null
            && !(Uri.TryCreate(s3Endpoint, UriKind.Absolute, out endpoint) && endpoint.Scheme is "http" or "https")
        )
        {
            throw new BackupException(
                BackupError.InvalidArgument,
                $"the S3 endpoint '{s3Endpoint}' is not a URL. Use https://HOST:PORT or http://HOST:PORT"
            );
        }

        if (location.Length > 0 && !location.Contains(":/") && endpoint is null)
        {
            Location = Directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(location));
            _target = new DirectoryTarget(Directory, FileSystems.Default);
        }
        else if (
            location.StartsWith(S3Scheme, StringComparison.Ordinal)
            && location[S3Scheme.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries)
                is [string bucket, .. string[] folders]
            && bucket.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_')
        )
        {
            Location = S3Scheme + string.Join('/', [bucket, .. folders]);
            _target = new S3Target(
                bucket,
                string.Concat(folders.Select(folder => folder + "/")),
                endpoint,
                cancellation,
                versionAt
            );
            _showsDeleted = versionAt is not null;
        }
        else
        {
            throw new BackupException(
                BackupError.InvalidArgument,
                $"the target '{location}' must be s3://BUCKET/PREFIX{(endpoint is null ? " or a directory" : ", because an S3 endpoint is given")}"
            );
        }
    }

    /// <summary>Uses a given target, such as the simulator's.</summary>
    /// <param name="target">The archive takes ownership of the target.</param>
    /// <param name="location">The target's name in messages.</param>
    /// <param name="keyFile">The file with the encryption keys; null for no encryption.</param>
    public BackupArchive(BackupTarget target, string location, string? keyFile)
    {
        _target = target;
        Location = location;
        _keys = keyFile is null ? null : BackupKeys.Load(keyFile);
    }

    /// <summary>The target: an absolute path, or <c>s3://BUCKET/PREFIX</c>.</summary>
    public string Location { get; }

    /// <summary>The target's absolute path; null for S3.</summary>
    public string? Directory { get; }

    /// <summary>Identifies the key that encrypts new files; null without encryption.</summary>
    public string? KeyId => _keys?.Id;

    /// <summary>Identifies all keys that this archive has read; empty without encryption.</summary>
    public IEnumerable<string> KeyIds => _keys?.Ids ?? [];

    /// <summary>Parses a cluster id of sixteen hexadecimal digits; null if the text is something else.</summary>
    public static ClusterId? ParseCluster(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id)
        && new ClusterId(id).ToString() == text
            ? new ClusterId(id)
            : null;

    /// <summary>The clusters that have a folder in the target.</summary>
    public IReadOnlyList<ClusterId> ListClusters() =>
        TranslateIoErrors(() =>
            _target.ListFolders().Order(StringComparer.Ordinal).Select(ParseCluster).OfType<ClusterId>().ToList()
        );

    /// <summary>Finds all of a cluster's full backups and change files.</summary>
    /// <remarks>
    /// A listing never proves that nothing more exists. So this method also looks for each file that the manifest
    /// names, and for the file before each gap, which the file after the gap names.
    /// </remarks>
    public BackupCatalog List(ClusterId cluster) => List(cluster, known: null);

    /// <summary>
    /// Like <see cref="List(ClusterId)"/>, but leaves out the changes from before the newest intact backup.
    /// </summary>
    /// <param name="known">What the caller knew earlier. The files that it names are looked for too.</param>
    public BackupCatalog ListNewest(BackupManifest known) => List(known.Cluster, known);

    /// <summary>
    /// True if this archive has the key to decrypt the file, or if neither the archive nor the file uses encryption.
    /// </summary>
    public bool CanRead(ArchiveFile file) => KeyError(file) is null;

    /// <summary>Why <see cref="CanRead"/> is false, as the end of a sentence about the file; otherwise null.</summary>
    /// <remarks>
    /// If the archive has an encryption key, it refuses unencrypted files, because anybody with write access to the
    /// target could forge them.
    /// </remarks>
    public string? KeyError(ArchiveFile file) =>
        (file.KeyId, _keys) switch
        {
            (null, not null) => "is not encrypted. If you trust it, leave out the key file",
            (not null, null) => "is encrypted. Give the key file",
            ({ } id, { } keys) when !keys.Has(id) =>
                $"was encrypted with key {id}, which is not in the key file. The file's first key is {keys.Id}",
            _ => null,
        };

    /// <summary>
    /// True if the cluster's manifest no longer keeps a file. A running node may prune files while a reader works
    /// through its listing.
    /// </summary>
    public bool IsPruned(ArchiveFile file) => ReadManifest(file.Cluster)?.Keeps(file) == false;

    /// <summary>The cluster's manifest; null if it is missing or damaged.</summary>
    public BackupManifest? ReadManifest(ClusterId cluster)
    {
        BackupManifest? first = ReadManifestFile(cluster);
        return first?.See > 0 ? ReadManifestFile(cluster, $"-{first.See}") : first;
    }

    /// <summary>Replaces the cluster's manifest, and reads it back.</summary>
    public void Publish(BackupManifest manifest) =>
        TranslateIoErrors(() =>
        {
            if (Directory is null)
            {
                WriteRotating(manifest);
            }
            else
            {
                WriteManifestFile(manifest);
            }

            // Another node may have replaced it meanwhile, so any intact manifest will do.
            return ReadManifest(manifest.Cluster)
                ?? throw new BackupException(BackupError.Unreadable, $"{manifest.Path} is damaged right after writing");
        });

    /// <summary>
    /// Writes a file, reads it back and checks its checksums. A full backup that passes the check is marked as
    /// verified. A file that fails the check is deleted. The file counts as archived only once a manifest names it (see
    /// <see cref="Publish"/>).
    /// </summary>
    /// <param name="file">The file to create; its key id must be <see cref="KeyId"/>.</param>
    /// <param name="metadata">The file's metadata: the id of the last log entry, and the cluster's members.</param>
    /// <param name="write">Writes the content: a snapshot of the store, or a list of changes.</param>
    /// <param name="progress">Reports progress while the written file is read back for verification.</param>
    public void Write(
        ArchiveFile file,
        SnapshotMetadata metadata,
        Action<IBufferWriter<byte>> write,
        Action<int> progress
    ) =>
        TranslateIoErrors(() =>
        {
            void Encode(SnapshotSink sink)
            {
                using SnapshotEncoder encoder = new(file.Cluster, metadata, sink);
                write(encoder);
                encoder.Complete();
            }

            try
            {
                _target.Write(file.Path, _keys is null ? Encode : sink => _keys.Encrypt(file.Path, sink, Encode));

                // Checking the file's SHA-256 is enough to prove that it was stored correctly. Parsing the file as well
                // would load a second copy of all leases into memory.
                Read(file, reader =>
                {
                    ReadToEnd(reader, progress);
                    if (reader.Metadata.LastIncluded != metadata.LastIncluded)
                    {
                        throw new FormatException("It is not the file that was written.");
                    }

                    return 0;
                });
            }
            catch (BackupException failure)
            {
                // Some S3 servers keep the beginning of a failed upload. Delete the partial file now. If the upload
                // timed out, delete the partial file later, during the next listing.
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
        });

    /// <summary>
    /// Deletes the backups and the changes that a manifest no longer keeps. Ignores files not named like archive files.
    /// </summary>
    /// <param name="before">
    /// The manifest before <see cref="BackupManifest.Pruned"/>. No other verified backup is deleted.
    /// </param>
    /// <param name="pruned">The result of that method, which must have been published.</param>
    /// <param name="afterEach">Called after each deletion.</param>
    public void DeletePruned(BackupManifest before, BackupManifest pruned, Action afterEach) =>
        TranslateIoErrors(() =>
        {
            // The candidates are the backups of the earlier manifest, the lost backups that the new one has dropped,
            // and old unverified backups. A newer unverified backup may be one that another node is writing.
            ArchiveFile? oldest = pruned.Backups.FirstOrDefault(backup => backup.Revision >= pruned.FirstRevision);
            IEnumerable<ArchiveFile> backups = ListBackups(pruned.Cluster)
                .Where(backup =>
                    before.Repaired.Contains(backup)
                        ? !pruned.Repaired.Contains(backup)
                        : !backup.IsVerified && ArchiveFile.ByName.Compare(backup, oldest) < 0
                )
                .Union(before.Backups);

            // There may be millions of change files, so stream the listing. Start after the files that were deleted
            // earlier, because some servers count them against a page. Then look for any that an interrupted run has
            // left.
            IEnumerable<ArchiveFile> changes = Changes(pruned.Cluster, before.FirstRevision, pruned.FirstRevision)
                .Concat(Changes(pruned.Cluster, from: 0, to: before.FirstRevision));
            foreach (ArchiveFile file in backups.Concat(changes).Where(file => !pruned.Keeps(file)))
            {
                if (file.After is null)
                {
                    _target.Delete(file.Path + ArchiveFile.VerifiedSuffix);
                }

                _target.Delete(file.Path);
                afterEach();
            }

            return 0;
        });

    /// <summary>
    /// Reads a whole file. Verifies the file's checksums, its format and, in a full backup, the state hash.
    /// </summary>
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

    /// <summary>
    /// Builds the exact state of a restore point in memory, from the files of <see cref="BackupCatalog.Plan"/>. Does
    /// without an unreadable file if other files lead to the same state.
    /// </summary>
    /// <exception cref="BackupException">
    /// The state cannot be restored, or is in doubt. The message names the files or the revisions.
    /// </exception>
    public RestoredStore Restore(BackupCatalog catalog, RestorePoint point, Action<int> progress) =>
        new ArchiveRestore(this, point, progress).Run(catalog);

    /// <inheritdoc/>
    public void Dispose() => _target.Dispose();

    internal static ChangeArchiveReader OpenChanges(ArchiveFile file, SnapshotFileReader reader, Action<int> progress)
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

    internal static void CheckName(ArchiveFile file, long? after, long revision)
    {
        if ((after, revision) != (file.After, file.Revision))
        {
            throw new FormatException($"It ends at revision {revision}, and does not match its name.");
        }
    }

    /// <summary>
    /// The change files that end at or after one revision and before another, in no particular order.
    /// </summary>
    internal List<ArchiveFile> ListChanges(ClusterId cluster, long from, long to) =>
        TranslateIoErrors(() => Changes(cluster, from, to).ToList());

    /// <summary>
    /// Reads a whole file and checks its checksums. Unlike <see cref="Verify"/>, does not load a backup's leases into
    /// memory.
    /// </summary>
    /// <returns>The file that a file of changes links to, or null.</returns>
    internal ArchiveFile? Check(ArchiveFile file, Action<int> progress) => Read(file, reader =>
        {
            string? previous = file.After is null ? null : OpenChanges(file, reader, progress).Previous;
            ReadToEnd(reader, progress);
            return ArchiveFile.Parse(file.Cluster, previous ?? "", bytes: 0);
        });

    private static void ReadToEnd(SnapshotFileReader reader, Action<int> progress)
    {
        for (int bytes; (bytes = reader.ReadBlock().Length) > 0; )
        {
            progress(bytes);
        }
    }

    /// <summary>
    /// Runs an action, and reports its I/O errors as <see cref="BackupError.Unavailable"/>. An action without a result
    /// returns 0, as it does for <see cref="Read{T}"/>.
    /// </summary>
    private static T TranslateIoErrors<T>(Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception failure) when (failure is StorageIoException or IOException or UnauthorizedAccessException)
        {
            string advice = failure is UnauthorizedAccessException or StorageIoException { IsAccessDenied: true }
                ? ". Check the owner: all who share this directory need the same numeric user id"
                : "";
            throw new BackupException(BackupError.Unavailable, failure.Message.TrimEnd('.') + advice, failure);
        }
    }

    private BackupManifest? ReadManifestFile(ClusterId cluster, string suffix = "") =>
        TranslateIoErrors(() =>
        {
            try
            {
                using RetryingFile stored = new(_target, new BackupManifest(cluster).Path + suffix);
                byte[] bytes = new byte[Math.Min(stored.LengthBytes, BackupManifest.MaxBytes)];
                return BackupManifest.Decode(cluster, bytes.AsSpan(0, stored.Read(0, bytes)));
            }
            catch (BackupException failure) when (failure.Error is BackupError.NotFound or BackupError.Unreadable)
            {
                return null;
            }
        });

    private void WriteManifestFile(BackupManifest manifest, string suffix = "") =>
        _target.Write(manifest.Path + suffix, sink => sink(manifest.Encode()));

    /// <summary>Writes a bucket's manifest. Its name changes with the backups, and after a number of writes.</summary>
    private void WriteRotating(BackupManifest manifest)
    {
        BackupManifest? first = ReadManifestFile(manifest.Cluster);
        long number = first?.See ?? 0;
        if (number > 0 && ++_manifestWrites % WritesPerManifest > 0 && first!.Backups.SetEquals(manifest.Backups))
        {
            WriteManifestFile(manifest, $"-{number}");
            return;
        }

        // The new file must exist before it is named. The one that it replaces stays, for readers on their way to it.
        WriteManifestFile(manifest, $"-{number + 1}");
        WriteManifestFile(manifest with { See = number + 1 });
        _target.Delete($"{manifest.Path}-{number - 1}");
    }

    private void DeleteFailed()
    {
        try
        {
            // Keep a change file if it is intact, even though its write reported a failure. Deleting an intact file
            // could leave a gap, because another node may already have archived later changes.
            _failed.FindAll(file => file.After is null || !IsIntact(file)).ForEach(file => _target.Delete(file.Path));
            _failed.Clear();
        }
        catch (Exception failure) when (failure is BackupException or IOException or UnauthorizedAccessException)
        {
            // Ignore this error, because the caller reports the original write error. The next listing tries again to
            // delete the partial files.
            _failed.RemoveRange(0, Math.Max(0, _failed.Count - MaxFailedFiles));
        }
    }

    private bool IsIntact(ArchiveFile file)
    {
        try
        {
            Check(file, _ => { });
            return true;
        }
        catch (BackupException damage) when (damage.Error != BackupError.Unavailable)
        {
            return false;
        }
    }

    private BackupCatalog List(ClusterId cluster, BackupManifest? known) =>
        TranslateIoErrors(() =>
        {
            DeleteFailed();

            // The files to look for are those that the stored manifest names, and those that the caller knew.
            BackupManifest? found = ReadManifest(cluster);
            BackupManifest named = found ?? known ?? new(cluster);
            if (found is not null && known is not null)
            {
                named = found.Merge(known);
            }

            HashSet<ArchiveFile> missing = [];

            // First the backups: those that are listed, and those that only the manifest names.
            IEnumerable<ArchiveFile> listed = ListBackups(cluster)
                .Select(file => file with { IsVerified = file.IsVerified || named.Keeps(file) });
            SortedSet<ArchiveFile> backups = new(listed, ArchiveFile.ByName);
            foreach (ArchiveFile backup in named.Backups)
            {
                AddIfExists(backup with { IsVerified = true }, backups, missing);
            }

            // Then the change files: those that are listed, the newest one, and those that others link to.
            long from = FirstRevisionToList(named, backups, isKnown: known is not null);
            SortedSet<ArchiveFile> changes = new(
                Changes(cluster, from, long.MaxValue).Except(_failed),
                ArchiveFile.ByName
            );
            if (named.Last?.Revision >= from)
            {
                AddIfExists(named.Last, changes, missing);
            }

            FollowLinks(changes, missing, Math.Max(from, backups.Min?.Revision ?? 0));

            // A running node may have pruned files since the manifest was read.
            BackupManifest newest = missing.Count == 0 ? named : ReadManifest(cluster)?.Merge(named) ?? named;
            return new BackupCatalog(cluster, [.. backups], [.. changes])
            {
                Manifest = _showsDeleted ? found?.WithFound([.. backups, .. changes]) : found,
                Missing = [.. missing.Where(newest.Keeps).Order(ArchiveFile.ByName)],
            };
        });

    /// <summary>The revision at which a listing of the files with changes starts.</summary>
    /// <param name="isKnown">True for <see cref="ListNewest"/>, which starts at the newest intact backup.</param>
    private long FirstRevisionToList(BackupManifest named, SortedSet<ArchiveFile> backups, bool isKnown)
    {
        if (_showsDeleted)
        {
            return 0;
        }

        if (!isKnown)
        {
            return named.FirstRevision;
        }

        ArchiveFile? newest = backups.LastOrDefault(backup => named.Keeps(backup) && !named.Lost.Contains(backup));
        return newest?.Revision ?? named.FirstRevision;
    }

    /// <summary>Adds the files that the listing left out, from the newest back to a revision.</summary>
    private void FollowLinks(SortedSet<ArchiveFile> changes, HashSet<ArchiveFile> missing, long from)
    {
        // A file that changes only users or settings ends where it starts, so it cannot close a gap.
        HashSet<long> ends = [.. changes.Where(file => file.After < file.Revision).Select(file => file.Revision)];
        Stack<ArchiveFile> pending = new(changes);
        while (pending.TryPop(out ArchiveFile? file))
        {
            // There is a gap before this file if no other file ends where it starts.
            bool followsGap = file.After > from && !ends.Contains(file.After.Value);
            if (
                followsGap
                && ArchiveFile.Parse(file.Cluster, LinkOf(file) ?? "", bytes: 0) is { After: not null } previous
                && previous.Revision >= from
                && AddIfExists(previous, changes, missing)
            )
            {
                pending.Push(previous);
            }
        }
    }

    /// <returns>See <see cref="ChangeArchiveReader.Previous"/>; also null if the file cannot be read.</returns>
    private string? LinkOf(ArchiveFile file)
    {
        try
        {
            return Read(file, reader => OpenChanges(file, reader, _ => { }).Previous);
        }
        catch (BackupException damage) when (damage.Error != BackupError.Unavailable)
        {
            return null;
        }
    }

    /// <summary>
    /// Asks the target for a file by its name, unless it is in one of the sets. Then adds it to one of them.
    /// </summary>
    /// <returns>True if the file was added to <paramref name="existing"/>.</returns>
    private bool AddIfExists(ArchiveFile file, SortedSet<ArchiveFile> existing, HashSet<ArchiveFile> missing)
    {
        if (existing.Contains(file) || missing.Contains(file))
        {
            return false;
        }

        try
        {
            using RetryingFile stored = new(_target, file.Path);
            return existing.Add(file with { Bytes = stored.LengthBytes });
        }
        catch (BackupException absent) when (absent.Error != BackupError.Unavailable)
        {
            missing.Add(file);
            return false;
        }
    }

    /// <inheritdoc cref="ListChanges"/>
    private IEnumerable<ArchiveFile> Changes(ClusterId cluster, long from, long to) =>
        from >= to
            ? []
            : _target
                .List(
                    ArchiveFile.FolderOf(cluster, isFull: false),
                    ArchiveFile.FirstNameOf(from),
                    to == long.MaxValue ? LastName : ArchiveFile.FirstNameOf(to)
                )
                .Select(file => ArchiveFile.Parse(cluster, file.Name, file.Bytes))
                .OfType<ArchiveFile>()
                .Where(file => file.After is not null);

    /// <summary>The full backups that the target lists, in no particular order.</summary>
    private List<ArchiveFile> ListBackups(ClusterId cluster)
    {
        (string Name, long Bytes)[] found =
        [
            .. _target.List(ArchiveFile.FolderOf(cluster, isFull: true), after: "", LastName),
        ];
        HashSet<string> names = [.. found.Select(file => file.Name)];
        return
        [
            .. found
                .Select(file => ArchiveFile.Parse(cluster, file.Name, file.Bytes))
                .OfType<ArchiveFile>()
                .Where(file => file.After is null)
                .Except(_failed)
                .Select(file => file with { IsVerified = names.Contains(file.Name + ArchiveFile.VerifiedSuffix) }),
        ];
    }

    /// <summary>
    /// Opens and decrypts a file for a callback. Damage becomes <see cref="BackupError.Unreadable"/>.
    /// </summary>
    internal T Read<T>(ArchiveFile file, Func<SnapshotFileReader, T> read) =>
        TranslateIoErrors(() =>
        {
            try
            {
                if (KeyError(file) is { } keyError)
                {
                    throw new BackupException(BackupError.Unreadable, $"{file.Path} {keyError}");
                }

                using RetryingFile stored = new(_target, file.Path);
                using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(
                    _keys?.Decrypt(stored, file.Path, file.KeyId!) ?? stored,
                    file.Path
                );
                if (reader.Cluster != file.Cluster)
                {
                    throw new FormatException($"It belongs to cluster {reader.Cluster}.");
                }

                return read(reader);
            }
            catch (BackupException missing) when (missing.Error == BackupError.NotFound)
            {
                throw new BackupException(
                    BackupError.NotFound,
                    $"{file.Path} is no longer in the target. If a running node has pruned it, try again",
                    missing
                );
            }
            catch (Exception damage) when (damage is FormatException or DataDirectoryException)
            {
                string finding = damage is DataDirectoryException found
                    ? found.Diagnosis
                    : $"{file.Path} cannot be used. {damage.Message}";
                throw new BackupException(BackupError.Unreadable, finding.TrimEnd('.'), damage);
            }
        });
}
