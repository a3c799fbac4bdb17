using System.Runtime.InteropServices;

namespace RaftStore.Storage.Files;

/// <summary>
/// System calls for the log. The base class library lacks flock and directory fsync, and ignores fdatasync errors. The
/// constants have their Linux values, which are the same on x64 and Arm64.
/// </summary>
internal static partial class Libc
{
    internal const int ReadOnly = 0;
    internal const int ReadWrite = 2;
    internal const int Create = 0x40;
    internal const int Exclusive = 0x80;
    internal const int CloseOnExec = 0x80000;

    internal const int SeekEnd = 2;
    internal const int LockExclusive = 2;
    internal const int LockNonBlocking = 4;
    internal const int Exists = 0;

    /// <summary>AT_FDCWD: relative paths start at the current directory.</summary>
    internal const int CurrentDirectory = -100;

    /// <summary>
    /// STATX_TYPE, STATX_INO and STATX_SIZE. Asking for a file's times would make newer kernels store them more
    /// precisely at its next write.
    /// </summary>
    internal const uint TypeInodeAndSize = 0x301;

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Open(string path, int flags, uint mode);

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    internal static partial int Close(int descriptor);

    [LibraryImport("libc", EntryPoint = "pread", SetLastError = true)]
    internal static unsafe partial nint PRead(int descriptor, byte* target, nint count, long offset);

    [LibraryImport("libc", EntryPoint = "pwrite", SetLastError = true)]
    internal static unsafe partial nint PWrite(int descriptor, byte* source, nint count, long offset);

    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    internal static partial long LSeek(int descriptor, long offset, int whence);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    internal static partial int FDataSync(int descriptor);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    internal static partial int FSync(int descriptor);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    internal static partial int FLock(int descriptor, int operation);

    [LibraryImport("libc", EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Rename(string from, string to);

    [LibraryImport("libc", EntryPoint = "unlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Unlink(string path);

    [LibraryImport("libc", EntryPoint = "rmdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int RmDir(string path);

    [LibraryImport("libc", EntryPoint = "mkdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int MkDir(string path, uint mode);

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Access(string path, int mode);

    /// <summary>
    /// Unlike <c>stat</c>, <c>statx</c> returns a structure with the same layout on every architecture.
    /// </summary>
    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int StatX(int directory, string path, int flags, uint mask, out StatXResult result);

    [LibraryImport("libc", EntryPoint = "realpath", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial string? RealPath(string path, nint buffer);

    /// <summary>Builds the exception for the call that just failed on this thread.</summary>
    internal static StorageIoException Failure(string operation, string path, long offsetBytes = -1) =>
        Failure(Marshal.GetLastPInvokeError(), operation, path, offsetBytes);

    /// <summary>Builds the exception for a call that failed with <paramref name="errno"/>.</summary>
    internal static StorageIoException Failure(int errno, string operation, string path, long offsetBytes) =>
        new(operation, path, offsetBytes, errno, Marshal.GetPInvokeErrorMessage(errno));

    /// <summary>True if this thread's last call was interrupted by a signal (EINTR), and must be retried.</summary>
    internal static bool WasInterrupted() => Marshal.GetLastPInvokeError() == Errno.Interrupted;
}

/// <summary>The fields of <c>struct statx</c> that we use; see statx(2).</summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
internal struct StatXResult
{
    [FieldOffset(28)]
    public ushort Mode;

    [FieldOffset(32)]
    public ulong Inode;

    [FieldOffset(40)]
    public long SizeBytes;

    /// <summary>The major and the minor number of the volume.</summary>
    [FieldOffset(136)]
    public ulong Device;
}
