using RaftStore.Raft;
using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>Replaces the identity, log and snapshots of a data directory, and keeps the old ones aside. A crash leaves either all of the old ones or
/// all of the new ones.</summary>
/// <remarks>The new contents are completed in <c>recovery.tmp</c>, which has no effect. Renaming it to <c>recovery</c> decides: from then on, opening
/// the directory first finishes the exchange, name by name. The identity goes last; while it is in <c>recovery</c>, the exchange is unfinished.
/// <c>FORMAT.md</c> covers every crash.</remarks>
internal static class DirectoryReplacement
{
    /// <summary>Where the new contents are built.</summary>
    internal const string TemporaryName = PendingName + DurableFiles.TemporarySuffix;

    private const string PendingName = "recovery";
    private const string AsidePrefix = "before-";

    /// <summary>True if an exchange was decided but is not finished.</summary>
    internal static bool IsPending(IFileSystem files, string path) => files.FileExists(DurableFiles.Combine(PendingPath(path), IdentityFile.Name));

    /// <summary>Removes what an earlier, undecided attempt left. It has no effect, durable or not.</summary>
    internal static void Discard(IFileSystem files, string path)
    {
        string temporary = DurableFiles.Combine(path, TemporaryName);
        if (files.DirectoryExists(temporary))
        {
            DeleteTree(files, temporary);
        }
    }

    /// <summary>Decides the exchange. The contents of <see cref="TemporaryName"/> must be durable.</summary>
    internal static void Decide(IFileSystem files, string path, string lockName)
    {
        // An earlier exchange leaves an empty directory, apart from its lock, and a rename may replace an empty directory.
        string oldLock = DurableFiles.Combine(PendingPath(path), lockName);
        if (files.FileExists(oldLock))
        {
            files.Delete(oldLock);
        }

        files.Rename(DurableFiles.Combine(path, TemporaryName), PendingPath(path));
        files.SyncDirectory(path);
    }

    /// <summary>Finishes a directory swap that a crash interrupted.</summary>
    /// <param name="names">The names to exchange besides the identity.</param>
    internal static void Finish(IFileSystem files, string path, IReadOnlyList<string> names)
    {
        string identityPath = DurableFiles.Combine(PendingPath(path), IdentityFile.Name);
        ClusterId coming = IdentityFile.Decode(identityPath, DurableFiles.ReadWhole(files, identityPath, IdentityFile.MaxLengthBytes)).Cluster;
        string aside = ArchivePath(path, coming);
        files.CreateDirectory(aside);
        files.SyncDirectory(path);
        PutMarkAside(files, path, aside);
        foreach (string name in names.Append(IdentityFile.Name))
        {
            Exchange(files, path, aside, name);
        }
    }

    /// <summary>Where the old contents are kept after that cluster has replaced them.</summary>
    internal static string ArchivePath(string path, ClusterId coming) => DurableFiles.Combine(path, AsidePrefix + coming);

    // This mark is about the old state, so it moves aside before the new state comes. If it is already gone, this exchange was resumed.
    private static void PutMarkAside(IFileSystem files, string path, string aside)
    {
        string mark = DurableFiles.Combine(path, QuarantineMarker.Name);
        if (files.FileExists(mark))
        {
            files.Rename(mark, DurableFiles.Combine(aside, QuarantineMarker.Name));
            files.SyncDirectory(aside);
            files.SyncDirectory(path);
        }
    }

    private static void Exchange(IFileSystem files, string path, string aside, string name)
    {
        string coming = DurableFiles.Combine(PendingPath(path), name);
        if (!Exists(files, coming))
        {
            return;
        }

        // The new one has not been moved yet, so the one with this name is the old one.
        string place = DurableFiles.Combine(path, name);
        if (Exists(files, place))
        {
            files.Rename(place, DurableFiles.Combine(aside, name));
            files.SyncDirectory(aside);
            files.SyncDirectory(path);
        }

        files.Rename(coming, place);
        files.SyncDirectory(path);
        files.SyncDirectory(PendingPath(path));
    }

    private static void DeleteTree(IFileSystem files, string path)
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
