using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl list [PREFIX]</c>: keys and values in byte order, all read at the same revision.</summary>
internal static class ListCommand
{
    public static Command Create()
    {
        var prefix = new OptionalArgument("PREFIX", "List the keys that begin with this. Default: all.");
        var prefixOption = new TextOption("--prefix", "P", "The same as PREFIX.");
        var start = new TextOption("--start", "KEY", "Begin with this key, or the next one after it.");
        var end = new TextOption("--end", "KEY", "Stop before this key.");
        var reverse = new FlagOption("--reverse", "List the last key first.");
        NumberOption<long> limit = SharedOptions.Limit("Stop after this many keys.");
        var keysOnly = new FlagOption("--keys-only", "Leave out the values.");
        var count = new FlagOption("--count", "Print only how many keys there are.");
        MomentOption at = SharedOptions.At("List the keys");
        var command = new Command(
            "list",
            "Lists keys and values in byte order, all as of one revision. Each line is a key, a tab and its value, with control characters escaped."
        )
        {
            prefix,
            prefixOption,
            start,
            end,
            reverse,
            limit,
            keysOnly,
            count,
            at,
        };
        command.Aliases.Add("ls");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            KeyRange range = Range(
                session,
                prefix.GetValue(session),
                prefixOption.GetValue(session),
                start.GetValue(session),
                end.GetValue(session)
            );
            if (count.GetValue(session))
            {
                session.Refuse("with --count", limit, reverse);
            }

            var options = new ListOptions
            {
                KeysOnly = keysOnly.GetValue(session),
                Consistency = session.Consistency,
                Reverse = reverse.GetValue(session),
                Limit = limit.GetValue(session),
                Revision = await at.ResolveAsync(session, range, cancellationToken),
            };
            return count.GetValue(session)
                ? await CountAsync(session, range, options, cancellationToken)
                : await ListAsync(session, range, options, cancellationToken);
        });
        return command;
    }

    private static async Task<int> ListAsync(
        Session session,
        KeyRange range,
        ListOptions options,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return session.IsJson
                ? await ListJsonAsync(session, range, options, cancellationToken)
                : await ListTextAsync(session, range, options, cancellationToken);
        }
        catch (RaftStoreException e) when (e.Status == 410 && options.Revision is null)
        {
            session.Note("list: incomplete: its revision was compacted while it ran. Run it again");
            return ExitCode.Unavailable;
        }
    }

    private static KeyRange Range(Session session, string? prefix, string? prefixOption, string? start, string? end)
    {
        if ((prefix ?? prefixOption) is not { } common)
        {
            byte[] first = Session.KeyBytes("start", start ?? "");
            byte[] stop = Session.KeyBytes("end", end ?? "");
            if (stop.Length > 0 && first.AsSpan().SequenceCompareTo(stop) >= 0)
            {
                throw new UsageException("--start must come before --end; to list the last key first, add --reverse");
            }

            return KeyRange.Between(first, stop);
        }

        if ((prefix is not null && prefixOption is not null) || start is not null || end is not null)
        {
            throw new UsageException("give either a prefix, or --start and --end");
        }

        return KeyRange.Prefix(session.PrefixBytes(common));
    }

    private static async Task<int> CountAsync(
        Session session,
        KeyRange range,
        ListOptions options,
        CancellationToken cancellationToken
    )
    {
        long count = await session.Client.CountAsync(range, options, cancellationToken);
        session.Print(new(count), KeysJson.Default.CountOutput, $"{count}\n");
        return ExitCode.Ok;
    }

    private static async Task<int> ListTextAsync(
        Session session,
        KeyRange range,
        ListOptions options,
        CancellationToken cancellationToken
    )
    {
        using OutputBuffer output = new(session.Io);
        await foreach (ListPage page in session.Client.ListPagesAsync(range, options, cancellationToken))
        {
            foreach (StoreEntry item in page.Entries)
            {
                output.WriteEscaped(item.Key.Span);
                if (!options.KeysOnly)
                {
                    output.Write("\t");
                    output.WriteEscaped(item.Value.Span);
                }

                output.Write("\n");
            }
        }

        return ExitCode.Ok;
    }

    private static async Task<int> ListJsonAsync(
        Session session,
        KeyRange range,
        ListOptions options,
        CancellationToken cancellationToken
    )
    {
        JsonArrayPrinter? json = null;
        long count = 0;
        await foreach (ListPage page in session.Client.ListPagesAsync(range, options, cancellationToken))
        {
            json ??= new(session, $"{{\"revision\":{page.Revision},\"items\":");
            count += page.Entries.Count;
            if (page.Entries.Count > 0)
            {
                json.Add(
                    string.Join(
                        ',',
                        page.Entries.Select(item =>
                            Json.Serialize(ItemOutput.Of(item, !options.KeysOnly), KeysJson.Default.ItemOutput)
                        )
                    )
                );
            }
        }

        json!.End($",\"count\":{count}");
        return ExitCode.Ok;
    }
}
