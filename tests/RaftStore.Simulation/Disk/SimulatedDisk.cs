using RaftStore.Simulation.Time;
using RaftStore.Storage.Encryption;

namespace RaftStore.Simulation.Disk;

/// <summary>
/// The simulated machine lost power in the middle of a disk operation. This exception unwinds the machine's code; only
/// the simulator may catch it.
/// </summary>
public sealed class SimulatedPowerCutException : Exception { }

/// <summary>
/// A machine's disk in two versions: the visible state and the durable state. <see cref="IFile.DataSync"/> makes a
/// file's data durable, and <see cref="IFileSystem.SyncDirectory"/> makes file names durable. At a power cut, each
/// unsynced sector and each unsynced name change randomly survives or is lost. A sector of 512 bytes is atomic. A
/// failed sync behaves as on Linux: see <see cref="SimulatedFile.FailSync"/> and <see cref="SyncDirectory"/>.
/// </summary>
public class SimulatedDisk : IFileSystem
{
    private readonly HashSet<SimulatedFile> _locks = [];
    private readonly List<DirectoryEntryChange> _pendingNames = [];
    private SimulatedDirectory _root = new();
    private long _operationsUntilPowerCut = -1;
    private long _operationsUntilError = -1;
    private int _errno;
    private long _errorsLeft;
    private ulong _lastInode;

    /// <summary>An empty disk.</summary>
    public SimulatedDisk(RandomStream random) => Random = random;

    private const int IoError = 5;
    internal const int NoSuchFile = 2;
    private const int FileExistsAlready = 17;
    private const int IsADirectory = 21;
    private const int NotEmpty = 39;
    private const int NoSpace = 28;

    /// <summary>Decides what survives a power cut or a failed sync.</summary>
    protected RandomStream Random { get; set; }

    /// <summary>Whether a failed sync may at once drop the sectors that it did not write from the page cache.</summary>
    protected bool EvictsAtFailedSync { get; init; } = true;

    /// <summary>
    /// What the machine's <c>--data-key-file</c> holds now. A copy of the disk comes with the same keys.
    /// </summary>
    public DataKeys Keys { get; set; } = DataKeys.None;

    /// <summary>Opens a data directory on this disk, with its <see cref="Keys"/>.</summary>
    public DataDirectory OpenDataDirectory(string path) => DataDirectory.Open(this, path, keys: Keys);

    /// <summary>The number of operations so far that changed or synced something.</summary>
    public long Operations { get; private set; }

    /// <summary>The number of sectors lost at power cuts so far.</summary>
    public long SectorsLost { get; private set; }

    /// <summary>
    /// Schedules a power cut during a later disk operation. If <paramref name="operations"/> is 1, the power fails
    /// during the next operation.
    /// </summary>
    public void CutPowerAfter(long operations) => _operationsUntilPowerCut = operations;

    /// <summary>How many operations have failed with EIO since the current process was started.</summary>
    public long IoErrors { get; private set; }

    /// <summary>The exception thrown by the last injected failure; null if there was none yet.</summary>
    public StorageIoException? PlannedFailure { get; private set; }

    /// <summary>
    /// Maximum bytes of all files together. When the disk is full, growing or creating a file fails with ENOSPC.
    /// </summary>
    public long CapacityBytes { get; set; } = long.MaxValue;

    /// <summary>Bytes of all files together.</summary>
    public long UsedBytes => AllFiles().Sum(file => (long)file.LengthBytes);

    /// <summary>True if there is no space even for an empty file.</summary>
    public bool IsFull => CapacityBytes != long.MaxValue && UsedBytes >= CapacityBytes;

    /// <summary>How many operations failed for lack of space.</summary>
    public long RefusedForSpace { get; private set; }

    /// <summary>
    /// Makes operations fail with an errno, starting with the <paramref name="operations"/>-th operation from now. The
    /// injected failures stop after <paramref name="times"/> operations have failed, at the next
    /// <see cref="PowerCut"/>, or when the process ends.
    /// </summary>
    public void FailAfter(long operations, int errno = IoError, long times = long.MaxValue)
    {
        _errorsLeft = times;
        _operationsUntilError = operations;
        _errno = errno;
    }

