using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// <c>kvctl import FILE...</c>: checks and merges the files, and then loads or releases their keys.
/// </summary>
internal static class ImportCommand
{
    private const string Description =
        "Imports keys or settings from files. Later files override earlier ones. Existing keys are replaced; others stay, unless you give --prune. A malformed "
        + "file changes nothing. The changes are one revision, and may be up to 16384 keys and 4 MiB.\n\n"
        + "One ndjson file without --prune or --if-revision is a bulk load: it writes every key, in batches if it must. In a store without keys or history it "
        + "first raises the revision, so that migrated clients read everything again.";

    public static Command Create()
    {
        var files = new Argument<string[]>("FILE")
        {
            Description = "The files or directories. - is standard input.",
            Arity = ArgumentArity.OneOrMore,
        };
        Option<string> format = FileFormat.CreateOption(
            "json or yaml: a nested document such as appsettings.json. env: NAME=VALUE lines. dir: a file for each key. "
                + "consul: the output of consul kv export. "
                + "ndjson: the output of kvctl export. Default: by the name's ending, or else ndjson.",
            FileFormat.Ndjson,
            FileFormat.Json,
            FileFormat.Yaml,
            FileFormat.Env,
            FileFormat.Dir,
            FileFormat.Consul
        );
        TextOption prefix = SharedOptions.Text(
            "--prefix",
            "P",
            "",
            "Put the file's keys under this prefix; a missing / is added. Keys of ndjson and consul files that already begin with it keep their names."
        );
        ReleaseOptions options = new();
        var command = new Command("import", Description) { files, format, prefix };
        options.AddTo(command);
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            options.Check(session);
            byte[] folder = FileFormat.AsFolder(session, session.PrefixBytes(prefix.GetValue(session)!));
            if (folder is [] && CoversPrefix(session, options))
            {
                throw new UsageException(
                    $"{(options.Prune.GetValue(session) ? "--prune" : "--if-revision")} needs a --prefix; without one it would cover the whole store"
                );
            }

            List<ImportFile> read = [];
            try
            {
                foreach (string path in session.Parsed.GetValue(files)!)
                {
                    read.Add(
                        new(session, path, session.Parsed.GetValue(format) ?? FileFormat.Of(path), read.LastOrDefault())
                    );
                    await read[^1].ReadAsync(folder, cancellationToken);
                }

                return await RunAsync(session, read, folder, options, cancellationToken);
            }
            finally
            {
                read.ForEach(file => file.Dispose());
            }
        });
        return command;
    }

    private static bool CoversPrefix(Session session, ReleaseOptions options) =>
        options.Prune.GetValue(session) || options.IfRevision.GetValue(session) is not null;

    private static async Task<int> RunAsync(
        Session session,
        List<ImportFile> files,
        byte[] folder,
        ReleaseOptions options,
        CancellationToken cancellationToken
    )
    {
        bool isDryRun = options.DryRun.GetValue(session);
        bool prunes = options.Prune.GetValue(session);
        IEnumerable<ImportChange> puts = files.SelectMany(file => file.Puts);
        long count = files.Sum(file => file.Count);
        bool isBulkLoad = files is [{ Format: FileFormat.Ndjson }] && !CoversPrefix(session, options);
        (KeyRange bounds, ByteSequence common) = FindBounds([.. files.SelectMany(file => file.Bounds).Order()]);
        Release release = new(session, options, folder is [] ? common : folder, cancellationToken)
        {
            MayBatch = isBulkLoad,
        };
        if (isBulkLoad && count > 0)
        {
            // Clients that move here from another store must not see the revision go back.
            await BumpIfMigratingAsync(session, isDryRun, cancellationToken);
        }

        // A bulk load skips the comparison. So it needs neither memory for the whole file nor permission to read.
        if (isBulkLoad && !isDryRun)
        {
            await TtlWarning.NoteAsync(session, bounds, revision: null, puts.Select(put => put.Key), cancellationToken);
            return await release.WriteAsync(new(puts, count, Deletes: 0, Unchanged: null));
        }

        bool areSettings = files.Exists(file => FileFormat.HasSettings(file.Format));
        bool isWholeFolder = CoversPrefix(session, options) || (folder is not [] && areSettings);
        DesiredState desired = new(isWholeFolder ? KeyRange.Prefix(folder) : bounds, puts, prunes);

        // An export is compared as it is read, so it need not fit into memory.
        if (files is not [{ Format: FileFormat.Ndjson, IsSorted: true }])
        {
            Dictionary<ByteSequence, byte[]> merged = Merge(session, puts, areSettings);
            desired = desired with
            {
                Puts = [.. merged.Select(put => new ImportChange(put.Key, put.Value)).OrderBy(put => put.Key)],

                // A prune renames a setting that the store spells differently. Without it, the stored key gets the
                // value.
                Settings = areSettings && !prunes ? merged : null,
            };
        }

        // A pipe delivers no keys if the program before it has failed. But {} says that a layer is empty on purpose.
        ImportFile? empty = files.Find(file => file is { Count: 0, Format: not FileFormat.Json });
        if (prunes && (empty is not null || !desired.Puts.Any()))
        {
            throw new UsageException(
                $"{(empty ?? files.MinBy(file => file.Count))!.What} has no keys, so --prune would delete those that it should have. "
                    + "Leave it out, or if you want that, use kvctl del --prefix"
            );
        }

        return await release.RunAsync(desired);
    }

    /// <summary>Layers the files as .NET does: the last value counts, and a null unsets a setting.</summary>
    private static Dictionary<ByteSequence, byte[]> Merge(
        Session session,
        IEnumerable<ImportChange> puts,
        bool areSettings
    )
    {
        Dictionary<ByteSequence, byte[]> merged = new(areSettings ? SettingList.SameSetting : null);
        List<ByteSequence> unset = [];
        foreach ((ByteSequence key, byte[]? value) in puts)
        {
            if (value is not null)
            {
                merged[key] = value;
            }
            else
            {
                merged.Remove(key);
                unset.Add(key);
            }
        }

        unset.RemoveAll(merged.ContainsKey);
        if (unset is [var first, ..])
        {
            session.Note(
                $"warning: skipping {TextFormat.Count(unset.Count, "setting")} with null or {{}}, because a key must have a value. "
                    + $"The first is '{TerminalEscaper.Line(first.Span)}'"
            );
        }

        return merged;
    }

    /// <returns>The range from the lowest key to the highest, and the folder that all keys have in common.</returns>
    private static (KeyRange Range, ByteSequence Folder) FindBounds(ByteSequence[] sorted)
    {
        // Without keys, any one key will do.
        ByteSequence low = sorted.FirstOrDefault("-");
        ByteSequence high = sorted.LastOrDefault("-");
        ReadOnlySpan<byte> common = low.Span[..low.Span.CommonPrefixLength(high.Span)];
        return (KeyRange.Between(low, KeyRange.Only(high).End), low.Memory[..(common.LastIndexOf((byte)'/') + 1)]);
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
