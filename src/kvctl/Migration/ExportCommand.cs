using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// <c>kvctl export [PREFIX]</c>: keys and values as lines of JSON or as one nested document, for <c>import</c>.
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
            "ndjson: a JSON object per line, for any keys. json: one nested document such as appsettings.json, without the prefix.",
            FileFormat.Ndjson,
            FileFormat.Json
        );
        MomentOption at = SharedOptions.At("Export the keys");
        var command = new Command(
            "export",
            "Exports keys and values as JSON. Writes them to standard output, all as of one revision. kvctl import reads them, also into another cluster. "
                + "Keys with a TTL or a lease, locks and old versions are left out; for a full backup, see snapshot save."
        )
        {
            prefix,
            format,
            at,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            bool isNested = session.Parsed.GetValue(format) == FileFormat.Json;

            // Other commands take - for standard output. A user who writes it here wants all keys, and must not get
            // an empty backup.
            string given = prefix.GetValue(session)!;
            byte[] common = session.PrefixBytes(given == StandardStreams.Dash ? "" : given);
            if (isNested)
            {
                common = FileFormat.AsFolder(session, common);
            }

            NestedJsonWriter? document = isNested ? new(common.Length) : null;
            ListOptions options = new()
            {
                Consistency = session.Consistency,
                Revision = await at.ResolveAsync(session, cancellationToken),
            };
            long keys = 0;
            long leased = 0;
            ProgressTimer progress = new();
            IAsyncEnumerable<ListPage> pages = session.Client.ListPagesAsync(
                KeyRange.Prefix(common),
                options,
                cancellationToken
            );
            await foreach (StoreEntry item in pages.SelectMany(page => page.Entries))
            {
                // An import would make such a key permanent: a dead process would keep its registration or lock.
                if (item.Lease != 0)
                {
                    leased++;
                    continue;
                }

                if (document is null)
                {
                    session.Io.Write(Json.Line(PairOutput.Of(item), KeysJson.Default.PairOutput));
                }
                else
                {
                    document.Add(item);
                }

                keys++;
                if (progress.TryPass())
                {
                    session.Note($"exported {TextFormat.Count(keys, "key")} so far");
                }
            }

            document?.WriteTo(session.Io.Output);
            session.Note($"exported {TextFormat.Count(keys, "key")}");
            if (leased > 0)
            {
                session.Note($"left out {TextFormat.Count(leased, "key")} with a TTL or a lease");
            }

            return ExitCode.Ok;
        });
        return command;
    }
}