    /// <summary>
    /// Cuts the power. Each unsynced sector and name change randomly survives or is lost. Open files are closed, and
    /// scheduled failures are cancelled.
    /// </summary>
    public void PowerCut()
    {
        DurableVersion++;
        List<SimulatedFile> files = AllFiles();
        foreach (DirectoryEntryChange change in _pendingNames)
        {
            if (Random.OneIn(2))
            {
                change.Keep();
            }
        }

        _pendingNames.Clear();
        foreach (SimulatedFile file in files)
        {
            SectorsLost += file.PowerCut(Random);
        }

        _root.Forget();
        HasGivenUp = false;
        _locks.Clear();
        _operationsUntilPowerCut = -1;
        _operationsUntilError = -1;
        IoErrors = 0;
    }

    /// <summary>Copies the durable state to a new disk: the result of a worst-case power cut now.</summary>
    public SimulatedDisk CopyDurable()
    {
        SimulatedDisk copy = new(new RandomStream(0, "copy")) { Keys = Keys };
        copy._root = _root.Copy(durable: true, []);
        return copy;
    }

    /// <summary>
    /// Copies the visible state to a new disk. The visible state is what a process finds after it is killed and
    /// restarted.
    /// </summary>
    public SimulatedDisk CopyAsSeen()
    {
        SimulatedDisk copy = new(new RandomStream(0, "copy")) { Keys = Keys };
        copy._root = _root.Copy(durable: false, []);
        return copy;
    }

    /// <summary>Reads every file below a directory, which need not exist.</summary>
    public IEnumerable<(string Path, byte[] Content)> ReadAll(string directory)
    {
        if (!DirectoryExists(directory))
        {
            yield break;
        }

        foreach (string path in ListFiles(directory).Select(name => $"{directory}/{name}"))
        {
            using IFile file = Open(path, FileOpenMode.Read);
            byte[] content = new byte[file.LengthBytes];
            file.Read(0, content);
            yield return (path, content);
        }

        foreach (
            (string, byte[]) below in ListDirectories(directory).SelectMany(name => ReadAll($"{directory}/{name}"))
        )
        {
            yield return below;
        }
    }

    /// <summary>Changes bytes of a file within one sector, to simulate bit rot or a misdirected write.</summary>
    public void Damage(string path, int offsetBytes, ReadOnlySpan<byte> bytes)
    {
        DurableVersion++;
        ((SimulatedFile)Find(path)!).Damage(offsetBytes, bytes);
    }

    /// <summary>
    /// Another program removes what is at a path, or puts something else there. The system then writes everything to
    /// the disk.
    /// </summary>
    /// <param name="replacement">A file or a directory; null for none.</param>
    /// <returns>What was at the path. Open files stay usable.</returns>
    internal object? Exchange(string path, object? replacement)
    {
        DurableVersion++;
        AllFiles().ForEach(file => file.Sync());
        object? old = Find(path);
        SimulatedDirectory parent = DirectoryAt(ParentOf(path), path);
        Change(
            new DirectoryEntryChange(
                parent,
                NameOf(path),
                replacement is null ? null : parent,
                NameOf(path),
                replacement
            )
        );
        _pendingNames.ForEach(change => change.Keep());
        _pendingNames.Clear();
        return old;
    }

    /// <summary>
    /// A view of what <see cref="CopyDurable"/> would copy. The view is valid only until the disk is next used.
    /// </summary>
    internal DurableFileSystemView Durable => new(_root);

    /// <summary>
    /// True once the file system fails every operation. A failed file system must be remounted, which ends the node's
    /// process.
    /// </summary>
    public bool HasGivenUp { get; private set; }

    /// <summary>A number that changes whenever the disk's durable data may have changed.</summary>
    public long DurableVersion { get; private set; }

    /// <summary>
    /// The process ends, but the machine keeps running: nothing is lost, and open files are closed. If the file system
    /// has failed, it is remounted.
    /// </summary>
    public void ProcessKilled()
    {
        if (HasGivenUp)
        {
            PowerCut();
        }

        _locks.Clear();
        _operationsUntilPowerCut = -1;
        _operationsUntilError = -1;
        IoErrors = 0;
    }

