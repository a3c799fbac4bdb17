using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// <c>kvctl import FILE</c>: checks the file, compares it with the store, and then shows or applies the changes.
/// </summary>
internal static class ImportCommand
{
    private const int LeasedKeysShown = 10;

    private const string Description =
        "Imports keys and values from a file. Existing keys are replaced; others stay, unless you give --prune. A malformed file changes nothing. Up to 128 "
        + "changes and 4 MiB are applied atomically, as one revision. If a larger import stops halfway, run it again.\n\n"
        + "An import of ndjson into a store without keys or history first raises the revision, so that migrated clients read everything again.";

    public static Command Create()
    {
        var file = new TextArgument("FILE", "The file. - reads it from standard input.");
        Option<string> format = FileFormat.CreateOption(
            "ndjson: a JSON object per line, with \"key\", \"value\" and \"encoding\" (utf8 or base64), as kvctl export writes it. json: one nested document "
                + "such as appsettings.json. consul: the output of consul kv export.",
            FileFormat.Ndjson,
            FileFormat.Json,
            FileFormat.Consul
        );
        TextOption prefix = SharedOptions.Text(
            "--prefix",
            "P",
            "",
            "Put the file's keys under this prefix; a missing / is added. Keys of ndjson and consul files that already begin with it keep their names."
        );
        var dryRun = new FlagOption("--dry-run", "Show the changes as a diff, and write nothing.");
        var prune = new FlagOption(
            "--prune",
            "Delete the keys under --prefix that the file does not have. Keys with a lease stay."
        );
        var command = new Command("import", Description) { file, format, prefix, dryRun, prune };
        command.SetAction(isWrite: true, (session, cancellationToken) =>
        {
            byte[] common = session.PrefixBytes(prefix.GetValue(session)!);
            ImportOptions options = new(
                file.GetValue(session),
                session.Parsed.GetValue(format)!,
                common,
                dryRun.GetValue(session),
                prune.GetValue(session)
            );
            return RunAsync(session, options, cancellationToken);
        });
        return command;
    }

    private static async Task<int> RunAsync(Session session, ImportOptions options, CancellationToken cancellationToken)
    {
        if (options is { Prunes: true, Prefix: [] })
        {
            throw new UsageException(
                "--prune needs a --prefix; without one it would delete every other key of the store"
            );
        }

        await using Stream input = await SeekableInput.OpenAsync(
            options.Path,
            session.Io.Input,
            () => TemporaryFile.Create(),
            cancellationToken
        );
        var file = ImportFile.Read(session, input, options, cancellationToken);
        if (options.Prunes && file.Count == 0)
        {
            // This is what a pipe delivers if the program before it has failed.
            throw new UsageException(
                $"{options.What} has no keys, so --prune would delete the whole prefix. If you want that, use kvctl del --prefix"
            );
        }

        // A plain import of ndjson skips the comparison. So it needs neither memory for the whole file nor permission
        // to read.
        ImportPlan plan =
            options is { Format: FileFormat.Ndjson, IsDryRun: false, Prunes: false } || file.Count == 0
                ? new(file.Puts, file.Count, Deletes: 0, Unchanged: null)
                : await CompareAsync(session, file, options, cancellationToken);

        // An atomic import needs no size check: if anything is too large, the cluster refuses all of it.
        if (options.IsDryRun || !plan.IsAtomic)
        {
            await CheckSizesAsync(session, plan, cancellationToken);
        }

        if (options.Format == FileFormat.Ndjson && file.Count > 0)
        {
            // Clients that move here from another store must not see the revision go back.
            await BumpIfMigratingAsync(session, options.IsDryRun, cancellationToken);
        }

        if (plan.Puts > 0)
        {
            await TtlWarning.NoteAsync(
                session,
                file.FindBounds(),
                revision: null,
                plan.Changes.Select(change => change.Key),
                cancellationToken
            );
        }

        if (options.IsDryRun)
        {
            Preview(session, plan);
            return ExitCode.Ok;
        }

        if (!plan.IsAtomic)
        {
            session.Note($"this import is not atomic, so readers will see it in parts: {ImportPlan.Limits}");
        }

        (bool isComplete, long? revision) = await BatchWriter.WriteAsync(session, plan, file.Prefix, cancellationToken);
        if (!isComplete)
        {
            return ExitCode.ConditionFailed;
        }

        session.Print(
            new(plan.Puts, plan.Deletes, plan.Unchanged, plan.IsAtomic, revision),
            MigrationJson.Default.ImportOutput,
            $"imported {Summarize(plan, "deleted")}{(plan.Unchanged is null || revision is null ? "" : $", revision {revision}")}\n"
        );
        return ExitCode.Ok;
    }

