namespace RaftStore.Storage.Files;

/// <summary>
/// A file system in memory, for tests. <b>Not for production:</b> its files last only as long as this object. This file
/// system keeps every write, synced or not. A file holds less than 2 GiB. Thread-safe.
/// </summary>
public sealed class MemoryFileSystem : IFileSystem
{
    private readonly Lock _gate = new();

    /// <summary>
    /// Files and directories by path. The value is null for a directory. Paths have no trailing slash, so the root is
    /// the empty string.
    /// </summary>
    private readonly SortedDictionary<string, FileContent?> _entries = new(StringComparer.Ordinal)
    {
        [""] = null,
        ["."] = null,
    };
    private readonly HashSet<FileContent> _locked = [];
    private ulong _lastInode;

    /// <summary>
    /// Maximum bytes of all files together. A write beyond this limit fails as on a full disk. Unlimited by default.
    /// </summary>
    public long CapacityBytes { get; set; } = long.MaxValue;

    /// <summary>
    /// Called with the path before each sync of a file. The callback may block to simulate a slow disk, or throw a
    /// <see cref="StorageIoException"/> to simulate a disk failure.
    /// </summary>
    public Action<string>? BeforeSync { get; set; }

    /// <summary>Bytes of all files together.</summary>
    public long UsedBytes => Locked(() => _entries.Values.Sum(content => content?.Length ?? 0));

