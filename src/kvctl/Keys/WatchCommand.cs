using System.CommandLine.Parsing;
using RaftStore.Client;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl watch KEY</c> and <c>watch --prefix P</c>: prints changes, or runs a command after them.</summary>
internal static class WatchCommand
{
    public static Command Create()
    {
        var key = new OptionalArgument("KEY", "The key.");
        var program = new Argument<string[]>("COMMAND")
        {
            Description = "After --: runs instead of the printing.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var prefix = new TextOption("--prefix", "P", "Watch all keys that begin with this instead; \"\" is every key.");
        var from = new MomentOption(
            "--from-revision",
            "Begin with the changes of this revision, or with those after this age (10m) or time. Default: the next ones.",
            "--at"
        );
        var command = new Command(
            "watch",
            "Prints every change of a key or a prefix, until you press Ctrl-C. Each line is the revision, 'put', 'delete' or 'expire', the "
                + "key and the new value. If a node dies, it continues on another one and misses nothing.\n\n"
                + "COMMAND runs after changes, never twice at once, and always once more after the last change. It gets the revision in KVCTL_REVISION."
        )
        {
            key,
            program,
            prefix,
            from,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string? name = key.GetValue(session);
            string? common = prefix.GetValue(session);

            // With --prefix, the parser takes the first word after -- for the key.
            string[] afterDashes =
            [
                .. session
                    .Parsed.Tokens.SkipWhile(token => token.Type != TokenType.DoubleDash)
                    .Skip(1)
                    .Select(token => token.Value),
            ];
            string[] words = session.Parsed.GetValue(program)!;
            if (common is not null && afterDashes.Length > words.Length)
            {
                name = null;
                words = afterDashes;
            }

            if (
                words is [var word, ..]
                && (
                    words.Length != afterDashes.Length
                    || session.Parsed.GetResult("--output") is OptionResult { Implicit: false }
                )
            )
            {
                throw new UsageException(
                    $"unexpected argument '{word}'; to watch several keys, use --prefix. A COMMAND follows KEY or --prefix P and a lone --, without -o"
                );
            }

            WatchOptions wanted = new()
            {
                FromRevision = from.GetValue(session) switch
                {
                    null => null,
                    { Revision: { } revision } => Numbers.InRange(from.Name, revision, min: 1L),
                    var time => await MomentOption.ResolveAsync(session, KeyRange.All, time, cancellationToken) + 1,
                },
            };
            KeyRange range = (name, common) switch
            {
                ({ }, null) => KeyRange.Only(Session.KeyBytes("key", name)),
                (null, { }) => KeyRange.Prefix(session.PrefixBytes(common)),
                _ => throw new UsageException("give either a key, or --prefix"),
            };
            using var ended = CancellationTokenSource.CreateLinkedTokenSource(
                cancellationToken,
                session.Io.WatchOutput()
            );

            // A watch from a future revision would look stuck, so say what it waits for. The list only serves to learn
            // the store's revision.
            if (wanted.FromRevision is { } first)
            {
                ListOptions one = new() { PageSize = 1, KeysOnly = true };
                ListPage now = await session.Client.ListPageAsync(range, one, cursor: null, cancellationToken);
                if (first > now.Revision + 1)
                {
                    session.Note($"the store is at revision {now.Revision}; waiting for revision {first}");
                }
            }

            // If the key is really a prefix, suggest --prefix. The watch must not wait for that hint, or it would miss
            // the changes made meanwhile.
            Task hinting = name is null
                ? Task.CompletedTask
                : PrefixHint.TryNoteAsync(session, name, "watch --prefix PREFIX", ended.Token);
            try
            {
                if (words is not [])
                {
                    return await WatchHandler.RunAsync(
                        session,
                        ChildProcess.Describe(words),
                        range,
                        wanted.FromRevision,
                        ended.Token
                    );
                }

                await foreach (WatchUpdate update in session.Client.WatchAsync(range, wanted, ended.Token))
                {
                    session.Print(session.IsJson ? ToJson(update) : ToText(update));
                }
            }
            catch (OperationCanceledException) when (ended.IsCancellationRequested)
            {
                // Ctrl-C and a reader that leaves are the normal ways to end this command.
            }
            finally
            {
                await ended.CancelAsync();
                await hinting;
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static string ToText(WatchUpdate update)
    {
        StringBuilder text = new();
        foreach (KeyChange change in update.Changes)
        {
            bool isPut = change.Kind == KeyChangeKind.Put;
            text.Append(
                $"{update.Revision}\t{ChangeFormat.Name(change.Kind)}\t{TerminalEscaper.Line(change.Entry.Key.Span)}"
            );
            text.Append(isPut ? "\t" + TerminalEscaper.Line(change.Entry.Value.Span) : "").Append('\n');
        }

        return text.ToString();
    }

    private static string ToJson(WatchUpdate update) =>
        Json.Line(
            new(
                update.Revision,
                update.Changes.Select(change => new EventOutput(
                    ChangeFormat.Name(change.Kind),
                    ItemOutput.Of(change.Entry, withValue: change.Kind == KeyChangeKind.Put)
                ))
            ),
            KeysJson.Default.WatchOutput
        );
}
