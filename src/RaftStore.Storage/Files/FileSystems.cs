namespace RaftStore.Storage.Files;

/// <summary>Chooses the file system for this process.</summary>
public static class FileSystems
{
    /// <summary>
    /// The environment variable that overrides the default file system: <c>posix</c> or <c>portable</c>.
    /// </summary>
    public const string EnvironmentVariable = "RAFTSTORE_FILE_SYSTEM";

    /// <summary>
    /// <see cref="PosixFileSystem"/> on Linux and <see cref="PortableFileSystem"/> elsewhere, unless
    /// <see cref="EnvironmentVariable"/> is set.
    /// </summary>
    /// <exception cref="FormatException">
    /// The environment variable specifies an unknown or unsupported file system.
    /// </exception>
    public static IFileSystem Default =>
        Select(Environment.GetEnvironmentVariable(EnvironmentVariable), OperatingSystem.IsLinux());

    /// <summary>
    /// True if the path leads to a device, a pipe or a socket. The path is not opened. On systems other than Linux,
    /// this method recognizes only device paths.
    /// </summary>
    public static bool IsSpecialFile(string path) =>
        OperatingSystem.IsLinux() ? PosixFileSystem.IsSpecialFile(path) : PortableFileSystem.IsDevice(path);

    /// <summary>
    /// Follows symbolic links to their final target, which may not exist yet. A caller can replace the file at the
    /// returned path without breaking the symbolic links.
    /// </summary>
    /// <exception cref="StorageIoException">
    /// The target's directory does not exist, or the links form a cycle.
    /// </exception>
    public static string FollowLinks(string path) =>
        OperatingSystem.IsLinux() ? PosixFileSystem.FollowLinks(path) : PortableFileSystem.FollowLinks(path);

    internal static IFileSystem Select(string? name, bool isLinux) =>
        name switch
        {
            null or "" or "posix" when isLinux => new PosixFileSystem(),
            null or "" or "portable" => new PortableFileSystem(),
            _ => throw new FormatException(
                $"{EnvironmentVariable} is '{name}'. Use 'portable', or 'posix' on Linux, or unset it."
            ),
        };
}
