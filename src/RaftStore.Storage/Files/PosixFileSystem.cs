using System.Runtime.InteropServices;

namespace RaftStore.Storage.Files;

/// <summary>
/// The file system for Linux. This class makes system calls directly, because the base class library ignores fsync
/// errors and cannot sync a directory.
/// </summary>
public sealed class PosixFileSystem : IFileSystem
{
    private const uint FileMode = 0x180; // 0600
    private const uint DirectoryMode = 0x1C0; // 0700

    /// <summary>The maximum number of symbolic links to follow, the same as in Linux.</summary>
    private const int MaxLinks = 40;

    /// <summary>Checks that this is Linux.</summary>
    /// <exception cref="PlatformNotSupportedException">The system is not Linux.</exception>
    public PosixFileSystem()
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new PlatformNotSupportedException(
                "PosixFileSystem needs Linux. On other systems, use PortableFileSystem."
            );
        }
    }

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode)
    {
        int flags =
            Libc.CloseOnExec
            | mode switch
            {
                FileOpenMode.Read => Libc.ReadOnly,
                FileOpenMode.ReadWrite => Libc.ReadWrite,
                FileOpenMode.CreateNew => Libc.ReadWrite | Libc.Create | Libc.Exclusive,
                _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, "unknown file mode"),
            };
        return new PosixFile(path, OpenDescriptor(path, flags));
    }

    /// <inheritdoc/>
    public bool FileExists(string path) => Exists(path) && !Directory.Exists(path);

    /// <inheritdoc/>
    public bool DirectoryExists(string path) => Exists(path) && Directory.Exists(path);

    /// <inheritdoc/>
    public FileStatus? Stat(string path)
    {
        if (Libc.StatX(Libc.CurrentDirectory, path, flags: 0, Libc.TypeInodeAndSize, out StatXResult result) != 0)
        {
            if (WasNotFound())
            {
                return null;
            }

            throw Libc.Failure("statx", path);
        }

        return new FileStatus(new FileId(result.Device, result.Inode), result.SizeBytes);
    }

    /// <inheritdoc/>
    public void CreateDirectory(string path)
    {
        if (Libc.MkDir(path, DirectoryMode) == 0)
        {
            return;
        }

        int errno = Marshal.GetLastPInvokeError();
        string? parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(path));
        if (errno == Errno.NoEntry && !string.IsNullOrEmpty(parent) && !DirectoryExists(parent))
        {
            CreateDirectory(parent);
            CreateDirectory(path);
        }
        else if (errno != Errno.AlreadyExists || !Directory.Exists(path))
        {
            throw Libc.Failure(errno, "mkdir", path, offsetBytes: -1);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles(string directory) => List(directory, Directory.GetFiles);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories(string directory) => List(directory, Directory.GetDirectories);

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        if (Libc.Rename(from, to) != 0)
        {
            throw Libc.Failure("rename", from);
        }
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        if (Libc.Unlink(path) != 0)
        {
            throw Libc.Failure("unlink", path);
        }
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string path)
    {
        if (Libc.RmDir(path) != 0)
        {
            throw Libc.Failure("rmdir", path);
        }
    }

    /// <inheritdoc/>
    public void SyncDirectory(string directory)
    {
        int descriptor = OpenDescriptor(directory, Libc.ReadOnly | Libc.CloseOnExec);
        try
        {
            while (Libc.FSync(descriptor) != 0)
            {
                if (!Libc.WasInterrupted())
                {
                    throw Libc.Failure("fsync", directory);
                }
            }
        }
        finally
        {
            _ = Libc.Close(descriptor);
        }
    }

    /// <inheritdoc/>
    public long FreeBytes(string directory)
    {
        try
        {
            return new DriveInfo(directory).AvailableFreeSpace;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StorageIoException("statvfs", directory, offsetBytes: -1, errno: 0, failure.Message, failure);
        }
    }

    /// <inheritdoc/>
    public IDisposable? TryLock(string path)
    {
        PosixFile file = new(path, OpenDescriptor(path, Libc.ReadWrite | Libc.Create | Libc.CloseOnExec));
        while (true)
        {
            if (file.TryLock(out int errno))
            {
                return file;
            }

            if (errno == Errno.Interrupted)
            {
                continue;
            }

            file.Dispose();
            if (errno == Errno.WouldBlock)
            {
                return null;
            }

            throw Libc.Failure(errno, "flock", path, offsetBytes: -1);
        }
    }

    /// <inheritdoc cref="FileSystems.IsSpecialFile"/>
    internal static bool IsSpecialFile(string path) => Inode.At(path) is { IsRegular: false, IsDirectory: false };

    /// <inheritdoc cref="FileSystems.FollowLinks"/>
    internal static string FollowLinks(string path)
    {
        for (int links = 0; links <= MaxLinks; links++)
        {
            string? parent = Path.GetDirectoryName(path);
            if (string.IsNullOrEmpty(parent))
            {
                parent = path.StartsWith('/') ? "/" : ".";
            }

            string directory = Libc.RealPath(parent, buffer: 0) ?? throw Libc.Failure("open", parent);
            string file = Path.Combine(directory, Path.GetFileName(path));
            if (new FileInfo(file).LinkTarget is not { } target)
            {
                return file;
            }

            path = Path.Combine(directory, target);
        }

        throw Libc.Failure(Errno.TooManyLinks, "open", path, offsetBytes: -1);
    }

    private static int OpenDescriptor(string path, int flags)
    {
        while (true)
        {
            int descriptor = Libc.Open(path, flags, FileMode);
            if (descriptor >= 0)
            {
                return descriptor;
            }

            if (!Libc.WasInterrupted())
            {
                throw Libc.Failure("open", path);
            }
        }
    }

    /// <summary>
    /// Only a "not found" error means that the path is missing. Permission and disk errors throw an exception, so that
    /// a caller never mistakes an existing file for a missing one and recreates it.
    /// </summary>
    private static bool Exists(string path)
    {
        if (Libc.Access(path, Libc.Exists) == 0)
        {
            return true;
        }

        if (WasNotFound())
        {
            return false;
        }

        throw Libc.Failure("access", path);
    }

    private static bool WasNotFound() => Marshal.GetLastPInvokeError() is Errno.NoEntry or Errno.NotDirectory;

    private static List<string> List(string directory, Func<string, string[]> entries)
    {
        try
        {
            return [.. entries(directory).Select(entry => Path.GetFileName(entry)).Order(StringComparer.Ordinal)];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StorageIoException("readdir", directory, offsetBytes: -1, errno: 0, failure.Message, failure);
        }
    }
}