    /// <summary>Erases everything: an empty disk.</summary>
    public void Wipe()
    {
        DurableVersion++;
        _root = new SimulatedDirectory();
        _pendingNames.Clear();
        HasGivenUp = false;
        ProcessKilled();
    }

    /// <summary>
    /// Replaces everything with the visible state of another disk, as when a snapshot of a volume is restored.
    /// </summary>
    public void RestoreFrom(SimulatedDisk image)
    {
        Wipe();
        Keys = image.Keys;
        _root = image._root.Copy(durable: false, []);
    }

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode)
    {
        object? named = Find(path);
        if (mode != FileOpenMode.CreateNew)
        {
            return named is SimulatedFile file
                ? new SimulatedHandle(this, path, file, mode)
                : throw Failure("open", path, NoSuchFile, "no such file");
        }

        return named is null
            ? new SimulatedHandle(this, path, Create(path), mode)
            : throw Failure("open", path, FileExistsAlready, "the file exists");
    }

    /// <inheritdoc/>
    public bool FileExists(string path) => Find(path) is SimulatedFile;

    /// <inheritdoc/>
    public bool DirectoryExists(string path) => Find(path) is SimulatedDirectory;

    /// <inheritdoc/>
    public virtual FileStatus? Stat(string path)
    {
        switch (Find(path))
        {
            case SimulatedFile file:
                file.Inode ??= ++_lastInode;
                return new FileStatus(new FileId(Device: 0, file.Inode.Value), file.LengthBytes);
            case SimulatedDirectory directory:
                directory.Inode ??= ++_lastInode;
                return new FileStatus(new FileId(Device: 0, directory.Inode.Value), LengthBytes: 0);
            default:
                return null;
        }
    }

    /// <inheritdoc/>
    public void CreateDirectory(string path)
    {
        if (Find(path) is SimulatedDirectory)
        {
            return;
        }

        string parent = ParentOf(path);
        if (Find(parent) is null)
        {
            CreateDirectory(parent);
        }

        Operation("mkdir", path);
        Change(new DirectoryEntryChange(null, "", DirectoryAt(parent, path), NameOf(path), new SimulatedDirectory()));
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string path)
    {
        Operation("rmdir", path);
        if (DirectoryAt(path, path).Names.Count > 0)
        {
            throw Failure("rmdir", path, NotEmpty, "the directory is not empty");
        }

        Change(new DirectoryEntryChange(DirectoryAt(ParentOf(path), path), NameOf(path), null, "", null));
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles(string directory) => List<SimulatedFile>(directory);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories(string directory) => List<SimulatedDirectory>(directory);

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        Operation("rename", from);
        object named = Find(from) ?? throw Failure("rename", from, NoSuchFile, "no such file");
        if (Find(to) is SimulatedDirectory present && (named is SimulatedFile || present.Names.Count > 0))
        {
            throw Failure(
                "rename",
                from,
                named is SimulatedFile ? IsADirectory : NotEmpty,
                "a directory has that name"
            );
        }

        Change(
            new DirectoryEntryChange(
                DirectoryAt(ParentOf(from), from),
                NameOf(from),
                DirectoryAt(ParentOf(to), to),
                NameOf(to),
                named
            )
        );
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        Operation("unlink", path);
        if (Find(path) is not SimulatedFile)
        {
            throw Failure("unlink", path, NoSuchFile, "no such file");
        }

        Change(new DirectoryEntryChange(DirectoryAt(ParentOf(path), path), NameOf(path), null, "", null));
    }

    /// <inheritdoc/>
    /// <remarks>
    /// An injected failure of this call behaves like a failed write to the file system's journal. After a journal
    /// failure, the file system rejects every change until a remount restores the durable state.
    /// </remarks>
    public void SyncDirectory(string directory)
    {
        try
        {
            Operation("fsync", directory);
        }
        catch (StorageIoException)
        {
            HasGivenUp = true;
            throw;
        }

        DurableVersion++;
        SimulatedDirectory synced = DirectoryAt(directory, directory);
        foreach (DirectoryEntryChange change in _pendingNames.ToArray())
        {
            if (change.Synced(synced))
            {
                change.Keep();
                _pendingNames.Remove(change);
            }
        }
    }

    /// <inheritdoc/>
    public long FreeBytes(string directory) =>
        CapacityBytes == long.MaxValue ? long.MaxValue / 2 : Math.Max(0, CapacityBytes - UsedBytes);

    /// <inheritdoc/>
    public IDisposable? TryLock(string path)
    {
        SimulatedFile file = Find(path) as SimulatedFile ?? Create(path);
        return _locks.Add(file) ? new FileLock(this, file) : null;
    }

    /// <summary>Makes a file durable.</summary>
    internal void Sync(SimulatedFile file, string path)
    {
        try
        {
            Operation("fdatasync", path);
        }
        catch (StorageIoException)
        {
            DurableVersion++;
            file.FailSync(Random, EvictsAtFailedSync);
            throw;
        }

        DurableVersion++;
        file.Sync();
    }

    /// <summary>
    /// Runs before each operation that changes or syncs something. An override may throw in its place.
    /// </summary>
    internal virtual void BeforeOperation(string name, string path, long offsetBytes, int lengthBytes) { }

    /// <summary>Counts a disk operation, and throws if an error or a power cut is scheduled for it.</summary>
    internal void Count(string name, string path, long offsetBytes)
    {
        Operations++;
        if (HasGivenUp)
        {
            throw Failure(name, path, IoError, "the file system has given up");
        }

        if (_operationsUntilPowerCut > 0 && --_operationsUntilPowerCut == 0)
        {
            throw new SimulatedPowerCutException();
        }

        if (_operationsUntilError > 1)
        {
            _operationsUntilError--;
        }
        else if (_operationsUntilError == 1)
        {
            IoErrors += _errno == IoError ? 1 : 0;
            _operationsUntilError = --_errorsLeft > 0 ? 1 : -1;
            throw PlannedFailure = new StorageIoException(name, path, offsetBytes, _errno, "a simulated failure");
        }
    }

    /// <summary>Refuses an operation if the disk is too full for it.</summary>
    internal void CheckSpace(string operation, string path, long moreBytes)
    {
        if (moreBytes > 0 && CapacityBytes != long.MaxValue && UsedBytes + moreBytes > CapacityBytes)
        {
            RefusedForSpace++;
            throw Failure(operation, path, NoSpace, "no space left");
        }
    }

    private static string ParentOf(string path) =>
        path.LastIndexOfAny(SimulatedDirectory.Separators) is > 0 and int slash ? path[..slash] : "";

    private static string NameOf(string path) => path[(path.LastIndexOfAny(SimulatedDirectory.Separators) + 1)..];

    private static StorageIoException Failure(string operation, string path, int errno, string reason) =>
        new(operation, path, -1, errno, reason);

    private void Operation(string name, string path)
    {
        BeforeOperation(name, path, offsetBytes: -1, lengthBytes: 0);
        Count(name, path, offsetBytes: -1);
    }

    private object? Find(string path) => _root.Find(path, durable: false);

    private SimulatedDirectory DirectoryAt(string path, string wanted) =>
        Find(path) as SimulatedDirectory ?? throw Failure("open", wanted, NoSuchFile, "no such directory");

    private List<string> List<T>(string directory) => DirectoryAt(directory, directory).List<T>(durable: false);

    private SimulatedFile Create(string path)
    {
        Operation("open", path);
        CheckSpace("open", path, 1);
        SimulatedFile file = new();
        Change(new DirectoryEntryChange(null, "", DirectoryAt(ParentOf(path), path), NameOf(path), file));
        return file;
    }

    private void Change(DirectoryEntryChange change)
    {
        change.Show();
        _pendingNames.Add(change);
    }

    // A file may have two names, or no durable name yet. Each file is visited once, in an order that depends only on
    // names.
    private protected List<SimulatedFile> AllFiles() =>
        [.. _root.AllFiles(durable: true).Concat(_root.AllFiles(durable: false)).Distinct()];

    private sealed class FileLock(SimulatedDisk disk, SimulatedFile file) : IDisposable
    {
        public void Dispose() => disk._locks.Remove(file);
    }
}
