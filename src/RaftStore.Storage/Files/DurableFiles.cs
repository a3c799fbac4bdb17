namespace RaftStore.Storage.Files;

/// <summary>
/// Writes files atomically. A file appears under its final name only when it is complete and durable.
/// </summary>
internal static class DurableFiles
{
    /// <summary>
    /// The suffix of unfinished files. Unfinished files are ignored, and the next start removes or overwrites them.
    /// </summary>
    internal const string TemporarySuffix = ".tmp";

    /// <summary>The path of a file in a directory, in the format that <see cref="IFileSystem"/> uses.</summary>
    internal static string Combine(string directory, string name) =>
        directory.EndsWith('/') ? directory + name : directory + "/" + name;

    /// <summary>
    /// Creates a directory and its missing parents, and syncs the parent of each created directory. Without these
    /// syncs, a power failure could remove the directory. Depending on which directory was lost, the node would restart
    /// as a new node or without its snapshots.
    /// </summary>
    internal static void CreateDirectory(IFileSystem files, string path)
    {
        // The parent is null for the root, and empty for a relative path with only one part.
        string? parent = Path.GetDirectoryName(path);
        string directoryToSync = parent switch
        {
            null => "/",
            "" => ".",
            _ => parent,
        };
        if (parent is { Length: > 0 } && !files.DirectoryExists(parent))
        {
            CreateDirectory(files, parent);
        }

        files.CreateDirectory(path);
        files.SyncDirectory(directoryToSync);
    }

    /// <summary>
    /// Replaces the named file with <paramref name="content"/>: writes a temporary file, syncs it, renames it and syncs
    /// the directory. A crash leaves the old file or the new one.
    /// </summary>
    internal static void Replace(IFileSystem files, string directory, string name, ReadOnlySpan<byte> content)
    {
        string target = Combine(directory, name);
        string temporary = target + TemporarySuffix;
        using (IFile file = CreateOrReplace(files, temporary))
        {
            file.Write(0, content);
            file.DataSync();
        }

        files.Rename(temporary, target);
        files.SyncDirectory(directory);
    }

    /// <summary>
    /// Creates an empty file durably, unless it exists. An empty file needs no data block on a full disk.
    /// </summary>
    /// <param name="directory">The directory that holds the file.</param>
    internal static void CreateEmpty(IFileSystem files, string directory, string path)
    {
        using (IFile file = files.Open(path, files.FileExists(path) ? FileOpenMode.ReadWrite : FileOpenMode.CreateNew))
        {
            file.DataSync();
        }

        files.SyncDirectory(directory);
    }

    /// <summary>Creates a temporary file. A leftover file with the same name is replaced.</summary>
    internal static IFile CreateOrReplace(IFileSystem files, string path)
    {
        if (files.FileExists(path))
        {
            files.Delete(path);
        }

        return files.Open(path, FileOpenMode.CreateNew);
    }

    /// <summary>
    /// Removes unfinished files from a directory. The removal is not synced, because a file that reappears after a
    /// crash does no harm.
    /// </summary>
    internal static void DeleteTemporaries(IFileSystem files, string directory, string? kept = null)
    {
        foreach (string name in files.ListFiles(directory))
        {
            if (name.EndsWith(TemporarySuffix, StringComparison.Ordinal) && name != kept)
            {
                files.Delete(Combine(directory, name));
            }
        }
    }

    /// <summary>Reads a whole file.</summary>
    /// <exception cref="DataDirectoryException">
    /// The file is longer than <paramref name="maxLengthBytes"/>, so it cannot be the expected file. The length is
    /// checked before any memory is allocated.
    /// </exception>
    internal static byte[] ReadAll(IFileSystem files, string path, int maxLengthBytes)
    {
        using IFile file = files.Open(path, FileOpenMode.Read);
        long length = file.LengthBytes;
        if (length > maxLengthBytes)
        {
            throw new DataDirectoryException(
                path,
                maxLengthBytes,
                $"the file has {length} bytes, but can have at most {maxLengthBytes}: it is damaged, or another program wrote it"
            );
        }

        byte[] content = new byte[length];
        int count = file.Read(0, content);
        return content[..count];
    }
}