    /// <summary>The paths of all files, in ordinal order.</summary>
    public IReadOnlyList<string> Paths =>
        Locked(() => _entries.Where(entry => entry.Value is not null).Select(entry => entry.Key).ToArray());

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode) =>
        Locked(() =>
            new MemoryFile(
                this,
                path,
                mode == FileOpenMode.CreateNew ? Create(path) : ContentOf("open", path),
                mode != FileOpenMode.Read
            )
        );

    /// <inheritdoc/>
    public bool FileExists(string path) => Locked(() => _entries.GetValueOrDefault(KeyOf(path)) is not null);

    /// <inheritdoc/>
    public bool DirectoryExists(string path) =>
        Locked(() => _entries.TryGetValue(KeyOf(path), out FileContent? content) && content is null);

    /// <inheritdoc/>
    public FileStatus? Stat(string path)
    {
        lock (_gate)
        {
            if (!_entries.TryGetValue(KeyOf(path), out FileContent? content))
            {
                return null;
            }

            return new FileStatus(new FileId(Device: 0, content?.Inode ?? 0), content?.Length ?? 0);
        }
    }

    /// <inheritdoc/>
    public void CreateDirectory(string path)
    {
        lock (_gate)
        {
            Require(!FileExists(path), "mkdir", path, Errno.AlreadyExists);
            if (!DirectoryExists(path))
            {
                CreateDirectory(ParentOf(KeyOf(path)));
                _entries.Add(KeyOf(path), null);
            }
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles(string directory) => List(directory, FileExists);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories(string directory) => List(directory, DirectoryExists);

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        string source = KeyOf(from);
        string target = KeyOf(to);
        lock (_gate)
        {
            Require(_entries.ContainsKey(source) && DirectoryExists(ParentOf(target)), "rename", from, Errno.NoEntry);
            Require(Descendants(target).Length == 0, "rename", from, Errno.NotEmpty);
            foreach (string key in Descendants(source).Append(source))
            {
                _entries.Remove(key, out FileContent? content);
                _entries[target + key[source.Length..]] = content;
            }
        }
    }

    /// <inheritdoc/>
    public void Delete(string path) =>
        Require(Locked(() => FileExists(path) && _entries.Remove(KeyOf(path))), "unlink", path, Errno.NoEntry);

    /// <inheritdoc/>
    public void DeleteDirectory(string path)
    {
        lock (_gate)
        {
            Require(Descendants(KeyOf(path)).Length == 0, "rmdir", path, Errno.NotEmpty);
            Require(DirectoryExists(path) && _entries.Remove(KeyOf(path)), "rmdir", path, Errno.NoEntry);
        }
    }

    /// <inheritdoc/>
    public void SyncDirectory(string directory) =>
        Require(DirectoryExists(directory), "open", directory, Errno.NoEntry);

    /// <inheritdoc/>
    public long FreeBytes(string directory) =>
        CapacityBytes == long.MaxValue ? long.MaxValue / 2 : Math.Max(0, CapacityBytes - UsedBytes);

    /// <inheritdoc/>
    public IDisposable? TryLock(string path) =>
        Locked(() =>
        {
            FileContent content = FileExists(path) ? ContentOf("open", path) : Create(path);
            return _locked.Add(content)
                ? new MemoryFile(this, path, content, isWritable: false, holdsLock: true)
                : null;
        });

    private static string KeyOf(string path) => path.Replace(Path.DirectorySeparatorChar, '/').TrimEnd('/');

    private static string ParentOf(string key) => key[..Math.Max(0, key.LastIndexOf('/'))];

    private static void Require(bool condition, string operation, string path, int errno, long offsetBytes = -1)
    {
        if (!condition)
        {
            throw new StorageIoException(
                operation,
                path,
                offsetBytes,
                errno,
                errno switch
                {
                    Errno.NoEntry => "No such file or directory",
                    Errno.AlreadyExists => "File exists",
                    Errno.NotEmpty => "Directory not empty",
                    Errno.NoSpace => "No space left on device",
                    _ => "Permission denied",
                }
            );
        }
    }

    private T Locked<T>(Func<T> function)
    {
        lock (_gate)
        {
            return function();
        }
    }

    private FileContent Create(string path)
    {
        Require(DirectoryExists(ParentOf(KeyOf(path))), "open", path, Errno.NoEntry);
        Require(!_entries.ContainsKey(KeyOf(path)), "open", path, Errno.AlreadyExists);
        return _entries[KeyOf(path)] = new FileContent { Inode = ++_lastInode };
    }

    private FileContent ContentOf(string operation, string path)
    {
        Require(FileExists(path), operation, path, Errno.NoEntry);
        return _entries[KeyOf(path)]!;
    }

    private string[] Descendants(string directory) =>
        [.. _entries.Keys.Where(key => key.StartsWith(directory + "/", StringComparison.Ordinal))];

    private string[] List(string directory, Func<string, bool> isWanted) =>
        Locked(() =>
        {
            Require(DirectoryExists(directory), "readdir", directory, Errno.NoEntry);
            string parent = KeyOf(directory);
            return Descendants(parent)
                .Where(key => ParentOf(key) == parent && isWanted(key))
                .Select(key => key[(parent.Length + 1)..])
                .ToArray();
        });

    /// <summary>
    /// The bytes of a file. Trailing zeros take no memory, so a preallocated log segment costs only what is written to
    /// it.
    /// </summary>
    private sealed class FileContent
    {
        /// <summary>The start of the file. All later bytes are zero.</summary>
        private byte[] _start = [];

        public ulong Inode { get; init; }

        public long Length { get; private set; }

        public int Read(long offsetBytes, Span<byte> target)
        {
            target = target[..(int)Math.Clamp(Length - offsetBytes, 0, target.Length)];
            ReadOnlySpan<byte> stored = Stored(offsetBytes, target.Length);
            stored.CopyTo(target);
            target[stored.Length..].Clear();
            return target.Length;
        }

        public void Write(long offsetBytes, ReadOnlySpan<byte> source)
        {
            // Only the bytes up to the last one that is not zero need memory.
            long neededBytes = offsetBytes + source.LastIndexOfAnyExcept((byte)0) + 1;
            bool hasNonZeroBytes = neededBytes > offsetBytes;
            if (hasNonZeroBytes && neededBytes > _start.Length)
            {
                Array.Resize(ref _start, (int)Math.Max(neededBytes, Math.Min(2L * _start.Length, Array.MaxLength)));
            }

            Span<byte> stored = Stored(offsetBytes, source.Length);
            source[..stored.Length].CopyTo(stored);
            Length = Math.Max(Length, offsetBytes + source.Length);
        }

        private Span<byte> Stored(long offsetBytes, int count) =>
            offsetBytes < _start.Length
                ? _start.AsSpan((int)offsetBytes, (int)Math.Min(count, _start.Length - offsetBytes))
                : default;
    }

    private sealed class MemoryFile(
        MemoryFileSystem files,
        string path,
        FileContent content,
        bool isWritable,
        bool holdsLock = false
    ) : IFile
    {
        private bool _isDisposed;

        public long LengthBytes => files.Locked(() => Content.Length);

        private FileContent Content => _isDisposed ? throw new ObjectDisposedException(path) : content;

        public int Read(long offsetBytes, Span<byte> target)
        {
            lock (files._gate)
            {
                return Content.Read(offsetBytes, target);
            }
        }

        public void Write(long offsetBytes, ReadOnlySpan<byte> source)
        {
            lock (files._gate)
            {
                long growthBytes = offsetBytes + source.Length - Content.Length;
                Require(isWritable, "pwrite", path, Errno.AccessDenied, offsetBytes);
                Require(
                    growthBytes <= 0 || growthBytes <= files.FreeBytes(path),
                    "pwrite",
                    path,
                    Errno.NoSpace,
                    offsetBytes
                );
                Content.Write(offsetBytes, source);
            }
        }

        public void DataSync()
        {
            _ = Content; // Throws if the file is closed.
            files.BeforeSync?.Invoke(path);
        }

        public void Dispose()
        {
            lock (files._gate)
            {
                if (holdsLock && !_isDisposed)
                {
                    files._locked.Remove(content);
                }

                _isDisposed = true;
            }
        }
    }
}
