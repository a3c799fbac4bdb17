using RaftStore.Backup;
using RaftStore.Contracts;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Snapshots;
using RaftStore.Kvctl.Terminal;
using RaftStore.Raft;

namespace RaftStore.Kvctl.Backups;

/// <summary>
/// <c>kvctl backup list</c>, <c>verify</c> and <c>restore</c>: work on the target of automatic backups, without any
/// node.
/// </summary>
internal sealed class BackupCommand
{
    private readonly TextArgument _target = new(
        "TARGET",
        "The nodes' --backup-to: a directory, or s3://BUCKET/PREFIX."
    );

    private readonly ArchiveOptions _archive = new();

    /// <summary>Each subcommand gets its own options, because TARGET is optional only for <c>list</c>.</summary>
    public static Command Create() =>
        new("backup", "Lists, verifies or restores automatic backups. Nodes take them if they run with --backup-to.")
        {
            new BackupCommand().CreateList(),
            new BackupCommand().CreateVerify(),
            new BackupCommand().CreateRestore(),
        };

    private Command CreateList()
    {
        _target.Arity = ArgumentArity.ZeroOrOne;
        Command command = new(
            "list",
            "Lists the backups in a target, and the revisions that can be restored. Without TARGET, asks the running cluster, "
                + "and exits with 6 if its backups are failing."
        )
        {
            _target,
        };
        _archive.AddTo(command);
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            session.Parsed.GetValue(_target) is null
                ? ShowStatusAsync(session, cancellationToken)
                : RunAsync(session, (_, catalogs) => List(session, catalogs), cancellationToken)
        );
        return command;
    }

    private Command CreateVerify()
    {
        Command command = new(
            "verify",
            "Checks every byte of all backups and archived changes. Exits with 6 if a needed file is missing or "
                + "damaged, or if the newest changes cannot be restored."
        )
        {
            _target,
        };
        _archive.AddTo(command);
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            RunAsync(
                session,
                (archive, catalogs) => Verify(session, archive, catalogs, cancellationToken),
                cancellationToken
            )
        );
        return command;
    }

    private Command CreateRestore()
    {
        Option<long?> revision = new("--revision")
        {
            Description = "Restore the store as it was when this revision was written.",
            HelpName = "N",
        };
        TextOption time = new(
            "--time",
            "TIME",
            "Restore the store as of this time (2026-03-01T14:05:00Z) or age (10m)."
        );
        TextOption backup = new("--backup", "NAME", "Start from this full backup, even if it is not verified.");
        FlagOption inexact = new(
            "--allow-inexact",
            "If the exact state is in doubt or after a gap, restore the nearest earlier one."
        );
        Command command = new(
            "restore",
            "Creates a new cluster from a backup and the archived changes. It has one member and a new id. By default, restores "
                + "the newest archived revision."
        )
        {
            _target,
            revision,
            time,
            backup,
            inexact,
        };
        _archive.AddTo(command);
        Func<ParseResult, RestoreTarget> destination = SnapshotCommand.AddRestoreOptions(command);
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            // The revision long.MaxValue stands for no --revision.
            RestorePoint point = new(
                session.Parsed.GetValue(revision) ?? long.MaxValue,
                ParseTime(time.GetValue(session)),
                backup.GetValue(session)
            )
            {
                AllowsInexact = inexact.GetValue(session),
                Now = DateTime.UtcNow,
            };
            if (point.Time is not null && point.Revision != long.MaxValue)
            {
                throw new UsageException("give --revision or --time, not both");
            }

            RestoreTarget into = destination(session.Parsed);
            SnapshotFiles.Check(into);

            // Reject a non-empty directory now, because the restore itself would notice only after the download.
            if (
                Directory.Exists(into.Data)
                && Directory.EnumerateFileSystemEntries(into.Data).Any(entry => Path.GetFileName(entry) != "lost+found")
            )
            {
                throw new UsageException(
                    $"--data {into.Data} is not empty. A restore never overwrites: name a new directory"
                );
            }

            return RunAsync(
                session,
                (archive, catalogs) =>
                    Restore(session, archive, ArchiveOptions.Only(catalogs), point, into, cancellationToken),
                cancellationToken
            );
        });
        return command;
    }

    /// <summary>Opens the target and lists its files. Turns a failure into a message and an exit code.</summary>
    private Task<int> RunAsync(
        Session session,
        Func<BackupArchive, BackupCatalog[], int> run,
        CancellationToken cancellationToken
    ) =>
        Task.Run(
            () =>
            {
                ClusterId? chosen = _archive.SourceCluster(session);
                try
                {
                    using BackupArchive archive = _archive.Open(session, _target.GetValue(session), cancellationToken);
                    return run(archive, ArchiveOptions.Catalogs(archive, chosen));
                }
                catch (BackupException failure)
                {
                    return ArchiveOptions.Report(session, failure);
                }
            },
            cancellationToken
        );

    private async Task<int> ShowStatusAsync(Session session, CancellationToken cancellationToken)
    {
        session.Refuse("without TARGET", _archive.All);
        BackupStatus status = await session.Client.Maintenance.BackupsAsync(cancellationToken: cancellationToken);
        if (session.IsJson)
        {
            session.Print(Json.Line(status, ApiJson.Default.BackupStatus));
        }
        else if (status.Target is not null)
        {
            string archived = status.ArchivedRevision is { } revision
                ? $"archived up to revision {revision}"
                : "no backup could be confirmed";
            session.Print(
                $"{status.Target}: a backup every {ApiDuration.Format(status.IntervalMs ?? 0)}, {archived}\n"
            );
            PrintBackups(session, status.Backups);
        }

        if (status.LastError is { } error)
        {
            session.Note($"backups are failing: {error}");
            return ExitCode.CheckFailed;
        }

        if (status.Target is null)
        {
            session.Note("automatic backups are off. Start the nodes with --backup-to");
            return ExitCode.NotFound;
        }

        return ExitCode.Ok;
    }

    private static int List(Session session, BackupCatalog[] catalogs)
    {
        foreach (BackupCatalog catalog in catalogs)
        {
            if (session.IsJson)
            {
                session.Print(ToJson(catalog));
                continue;
            }

            session.Print(
                $"cluster {catalog.Cluster}: {TextFormat.Count(catalog.Backups.Count, "backup")}, "
                    + $"{TextFormat.Count(catalog.Changes.Count, "file")} of changes{(catalog.Manifest is { } known ? $"; members {known.Members}" : "")}\n"
            );
            PrintBackups(
                session,
                catalog
                    .Backups.Reverse()
                    .Select(file => new BackupInfo(
                        file.Name + (file.IsVerified ? "" : " (not verified)"),
                        file.Time,
                        file.Revision,
                        file.Bytes
                    ))
            );
            PrintRanges(session, catalog);
            NoteMissing(session, catalog);
        }

        return ExitCode.Ok;
    }

    private static int Verify(
        Session session,
        BackupArchive archive,
        BackupCatalog[] catalogs,
        CancellationToken cancellationToken
    )
    {
        bool isGood = true;
        foreach (BackupCatalog catalog in catalogs)
        {
            // The files that the key file can read have no error, so they are grouped under null.
            ILookup<string?, ArchiveFile> byKeyError = catalog
                .Backups.Concat(catalog.Changes)
                .ToLookup(archive.KeyError);
            ArchiveFile[] files = [.. byKeyError[null]];
            ArchiveFile[] skipped = [.. byKeyError.Where(group => group.Key is not null).SelectMany(group => group)];
            Action<int> progress = ArchiveOptions.Progress(session, files, cancellationToken);
            ArchiveFile[] bad = [.. files.Where(file => !IsIntact(session, archive, file, progress))];
            BackupCatalog intact = catalog.Without([.. bad, .. skipped]);

            // The manifest is the cluster's own list of its files. It may call files lost because the target was
            // unreachable for a while. What has just been read is not lost.
            if (intact.Manifest is { } manifest)
            {
                // Take the files from the listing, because the manifest's entries do not say which are verified.
                HashSet<ArchiveFile> givenUp = [.. manifest.Lost, .. manifest.Repaired];
                ArchiveFile[] foundIntact = [.. files.Except(bad).Where(givenUp.Contains)];
                intact = intact with { Manifest = manifest.WithFound(foundIntact) };
            }

            if (session.IsJson)
            {
                session.Print(ToJson(intact, unreadable: bad.Concat(skipped).Select(file => file.Name)));
            }
            else
            {
                session.Print(
                    $"cluster {catalog.Cluster}: {files.Length - bad.Length} of {TextFormat.Count(files.Length, "file")} verified\n"
                );
                PrintRanges(session, intact);
            }

            // After encryption is turned on or off, no key file can read all files.
            foreach (IGrouping<string?, ArchiveFile> group in byKeyError.Where(group => group.Key is not null))
            {
                session.Note($"skipped {TextFormat.Count(group.Count(), "file")}: {group.Last().Path} {group.Key}");
            }

            NoteMissing(session, catalog);
            isGood &= IsComplete(session, intact, [.. bad, .. catalog.Missing]);
        }

        return isGood ? ExitCode.Ok : ExitCode.CheckFailed;
    }

    /// <summary>True if the newest state can be restored, and each lost file has been made up for.</summary>
    private static bool IsComplete(Session session, BackupCatalog intact, ArchiveFile[] lost)
    {
        ArchiveFile[] harmless =
        [
            .. lost.Where(file => intact.Replaces(file) || intact.Manifest?.Repaired.Contains(file) == true),
        ];
        foreach (ArchiveFile file in harmless)
        {
            session.Note(
                $"{file.Path} is not needed: {(intact.Replaces(file) ? "other files hold its changes" : "the cluster has taken a new backup since")}"
            );
        }

        if (intact.Ranges() is not [.., var last] || last.LastRevision < intact.LastRevision)
        {
            session.Note($"the newest revision of cluster {intact.Cluster}, {intact.LastRevision}, cannot be restored");
            return false;
        }

        return harmless.Length == lost.Length && intact.Manifest is not null;
    }

    private static void NoteMissing(Session session, BackupCatalog catalog)
    {
        foreach (ArchiveFile file in catalog.Missing)
        {
            session.Note($"{file.Path} is missing");
        }

        if (catalog.Manifest is null)
        {
            session.Note(
                $"{catalog.Cluster}/manifest is missing or damaged, so the newest files may be missing unnoticed"
            );
        }
    }

    private static bool IsIntact(Session session, BackupArchive archive, ArchiveFile file, Action<int> progress)
    {
        try
        {
            archive.Verify(file, progress);
            return true;
        }
        catch (BackupException damaged) when (damaged.Error != BackupError.Unavailable)
        {
            // A running cluster may have pruned the file since it was listed, which is not damage.
            if (damaged.Error == BackupError.NotFound && archive.IsPruned(file))
            {
                return true;
            }

            session.Note(damaged.Message);
            return false;
        }
    }

    private static int Restore(
        Session session,
        BackupArchive archive,
        BackupCatalog catalog,
        RestorePoint point,
        RestoreTarget into,
        CancellationToken cancellationToken
    )
    {
        RestoredStore restored;
        try
        {
            restored = ArchiveOptions.Restore(session, archive, catalog, point, cancellationToken);
        }
        catch (BackupException refusal) when (refusal.Error is BackupError.Unreadable or BackupError.InDoubt)
        {
            throw new BackupException(
                refusal.Error,
                $"{refusal.Message}. Nothing was written. "
                    + (
                        refusal.Error == BackupError.InDoubt
                            ? "--allow-inexact restores the nearest earlier state"
                            : "kvctl backup verify shows what can be restored"
                    ),
                refusal
            );
        }

        using KvStore store = restored.Store;
        if (point.Revision != long.MaxValue && !session.IsJson)
        {
            session.Note(
                $"authentication is {(store.Current.Table<AuthView>().IsEnabled ? "on" : "off")}. Later changes of users and settings are left out"
            );
        }

        return SnapshotFiles.CreateCluster(
            session,
            into,
            catalog.Cluster,
            restored.Members.Members,
            restored.LastEntry,
            catalog.LastRevision,
            store
        );
    }

    /// <summary>
    /// Parses an age or a time. The time must include a time zone, because guessing the zone could shift the time by
    /// hours.
    /// </summary>
    private static DateTime? ParseTime(string? text)
    {
        if (text is null)
        {
            return null;
        }

        if (Moment.TryParse(text, out Moment? moment) && moment.Age is not null)
        {
            return moment.Fix(DateTimeOffset.UtcNow).Time?.UtcDateTime;
        }

        // A zone is Z, or an offset such as +01:00.
        bool hasZone = text is [.., 'Z'] or [.., '+' or '-', _, _, ':', _, _];
        if (hasZone && DateTimeOffset.TryParse(text, out DateTimeOffset time))
        {
            return time.UtcDateTime;
        }

        throw new UsageException(
            $"--time '{text}' is not a time with a zone, such as 2026-03-01T14:05:00Z, or an age, such as 10m"
        );
    }

    private static void PrintBackups(Session session, IEnumerable<BackupInfo> backups) =>
        TablePrinter.Print(
            session.Io,
            ["time", "revision", "bytes", "name"],
            backups.Select(backup =>
                new[]
                {
                    ArchiveFile.Format(backup.Time),
                    backup.Revision.ToString(),
                    backup.Bytes.ToString(),
                    backup.Name,
                }
            ),
            optional: ["bytes", "name"]
        );

    /// <summary>Prints the ranges of revisions that can be restored, and the gaps between and after them.</summary>
    private static void PrintRanges(Session session, BackupCatalog catalog)
    {
        // The last revision of the previous range; 0 before the first.
        long end = 0;
        foreach (RestorableRange range in catalog.Ranges())
        {
            session.Print(
                end == 0 || range.FirstRevision == end + 1
                    ? ""
                    : $"gap:        revisions {end + 1} to {range.FirstRevision - 1}\n"
            );
            session.Print(
                $"restorable: revisions {range.FirstRevision} to {range.LastRevision}, "
                    + $"from {ArchiveFile.Format(range.FirstTime)} to {ArchiveFile.Format(range.LastTime)}\n"
            );
            end = range.LastRevision;
        }

        session.Print(
            end == catalog.LastRevision ? "" : $"gap:        revisions {end + 1} to {catalog.LastRevision}\n"
        );
    }

    private static string ToJson(BackupCatalog catalog, IEnumerable<string>? unreadable = null)
    {
        var backups = catalog
            .Backups.Reverse()
            .Select(file => new BackupOutput(file.Name, file.Time, file.Revision, file.Bytes, file.IsVerified));
        string[] missing = [.. catalog.Missing.Select(file => file.Name).Except(unreadable ?? [])];
        return Json.Line(
            new(
                catalog.Cluster.ToString(),
                catalog.Manifest?.Members.Split(','),
                backups,
                catalog.Ranges(),
                missing.Length == 0 ? null : missing,
                unreadable
            ),
            BackupJson.Default.CatalogOutput
        );
    }
}
