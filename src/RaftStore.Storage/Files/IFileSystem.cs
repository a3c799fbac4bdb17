namespace RaftStore.Storage.Files;

/// <summary>How a file is opened.</summary>
public enum FileOpenMode
{
    /// <summary>The file must exist; it is read-only.</summary>
    Read,

    /// <summary>The file must exist; it can be read and written.</summary>
    ReadWrite,

    /// <summary>
    /// The file must not exist. The file is created empty, and can be read and written. Only
    /// <see cref="IFileSystem.SyncDirectory"/> makes the new file's name durable.
    /// </summary>
    CreateNew,
}

/// <summary>Tells a file or directory from all others that exist at the same time, whatever their names.</summary>
/// <param name="Device">The number of the volume.</param>
/// <param name="Inode">The number of the file on that volume; 0 if the file system cannot tell.</param>
public readonly record struct FileId(ulong Device, ulong Inode);

/// <summary>What a path leads to.</summary>
/// <param name="Id">Which file or directory it is.</param>
/// <param name="LengthBytes">The file's length; meaningless for a directory.</param>
public readonly record struct FileStatus(FileId Id, long LengthBytes);

/// <summary>
/// The file operations that RaftStore needs. <see cref="FileSystems.Default"/> is the local disk. Paths are absolute or
/// relative, and <c>/</c> separates their parts.
/// </summary>
/// <remarks>
/// An implementation must report every error, especially a failed sync. Failures are <see cref="StorageIoException"/>,
/// which includes the operation, path, offset and errno.
/// </remarks>
public interface IFileSystem
{
    /// <summary>Opens or creates a file.</summary>
    IFile Open(string path, FileOpenMode mode);

    /// <summary>True if a file of that name exists.</summary>
    bool FileExists(string path);

    /// <summary>True if a directory of that name exists.</summary>
    bool DirectoryExists(string path);

    /// <summary>Describes the file or directory at a path, following symbolic links; null if there is none.</summary>
    FileStatus? Stat(string path);

    /// <summary>
    /// Creates a directory with mode 0700, and its missing parents. Does nothing if the directory exists.
    /// </summary>
    void CreateDirectory(string path);

    /// <summary>The names (without path) of the files in a directory, in ordinal order.</summary>
    IReadOnlyList<string> ListFiles(string directory);

    /// <summary>The names (without path) of the directories in a directory, in ordinal order.</summary>
    IReadOnlyList<string> ListDirectories(string directory);

    /// <summary>
    /// Renames a file or a directory. A file replaces any file at the target; a directory replaces only an empty
    /// directory. The rename is durable only after <see cref="SyncDirectory"/> has been called on each directory
    /// involved.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Removes a file. The removal is durable only after <see cref="SyncDirectory"/>.</summary>
    void Delete(string path);

    /// <summary>Removes an empty directory. Durable only after <see cref="SyncDirectory"/>.</summary>
    void DeleteDirectory(string path);

    /// <summary>Syncs a directory, so that all creations, renames and deletions in it are durable.</summary>
    void SyncDirectory(string directory);

    /// <summary>
    /// The free space for files in the given directory, in bytes, as reported by the system; <c>long.MaxValue / 2</c>
    /// if there is no limit.
    /// </summary>
    long FreeBytes(string directory);

    /// <summary>Takes a lock, which the system releases when the process ends. Creates the file if necessary.</summary>
    /// <returns>Null if another process holds the lock.</returns>
    IDisposable? TryLock(string path);
}

/// <summary>Bytes that can be read at any offset: a file, or a backup on another server. Not thread-safe.</summary>
public interface IReadableFile : IDisposable
{
    /// <summary>The file's current length, including unsynced writes.</summary>
    long LengthBytes { get; }

    /// <summary>
    /// Fills <paramref name="target"/> from <paramref name="offsetBytes"/> onwards, up to the end of the file.
    /// </summary>
    /// <returns>The number of bytes read; fewer than requested only at the end of the file.</returns>
    int Read(long offsetBytes, Span<byte> target);
}

/// <summary>An open file. Not thread-safe.</summary>
public interface IFile : IReadableFile
{
    /// <summary>
    /// Writes all of <paramref name="source"/>, extending the file if necessary. Not durable before
    /// <see cref="DataSync"/>.
    /// </summary>
    void Write(long offsetBytes, ReadOnlySpan<byte> source);

    /// <summary>
    /// Makes all written bytes and the file's length durable (<c>fdatasync</c>). An error is final: earlier writes may
    /// or may not be on disk, even if a later sync succeeds.
    /// </summary>
    void DataSync();
}
