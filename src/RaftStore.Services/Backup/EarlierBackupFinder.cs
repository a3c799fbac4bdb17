using RaftStore.Backup;

namespace RaftStore.Services.Backup;

/// <summary>
/// Keeps discovery from forming an empty cluster where <c>--backup-to</c> holds the backups of another (ADR 10). That
/// happens when all machines are lost at once, and the clients would take the empty store for their data.
/// </summary>
/// <remarks>Only discovery calls this class, one round at a time.</remarks>
internal sealed partial class EarlierBackupFinder(LocalNode host, ServerSettings settings, ILogger log)
{
    private Task _search = Task.CompletedTask;
    private volatile string? _obstacle = "looking for the backups of an earlier cluster";

    /// <summary>Never blocks: it returns the result of the last search, and starts the next one if needed.</summary>
    /// <returns>Why no cluster may be formed now, as a clause; null if the target holds no backups.</returns>
    public string? FindObstacle()
    {
        if (_search.IsCompleted && _obstacle is not null)
        {
            _search = host.Supervisor.RunAsync(Job.Discovery, SearchAsync);
        }

        return _obstacle;
    }

    [LoggerMessage(1182, LogLevel.Warning, "This node forms no new cluster: {Obstacle}")]
    private static partial void LogWaiting(ILogger logger, string obstacle);

    private async Task SearchAsync()
    {
        string? found = await Offload.RunBlockingAsync(Search);
        if (found is not null && found != _obstacle)
        {
            LogWaiting(log, found);
        }

        _obstacle = found;
    }

    private string? Search()
    {
        try
        {
            using BackupArchive archive = new(
                settings.BackupTarget!,
                settings.BackupS3Endpoint,
                keyFile: null,
                host.Stopping
            );

            string clusters = string.Join(", ", archive.ListClusters());
            if (clusters.Length == 0)
            {
                return null;
            }

            return $"--backup-to holds the backups of cluster {clusters}, and a new cluster would be empty. "
                + "Restore them as in docs/back-up-and-restore.md, or give all nodes another --backup-to";
        }
        catch (BackupException absent) when (absent.InnerException is DirectoryNotFoundException)
        {
            // The first backup creates the directory.
            return null;
        }
        catch (Exception failure) when (failure is BackupException or OperationCanceledException)
        {
            return "--backup-to cannot be listed, and may hold the backups of an earlier cluster: "
                + failure.Message.TrimEnd('.');
        }
    }
}
