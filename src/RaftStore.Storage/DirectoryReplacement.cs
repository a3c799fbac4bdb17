using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>
/// Replaces the identity, log and snapshots of a data directory, and archives the old ones. The replacement is atomic,
/// even across a crash.
/// </summary>
/// <remarks>
/// The new contents are built in <c>recovery.tmp</c>, which a node ignores. Renaming <c>recovery.tmp</c> to
/// <c>recovery</c> is the commit point. After the commit point, any process that opens the data directory starts by
/// moving the remaining new files into place. The identity file is moved last, so the replacement is unfinished as long
/// as the <c>recovery</c> directory contains that file. <c>FORMAT.md</c> covers every crash.
/// </remarks>
internal static class DirectoryReplacement
{
    /// <summary>Where the new contents are built.</summary>
    internal const string TemporaryName = PendingName + DurableFiles.TemporarySuffix;

    /// <summary>How the name of each archive begins.</summary>
    internal const string ArchivePrefix = "before-";

    /// <summary>Where the new contents are from the commit until they are in place.</summary>
    internal const string PendingName = "recovery";

    /// <summary>True if a replacement is committed but not finished.</summary>
    internal static bool IsPending(IFileSystem files, string path) =>
        files.FileExists(DurableFiles.Combine(PendingPath(path), IdentityFile.Name));

    /// <summary>
    /// Removes the files of an earlier, uncommitted attempt. The removal need not be durable, because uncommitted files
    /// are ignored.
    /// </summary>
    internal static void Discard(IFileSystem files, string path)
    {
        string temporary = DurableFiles.Combine(path, TemporaryName);
        if (files.DirectoryExists(temporary))
        {
            DeleteTree(files, temporary);
        }
    }

    /// <summary>Commits the replacement. The contents of <see cref="TemporaryName"/> must be durable.</summary>
    internal static void Commit(IFileSystem files, string path, string lockName)
    {
        // A completed replacement leaves the recovery directory behind, with only a lock file in it. Delete the old
        // lock file, because a rename can replace only an empty directory.
        string oldLock = DurableFiles.Combine(PendingPath(path), lockName);
        if (files.FileExists(oldLock))
        {
            files.Delete(oldLock);
        }

        files.Rename(DurableFiles.Combine(path, TemporaryName), PendingPath(path));
        files.SyncDirectory(path);
    }

    /// <summary>Finishes a replacement that a crash interrupted.</summary>
    /// <param name="names">The files and directories to replace, besides the identity.</param>
    internal static void Finish(IFileSystem files, string path, IReadOnlyList<string> names)
    {
        string identityPath = DurableFiles.Combine(PendingPath(path), IdentityFile.Name);
        ClusterId replacement = IdentityFile
            .Decode(identityPath, DurableFiles.ReadAll(files, identityPath, IdentityFile.MaxLengthBytes))
            .Cluster;
        string archive = ArchivePath(path, replacement);
        files.CreateDirectory(archive);
        files.SyncDirectory(path);

        // A marker says that the data must not be used. It describes the old data, so it is archived first.
        Archive(files, path, archive, QuarantineMarker.Name);
        Archive(files, path, archive, DataDirectory.OlderCopyName);
        foreach (string name in names.Append(IdentityFile.Name))
        {
            Exchange(files, path, archive, name);
        }
    }

    /// <summary>
    /// The archive directory for the old data. The archive's name contains <paramref name="replacement"/>, which is the
    /// new cluster's id.
    /// </summary>
    internal static string ArchivePath(string path, ClusterId replacement) =>
        DurableFiles.Combine(path, ArchivePrefix + replacement);

    /// <summary>Moves a file or a directory into an archive, unless an interrupted attempt has done that.</summary>
    internal static void Archive(IFileSystem files, string path, string archive, string name)
    {
        string current = DurableFiles.Combine(path, name);
        if (Exists(files, current))
        {
            files.Rename(current, DurableFiles.Combine(archive, name));
            files.SyncDirectory(archive);
            files.SyncDirectory(path);
        }
    }

    private static void Exchange(IFileSystem files, string path, string archive, string name)
    {
        string replacement = DurableFiles.Combine(PendingPath(path), name);
        if (!Exists(files, replacement))
        {
            return;
        }

        // The new file or directory has not been moved into place yet, so anything at its destination is old data.
        Archive(files, path, archive, name);
        files.Rename(replacement, DurableFiles.Combine(path, name));
        files.SyncDirectory(path);
        files.SyncDirectory(PendingPath(path));
    }

    /// <summary>Deletes a directory with everything in it. Nothing is synced.</summary>
    internal static void DeleteTree(IFileSystem files, string path)
    {
        foreach (string name in files.ListFiles(path))
        {
            files.Delete(DurableFiles.Combine(path, name));
        }

        foreach (string name in files.ListDirectories(path))
        {
            DeleteTree(files, DurableFiles.Combine(path, name));
        }

        files.DeleteDirectory(path);
    }

    private static bool Exists(IFileSystem files, string path) => files.FileExists(path) || files.DirectoryExists(path);

    private static string PendingPath(string path) => DurableFiles.Combine(path, PendingName);
}
