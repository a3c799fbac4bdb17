using System.Globalization;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests;

/// <summary>A disk in memory, in two versions: what programs see, and what is durable. Syncing a file makes its data durable; syncing a directory brings its
/// names. At a crash, a random draw decides for each unsynced sector and name whether it survives. Any operation can be made to fail, or to be the last before
/// a crash. Data that a failed file sync did not write can still be read but is never written later, as on Linux. After a failed directory sync the file system
/// must be mounted again, and then has what is durable.</summary>
internal sealed class CrashingFileSystem : IFileSystem
{
    public const int SectorBytes = 512;

    private readonly SortedDictionary<string, CrashingFile> _names = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, CrashingFile> _durableNames = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _directories = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _locks = new(StringComparer.Ordinal);
    private readonly List<Action<SortedDictionary<string, CrashingFile>>> _pendingChanges = [];
    private readonly List<string> _pendingDirectories = [];
    private bool _movesDirectories;
    private bool _hasGivenUp;

    /// <summary>The number of operations so far that changed or synced something.</summary>
    public int Operations { get; private set; }

    /// <summary>The operation with this number (from 1) fails with <see cref="Errno"/>; 0 for none.</summary>
    public int FailAt { get; set; }

    /// <summary>How many operations fail, starting with <see cref="FailAt"/>.</summary>
    public int FailCount { get; set; } = 1;

    /// <summary>The errno of those failures.</summary>
    public int Errno { get; set; } = 5;

    /// <summary>The operation with this number (from 1), and all later ones, throw a <see cref="CrashException"/> instead of running.</summary>
    public int CrashAt { get; set; }

    /// <summary>Total size in bytes beyond which growing files and new names fail with ENOSPC.</summary>
    public long CapacityBytes { get; set; } = long.MaxValue;

    /// <summary>The operations so far, one line each, for tests of their order.</summary>
    public List<string> Journal { get; } = [];

    public IEnumerable<string> Paths => _names.Keys;

    /// <summary>The machine loses power: each unsynced sector and name survives or is lost.</summary>
    public void PowerCut(Random random)
    {
        _hasGivenUp = false;
        for (int i = 0; i < _pendingChanges.Count; i++)
        {
            if (random.Next(2) == 0)
            {
                _pendingChanges[i](_durableNames);
            }
        }

        _pendingChanges.Clear();
        _pendingDirectories.Clear();
        foreach (CrashingFile file in _durableNames.Values.Concat(_names.Values).Distinct())
        {
            file.PowerCut(random);
        }

        _names.Clear();
        foreach ((string path, CrashingFile file) in _durableNames)
        {
            _names.Add(path, file);
        }

        if (_movesDirectories)
        {
            // A directory exists if something is in it.
            _directories.Clear();
            foreach (string path in _names.Keys)
            {
                CreateDirectory(ParentOf(path));
            }
        }

        Restart();
    }

    /// <summary>The process ends but the machine keeps running: only the locks are lost.</summary>
    public void Restart()
    {
        if (_hasGivenUp)
        {
            PowerCut(new Random(Operations));
        }

        _locks.Clear();
        FailAt = 0;
        CrashAt = 0;
    }

    /// <summary>The current contents of a file.</summary>
    public byte[] Content(string path) => _names[path].Visible.ToArray();

    /// <summary>The system tried to write the unsynced data, and failed. The next process that syncs gets the error, but the one that wrote the data may be
    /// gone by then.</summary>
    public void FailWriteback()
    {
        foreach (CrashingFile file in _names.Values)
        {
            file.FailSync(new Random(Operations));
        }
    }

    /// <summary>The system needs memory, and drops pages that it considers written: programs then see the durable contents.</summary>
    public void DropCaches()
    {
        foreach (CrashingFile file in _names.Values)
        {
            file.Forget();
        }
    }

    /// <summary>Creates a durable file.</summary>
    public void SetContent(string path, byte[] content)
    {
        CrashingFile file = new();
        file.Write(0, content);
        file.Sync();
        _names[path] = file;
        _durableNames[path] = file;
    }

    /// <summary>Removes a file from both versions.</summary>
    public void Remove(string path)
    {
        _names.Remove(path);
        _durableNames.Remove(path);
    }

    /// <summary>Copies what programs see to a new disk, all of it durable.</summary>
    public CrashingFileSystem Clone()
    {
        CrashingFileSystem copy = new();
        copy._directories.UnionWith(_directories);
        foreach ((string path, CrashingFile file) in _names)
        {
            copy.SetContent(path, file.Visible.ToArray());
        }

        return copy;
    }

    public IFile Open(string path, FileOpenMode mode)
    {
        bool exists = _names.TryGetValue(path, out CrashingFile? file);
        if (mode != FileOpenMode.CreateNew)
        {
            return exists ? new Handle(this, path, file!, mode == FileOpenMode.ReadWrite) : throw Failure("open", path, 2);
        }

        Operation("create", path);
        if (exists)
        {
            throw Failure("open", path, 17);
        }

        CrashingFile made = new();
        Change(path, names => names[path] = made);
        return new Handle(this, path, made, true);
    }

    public bool FileExists(string path) => _names.ContainsKey(path);

    public bool DirectoryExists(string path) => _directories.Contains(path);

    public void CreateDirectory(string path)
    {
        for (string directory = path; directory.Length > 0; directory = ParentOf(directory))
        {
            _directories.Add(directory);
        }
    }

    public IReadOnlyList<string> ListFiles(string directory)
        => [.. _names.Keys.Where(path => ParentOf(path) == directory).Select(path => path[(directory.Length + 1)..])];