    /// <summary>
    /// Finds the changes that make the store match the file. If the file has a key twice, its last value counts.
    /// </summary>
    private static async Task<ImportPlan> CompareAsync(
        Session session,
        ImportFile file,
        ImportOptions options,
        CancellationToken cancellationToken
    )
    {
        // Start with a put for each key of the file. Then drop the puts that change nothing, and add the deletes.
        Dictionary<ByteSequence, ImportChange> changes = file
            .Puts.Reverse()
            .DistinctBy(put => put.Key)
            .ToDictionary(put => put.Key);
        KeyRange range = options.Prunes ? KeyRange.Prefix(file.Prefix) : file.FindBounds();
        long unchanged = 0;
        long notPruned = 0;
        await foreach (
            StoreEntry stored in session
                .Client.ListPagesAsync(range, options: null, cancellationToken)
                .SelectMany(page => page.Entries)
        )
        {
            // Only the diff of a dry run needs the old values, so a real import does not keep them in memory.
            StoreEntry? before = options.IsDryRun ? stored : null;
            if (changes.TryGetValue(stored.Key, out ImportChange? put) && stored.Value.Span.SequenceEqual(put.Value))
            {
                changes.Remove(put.Key);
                unchanged++;
            }
            else if (put is not null)
            {
                changes[put.Key] = put with { Before = before };
            }
            else if (options.Prunes && stored.Lease == 0)
            {
                changes[stored.Key] = new(stored.Key, Value: null) { Before = before };
            }
            else if (options.Prunes)
            {
                notPruned++;
                if (notPruned <= LeasedKeysShown)
                {
                    session.Note($"'{TerminalEscaper.Line(stored.Key.Span)}' has a lease, so it is not pruned");
                }
            }
        }

        if (notPruned > LeasedKeysShown)
        {
            session.Note($"keys with a lease, in all: {notPruned} not pruned");
        }

        return ImportPlan.Of(changes.Values, unchanged);
    }

    /// <summary>
    /// Finds a key or a value that the cluster would refuse, so that the import does not stop halfway.
    /// </summary>
    public static async Task CheckSizesAsync(Session session, ImportPlan plan, CancellationToken cancellationToken)
    {
        ClusterSettings settings;
        try
        {
            settings = await session.Client.Maintenance.SettingsAsync(cancellationToken: cancellationToken);
        }
        catch (RaftStoreException refused) when (refused.Status == 403)
        {
            // An account may import without permission to read the settings.
            return;
        }

        long Limit(string name) => long.TryParse(settings[name], out long bytes) ? bytes : long.MaxValue;
        long maxKeyBytes = Limit("keyBytesMax");
        long maxValueBytes = Limit("valueBytesMax");
        if (
            plan.Changes.FirstOrDefault(change =>
                change.Value is { } value && (change.Key.Length > maxKeyBytes || value.Length > maxValueBytes)
            ) is
            { } large
        )
        {
            string limit =
                large.Key.Length > maxKeyBytes ? $"keyBytesMax, {maxKeyBytes}" : $"valueBytesMax, {maxValueBytes}";
            throw new UsageException(
                $"'{TerminalEscaper.Line(large.Key.Span)}' exceeds the setting {limit} bytes. Leave it out, or see kvctl settings set"
            );
        }
    }

    private static void Preview(Session session, ImportPlan plan)
    {
        IEnumerable<ImportChange> changes = plan.Changes.OrderBy(change => change.Key);
        if (session.IsJson)
        {
            ImportOutput output = new(plan.Puts, plan.Deletes, plan.Unchanged, plan.IsAtomic, Revision: null)
            {
                Changes = changes.Select(ToOutput),
            };
            session.Print(Json.Line(output, MigrationJson.Default.ImportOutput));
            return;
        }

        foreach (ImportChange change in changes)
        {
            DiffPrinter.Print(session.Io, change.Key.Span, change.Before?.Value.ToArray(), change.Value);
        }

        string warning = plan.IsAtomic ? "" : $". It would not be atomic: {ImportPlan.Limits}";
        session.Note($"dry run: would import {Summarize(plan, "delete")}{warning}");
    }

    private static ImportChangeOutput ToOutput(ImportChange change)
    {
        PairOutput? before = change.Before is { } entry ? PairOutput.Of(entry) : null;
        PairOutput? after = change.Value is { } value ? PairOutput.Of(new(change.Key, value)) : null;
        return new ImportChangeOutput(before, after);
    }

    private static string Summarize(ImportPlan plan, string verb)
    {
        string summary = TextFormat.Count(plan.Puts, "key");
        if (plan.Deletes > 0)
        {
            summary += $", {verb} {plan.Deletes}";
        }

        if (plan.Unchanged > 0)
        {
            summary += $", {plan.Unchanged} unchanged";
        }

        return summary;
    }

    /// <summary>
    /// Raises the store's revision if the import is a migration, because clients may still hold revision numbers from
    /// the old store. That compacts all history. So the import is no migration if the store has keys, or any history:
    /// somebody may need to undo a deletion.
    /// </summary>
    private static async Task BumpIfMigratingAsync(Session session, bool isDryRun, CancellationToken cancellationToken)
    {
        RaftStoreClient client = session.Client;
        string whyNot;
        try
        {
            ListOptions one = new() { PageSize = 1, KeysOnly = true };
            if ((await client.ListPageAsync(KeyRange.All, one, cancellationToken: cancellationToken)).Entries.Count > 0)
            {
                whyNot = "the store has keys already";
            }
            else if (
                await client
                    .History.LogAsync(KeyRange.All, new LogOptions { PageSize = 1 }, cancellationToken)
                    .AnyAsync(cancellationToken)
            )
            {
                whyNot =
                    "that would compact the history of deleted keys, which kvctl log shows and kvctl revert can restore";
            }
            else
            {
                if (isDryRun)
                {
                    session.Note(
                        "the store has no keys, so the import would first raise its revision, and compact all earlier ones"
                    );
                }
                else
                {
                    long revision = await client.Maintenance.BumpRevisionAsync(aboveRevision: 0, cancellationToken);
                    session.Note($"revisions continue from {revision}, and all earlier ones are compacted");
                }

                return;
            }
        }
        catch (RaftStoreException refused) when (refused.Status == 403)
        {
            whyNot = "this account may not raise it";
        }

        if (!isDryRun)
        {
            session.Note(
                $"the revision is not raised ({whyNot}). Restart any clients that move here from another store"
            );
        }
    }
}
