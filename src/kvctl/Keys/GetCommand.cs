using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl get KEY</c>: prints the value, byte for byte.</summary>
internal static class GetCommand
{
    private static readonly byte[] NewLine = [(byte)'\n'];

    public static Command Create()
    {
        var key = new Argument<string>("KEY") { Description = "The key." };
        var meta = new Option<bool>("--meta") { Description = "Print the key's revisions, version and size instead of its value." };
        var revision = new Option<long?>("--revision") { Description = "Read the value as of this revision of the store.", HelpName = "N" };
        var minRevision = new Option<long?>(
            "--min-revision")
        { Description = "Wait until the serving node has this revision, such as the one of your last write.", HelpName = "N" };
        var maxStaleness = new Option<string?>(
            "--max-staleness")
        {
            Description = "With --consistency stale: skip nodes that may be further behind than this, such as 2s.",
            HelpName = "DURATION"
        };
        var command = new Command("get", "Prints the value of a key, byte for byte. On a terminal, control characters are escaped.") { key, meta, revision,
            minRevision, maxStaleness };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            ReadOptions read = Options(session, session.Parsed.GetValue(revision), session.Parsed.GetValue(minRevision) ?? 0,
                session.Parsed.GetValue(maxStaleness));
            return RunAsync(session, session.Parsed.GetValue(key)!, read, session.Parsed.GetValue(meta), cancellationToken);
        });
        return command;
    }

    private static ReadOptions Options(Session session, long? revision, long minRevision, string? maxStaleness)
    {
        if (revision < 0)
        {
            throw new UsageException($"--revision must be at least 0, not {revision}");
        }

        if (minRevision < 0)
        {
            throw new UsageException($"--min-revision must be at least 0, not {minRevision}");
        }

        if (maxStaleness is not null && session.Consistency != ReadConsistency.Stale)
        {
            throw new UsageException("--max-staleness goes with --consistency stale; a linearizable read is never stale");
        }

        return new ReadOptions
        {
            Consistency = session.Consistency,
            Revision = revision,
            MinRevision = minRevision,
            MaxStaleness = maxStaleness is null ? null : Durations.Parse("--max-staleness", maxStaleness),
        };
    }

    private static async Task<int> RunAsync(Session session, string key, ReadOptions options, bool isMeta, CancellationToken cancellationToken)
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

            session.Note(string.Create(CultureInfo.InvariantCulture,
                $"get: the store did not reach revision {options.MinRevision} within {session.Timeout.TotalSeconds:0.###}s: it is at {reached}"));
            return ExitCode.Unavailable;
        }

        if (result.Entry is not { } item)
        {
            session.Note($"no such key{(options.Revision is { } revision ? $" at revision {revision}" : "")}: {TerminalEscaper.Line(key)}");
            return ExitCode.NotFound;
        }

        if (session.IsJson)
        {
            session.Print(Json.Write(json =>
            {
                Json.WriteItem(json, item);
                json.WriteNumber("revision", result.Revision);
                Json.WriteOptional(json, "node", result.Node);
                Json.WriteOptional(json, "stalenessMs", (long?)result.Staleness?.TotalMilliseconds);
            }) + "\n");
        }
        else if (isMeta)
        {
            session.Print(Meta(result, item));
        }
        else if (session.Io.IsOutputTerminal)
        {
            session.Print(TerminalEscaper.Terminal(item.Value.Span));
            session.Io.Output.Write(NewLine);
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
            ? string.Create(CultureInfo.InvariantCulture, $"staleness        at most {age.TotalMilliseconds:0} ms\n") : "";
        return string.Create(CultureInfo.InvariantCulture, $"""
            key              {TerminalEscaper.Line(item.Key.Span)}
            size             {TextFormat.Count(item.Value.Length, "byte")}
            create revision  {item.CreateRevision}
            mod revision     {item.ModRevision}
            version          {item.Version}
            store revision   {result.Revision}

            """) + (item.Lease == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"lease            {item.Lease}\n")) + staleness;
    }
}
