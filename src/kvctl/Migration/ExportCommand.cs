using System.Runtime.CompilerServices;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// <c>kvctl export [PREFIX]</c>: keys and values as lines of JSON, or as a file of settings, for <c>import</c>.
/// </summary>
internal static class ExportCommand
{
    public static Command Create()
    {
        var prefix = new OptionalArgument("PREFIX", "Export the keys that begin with this. Default: all, also for -.")
        {
            DefaultValueFactory = _ => "",
        };
        Option<string> format = FileFormat.CreateOption(
            "ndjson: a JSON object per line, for any keys. That is the default. "
                + "json or yaml: a nested document such as appsettings.json. env: NAME=VALUE lines. These three leave out the prefix.",
            FileFormat.Ndjson,
            FileFormat.Json,
            FileFormat.Yaml,
            FileFormat.Env
        );
        MomentOption at = SharedOptions.At("Export the keys");
        var command = new Command(
            "export",
            "Exports keys and values. Writes them to standard output, all as of one revision. kvctl import reads them, also into another cluster. "
                + "Keys with a TTL or a lease, locks and old versions are left out; for a full backup, see snapshot save."
        )
        {
            prefix,
            format,
            at,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string chosen = session.Parsed.GetValue(format) ?? FileFormat.Ndjson;

            // Other commands take - for standard output. A user who writes it here wants all keys, and must not get
            // an empty backup.
            string given = prefix.GetValue(session)!;
            byte[] common = session.PrefixBytes(given == StandardStreams.Dash ? "" : given);
            if (FileFormat.HasSettings(chosen))
            {
                common = FileFormat.AsFolder(session, common);
            }

            List<StoreEntry> settings = [];
            long keys = 0;
            ProgressTimer progress = new();
            long? revision = await at.ResolveAsync(session, KeyRange.Prefix(common), cancellationToken);
            using (OutputBuffer output = new(session.Io))
            {
                await foreach (StoreEntry item in ListPermanentAsync(session, common, revision, cancellationToken))
                {
                    if (FileFormat.HasSettings(chosen))
                    {
                        settings.Add(item);
                    }
                    else
                    {
                        output.WriteJsonLine(item, NdjsonFormat.Write);
                    }

                    keys++;
                    if (progress.TryPass())
                    {
                        session.Note($"exported {TextFormat.Count(keys, "key")} so far");
                    }
                }
            }

            WriteSettings(session.Io, chosen, settings, common.Length);
            session.Note($"exported {TextFormat.Count(keys, "key")}");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>
    /// Lists the keys of a prefix at one revision, and says how many it leaves out because they have a lease. An import
    /// or a copy would make those permanent: a dead process would keep its registration or lock.
    /// </summary>
    /// <param name="revision">Null for the newest.</param>
    public static async IAsyncEnumerable<StoreEntry> ListPermanentAsync(
        Session session,
        byte[] prefix,
        long? revision,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        ListOptions options = new() { Consistency = session.Consistency, Revision = revision };
        long leased = 0;
        await foreach (
            ListPage page in session.Client.ListPagesAsync(KeyRange.Prefix(prefix), options, cancellationToken)
        )
        {
            foreach (StoreEntry item in page.Entries)
            {
                if (item.Lease == 0)
                {
                    yield return item;
                }
                else
                {
                    leased++;
                }
            }
        }

        if (leased > 0)
        {
            session.Note($"left out {TextFormat.Count(leased, "key")} with a TTL or a lease");
        }
    }

    /// <summary>Writes nothing if the format cannot hold one of the settings.</summary>
    private static void WriteSettings(CommandIo io, string format, List<StoreEntry> settings, int prefixBytes)
    {
        if (format == FileFormat.Env)
        {
            io.Write(string.Concat(EnvFormat.ToVariables(settings, prefixBytes).Select(EnvFormat.ToLine)));
            return;
        }

        NestedJsonWriter document = new(prefixBytes);
        settings.ForEach(document.Add);
        if (format == FileFormat.Yaml)
        {
            io.Write(YamlWriter.Write(document.ToDocument()));
        }
        else if (format == FileFormat.Json)
        {
            document.WriteTo(io.Output);
        }
    }
}
