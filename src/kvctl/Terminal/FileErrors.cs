using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Explains why a file cannot be read or written.</summary>
internal static class FileErrors
{
    private const int NoEntry = 2;
    private const int NoAccess = 13;

    /// <param name="path">The file, as the user named it.</param>
    /// <param name="failure">The exception.</param>
    public static string Of(string path, Exception failure)
    {
        if (Directory.Exists(path))
        {
            return "it is a directory";
        }

        if (failure is UnauthorizedAccessException or StorageIoException { Errno: NoAccess })
        {
            return "permission denied";
        }

        if (Path.GetDirectoryName(Path.GetFullPath(path)) is { } parent && !Directory.Exists(parent))
        {
            return $"there is no directory {parent}";
        }

        if (File.Exists(path) || failure is StorageIoException { Errno: not NoEntry })
        {
            return failure.Message;
        }

        return "it does not exist";
    }
}
