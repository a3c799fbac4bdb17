using Microsoft.Win32.SafeHandles;

namespace RaftStore.Storage.Files;

/// <summary>
/// Accesses the local disk through the base class library, for development on macOS and Windows. <b>Not for
/// production.</b> This class has only been run on Linux and under Wine.
/// </summary>
/// <remarks> This class writes the same bytes as <see cref="PosixFileSystem"/>, and the data survives a crash of the
/// process. This class has the following limitations:
/// <list type="bullet">
/// <item>Directories cannot be synced. A power failure may undo the creation, rename or removal of a file, and so lose
/// acknowledged writes or a vote.</item>
/// <item>On Unix, the library's flush returns normally when <c>fsync</c> fails. A node may acknowledge a write that
/// never reached the disk.</item>
/// <item>Files have no <see cref="FileId"/>, so a running node notices a missing file, but not one that was
/// replaced.</item>
/// <item>On Windows, a rename may not be atomic, and it fails if its target stays open. Files inherit the permissions
/// of their directory.</item>
/// <item><see cref="TryLock"/> has no effect on Unix if <c>DOTNET_SYSTEM_IO_DISABLEFILELOCKING</c> is set.</item>
/// </list> </remarks>
public sealed class PortableFileSystem : IFileSystem
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>As on Unix, other processes may read, write, rename and delete an open file.</summary>
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    private const int RenameAttempts = 100;
    private const int RenamePauseMs = 20;

    /// <summary>False on Windows, where a rename fails while its target is open.</summary>
    internal bool CanReplaceOpenFiles { get; } = !OperatingSystem.IsWindows();

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode) =>
        mode switch
        {
            FileOpenMode.Read => Open(path, FileMode.Open, FileAccess.Read, Shared),
            FileOpenMode.ReadWrite => Open(path, FileMode.Open, FileAccess.ReadWrite, Shared),
            FileOpenMode.CreateNew => Open(path, FileMode.CreateNew, FileAccess.ReadWrite, Shared),
            _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, "unknown file mode"),
        };

    /// <inheritdoc/>
    public bool FileExists(string path) => IsDirectory(path) == false;

    /// <inheritdoc/>
    public bool DirectoryExists(string path) => IsDirectory(path) == true;

    /// <inheritdoc/>
    public FileStatus? Stat(string path) =>
        IsDirectory(path) switch
        {
            null => null,
            true => default(FileStatus),
            false => new FileStatus(default, Run("stat", path, () => new FileInfo(path).Length)),
        };

    /// <inheritdoc/>
    public void CreateDirectory(string path) =>
        Run("mkdir", path, () =>
            OperatingSystem.IsWindows()
                ? Directory.CreateDirectory(path)
                : Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute)
        );

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles(string directory) => List(directory, Directory.GetFiles);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories(string directory) => List(directory, Directory.GetDirectories);

    /// <inheritdoc/>
    public void Rename(string from, string to) => Run("rename", from, () =>
        {
            if (!Directory.Exists(from))
            {
                MoveFile(from, to);
                return;
            }

            // Directory.Move cannot replace an existing directory, even an empty one.
            if (Directory.Exists(to))
            {
                Directory.Delete(to);
            }

            Directory.Move(from, to);
        });

    /// <inheritdoc/>
    public void Delete(string path) => Run("unlink", path, () =>
        {
            // File.Delete ignores a missing file, so call GetAttributes first, which throws in that case.
            _ = File.GetAttributes(path);
            File.Delete(path);
        });

    /// <inheritdoc/>
    public void DeleteDirectory(string path) => Run("rmdir", path, () => Directory.Delete(path));

    /// <summary>
    /// Only checks that the directory exists, because the base class library cannot sync a directory.
    /// </summary>
    public void SyncDirectory(string directory) => Run("open", directory, () => File.GetAttributes(directory));

    /// <inheritdoc/>
    public long FreeBytes(string directory) =>
        Run("statvfs", directory, () => new DriveInfo(Path.GetFullPath(directory)).AvailableFreeSpace);

    /// <inheritdoc/>
    public IDisposable? TryLock(string path)
    {
        try
        {
            // On Unix this takes the same flock as PosixFileSystem.
            return Open(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (StorageIoException failure) when (failure.Errno == Errno.WouldBlock)
        {
            return null;
        }
    }

    /// <summary>True if the path is a Unix or Windows device path.</summary>
    internal static bool IsDevice(string path) =>
        path.Length > 0
        && Path.GetFullPath(path).StartsWith(OperatingSystem.IsWindows() ? @"\\.\" : "/dev/", StringComparison.Ordinal);

    /// <inheritdoc cref="FileSystems.FollowLinks"/>
    internal static string FollowLinks(string path) => Run("open", path, () =>
        {
            FileInfo file = new(path);
            string target = (
                file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true)!
            ).FullName;

            // Throws if the target's directory is missing.
            _ = File.GetAttributes(Path.GetDirectoryName(target) ?? target);
            return target;
        });

    /// <summary>Translates a failure to the errno that Linux would report; 0 if unknown.</summary>
    /// <remarks>
    /// The HResult of an <see cref="IOException"/> is a Win32 error on Windows, and the system's own errno on Unix.
    /// </remarks>
    internal static int ErrnoOf(Exception failure, bool isMacOS) =>
        failure switch
        {
            FileNotFoundException or DirectoryNotFoundException => Errno.NoEntry,
            UnauthorizedAccessException => Errno.AccessDenied,
            { HResult: > 0 } when isMacOS => failure.HResult switch
            {
                35 => Errno.WouldBlock, // EAGAIN
                66 => Errno.NotEmpty, // ENOTEMPTY
                69 => Errno.QuotaExceeded, // EDQUOT
                < 35 and not 11 => failure.HResult, // The same as on Linux, except for 11 (EDEADLK).
                _ => 0,
            },
            { HResult: > 0 } => failure.HResult,
            _ => unchecked((uint)failure.HResult) switch
            {
                0x8007_0013 => Errno.ReadOnly, // ERROR_WRITE_PROTECT
                0x8007_0020 or 0x8007_0021 => Errno.WouldBlock, // ERROR_SHARING_VIOLATION, ERROR_LOCK_VIOLATION
                0x8007_0027 or 0x8007_0070 => Errno.NoSpace, // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL
                0x8007_0050 or 0x8007_00B7 => Errno.AlreadyExists, // ERROR_FILE_EXISTS, ERROR_ALREADY_EXISTS
                0x8007_0091 => Errno.NotEmpty, // ERROR_DIR_NOT_EMPTY
                0x8007_050F => Errno.QuotaExceeded, // ERROR_DISK_QUOTA_EXCEEDED
                _ => 0,
            },
        };

    /// <summary>On Windows, waits up to two seconds for other readers, such as kvctl or a virus scanner.</summary>
    private void MoveFile(string from, string to)
    {
        for (int attempt = 1; attempt < RenameAttempts && !CanReplaceOpenFiles; attempt++)
        {
            try
            {
                File.Move(from, to, overwrite: true);
                return;
            }
            catch (Exception failure) when (ErrnoOf(failure, isMacOS: false) is Errno.AccessDenied or Errno.WouldBlock)
            {
                Thread.Sleep(RenamePauseMs);
            }
        }

        File.Move(from, to, overwrite: true);
    }

    private static PortableFile Open(string path, FileMode mode, FileAccess access, FileShare share) =>
        Run("open", path, () =>
        {
            FileStreamOptions options = new()
            {
                Mode = mode,
                Access = access,
                Share = share,
                BufferSize = 0,
            };
            if (mode != FileMode.Open && !OperatingSystem.IsWindows())
            {
                options.UnixCreateMode = OwnerOnly;
            }

            return new PortableFile(path, new FileStream(path, options));
        });

    /// <summary>
    /// Whether the path is a directory; null if it does not exist. Unlike <see cref="File.Exists"/>, this method throws
    /// on any error other than "not found".
    /// </summary>
    private static bool? IsDirectory(string path)
    {
        try
        {
            return Run("access", path, () => File.GetAttributes(path).HasFlag(FileAttributes.Directory));
        }
        catch (StorageIoException failure) when (failure.Errno is Errno.NoEntry or Errno.NotDirectory)
        {
            return null;
        }
    }

    private static string[] List(string directory, Func<string, string[]> entries) =>
        Run("readdir", directory, () =>
            entries(directory).Select(entry => Path.GetFileName(entry)).Order(StringComparer.Ordinal).ToArray()
        );

    private static void Run(string operation, string path, Action action) => Run(operation, path, () =>
        {
            action();
            return true;
        });

    private static T Run<T>(string operation, string path, Func<T> function)
    {
        try
        {
            return function();
        }
        catch (Exception failure) when (IsIoFailure(failure))
        {
            throw Failure(operation, path, -1, failure);
        }
    }

    private static bool IsIoFailure(Exception failure) =>
        failure is IOException or UnauthorizedAccessException or ArgumentException;

    private static StorageIoException Failure(string operation, string path, long offsetBytes, Exception failure) =>
        new(
            operation,
            path,
            offsetBytes,
            ErrnoOf(failure, OperatingSystem.IsMacOS()),
            failure.Message.TrimEnd('.'),
            failure
        );

    private sealed class PortableFile(string path, FileStream stream) : IFile
    {
        private readonly SafeFileHandle _handle = stream.SafeFileHandle;

        public long LengthBytes => Run("lseek", path, () => RandomAccess.GetLength(_handle));

        public int Read(long offsetBytes, Span<byte> target)
        {
            int done = 0;
            try
            {
                while (
                    done < target.Length
                    && RandomAccess.Read(_handle, target[done..], offsetBytes + done) is > 0 and int count
                )
                {
                    done += count;
                }

                return done;
            }
            catch (Exception failure) when (IsIoFailure(failure))
            {
                throw Failure("pread", path, offsetBytes + done, failure);
            }
        }

        public void Write(long offsetBytes, ReadOnlySpan<byte> source)
        {
            try
            {
                RandomAccess.Write(_handle, source, offsetBytes);
            }
            catch (Exception failure) when (IsIoFailure(failure))
            {
                throw Failure("pwrite", path, offsetBytes, failure);
            }
        }

        public void DataSync() => Run("fdatasync", path, () => RandomAccess.FlushToDisk(_handle));

        public void Dispose() => stream.Dispose();
    }
}
