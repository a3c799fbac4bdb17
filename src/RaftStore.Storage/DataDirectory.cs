using System.Globalization;
using System.Text;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage;

/// <summary>A node's progress in bootstrapping its cluster.</summary>
public enum BootstrapPhase
{
    /// <summary>
    /// This node has saved the cluster id, but other initial members may not have saved it yet. The node must not vote
    /// until the bootstrap is complete.
    /// </summary>
    Forming,

    /// <summary>Every initial member has the cluster id. The node votes.</summary>
    Formed,
}

/// <summary>The owner of a data directory, as saved in <c>identity.json</c>.</summary>
/// <param name="Cluster">The cluster's id.</param>
/// <param name="Node">This node's id in the cluster.</param>
/// <param name="Name">This node's name.</param>
/// <param name="State">Whether bootstrap is complete.</param>
/// <param name="InitialMembers">
/// The initial configuration, active until a snapshot or an entry replaces it. For a node that joined later, the
/// initial configuration is the membership just after the node was added.
/// </param>
public sealed record NodeIdentity(
    ClusterId Cluster,
    NodeId Node,
    string Name,
    BootstrapPhase State,
    Configuration InitialMembers
)
{
    /// <summary>The instance id that this node sent in its join request; 0 for an initial member.</summary>
    public ulong Instance { get; init; }

    /// <summary>The cluster's ancestors and successors, and whether this node may serve.</summary>
    public Lineage Lineage { get; init; } = Lineage.None;

    /// <summary>
    /// True if the node joined as a read replica. The role is fixed for the lifetime of this identity.
    /// </summary>
    public bool IsReadReplica => InitialMembers.IsReadReplica(Node);
}

/// <summary>
/// A node's data directory, locked while this object exists. The directory holds <c>identity.json</c>, <c>LOCK</c>,
/// <c>wal/</c> and <c>snapshots/</c>, and has mode 0700.
/// </summary>
/// <remarks>
/// Replacing or erasing the contents takes several steps, so each leaves a marker from which <see cref="Open"/>
/// finishes it after a crash. A running node uses the directory through a guard (<see cref="Guard"/>), which notices
/// files that vanish and writes them again.
/// </remarks>
public sealed class DataDirectory : IDisposable
{
    /// <summary>The name of the file that <see cref="MarkAsOlderCopy"/> creates.</summary>
    public const string OlderCopyName = "older-copy";

    /// <summary>The name of the file that <see cref="MarkAsRemoved"/> creates.</summary>
    public const string RemovedName = "removed";

    /// <summary>The name of the file that every node's directory has, once the node belongs to a cluster.</summary>
    public const string IdentityName = IdentityFile.Name;

    /// <summary>The folder that keeps the old data of a member that was removed and has joined again.</summary>
    public const string SetAsideName = DirectoryReplacement.ArchivePrefix + "rejoin";

    /// <summary>The file whose lock a running node holds.</summary>
    public const string LockName = "LOCK";
    private const string InstanceName = "instance";
    private const string ErasingName = "erasing";
    private const string WalName = "wal";
    private const string SnapshotsName = "snapshots";

    /// <summary>The length of the instance id file: sixteen digits and a line feed.</summary>
    private const int InstanceBytes = 17;

    /// <summary>
    /// The directory that every freshly formatted ext4 volume contains. A volume with only <c>lost+found</c> counts as
    /// empty.
    /// </summary>
    private const string LostAndFound = "lost+found";

    /// <summary>The error numbers that indicate an unusable path rather than a broken disk.</summary>
    private static readonly int[] BadPathErrnos =
    [
        Errno.NotPermitted,
        Errno.NoEntry,
        Errno.AccessDenied,
        Errno.AlreadyExists,
        Errno.NotDirectory,
        Errno.ReadOnly,
    ];

    private readonly IFileSystem _files;
    private readonly IDisposable _lock;
    private GuardedFileSystem? _guard;

    private DataDirectory(IFileSystem files, string path, IDisposable held, NodeIdentity? identity, DataKeys keys)
    {
        Keys = keys;
        _files = files;
        _lock = held;
        Path = path;
        Identity = identity;
    }

