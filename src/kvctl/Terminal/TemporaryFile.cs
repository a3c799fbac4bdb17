using Microsoft.Win32.SafeHandles;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Creates files for input that must be read more than once. The input may hold secrets. So only the owner can open
/// such a file, and on Linux it has no name that could outlive the process.
/// </summary>
internal static partial class TemporaryFile
{
    /// <summary>
    /// Creates a file in <c>TMPDIR</c>. A container may have no such directory that can be written. Then the file goes
    /// next to <paramref name="destination"/>, or else into memory.
    /// </summary>
    /// <param name="destination">
    /// A directory that the command will write anyway, and that need not exist yet; null if there is none.
    /// </param>
    /// <exception cref="IOException">There is no place for the file.</exception>
    public static FileStream Create(string? destination = null) =>
        TryCreateIn(Path.GetTempPath()) ?? TryCreateIn(NearestDirectory(destination)) ?? CreateInMemory();

    /// <summary>A path by which the file can be opened again, as long as it is open.</summary>
    public static string PathOf(FileStream file) =>
        OperatingSystem.IsLinux() ? $"/proc/self/fd/{file.SafeFileHandle.DangerousGetHandle()}" : file.Name;

    /// <summary>Creates a file that counts as this process's memory.</summary>
    /// <exception cref="IOException">The system has no such files.</exception>
    internal static FileStream CreateInMemory()
    {
        const uint CloseOnExec = 1;
        int descriptor = OperatingSystem.IsLinux() ? CreateMemoryFile("kvctl", CloseOnExec) : -1;
        if (descriptor < 0)
        {
            throw new IOException($"no file can be created in memory, instead of in {Path.GetTempPath()}");
        }

        return new FileStream(new SafeFileHandle(descriptor, ownsHandle: true), FileAccess.ReadWrite, bufferSize: 0);
    }

    private static string? NearestDirectory(string? path)
    {
        string? directory = string.IsNullOrEmpty(path) ? null : Path.GetFullPath(path);
        while (directory is not null && !Directory.Exists(directory))
        {
            directory = Path.GetDirectoryName(directory);
        }

        return directory;
    }

    private static FileStream? TryCreateIn(string? directory)
    {
        if (directory is null)
        {
            return null;
        }

        FileStreamOptions options = new()
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite | FileShare.Delete,
            Options = OperatingSystem.IsLinux() ? FileOptions.None : FileOptions.DeleteOnClose,
            BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            FileStream file = new(Path.Combine(directory, $"kvctl-{Path.GetRandomFileName()}"), options);
            if (OperatingSystem.IsLinux())
            {
                File.Delete(file.Name);
            }

            return file;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "memfd_create", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int CreateMemoryFile(string name, uint flags);
}
