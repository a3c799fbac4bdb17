namespace RaftStore.Backup;

/// <summary>
/// Reads a cluster's files in turn, newest first, to find those that were damaged or removed after they were written.
/// Not thread-safe.
/// </summary>
/// <remarks>
/// The auditor lists the changes between two backups at a time, so it never holds all names. It also follows the links
/// between files, and tries the files that were lost earlier.
/// </remarks>
public sealed class ArchiveAuditor(BackupArchive archive)
{
    private readonly SortedSet<ArchiveFile> _pending = new(ArchiveFile.ByName);

    // The current pass has listed the changes from this revision on; null between two passes.
    private long? _listedFrom;

    /// <summary>Reads the next file, and checks its checksums.</summary>
    /// <param name="progress">Receives the number of bytes read since its previous call.</param>
    /// <returns>
    /// The file, and what is wrong with it or null. Null at the end of a pass; the next call starts another.
    /// </returns>
    /// <exception cref="BackupException">The target failed. The next call goes on with the following file.</exception>
    public (ArchiveFile File, string? Damage)? CheckNext(BackupManifest manifest, Action<int> progress)
    {
        while (TakeNext(manifest) is { } file)
        {
            if (
                (manifest.Keeps(file) || manifest.Repaired.Contains(file))
                && archive.CanRead(file)
                && !manifest.Lost.Contains(file)
            )
            {
                // Read a bad file twice, in case the fault was on the way and not in the target.
                return (file, Check(file, progress) is null ? null : Check(file, progress));
            }
        }

        _listedFrom = null;
        return null;
    }

    private ArchiveFile? TakeNext(BackupManifest manifest)
    {
        if (_listedFrom is null)
        {
            _pending.UnionWith(manifest.Last is null ? manifest.Backups : manifest.Backups.Add(manifest.Last));
            _pending.UnionWith(manifest.Repaired);
            _listedFrom = manifest.LastRevision + 1;
        }

        // List older changes until the newest pending file lies in the listed range.
        while (
            _listedFrom > manifest.FirstRevision && (_pending.Max is not { } newest || newest.Revision < _listedFrom)
        )
        {
            long from = manifest
                .Backups.Select(backup => backup.Revision)
                .Where(revision => revision < _listedFrom)
                .Append(manifest.FirstRevision)
                .Max();
            _pending.UnionWith(archive.ListChanges(manifest.Cluster, from, _listedFrom.Value));
            _listedFrom = from;
        }

        return _pending.Max is { } next && _pending.Remove(next) ? next : null;
    }

    private string? Check(ArchiveFile file, Action<int> progress)
    {
        try
        {
            if (archive.Check(file, progress) is { } previous && ArchiveFile.ByName.Compare(previous, file) < 0)
            {
                _pending.Add(previous);
            }

            return null;
        }
        catch (BackupException damage) when (damage.Error != BackupError.Unavailable)
        {
            return damage.Error == BackupError.NotFound ? $"{file.Path} is missing" : damage.Message;
        }
    }
}
