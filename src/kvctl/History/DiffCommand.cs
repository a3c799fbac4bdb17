using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl diff [PREFIX] --from MOMENT</c>: what differs between two moments.</summary>
internal static class DiffCommand
{
    public static Command Create()
    {
        var prefix = new OptionalArgument("PREFIX", "Compare the keys that begin with this. Default: all.");
        var from = new MomentOption("--from", "The revision, age (10m) or time (2026-03-01T12:00:00Z) to start from.")
        {
            Required = true,
        };
        var to = new MomentOption("--to", "The moment to compare it with. Default: now.");
        var keysOnly = new FlagOption(
            "--keys-only",
            "Print one line for each key: 'created', 'changed' or 'deleted', a tab and the key."
        );
        var summary = new FlagOption("--summary", "Print only how many keys were created, changed and deleted.");
        var command = new Command(
            "diff",
            "Shows what differs between two moments, as a unified diff. A binary value or a very large change gets one line."
        )
        {
            prefix,
            from,
            to,
            keysOnly,
            summary,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            KeyRange range = KeyRange.Prefix(session.PrefixBytes(prefix.GetValue(session) ?? ""));
            long first = await MomentOption.ResolveAsync(session, range, from.GetValue(session)!, cancellationToken);
            long last = await to.ResolveAsync(session, range, cancellationToken)
                ?? (await session.Client.History.ResolveAsync(null, session.Consistency, cancellationToken)).Revision;
            if (summary.GetValue(session))
            {
                await SummarizeAsync(session, range, first, last, cancellationToken);
                return ExitCode.Ok;
            }

            DiffOptions options = new()
            {
                To = Moment.FromRevision(last),
                KeysOnly = keysOnly.GetValue(session),
                Consistency = session.Consistency,
            };
            IAsyncEnumerable<EntryDifference> differences = session.Client.History.DiffAsync(
                range,
                Moment.FromRevision(first),
                options,
                cancellationToken
            );
            if (session.IsJson)
            {
                await PrintJsonAsync(
                    session,
                    $$"""{"from":{{first}},"to":{{last}}""",
                    differences,
                    withValues: !options.KeysOnly
                );
            }
            else
            {
                await DiffPrinter.PrintAsync(session.Io, differences, withValues: !options.KeysOnly);
            }

            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>
    /// Prints a JSON object that ends in the array <c>changes</c>. Nothing is printed if the first request fails.
    /// </summary>
    /// <param name="start">The object's other members, without the closing brace.</param>
    public static async Task PrintJsonAsync(
        Session session,
        string start,
        IAsyncEnumerable<EntryDifference> differences,
        bool withValues
    )
    {
        JsonArrayPrinter json = new(session, start + ",\"changes\":");
        await foreach (EntryDifference difference in differences)
        {
            json.Add(Json.Serialize(DifferenceOutput.Of(difference, withValues), HistoryJson.Default.DifferenceOutput));
        }

        json.End();
    }

    private static async Task SummarizeAsync(
        Session session,
        KeyRange range,
        long from,
        long to,
        CancellationToken cancellationToken
    )
    {
        (long created, long changed, long deleted) = await session.Client.CountDifferencesAsync(
            range,
            (from, to),
            session.Consistency,
            cancellationToken
        );
        session.Print(
            new(from, to, created, changed, deleted),
            HistoryJson.Default.DiffSummaryOutput,
            $"from revision {from} to {to}: {created} created, {changed} changed, {deleted} deleted\n"
        );
    }
}
