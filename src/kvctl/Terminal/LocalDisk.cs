using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Terminal;

/// <summary>The file system for the files that kvctl writes durably: snapshots, data directories and contexts.</summary>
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
}
