namespace RaftStore.Backup;

/// <summary>
/// A place that holds files: a directory, or a prefix in an S3 bucket. Paths are relative to the target, with <c>/</c>
/// between their parts.
/// </summary>
/// <remarks>
/// Every method blocks, and reports a failure as a <see cref="BackupException"/>, a <see cref="StorageIoException"/> or
/// an exception of <c>System.IO</c>. Not thread-safe.
/// </remarks>
public abstract class BackupTarget : IDisposable
{
    /// <summary>The names of the target's top-level folders.</summary>
    public abstract IEnumerable<string> ListFolders();

    /// <summary>
    /// Streams the files in a folder whose names sort between two names, in any order. A missing folder has no files.
    /// Some servers leave out files that exist.
    /// </summary>
    /// <remarks>During the enumeration, the caller may delete files that were already returned.</remarks>
    public abstract IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before);

    /// <summary>
    /// Creates or replaces a file. The file appears only after the <paramref name="write"/> callback has finished. When
    /// this method returns, the file is durable.
    /// </summary>
    public abstract void Write(string path, Action<SnapshotSink> write);

    /// <summary>
    /// Opens a file. A missing file causes <see cref="BackupError.NotFound"/>, either now or when the file is read.
    /// </summary>
    public abstract IReadableFile Open(string path);

    /// <summary>Deletes a file, if it exists.</summary>
    public abstract void Delete(string path);

    /// <inheritdoc/>
    public abstract void Dispose();

    /// <summary>True if a name sorts between two others.</summary>
    protected static bool IsBetween(string name, string after, string before) =>
        string.CompareOrdinal(name, after) > 0 && string.CompareOrdinal(name, before) < 0;
}

/// <summary>A directory, which several nodes may share over a network file system.</summary>
internal sealed class DirectoryTarget(string root, IFileSystem files) : BackupTarget
{
    private const string TemporarySuffix = ".partial";

    /// <summary>How long an unfinished file must stay unchanged to count as abandoned by a crashed node.</summary>
    private static readonly TimeSpan AbandonedAfter = TimeSpan.FromHours(1);

    public override IEnumerable<string> ListFolders() =>
        new DirectoryInfo(root).EnumerateDirectories().Select(folder => folder.Name);

    // Another node may delete a file during the listing. Exists is false after any error, but FileExists throws.
    public override IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before) =>
        (files.DirectoryExists(PathOf(folder)) ? new DirectoryInfo(PathOf(folder)).EnumerateFiles() : [])
            .Where(file => IsBetween(file.Name, after, before) && (file.Exists || files.FileExists(file.FullName)))
            .Select(file => (file.Name, file.Length));

    public override void Write(string path, Action<SnapshotSink> write)
    {
        string folder = Path.GetDirectoryName(PathOf(path))!;
        string cluster = PathOf(path.Split('/')[0]);
        if (!files.DirectoryExists(folder))
        {
            files.CreateDirectory(folder);

            // The parent folders may be new too, so make their entries durable.
            Array.ForEach([cluster, root, Path.GetDirectoryName(root) ?? root], files.SyncDirectory);
        }

        // Delete the unfinished files of crashed nodes.
        foreach (
            string abandoned in Directory
                .GetFiles(cluster, "*" + TemporarySuffix)
                .Where(file => DateTime.UtcNow - File.GetLastWriteTimeUtc(file) > AbandonedAfter)
        )
        {
            File.Delete(abandoned);
        }

        string temporary = Path.Combine(cluster, Path.GetRandomFileName() + TemporarySuffix);
        try
        {
            using (PeriodicSyncWriter file = new(files.Open(temporary, FileOpenMode.CreateNew)))
            {
                write(file.Append);
                file.DataSync();
            }

            files.Rename(temporary, PathOf(path));
            files.SyncDirectory(folder);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    public override IReadableFile Open(string path) =>
        files.FileExists(PathOf(path))
            ? files.Open(PathOf(path), FileOpenMode.Read)
            : throw new BackupException(BackupError.NotFound, $"{path} does not exist");

    public override void Delete(string path) => File.Delete(PathOf(path));

    public override void Dispose()
    {
        // A directory target has nothing to release.
    }

    private string PathOf(string path) => Path.Combine(root, path);
}
