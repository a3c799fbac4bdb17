using RaftStore.Client;
using RaftStore.Kv.Locks;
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
                + "Leases, locks and old versions are left out; for a full backup, see snapshot save."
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
            long locks = 0;
            long leased = 0;
            ProgressTimer progress = new();
            KeyRange range = KeyRange.Prefix(common);
            HashSet<ByteSequence>? claims = null;
            IAsyncEnumerable<ListPage> pages = session.Client.ListPagesAsync(range, options, cancellationToken);
            await foreach (StoreEntry item in pages.SelectMany(page => page.Entries))
            {
                // Skip the keys of locks, which are called claims. An import would make a claim permanent, which would
                // take the lock from its holder and block etcd's clients for ever. Skip the key of an election's leader
                // too: it has a claim with the same lease below it.
                if (item.Lease != 0)
                {
                    claims ??= await ListClaimsAsync(session, range, options.Revision, cancellationToken);
                    if (
                        LockClaim.IsClaim(item.Key.Span, item.Lease)
                        || claims.Contains(LockClaim.KeyOf(item.Key.Span, item.Lease))
                    )
                    {
                        locks++;
                        continue;
                    }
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
                leased += item.Lease == 0 ? 0 : 1;
                if (progress.TryPass())
                {
                    session.Note($"exported {TextFormat.Count(keys, "key")} so far");
                }
            }

            document?.WriteTo(session.Io.Output);
            Summarize(session, keys, locks, leased);
            return ExitCode.Ok;
        });
        return command;
    }

    private static async Task<HashSet<ByteSequence>> ListClaimsAsync(
        Session session,
        KeyRange range,
        long? revision,
        CancellationToken cancellationToken
    )
    {
        ListOptions options = new()
        {
            Consistency = session.Consistency,
            Revision = revision,
            KeysOnly = true,
        };
        return await session
            .Client.ListPagesAsync(range, options, cancellationToken)
            .SelectMany(page => page.Entries)
            .Where(item => LockClaim.IsClaim(item.Key.Span, item.Lease))
            .Select(item => item.Key)
            .ToHashSetAsync(cancellationToken: cancellationToken);
    }

    private static void Summarize(Session session, long keys, long locks, long leased)
    {
        session.Note($"exported {TextFormat.Count(keys, "key")}");
        if (locks > 0)
        {
            session.Note($"left out {TextFormat.Count(locks, "key")} of locks and elections");
        }

        if (leased > 0)
        {
            session.Note(
                $"warning: an import makes {TextFormat.Count(leased, "key")} with a lease permanent, such as a registration"
            );
        }
    }
}
