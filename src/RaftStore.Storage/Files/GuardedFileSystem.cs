namespace RaftStore.Storage.Files;

/// <summary>Says that another program has deleted, moved or replaced files of a running node.</summary>
/// <param name="Path">The first file or directory that was found missing.</param>
/// <param name="Obstacle">Why the files cannot be written again, as a clause; null if no attempt has failed.</param>
public sealed record FileLoss(string Path, string? Obstacle);

/// <summary>
/// Keeps the files of a running node at their paths (ADR 53). Every file that is opened here stays open until it is
/// deleted here. If another program deletes, moves or replaces such a file, its content is still there, and
/// <see cref="Check"/> writes it again. An operation on a path first makes sure that the path is still the node's own,
/// and waits while it is not. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A file is <i>held</i> while this class keeps it open. A held file, a directory or the lock file is <i>lost</i> if
/// its path no longer leads to it. <see cref="Check"/> then sets <see cref="Loss"/>, and each call tries to repair the
/// loss. A repair takes the lock again, creates the marker file, copies the lost files back from their open
/// descriptors, and deletes the marker. While the marker exists, no node starts from the directory.
/// </para>
/// <para>
/// Whatever stops a repair, such as a missing volume or a full disk, is an <i>obstacle</i>. The loss lasts until a
/// repair succeeds.
/// </para>
/// </remarks>
public sealed class GuardedFileSystem : IFileSystem, IDisposable
{
    private const string ForeignSuffix = ".foreign";

    private readonly Lock _gate = new();
    private readonly IFileSystem _files;
    private readonly string _root;
    private readonly string _lockPath;
    private readonly string _markerPath;
    private readonly FileId? _rootId;
    private readonly SortedDictionary<string, FileId?> _subdirectories = new(StringComparer.Ordinal);

    /// <summary>The files that are kept open, by path.</summary>
    private readonly SortedDictionary<string, HeldFile> _held = new(StringComparer.Ordinal);

    private IDisposable? _lock;
    private FileId? _lockId;
    private bool _wasLockedByAnotherProcess;
    private bool _isStopped;
    private volatile FileLoss? _loss;
    private volatile FileLoss? _lastRepaired;
    private long _freeBytes;
    private int _copiedPieces;

    /// <param name="root">The data directory.</param>
    /// <param name="lockPath">The directory's lock file.</param>
    /// <param name="heldLock">The lock on that file, which this object now owns.</param>
    /// <param name="markerPath">A file whose existence keeps a node from starting.</param>
    /// <param name="subdirectories">The directories that the node uses. They need not exist yet.</param>
    internal GuardedFileSystem(
        IFileSystem files,
        string root,
        string lockPath,
        IDisposable heldLock,
        string markerPath,
        IEnumerable<string> subdirectories
    )
    {
        _files = files;
        _root = root;
        _rootId = IdAt(root);
        _lockPath = lockPath;
        _lock = heldLock;
        _lockId = IdAt(lockPath);
        _markerPath = markerPath;
        _freeBytes = files.FreeBytes(root);
        foreach (string directory in subdirectories.Where(files.DirectoryExists))
        {
            _subdirectories.Add(directory, IdAt(directory));

            // From now on, a segment or a snapshot is the node's own exactly if it is held.
            foreach (string path in DataFilesIn(directory))
            {
                // Opening a file makes the guard hold it.
                Open(path, FileOpenMode.Read).Dispose();
            }
        }
    }

    /// <summary>
    /// Null while all files are known to be at their paths. Otherwise the node must not acknowledge or vote. Never
    /// blocks.
    /// </summary>
    public FileLoss? Loss => _loss;

    /// <summary>The last loss that has ended; null if there was none. Never blocks.</summary>
    public FileLoss? LastRepaired => _lastRepaired;

    /// <summary>
    /// A number that changes while files are being written again, so that a long rewrite is not mistaken for a hung
    /// disk.
    /// </summary>
    public int Progress => Volatile.Read(ref _copiedPieces);

    /// <summary>
    /// Blocks for a while, before an operation that waits for lost files tries again. It may throw to end the wait. If
    /// it is null, as in a simulation, such an operation fails instead.
    /// </summary>
    public Action? Pause { get; set; }

    /// <summary>Tells whether the directory that has taken the place of the node's own is a copy of it.</summary>
    internal Func<bool> IsReplacedByCopy { get; init; } = () => false;

