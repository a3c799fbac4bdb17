using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Explains why a file cannot be read or written.</summary>
internal static class FileErrors
{
    private const int NoEntry = 2;
    private const int NoAccess = 13;

    /// <param name="path">The file, as the user named it.</param>
    /// <param name="failure">The exception.</param>
    public static string Of(string path, Exception failure) =>
        Directory.Exists(path) ? "it is a directory"
        : failure is UnauthorizedAccessException or StorageIoException { Errno: NoAccess } ? "permission denied"
        : Path.GetDirectoryName(Path.GetFullPath(path)) is { } parent && !Directory.Exists(parent)
            ? $"there is no directory {parent}"
        : File.Exists(path) || failure is StorageIoException { Errno: not NoEntry } ? failure.Message
        : "it does not exist";
}
