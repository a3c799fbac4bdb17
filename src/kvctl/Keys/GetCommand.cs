using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl get KEY</c>: prints the value, byte for byte.</summary>
internal static class GetCommand
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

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
        var wait = new DurationOption(
            "--wait",
            "If the key does not exist, wait this long for it, also through an outage."
        )
        {
            AllowsZero = true,
        };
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
            wait,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            if (session.Parsed.GetValue(maxStaleness) is not null && session.Consistency != ReadConsistency.Stale)
            {
                throw new UsageException(
                    "--max-staleness goes with --consistency stale; a linearizable read is never stale"
                );
            }

            long? found = null;
            if (wait.GetValue(session) is { } limit)
            {
                session.Refuse("with --wait", at);
                found = await WaitAsync(
                    session,
                    Session.KeyBytes("key", key.GetValue(session)),
                    limit,
                    cancellationToken
                );
            }

            ReadOptions read = new()
            {
                Consistency = session.Consistency,
                MinRevision = Math.Max(minRevision.GetValue(session) ?? 0, found ?? 0),
                MaxStaleness = maxStaleness.GetValue(session),
                Revision = found
                    ?? await at.ResolveAsync(
                        session,
                        KeyRange.Only(Session.KeyBytes("key", key.GetValue(session))),
                        cancellationToken
                    ),
                WithLastChange = true,
            };
            return await RunAsync(session, key.GetValue(session), read, meta.GetValue(session), cancellationToken);
        });
        return command;
    }

    /// <summary>
    /// Waits until a key exists, or the time is over. The caller's read then tells absence from an outage.
    /// </summary>
    /// <returns>The revision that created the key, which may be gone again; null to read the newest.</returns>
    private static async Task<long?> WaitAsync(
        Session session,
        byte[] key,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        end.CancelAfter(limit);
        while (!end.IsCancellationRequested)
        {
            try
            {
                GetResult now = await session.Client.ReadAsync(
                    key,
                    new() { Consistency = session.Consistency },
                    end.Token
                );
                WatchOptions next = new()
                {
                    FromRevision = now.Revision + 1,
                    Only = KeyChangeKind.Put,
                    KeysOnly = true,
                };
                return now.Entry is null
                    ? (
                        await session.Client.WatchAsync(KeyRange.Only(key), next, end.Token).FirstAsync(end.Token)
                    ).Revision
                    : null;
            }
            catch (Exception e)
                when (e
                        is OperationCanceledException
                            or RaftStoreException { IsTransient: true }
                            or RaftStoreException { Code: RaftStoreErrorCode.Compacted }
                )
            {
                await Task.Delay(RetryDelay, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        return null;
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
            ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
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
        string why = ChangeFormat.Why(item.LastChange, "\nwhy              ");
        return $"""
                key              {TerminalEscaper.Line(item.Key.Span)}
                size             {TextFormat.Count(item.Value.Length, "byte")}
                create revision  {item.CreateRevision}
                mod revision     {item.ModRevision}
                version          {item.Version}
                time             {ChangeFormat.Time(item.LastChange)}
                author           {ChangeFormat.Author(item.LastChange)}{why}
                store revision   {result.Revision}

                """
            + (item.Lease == 0 ? "" : $"lease            {item.Lease}\n")
            + staleness;
    }
}