    /// <summary>
    /// Checks every path, and writes the lost files again. If nothing is lost, this costs one <c>statx</c> for each
    /// file.
    /// </summary>
    /// <returns>
    /// True if all files are at their paths, and as durable as they were. Otherwise <see cref="Loss"/> says why not.
    /// </returns>
    public bool Check()
    {
        lock (_gate)
        {
            if (_isStopped)
            {
                return _loss is null;
            }

            if (_loss is null && FindLost(_held.Keys) is { } path)
            {
                _loss = new FileLoss(path, Obstacle: null);
            }

            if (_loss is { } loss)
            {
                Repair(loss);
            }

            return _loss is null;
        }
    }

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode) => Run(path, () =>
        {
            lock (_gate)
            {
                // A writer always opens the held file again, because it may be held only for reading so far.
                HeldFile held = _held.GetValueOrDefault(path) ?? new HeldFile(_files);
                if (mode != FileOpenMode.Read || !_held.ContainsKey(path))
                {
                    held.Open(path, mode);
                    _held[path] = held;
                }

                // A reader gets its own descriptor, so that it never waits for a writer's sync.
                return mode == FileOpenMode.Read ? _files.Open(path, mode) : held;
            }
        });

    /// <inheritdoc/>
    public bool FileExists(string path) => Run(path, () => _files.FileExists(path));

    /// <inheritdoc/>
    public bool DirectoryExists(string path) => Run(path, () => _files.DirectoryExists(path));

    /// <inheritdoc/>
    public void CreateDirectory(string path) => Run(path, () =>
        {
            lock (_gate)
            {
                _files.CreateDirectory(path);
                _subdirectories[path] = IdAt(path);
            }
        });

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles(string directory) => Run(directory, () => _files.ListFiles(directory));

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories(string directory) =>
        Run(directory, () => _files.ListDirectories(directory));

    /// <inheritdoc/>
    public void Rename(string from, string to) => Run(from, () =>
        {
            HeldFile? replaced;
            lock (_gate)
            {
                if (_files is PortableFileSystem { CanReplaceOpenFiles: false } && _held.Remove(to, out replaced))
                {
                    replaced.Close();
                }

                _files.Rename(from, to);
                _held.Remove(to, out replaced);
                if (_held.Remove(from, out HeldFile? moved))
                {
                    _held.Add(to, moved);
                }
            }

            replaced?.Close();
        });

    /// <inheritdoc/>
    public void Delete(string path) => Run(path, () =>
        {
            HeldFile? deleted;
            lock (_gate)
            {
                _files.Delete(path);
                _held.Remove(path, out deleted);
            }

            // Freeing a large file takes long, so the log's thread must not have to wait for it.
            deleted?.Close();
        });

    /// <inheritdoc/>
    public void DeleteDirectory(string path) => Run(path, () =>
        {
            lock (_gate)
            {
                _files.DeleteDirectory(path);
                _subdirectories.Remove(path);
            }
        });

    /// <inheritdoc/>
    public void SyncDirectory(string directory) => Run(directory, () => _files.SyncDirectory(directory));

    /// <summary>
    /// The free space, or its last known value while the directory is lost. The event loop calls this, so it neither
    /// waits nor fails.
    /// </summary>
    public long FreeBytes(string directory)
    {
        if (_loss is not null)
        {
            return Volatile.Read(ref _freeBytes);
        }

        try
        {
            long freeBytes = _files.FreeBytes(directory);
            Volatile.Write(ref _freeBytes, freeBytes);
            return freeBytes;
        }
        catch (StorageIoException)
        {
            // The next check reports the directory.
            return Volatile.Read(ref _freeBytes);
        }
    }

    /// <inheritdoc/>
    public FileStatus? Stat(string path) => _files.Stat(path);

    /// <inheritdoc/>
    public IDisposable? TryLock(string path) => _files.TryLock(path);

    /// <summary>Closes all files, and releases the directory's lock.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            foreach (HeldFile file in _held.Values)
            {
                file.Close();
            }

            _held.Clear();
            _lock?.Dispose();
        }
    }

    /// <summary>From now on, writes nothing again, and leaves the marker alone.</summary>
    internal void Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
        }
    }

    private void Run(string path, Action operation) => Run(path, () =>
        {
            operation();
            return true;
        });

    /// <summary>
    /// Runs an operation on a path once no file is lost, and once more if the path vanishes meanwhile.
    /// </summary>
    private T Run<T>(string path, Func<T> operation)
    {
        WaitUntilInPlace(path);
        try
        {
            return operation();
        }
        catch (StorageIoException failure) when (failure.Errno == Errno.NoEntry)
        {
            // It may have vanished just now.
            WaitUntilInPlace(path);
            return operation();
        }
    }

    private void WaitUntilInPlace(string path)
    {
        while (!IsInPlace(path) && !Check())
        {
            if (Pause is null)
            {
                throw new StorageIoException(
                    "open",
                    path,
                    offsetBytes: -1,
                    Errno.NoEntry,
                    $"files have vanished, and {_loss?.Obstacle}"
                );
            }

            Pause();
        }
    }

    private bool IsInPlace(string path)
    {
        lock (_gate)
        {
            return _loss is null && FindLost([path]) is null;
        }
    }

    /// <summary>
    /// Checks the directories, the lock, and some files. A path that cannot be examined counts as lost.
    /// </summary>
    /// <returns>The first lost path; null if there is none.</returns>
    private string? FindLost(IEnumerable<string> files)
    {
        try
        {
            if (IdAt(_root) != _rootId)
            {
                return _root;
            }

            foreach ((string directory, FileId? id) in _subdirectories)
            {
                if (IdAt(directory) != id)
                {
                    return directory;
                }
            }

            return IdAt(_lockPath) != _lockId
                ? _lockPath
                : files.FirstOrDefault(path => _held.TryGetValue(path, out HeldFile? file) && !file.IsAt(path));
        }
        catch (StorageIoException failure)
        {
            return failure.Path;
        }
    }

    // Tries to put the lost files back. Each step returns the obstacle that stopped it, or null on success.
    // No error ends the process here, because its memory may hold the only copy of the state.
    private void Repair(FileLoss loss)
    {
        string? obstacle;
        try
        {
            MarkCopy();
            obstacle = FindOtherVolume() ?? RegainLock() ?? RewriteAll();
        }
        catch (StorageIoException failure)
        {
            obstacle = failure.Message;
        }

        if (obstacle is null)
        {
            _lastRepaired = loss;
            _loss = null;
        }
        else if (obstacle != loss.Obstacle)
        {
            _loss = loss with { Obstacle = obstacle };
        }
    }

    // If a copy has replaced the data directory, marks it so that no node starts from it. The copy lacks the node's
    // later votes and entries.
    private void MarkCopy()
    {
        if (IdAt(_root) != _rootId && IsReplacedByCopy() && !_files.FileExists(_markerPath))
        {
            DurableFiles.CreateEmpty(_files, _root, _markerPath);
        }
    }

    // Files on another volume would be hidden, or lost, as soon as the right volume is mounted again.
    private string? FindOtherVolume()
    {
        if (IdAt(_root) != _rootId)
        {
            return $"the directory {_root} is gone, or another directory or volume is in its place";
        }

        foreach ((string directory, FileId? id) in _subdirectories)
        {
            // A missing subdirectory would be created again on the root's volume.
            if ((IdAt(directory) ?? _rootId)?.Device != id?.Device)
            {
                return $"the volume of {directory} is no longer mounted there";
            }
        }

        return null;
    }

    private string? RegainLock()
    {
        if (!_wasLockedByAnotherProcess && IdAt(_lockPath) != _lockId)
        {
            _lock?.Dispose();
            _lock = _files.TryLock(_lockPath);
            _lockId = IdAt(_lockPath);
            _wasLockedByAnotherProcess = _lock is null;
        }

        // The other process may have changed the files, so the obstacle remains after that process has ended.
        return _wasLockedByAnotherProcess ? $"another process has locked {_lockPath}" : null;
    }

    private string? RewriteAll()
    {
        // Until every file is back, the directory may look intact although it lacks a vote or an entry. So a crash must
        // leave one that is refused.
        DurableFiles.CreateEmpty(_files, _root, _markerPath);
        foreach (string directory in _subdirectories.Keys.ToArray())
        {
            _files.CreateDirectory(directory);
            _subdirectories[directory] = IdAt(directory);
            SetAsideForeignFiles(directory);
        }

        // The smallest files come first. With them in place, raftstore recover can read whatever else is back at a
        // crash.
        foreach ((string path, HeldFile file) in _held.OrderBy(held => held.Value.LengthBytes))
        {
            if (!file.IsAt(path) && file.Rewrite(path, () => Interlocked.Increment(ref _copiedPieces)) is { } obstacle)
            {
                return obstacle;
            }
        }

        foreach (string directory in _subdirectories.Keys.Append(_root))
        {
            _files.SyncDirectory(directory);
        }

        if (FindLost(_held.Keys) is { } again)
        {
            return $"{again} has vanished again";
        }

        _files.Delete(_markerPath);
        _files.SyncDirectory(_root);
        return null;
    }

    // A directory that was put back from a backup brings old segments, with which the next start would refuse the log.
    private void SetAsideForeignFiles(string directory)
    {
        foreach (string path in DataFilesIn(directory).Where(path => !_held.ContainsKey(path)))
        {
            _files.Rename(path, path + ForeignSuffix);
        }
    }

    private string[] DataFilesIn(string directory) =>
        [
            .. _files
                .ListFiles(directory)
                .Where(name => Path.GetExtension(name) is ".wal" or ".snap")
                .Select(name => DurableFiles.Combine(directory, name)),
        ];

    private FileId? IdAt(string path) => _files.Stat(path)?.Id;
}
