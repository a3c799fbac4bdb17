using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl get KEY</c>: prints the value, byte for byte.</summary>
internal static class GetCommand
{
    public static Command Create()
    {
        var key = new TextArgument("KEY", "The key.");
        var meta = new FlagOption(
            "--meta",
            "Print the key's revisions, version, size, time and author instead of its value."
        );
        MomentOption at = SharedOptions.At("Read the value");
        var minRevision = new NumberOption<long>(
            "--min-revision",
            "Wait until the serving node has this revision, such as the one of your last write."
        );
        var maxStaleness = new DurationOption(
            "--max-staleness",
            "With --consistency stale: skip nodes that may be further behind than this, such as 2s."
        );
        var command = new Command(
            "get",
            "Prints the value of a key, byte for byte. On a terminal, control characters are escaped."
        )
        {
            key,
            meta,
            at,
            minRevision,
            maxStaleness,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            if (session.Parsed.GetValue(maxStaleness) is not null && session.Consistency != ReadConsistency.Stale)
            {
                throw new UsageException(
                    "--max-staleness goes with --consistency stale; a linearizable read is never stale"
                );
            }

            ReadOptions read = new()
            {
                Consistency = session.Consistency,
                MinRevision = minRevision.GetValue(session) ?? 0,
                MaxStaleness = maxStaleness.GetValue(session),
                Revision = await at.ResolveAsync(session, cancellationToken),
                WithLastChange = true,
            };
            return await RunAsync(session, key.GetValue(session), read, meta.GetValue(session), cancellationToken);
        });
        return command;
    }

    private static async Task<int> RunAsync(
        Session session,
        string key,
        ReadOptions options,
        bool isMeta,
        CancellationToken cancellationToken
    )
    {
        GetResult result;
        try
        {
            result = await session.Client.ReadAsync(Session.KeyBytes("key", key), options, cancellationToken);
        }
        catch (RaftStoreException failure) when (failure.Status is null && options.MinRevision > 0 && !session.IsJson)
        {
            // The request may have timed out because the nodes were waiting for --min-revision.
            ClusterView view = await ClusterView.TakeAsync(session, cancellationToken);
            if (view.Rows.Max(row => row.Status?.Revision) is not { } reached || reached >= options.MinRevision)
            {
                throw;
            }

            session.Note(
                $"get: the store did not reach revision {options.MinRevision} within {session.Timeout.TotalSeconds:0.###}s: it is at {reached}"
            );
            return ExitCode.Unavailable;
        }

        if (result.Entry is not { } item)
        {
            session.Note(
                $"no such key{(options.Revision is { } revision ? $" at revision {revision}" : "")}: {TerminalEscaper.Line(key)}"
            );
            await PrefixHint.TryNoteAsync(session, key, "list PREFIX", cancellationToken);
            return ExitCode.NotFound;
        }

        if (session.IsJson)
        {
            long? stalenessMs = (long?)result.Staleness?.TotalMilliseconds;
            ItemOutput output = ItemOutput.Of(item) with
            {
                Revision = result.Revision,
                Node = result.Node,
                StalenessMs = stalenessMs,
            };
            session.Print(Json.Line(AuthoredOutput.Of(output, item.LastChange), KeysJson.Default.ItemOutput));
        }
        else if (isMeta)
        {
            using DoubtNotes doubts = new(session.Io);
            doubts.Add(item.ModRevision, item.LastChange);
            session.Print(Meta(result, item));
        }
        else if (session.Io.IsOutputTerminal)
        {
            session.Print(TerminalEscaper.Terminal(item.Value.Span) + "\n");
        }
        else
        {
            session.Io.Output.Write(item.Value.Span);
        }

        return ExitCode.Ok;
    }

    private static string Meta(GetResult result, StoreEntry item)
    {
        string staleness = result.Staleness is { } age
            ? $"staleness        at most {age.TotalMilliseconds:0} ms\n"
            : "";
        return $"""
                key              {TerminalEscaper.Line(item.Key.Span)}
                size             {TextFormat.Count(item.Value.Length, "byte")}
                create revision  {item.CreateRevision}
                mod revision     {item.ModRevision}
                version          {item.Version}
                time             {ChangeFormat.Time(item.LastChange)}
                author           {ChangeFormat.Author(item.LastChange)}
                store revision   {result.Revision}

                """
            + (item.Lease == 0 ? "" : $"lease            {item.Lease}\n")
            + staleness;
    }
}
