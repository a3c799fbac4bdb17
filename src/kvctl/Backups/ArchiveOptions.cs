using RaftStore.Backup;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Raft;

namespace RaftStore.Kvctl.Backups;

/// <summary>
/// The options of a command that reads the target of automatic backups, and the steps that all such commands share.
/// </summary>
internal sealed class ArchiveOptions
{
    private readonly TextOption _endpoint = new(
        "--s3-endpoint",
        "URL",
        "The URL of an S3-compatible server. Credentials come from the AWS_* variables. Default: Amazon S3.",
        "--backup-s3-endpoint"
    );

    private readonly TextOption _keyFile = new(
        "--key-file",
        "FILE",
        "The nodes' --backup-key-file.",
        "--backup-key-file"
    );

    private readonly TextOption _cluster = new(
        "--source-cluster",
        "ID",
        "The id of the cluster whose backups to use, if the target holds several."
    );

    private readonly TextOption _versionAt = new(
        "--s3-version-at",
        "TIME",
        "In a versioned bucket, read the last version of each file from this time or age, or from \"now\", even if the file was deleted."
    );

    public IReadOnlyList<Option> All => [_endpoint, _keyFile, _cluster, _versionAt];

    /// <summary>Prints the failure, and returns its exit code.</summary>
    public static int Report(Session session, BackupException failure)
    {
        session.Note(failure.Message);
        return failure.Error switch
        {
            BackupError.InvalidArgument => ExitCode.Usage,
            BackupError.NotFound => ExitCode.NotFound,
            BackupError.Unreadable or BackupError.InDoubt => ExitCode.CheckFailed,
            _ => ExitCode.Unavailable,
        };
    }

    /// <summary>Returns the only catalog.</summary>
    /// <exception cref="UsageException">There are several catalogs.</exception>
    public static BackupCatalog Only(BackupCatalog[] catalogs)
    {
        if (catalogs is [var only])
        {
            return only;
        }

        throw new UsageException(
            "the target holds backups of several clusters. Choose one with --source-cluster: "
                + string.Join(", ", catalogs.Select(Describe))
        );

        static string Describe(BackupCatalog catalog)
        {
            string members = catalog.Manifest is { Members: [_, ..] names } ? $"members {names}; " : "";
            IEnumerable<ArchiveFile> files = catalog.Backups.Concat(catalog.Changes).Concat(catalog.Missing);
            return $"{catalog.Cluster} ({members}last written at {ArchiveFile.Format(files.Max(file => file.Time))})";
        }
    }

    /// <inheritdoc cref="Session.ReadProgress" path="/summary"/>
    public static Action<int> Progress(
        Session session,
        IEnumerable<ArchiveFile> files,
        CancellationToken cancellationToken
    )
    {
        long totalMiB = files.Sum(file => file.Bytes) >> 20;
        return session.ReadProgress(read => $"read {read} of {Math.Max(read, totalMiB)} MiB", cancellationToken);
    }

    /// <summary>Restores a store in memory, and notes the progress and the warnings. Blocks.</summary>
    public static RestoredStore Restore(
        Session session,
        BackupArchive archive,
        BackupCatalog catalog,
        RestorePoint point,
        CancellationToken cancellationToken
    )
    {
        // For a time, the plan also lists later files. They are left out of the estimate of how much will be read.
        IEnumerable<ArchiveFile> files = catalog
            .Plan(point)
            .Where(file => point.Time is null || file.Time <= point.Time);
        RestoredStore restored = archive.Restore(catalog, point, Progress(session, files, cancellationToken));
        foreach (string warning in restored.Warnings)
        {
            session.Note(warning);
        }

        return restored;
    }

    public void AddTo(Command command)
    {
        foreach (Option option in All)
        {
            command.Add(option);
        }
    }

    /// <summary>The cluster that <c>--source-cluster</c> names; null without that option.</summary>
    public ClusterId? SourceCluster(Session session)
    {
        if (_cluster.GetValue(session) is not { } id)
        {
            return null;
        }

        return BackupArchive.ParseCluster(id)
            ?? throw new UsageException($"--source-cluster '{id}' is not a cluster id of 16 hexadecimal digits");
    }

    /// <summary>Validates the options and reads the key file. Does not access the target.</summary>
    /// <exception cref="BackupException">The target, the endpoint or the key file is not valid.</exception>
    public BackupArchive Open(Session session, string target, CancellationToken cancellationToken)
    {
        if (target == "-")
        {
            throw new UsageException(
                "automatic backups are many files, so TARGET cannot be -; for one snapshot, use kvctl snapshot restore -"
            );
        }

        DateTime? versionAt = ParseVersionAt(_versionAt.GetValue(session), target);
        return new BackupArchive(
            target,
            _endpoint.GetValue(session),
            _keyFile.GetValue(session),
            cancellationToken,
            versionAt
        );
    }

    /// <summary>Lists the files of one cluster, or of all if none is chosen. Blocks.</summary>
    /// <returns>At least one catalog.</returns>
    public static BackupCatalog[] Catalogs(BackupArchive archive, ClusterId? chosen)
    {
        BackupCatalog[] catalogs =
        [
            .. (chosen is { } one ? [one] : archive.ListClusters())
                .Select(archive.List)
                .Where(found => found.LastRevision > 0),
        ];
        if (catalogs.Length > 0)
        {
            return catalogs;
        }

        string ofCluster = chosen is null ? "" : $" of cluster {chosen}";
        string s3Advice = archive.Directory is null
            ? ". If they were deleted from a versioned bucket, add --s3-version-at now"
            : "";
        throw new BackupException(
            BackupError.NotFound,
            $"{archive.Location} holds no backups{ofCluster}. Give the same target as in the nodes' --backup-to{s3Advice}"
        );
    }

    private static DateTime? ParseVersionAt(string? text, string target)
    {
        if (text is null)
        {
            return null;
        }

        if (!target.StartsWith("s3://"))
        {
            throw new UsageException("--s3-version-at needs an s3:// target");
        }

        if (text == "now")
        {
            // The server's clock may be ahead of this machine's.
            return DateTime.MaxValue;
        }

        if (Moment.TryParse(text, out Moment? moment) && moment.Fix(DateTimeOffset.UtcNow).Time is { } time)
        {
            return time.UtcDateTime;
        }

        throw new UsageException(
            $"--s3-version-at '{text}' is not \"now\", an age such as 10m, or a time such as 2026-03-01T14:05:00Z"
        );
    }
}