    /// <summary>Locks the directory, creating it if necessary, and reads its identity.</summary>
    /// <param name="requiresLog">
    /// False to accept a directory that has lost its log. No node may run on it, but it can be recovered.
    /// </param>
    /// <param name="keys">The keys of its log and snapshots; null for none.</param>
    /// <exception cref="DataDirectoryException">
    /// The directory is locked by another process, written by a newer version, damaged, or holds something other than a
    /// node's data. Nothing in the directory was created or changed.
    /// </exception>
    public static DataDirectory Open(IFileSystem files, string path, bool requiresLog = true, DataKeys? keys = null)
    {
        try
        {
            return OpenOrCreate(files, path, requiresLog, keys ?? DataKeys.None);
        }
        catch (StorageIoException failure) when (Array.IndexOf(BadPathErrnos, failure.Errno) >= 0)
        {
            if (failure.Errno is Errno.AlreadyExists or Errno.NotDirectory && FindBlockingFile(files, path) is { } file)
            {
                throw new DataDirectoryException(
                    path,
                    offsetBytes: -1,
                    $"{(file == path ? "it" : file)} is a file, not a directory"
                );
            }

            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"{failure.Message}. Mount its volume, or choose a directory that this user can read and write"
            )
            {
                IsInaccessible = true,
            };
        }
    }

    /// <summary>The path, as it was passed to <see cref="Open"/>.</summary>
    public string Path { get; }

    /// <summary>The keys of the log and the snapshots.</summary>
    public DataKeys Keys { get; }

    /// <summary>The directory of the log.</summary>
    public string WalPath => DurableFiles.Combine(Path, WalName);

    /// <summary>The directory of the snapshots.</summary>
    public string SnapshotPath => DurableFiles.Combine(Path, SnapshotsName);

    /// <summary>Marks this node's state as corrupt. The marker survives a restart.</summary>
    public QuarantineMarker Quarantine => new(Files, Path, keepsHashes: Keys.Current == DataKeyId.None);

    /// <summary>
    /// True if <see cref="MarkAsOlderCopy"/> was called since the directory's contents were last replaced or erased, or
    /// if a node ended before it had written its lost files again.
    /// </summary>
    public bool IsOlderCopy => _files.FileExists(DurableFiles.Combine(Path, OlderCopyName));

    /// <summary>The node's identity; null while the directory is empty.</summary>
    public NodeIdentity? Identity { get; private set; }

    /// <summary>
    /// The temporary directory in which the caller builds the new contents of this data directory. Files under this
    /// path are ignored until <see cref="CommitReplacement"/>.
    /// </summary>
    public string ReplacementPath => DurableFiles.Combine(Path, DirectoryReplacement.TemporaryName);

    private IFileSystem Files => _guard ?? _files;

    private string SetAsidePath => DurableFiles.Combine(Path, SetAsideName);

    /// <summary>
    /// True while the data that was set aside may be the only complete copy: the node has not joined again, or it is a
    /// read replica that has not called <see cref="DiscardSetAside"/> yet.
    /// </summary>
    private bool NeedsSetAside =>
        Identity is null or { IsReadReplica: true } && ReadIdentityFile(_files, SetAsidePath) is not null;

    /// <summary>
    /// Returns the file system through which a running node must use this directory, so that its files stay at their
    /// paths. It is valid until this object is disposed. The directory must have an identity.
    /// </summary>
    public GuardedFileSystem Guard()
    {
        if (_guard is null)
        {
            _guard = new GuardedFileSystem(
                _files,
                Path,
                DurableFiles.Combine(Path, LockName),
                _lock,
                DurableFiles.Combine(Path, OlderCopyName),
                [WalPath, SnapshotPath]
            )
            {
                IsReplacedByCopy = IsOwnIdentityAtPath,
            };

            // The guard protects only files that were opened through it, so open the identity once.
            _guard.Open(DurableFiles.Combine(Path, IdentityFile.Name), FileOpenMode.Read).Dispose();
        }

        return _guard;
    }

    /// <summary>
    /// Reads which keys other than the current one are still on the disk, also in the archives of a recovery.
    /// <see cref="DataKeyId.None"/> stands for plaintext. Any thread may call this while the node runs. A key that is
    /// not returned cannot reappear after a power cut, so the operator may drop it.
    /// </summary>
    /// <param name="previous">The last result, if any. While nothing has changed, this saves a sync.</param>
    /// <exception cref="StorageIoException">The directory cannot be read.</exception>
    public DataKeyId[] FindOldKeys(DataKeyId[]? previous = null)
    {
        IEnumerable<string> archives = _files
            .ListDirectories(Path)
            .Where(name =>
                name.StartsWith(DirectoryReplacement.ArchivePrefix, StringComparison.Ordinal)
                || name == DirectoryReplacement.TemporaryName
            )
            .Select(name => DurableFiles.Combine(Path, name));

        // Remember the guard's last repair, to notice one that happens during the listing.
        FileLoss? repaired = _guard?.LastRepaired;
        HashSet<DataKeyId> found = [];
        foreach (string root in archives.Prepend(Path))
        {
            foreach (
                string directory in new[] { WalName, SnapshotsName }
                    .Select(name => DurableFiles.Combine(root, name))
                    .Where(_files.DirectoryExists)
            )
            {
                found.UnionWith(StoredKeys.In(_files, directory));
            }
        }

        // The listing may have missed a vanished file, which the guard writes again with its old key.
        if (_guard is not null && (!_guard.Check() || !ReferenceEquals(repaired, _guard.LastRepaired)))
        {
            throw new StorageIoException("list", Path, offsetBytes: -1, Errno.NoEntry, "files have vanished meanwhile");
        }

        // Make the deletion of old snapshots durable, or their keys could reappear. The log syncs its own directory
        // after it has deleted a segment.
        found.Remove(Keys.Current);
        if (previous is null || !found.SetEquals(previous))
        {
            _files.SyncDirectory(SnapshotPath);
        }

        return [.. found.OrderBy(key => key.Value)];
    }

    /// <summary>
    /// The directory that receives the old contents during a replacement. The directory's name contains the new
    /// cluster's id.
    /// </summary>
    public string ArchivePath(ClusterId replacement) => DirectoryReplacement.ArchivePath(Path, replacement);

    /// <summary>Reads a directory's identity without taking its lock; null if it has none.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged.</exception>
    public static NodeIdentity? ReadIdentityFile(IFileSystem files, string path)
    {
        string identityPath = DurableFiles.Combine(path, IdentityFile.Name);
        if (!files.FileExists(identityPath))
        {
            return null;
        }

        return IdentityFile.Decode(
            identityPath,
            DurableFiles.ReadAll(files, identityPath, IdentityFile.MaxLengthBytes)
        );
    }

    /// <summary>Tells tools why the node has stopped. The marker lasts until the directory is opened again.</summary>
    /// <exception cref="StorageIoException">The marker may not have reached the disk.</exception>
    public void MarkAsRemoved() => DurableFiles.CreateEmpty(_files, Path, DurableFiles.Combine(Path, RemovedName));

    /// <summary>Records durably that this directory does not have the member's latest state.</summary>
    /// <exception cref="StorageIoException">The marker may not have reached the disk.</exception>
    public void MarkAsOlderCopy()
    {
        // The guard uses the same marker, and would remove it at the end of a rewrite.
        _guard?.Stop();
        DurableFiles.CreateEmpty(_files, Path, DurableFiles.Combine(Path, OlderCopyName));
    }

    /// <summary>Removes whatever an earlier, unfinished attempt left under <see cref="ReplacementPath"/>.</summary>
    /// <exception cref="StorageIoException">
    /// Some files could not be removed. The leftover files are harmless.
    /// </exception>
    public void DiscardReplacement() => DirectoryReplacement.Discard(_files, Path);

    /// <summary>
    /// Replaces the identity, log and snapshots with those under <see cref="ReplacementPath"/>, and archives the old
    /// ones. A crash leaves either the old or the new contents, because the next <see cref="Open"/> finishes an
    /// interrupted replacement.
    /// </summary>
    /// <exception cref="StorageIoException">It is unknown whether the old or the new contents are durable.</exception>
    public void CommitReplacement()
    {
        DirectoryReplacement.Commit(_files, Path, LockName);
        DirectoryReplacement.Finish(_files, Path, [WalName, SnapshotsName]);
        Identity = ReadIdentityFile(_files, Path);
    }

    /// <summary>
    /// Clears the directory for a new member. The caller must first close the log and the snapshots. This is atomic
    /// even across a crash, because the next <see cref="Open"/> finishes it.
    /// </summary>
    /// <param name="keepsCopy">
    /// True to move the data to <see cref="SetAsideName"/>, in place of an earlier copy. A read replica that has not
    /// caught up keeps the earlier copy instead. False to delete both.
    /// </param>
    /// <exception cref="StorageIoException">The directory may or may not have been cleared.</exception>
    public void Erase(bool keepsCopy = true)
    {
        if (!keepsCopy || !NeedsSetAside)
        {
            DiscardSetAside();
        }

        if (keepsCopy)
        {
            _files.CreateDirectory(SetAsidePath);
            _files.SyncDirectory(Path);
        }

        _files.Rename(DurableFiles.Combine(Path, IdentityFile.Name), DurableFiles.Combine(Path, ErasingName));
        _files.SyncDirectory(Path);
        Identity = null;
        FinishErasing(_files, Path);
    }

    /// <summary>Opens the data that <see cref="Erase"/> has set aside, for a recovery.</summary>
    /// <returns>Null if there is none, or if this directory's own data has replaced it.</returns>
    public DataDirectory? OpenSetAside() => NeedsSetAside ? Open(_files, SetAsidePath, requiresLog: false, Keys) : null;

    /// <summary>
    /// Deletes the data that <see cref="Erase"/> has set aside. Data of another cluster is only renamed, because this
    /// directory does not replace it. A crash leaves all of the data under its name, or none.
    /// </summary>
    /// <exception cref="StorageIoException">The data may or may not be gone.</exception>
    public void DiscardSetAside()
    {
        DiscardReplacement();
        if (_files.DirectoryExists(SetAsidePath))
        {
            ClusterId cluster = (ReadIdentityFile(_files, SetAsidePath) ?? Identity!).Cluster;
            _files.Rename(SetAsidePath, cluster == Identity!.Cluster ? ReplacementPath : $"{SetAsidePath}-{cluster}");
            _files.SyncDirectory(Path);
            DiscardReplacement();
        }
    }

    /// <summary>Makes an identity durable.</summary>
    /// <remarks>
    /// The log is created before bootstrap is marked complete, so a bootstrapped node without a log must have lost it.
    /// A node that has lost its log must not start, because it could vote twice in a term.
    /// </remarks>
    /// <exception cref="StorageIoException">
    /// It is not known whether the old identity or the new one is durable.
    /// </exception>
    public void WriteIdentity(NodeIdentity identity)
    {
        if (identity.State == BootstrapPhase.Formed && Identity?.State != BootstrapPhase.Formed)
        {
            // Write an identity first, because Open refuses a directory that has a log but no identity.
            if (Identity is null)
            {
                DurableFiles.Replace(
                    _files,
                    Path,
                    IdentityFile.Name,
                    IdentityFile.Encode(identity with { State = BootstrapPhase.Forming })
                );
            }

            BeginLog(identity.Cluster);
        }

        DurableFiles.Replace(Files, Path, IdentityFile.Name, IdentityFile.Encode(identity));
        Identity = identity;
    }

    /// <summary>
    /// Returns the instance id, which identifies this directory when its node asks to join a cluster. The id is
    /// generated once, and is durable before this method returns. A node that crashes while joining retries with the
    /// same instance id. A node with a new disk gets a different id.
    /// </summary>
    /// <exception cref="DataDirectoryException">The file that holds the instance id is damaged.</exception>
    public ulong GetOrCreateInstance(Func<ulong> generate)
    {
        string path = DurableFiles.Combine(Path, InstanceName);
        if (_files.FileExists(path))
        {
            byte[] text = DurableFiles.ReadAll(_files, path, InstanceBytes);
            return
                text.Length == InstanceBytes
                && ulong.TryParse(
                    text.AsSpan(..^1),
                    NumberStyles.AllowHexSpecifier,
                    CultureInfo.InvariantCulture,
                    out ulong known
                )
                && known != 0
                ? known
                : throw new DataDirectoryException(
                    path,
                    offsetBytes: 0,
                    "the file should hold sixteen hexadecimal digits: it was damaged or edited. This node has not joined yet, so delete the directory "
                        + "and start it again"
                );
        }

        // 0 is reserved for initial members.
        ulong generated = Math.Max(1, generate());
        DurableFiles.Replace(
            _files,
            Path,
            InstanceName,
            Encoding.ASCII.GetBytes(generated.ToString("x16", CultureInfo.InvariantCulture) + "\n")
        );
        return generated;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _guard?.Dispose();
        _lock.Dispose();
    }

    /// <summary>Finds a component of the path that is a file instead of a directory; null if there is none.</summary>
    private static string? FindBlockingFile(IFileSystem files, string path)
    {
        for (string? rest = path.TrimEnd('/'); rest is { Length: > 0 }; rest = System.IO.Path.GetDirectoryName(rest))
        {
            if (files.FileExists(rest))
            {
                return rest;
            }
        }

        return null;
    }

    private static DataDirectory OpenOrCreate(IFileSystem files, string path, bool requiresLog, DataKeys keys)
    {
        if (files.DirectoryExists(path))
        {
            // Validate the directory before locking it: locking creates a file, and a rejected directory must stay
            // unchanged.
            if (!DirectoryReplacement.IsPending(files, path) && !IsErasing(files, path))
            {
                _ = ReadIdentity(files, path, requiresLog);
            }
        }
        else
        {
            DurableFiles.CreateDirectory(files, path.TrimEnd('/'));
        }

        IDisposable held = files.TryLock(DurableFiles.Combine(path, LockName))
            ?? throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                "another process is using this data directory. Stop it, or give this node its own directory (--data)"
            );
        try
        {
            // Read the identity again under the lock, because another process may have changed it. Sync the directory
            // first, because the previous process may have died before syncing the directory.
            files.SyncDirectory(path);
            if (files.FileExists(DurableFiles.Combine(path, RemovedName)))
            {
                files.Delete(DurableFiles.Combine(path, RemovedName));
            }

            if (DirectoryReplacement.IsPending(files, path))
            {
                DirectoryReplacement.Finish(files, path, [WalName, SnapshotsName]);
            }

            if (IsErasing(files, path))
            {
                FinishErasing(files, path);
            }

            DataDirectory directory = new(files, path, held, ReadIdentity(files, path, requiresLog), keys);
            if (directory.Identity is { State: BootstrapPhase.Forming, Instance: not 0 } joined)
            {
                // The cluster has added this node, but the node crashed between the two steps of WriteIdentity.
                directory.WriteIdentity(joined with { State = BootstrapPhase.Formed });
            }

            return directory;
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    // Erase renames identity.json to "erasing". Verify the checksum, in case another program created a file named
    // "erasing".
    private static bool IsErasing(IFileSystem files, string path)
    {
        string marker = DurableFiles.Combine(path, ErasingName);
        return files.FileExists(marker)
            && IdentityFile.Decode(marker, DurableFiles.ReadAll(files, marker, IdentityFile.MaxLengthBytes))
                is not null;
    }

    private static void FinishErasing(IFileSystem files, string path)
    {
        // The identity is moved last, so a folder that has one is a complete copy, and stays as it is.
        string aside = DurableFiles.Combine(path, SetAsideName);
        if (files.DirectoryExists(aside) && ReadIdentityFile(files, aside) is null)
        {
            string[] kept = [WalName, SnapshotsName, InstanceName, QuarantineMarker.Name, OlderCopyName];
            foreach (string name in kept)
            {
                DirectoryReplacement.Archive(files, path, aside, name);
            }

            files.Rename(DurableFiles.Combine(path, ErasingName), DurableFiles.Combine(aside, IdentityFile.Name));
            files.SyncDirectory(aside);
            files.SyncDirectory(path);
            return;
        }

        foreach (string name in files.ListDirectories(path).Intersect([WalName, SnapshotsName]).ToArray())
        {
            DirectoryReplacement.DeleteTree(files, DurableFiles.Combine(path, name));
        }

        foreach (
            string name in files
                .ListFiles(path)
                .Intersect([InstanceName, QuarantineMarker.Name, OlderCopyName])
                .ToArray()
        )
        {
            files.Delete(DurableFiles.Combine(path, name));
        }

        // The marker goes last, once all other deletions are durable.
        files.SyncDirectory(path);
        files.Delete(DurableFiles.Combine(path, ErasingName));
        files.SyncDirectory(path);
    }

    private bool IsOwnIdentityAtPath()
    {
        try
        {
            return ReadIdentityFile(_files, Path) is { } found
                && found.Cluster == Identity?.Cluster
                && found.Node == Identity.Node;
        }
        catch (DataDirectoryException)
        {
            return false;
        }
    }

    private void BeginLog(ClusterId cluster)
    {
        _files.CreateDirectory(WalPath);
        _files.CreateDirectory(SnapshotPath);
        _files.SyncDirectory(Path);
        WalDirectory.Begin(_files, WalPath, cluster);
    }

    private static NodeIdentity? ReadIdentity(IFileSystem files, string path, bool requiresLog)
    {
        NodeIdentity? identity = ReadIdentityFile(files, path);
        if (identity is null)
        {
            CheckEmpty(files, path);
        }
        else if (requiresLog && identity.State == BootstrapPhase.Formed)
        {
            WalDirectory.CheckInitialized(files, DurableFiles.Combine(path, WalName));
        }

        return identity;
    }

    private static void CheckEmpty(IFileSystem files, string path)
    {
        string? foreign = files
            .ListFiles(path)
            .FirstOrDefault(name =>
                name
                    is not LockName
                        and not RemovedName
                        and not InstanceName
                        and not (InstanceName + DurableFiles.TemporarySuffix)
                        and not (IdentityFile.Name + DurableFiles.TemporarySuffix)
            )
            ?? files
                .ListDirectories(path)
                .FirstOrDefault(name =>
                    name is not (LostAndFound or DirectoryReplacement.PendingName or DirectoryReplacement.TemporaryName)
                    && !name.StartsWith(DirectoryReplacement.ArchivePrefix, StringComparison.Ordinal)
                );
        if (foreign is not null)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"not a node's directory (it holds {foreign}): choose another, or an empty one"
            );
        }
    }
}
