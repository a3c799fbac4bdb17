using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Access to the files that kvctl writes: snapshots, data directories, contexts and secrets.</summary>
internal static class LocalDisk
{
    /// <summary>Returns <see cref="FileSystems.Default"/>.</summary>
    /// <exception cref="UsageException">The environment names an unknown file system.</exception>
    public static IFileSystem Open()
    {
        try
        {
            return FileSystems.Default;
        }
        catch (FormatException invalid)
        {
            throw new UsageException(invalid.Message);
        }
    }

    /// <summary>Opens a file for writing. On Unix, only the owner may read a file that this creates.</summary>
    public static FileStream CreateSecret(string path, FileMode mode = FileMode.Create)
    {
        FileStreamOptions options = new() { Mode = mode, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return new FileStream(path, options);
    }
}