    public IReadOnlyList<string> ListDirectories(string directory)
        => [.. _directories.Where(path => ParentOf(path) == directory).Select(path => path[(directory.Length + 1)..])];

    public void Rename(string from, string to)
    {
        Operation("rename", $"{from} -> {to}");
        if (_directories.Contains(from))
        {
            RenameDirectory(from, to);
            return;
        }

        if (!_names.TryGetValue(from, out CrashingFile? file))
        {
            throw Failure("rename", from, 2);
        }

        Change(to, names =>
        {
            names.Remove(from);
            names[to] = file;
        });
    }

    private void RenameDirectory(string from, string to)
    {
        if (_names.Keys.Any(path => path.StartsWith(to + "/", StringComparison.Ordinal)))
        {
            throw Failure("rename", from, 39);
        }

        _movesDirectories = true;
        Change(to, names =>
        {
            foreach ((string path, CrashingFile file) in names.Where(name => name.Key.StartsWith(from + "/", StringComparison.Ordinal)).ToArray())
            {
                names.Remove(path);
                names[to + path[from.Length..]] = file;
            }
        });
        foreach (string directory in _directories.Where(path => path == from || path.StartsWith(from + "/", StringComparison.Ordinal)).ToArray())
        {
            _directories.Remove(directory);
            _directories.Add(to + directory[from.Length..]);
        }
    }

    public void Delete(string path)
    {
        Operation("unlink", path);
        if (!_names.ContainsKey(path))
        {
            throw Failure("unlink", path, 2);
        }

        Change(path, names => names.Remove(path));
    }

    /// <summary>Once the removal is durable, no name in the directory can come back.</summary>
    public void DeleteDirectory(string path)
    {
        _directories.Remove(path);
        _movesDirectories = true;
        Change(path, names => names.Keys.Where(name => name.StartsWith(path + "/", StringComparison.Ordinal)).ToList().ForEach(name => names.Remove(name)));
    }

    public void SyncDirectory(string directory)
    {
        Sync("fsync", directory, () => _hasGivenUp = true);
        for (int i = 0; i < _pendingChanges.Count;)
        {
            if (_pendingDirectories[i] == directory)
            {
                _pendingChanges[i](_durableNames);
                _pendingChanges.RemoveAt(i);
                _pendingDirectories.RemoveAt(i);
            }
            else
            {
                i++;
            }
        }
    }

    public long FreeBytes(string directory) => CapacityBytes == long.MaxValue
        ? long.MaxValue / 2 : Math.Max(0, CapacityBytes - _names.Values.Sum(file => (long)file.LengthBytes));

    public IDisposable? TryLock(string path)
    {
        if (!_locks.Add(path))
        {
            return null;
        }

        if (!_names.ContainsKey(path))
        {
            Operation("create", path);
            CrashingFile made = new();
            Change(path, names => names[path] = made);
        }

        return new Unlocker(() => _locks.Remove(path));
    }

    private static string ParentOf(string path) => path.LastIndexOf('/') is > 0 and int slash ? path[..slash] : "";

    private static StorageIoException Failure(string operation, string path, int errno, long offset = -1)
        => new(operation, path, offset, errno, "made to fail by the test");

    private void Change(string path, Action<SortedDictionary<string, CrashingFile>> change)
    {
        change(_names);
        _pendingChanges.Add(change);
        _pendingDirectories.Add(ParentOf(path));
    }

    private void Operation(string name, string path, long offset = -1, int count = 0)
    {
        Operations++;
        Journal.Add(offset < 0 ? $"{name} {path}" : string.Create(CultureInfo.InvariantCulture, $"{name} {path} {offset}+{count}"));
        if (CrashAt > 0 && Operations >= CrashAt)
        {
            throw new CrashException();
        }

        if (FailAt > 0 && Operations >= FailAt && Operations < FailAt + FailCount)
        {
            throw Failure(name, path, Errno, offset);
        }
    }

    private void Sync(string name, string path, Action failed)
    {
        try
        {
            Operation(name, path);
        }
        catch (StorageIoException)
        {
            failed();
            throw;
        }
    }

    private void CheckSpace(string path, CrashingFile file, long offset, int count)
    {
        long growth = Math.Max(0, offset + count - file.LengthBytes);
        if (growth > 0 && _names.Values.Sum(other => (long)other.LengthBytes) + growth > CapacityBytes)
        {
            throw Failure("pwrite", path, 28, offset);
        }
    }

    private sealed class Handle(CrashingFileSystem disk, string path, CrashingFile file, bool writable) : IFile
    {
        private bool _closed;

        public long LengthBytes => _closed ? throw new ObjectDisposedException(path) : file.LengthBytes;

        public int Read(long offsetBytes, Span<byte> target)
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            ReadOnlySpan<byte> visible = file.Visible;
            int count = (int)Math.Clamp(visible.Length - offsetBytes, 0, target.Length);
            if (count > 0)
            {
                visible.Slice((int)offsetBytes, count).CopyTo(target);
            }

            return count;
        }

        public void Write(long offsetBytes, ReadOnlySpan<byte> source)
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            Assert.True(writable, $"{path} was opened to be read");
            disk.Operation("pwrite", path, offsetBytes, source.Length);
            disk.CheckSpace(path, file, offsetBytes, source.Length);
            file.Write(offsetBytes, source);
        }

        public void DataSync()
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            disk.Sync("fdatasync", path, () => file.FailSync(new Random(disk.Operations)));
            file.Sync();
        }

        public void Dispose() => _closed = true;
    }

    private sealed class Unlocker(Action unlock) : IDisposable
    {
        public void Dispose() => unlock();
    }
}

/// <summary>The simulated machine stopped here.</summary>
public sealed class CrashException : Exception;
