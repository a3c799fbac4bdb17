using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl retention</c>: sets, lists and deletes the retentions of prefixes.</summary>
internal static class RetentionCommand
{
    private const long DayMs = 86_400_000;

    public static Command Create() =>
        new("retention", "Lets a prefix keep its own history, which other keys and compactions cannot shorten.")
        {
            CreateSet(),
            CreateList(),
            CreateDelete(),
        };

    /// <summary>The prefixes of the retentions that the caller may see.</summary>
    public static async Task<string[]> PrefixesAsync(Session session, CancellationToken cancellationToken)
    {
        try
        {
            RetentionList all = await session.Client.Maintenance.RetentionsAsync(
                session.Consistency,
                cancellationToken
            );
            return [.. all.Retentions.Select(one => one.Prefix)];
        }
        catch (RaftStoreException e) when (e.Status == 404)
        {
            // During an upgrade, the node may be one that has no retentions.
            return [];
        }
    }

    private static Command CreateSet()
    {
        TextArgument prefix = new("PREFIX", "The start of the keys, such as config/.");
        TextArgument age = new("AGE", "How long to keep their changes, such as 90d or 12h.");
        TextOption size = new(
            "--size",
            "SIZE",
            "The space to reserve in the quota. If it runs out, the oldest changes go. Default: as before, else 8MiB."
        );
        YesOption yes = new();
        Command set = new(
            "set",
            "Sets the retention of a prefix. Retentions cannot nest. On a terminal, it asks before it lowers one."
        )
        {
            prefix,
            age,
            size,
            yes,
        };
        set.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string name = Encoding.UTF8.GetString(session.PrefixBytes(prefix.GetValue(session)));
            TimeSpan kept =
                Moment.TryParse(age.GetValue(session), out Moment? moment) && moment.Age is { } given
                    ? given
                    : throw new UsageException("AGE needs a number and a unit, such as 90d or 12h");
            long? maxBytes = QuotaCommand.ParseSize(size.GetValue(session));
            RetentionList all = await session.Client.Maintenance.RetentionsAsync(cancellationToken: cancellationToken);
            if (
                all.Retentions.Any(one =>
                    one.Prefix == name && (kept.TotalMilliseconds < one.AgeMs || maxBytes < one.MaxBytes)
                )
                && !await yes.ConfirmHistoryLossAsync(
                    session,
                    $"the history of '{name}' beyond the lower limit",
                    cancellationToken
                )
            )
            {
                return ExitCode.NotFound;
            }

            all = await session.Client.Maintenance.SetRetentionAsync(name, kept, maxBytes, cancellationToken);
            return Print(session, all with { Retentions = [.. all.Retentions.Where(one => one.Prefix == name)] });
        });
        return set;
    }

    private static Command CreateList()
    {
        Command list = new("list", "Lists the retentions, and how far back each one reaches.");
        list.SetAction(isWrite: false, async (session, cancellationToken) =>
            Print(session, await session.Client.Maintenance.RetentionsAsync(session.Consistency, cancellationToken))
        );
        return list;
    }

    private static Command CreateDelete()
    {
        TextArgument prefix = new("PREFIX", "The prefix of the retention.");
        YesOption yes = new();
        Command delete = new(
            "delete",
            "Deletes a retention, and the history that only it keeps. On a terminal it asks."
        )
        {
            prefix,
            yes,
        };
        delete.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string name = prefix.GetValue(session);
            if (!await yes.ConfirmHistoryLossAsync(session, $"the history that only '{name}' keeps", cancellationToken))
            {
                return ExitCode.NotFound;
            }

            RetentionList rest = await session.Client.Maintenance.DeleteRetentionAsync(name, cancellationToken);
            session.Print(rest, ApiJson.Default.RetentionList, $"deleted the retention of '{name}'\n");
            return ExitCode.Ok;
        });
        return delete;
    }

    private static int Print(Session session, RetentionList all)
    {
        if (session.IsJson)
        {
            session.Print(Json.Line(all, ApiJson.Default.RetentionList));
            return ExitCode.Ok;
        }

        TablePrinter.Print(
            session.Io,
            ["prefix", "age", "size", "used", "reaches back to"],
            all.Retentions.Select(one =>
                new[]
                {
                    one.Prefix,
                    one.AgeMs % DayMs == 0 ? $"{one.AgeMs / DayMs}d" : ApiDuration.Format(one.AgeMs),
                    TextFormat.Size(one.MaxBytes),
                    TextFormat.Size(one.UsedBytes) + (one.IsShortened ? " (full)" : ""),
                    $"revision {one.OldestRevision}" + (one.OldestTime is { } time ? $", {Moment.Format(time)}" : ""),
                }
            )
        );
        return ExitCode.Ok;
    }
}
