using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl revert PREFIX --to MOMENT</c>: puts a prefix back as it was, in one new revision.</summary>
internal static class RevertCommand
{
    /// <summary>How many keys the preview shows, so that it fits on a screen or two.</summary>
    private const int ShownKeys = 10;

    public static Command Create()
    {
        var prefix = new Argument<string>("PREFIX") { Description = "Revert the keys that begin with this; \"\" is every key." };
        var to = new MomentOption("--to", "The revision, age (10m) or time (2026-03-01T12:00:00Z) to return to.") { Required = true };
        var dryRun = new Option<bool>("--dry-run") { Description = "Show the whole diff, and change nothing." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Do not ask. Without this, the answer is read from standard input." };
        var command = new Command("revert", "Puts a prefix back as it was, in one new revision. Shows what it will do, and asks. Keys with a lease are left "
            + "alone. Exits with 1 if you decline, and with 3 if the prefix changed after the preview.\n\nExample: kvctl revert config/ --to 10m")
        {
            prefix, to, dryRun, yes,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string text = session.Parsed.GetValue(prefix)!;
            (byte[] bytes, string word, bool isDryRun) = (session.PrefixBytes(text), TextFormat.ShellWord(text), session.Parsed.GetValue(dryRun));
            try
            {
                Moment target = Moment.FromRevision(await MomentOption.ResolveAsync(session, to.GetValue(session)!, cancellationToken));
                RevertResult preview = await session.Client.History.PreviewRevertAsync(bytes, target, cancellationToken);
                (bool isFinal, bool asks) = (isDryRun || preview.Puts + preview.Deletes == 0, !session.Parsed.GetValue(yes));
                await ShowAsync(session, bytes, preview, isFinal, asks, cancellationToken);
                if (preview is { To: <= 1, Deletes: > 0 })
                {
                    session.Note("the whole store was still empty at that moment");
                }

                if (isFinal)
                {
                    return ExitCode.Ok;
                }

                if (!asks || await AskAsync(session, $"Revert {word} to revision {preview.To}? {Effects(preview)}.", cancellationToken))
                {
                    return await RevertAsync(session, bytes, word, preview, cancellationToken);
                }
            }
            catch (OperationCanceledException e) when (!e.MayHaveBeenApplied())
            {
                session.Note("interrupted; nothing was changed");
                return ExitCode.Unavailable;
            }

            session.Note("nothing was changed");
            return ExitCode.NotFound;
        });
        return command;
    }

    private static string Effects(RevertResult result) => $"{TextFormat.Count(result.Puts, "key")} to restore, {result.Deletes} to delete";

    /// <param name="isFinal">True if no revert follows. Then the whole diff is shown.</param>
    private static async Task ShowAsync(Session session, byte[] prefix, RevertResult preview, bool isFinal, bool asks, CancellationToken cancellationToken)
    {
        long keys = preview.Puts + preview.Deletes;
        DiffOptions options = new() { To = Moment.FromRevision(preview.To), PageSize = isFinal || preview.Leased > 0 ? ListOptions.MaxPageSize : ShownKeys };
        IAsyncEnumerable<EntryDifference> changes = session.Client.History
            .DiffAsync(KeyRange.Prefix(prefix), Moment.FromRevision(preview.Revision), options, cancellationToken)
            .Where(change => change is { Before: null or { Lease: 0 }, After: null or { Lease: 0 } })
            .Take((int)Math.Min(keys, isFinal ? int.MaxValue : ShownKeys));
        if (!session.IsJson)
        {
            await PrintTextAsync(session.Io, changes, preview, omitted: isFinal ? 0 : keys - ShownKeys);
        }
        else if (isFinal)
        {
            string head = Json.Serialize(RevertOutput.Of(preview), HistoryJson.Default.RevertOutput)[..^1];
            await DiffCommand.PrintJsonAsync(session, head, changes, withValues: true);
        }
        else if (asks)
        {
            // Standard output is reserved for the JSON result, but nobody should have to answer blind.
            using MemoryStream text = new();
            await PrintTextAsync(session.Io with { Output = text }, changes, preview, omitted: keys - ShownKeys);
            session.Io.Error.Write(Encoding.UTF8.GetString(text.ToArray()));
        }
    }

    private static async Task PrintTextAsync(CommandIo io, IAsyncEnumerable<EntryDifference> changes, RevertResult preview, long omitted)
    {
        await DiffCommand.PrintTextAsync(io, changes, withValues: true);
        string text = (omitted > 0 ? $"and {omitted} more; --dry-run shows all\n" : "") + (preview.Puts + preview.Deletes == 0
            ? $"nothing to revert from revision {preview.Revision} to {preview.To}; kvctl log shows when the prefix changed\n"
            : $"from revision {preview.Revision} back to {preview.To}: {Effects(preview)}\n");
        if (preview.Leased > 0)
        {
            long unnamed = preview.Leased - preview.LeasedKeys.Count;
            text += $"left alone because of a lease: {TextFormat.Count(preview.Leased, "key")}\n"
                + string.Concat(preview.LeasedKeys.Select(key => $"    {TerminalEscaper.Line(key.Span)}\n"))
                + (unnamed > 0 ? $"    and {unnamed} more; kvctl diff --keys-only shows them\n" : "");
        }

        io.Output.Write(Encoding.UTF8.GetBytes(text));
    }

    /// <exception cref="UsageException">The input has ended.</exception>
    private static async Task<bool> AskAsync(Session session, string question, CancellationToken cancellationToken)
    {
        session.Io.Error.Write($"{TerminalEscaper.Terminal(question)} [y/N] ");
        using StreamReader input = new(session.Io.Input, leaveOpen: true);
        if (await input.ReadLineAsync(cancellationToken) is { } answer)
        {
            return answer.Trim().ToUpperInvariant() is "Y" or "YES";
        }

        session.Io.Error.WriteLine();
        throw new UsageException("there was no answer, so nothing was changed. Add --yes to revert without asking");
    }

    private static async Task<int> RevertAsync(Session session, byte[] prefix, string word, RevertResult preview, CancellationToken cancellationToken)
    {
        // kvctl opens no session. With a key, a revert that outlasts the node's request timeout can be retried until its result is known.
        RevertOptions options = new() { UnchangedSince = preview.Revision, IdempotencyKey = $"revert-{Guid.NewGuid():n}" };
        Task<RevertResult> reverting = session.Client.History.RevertAsync(prefix, Moment.FromRevision(preview.To), options, cancellationToken);
        if (await Task.WhenAny(reverting, Task.Delay(TimeSpan.FromSeconds(2), CancellationToken.None)) != reverting && !session.IsJson)
        {
            session.Note($"reverting {TextFormat.Count(preview.Puts + preview.Deletes, "key")}");
        }

        RevertResult result = await reverting;
        if (!result.Applied)
        {
            session.Note($"revert: not applied. The prefix changed after the preview; see kvctl log {word} --since {preview.Revision}. Then run this again");
            return ExitCode.ConditionFailed;
        }

        session.Print(session.IsJson ? Json.Line(RevertOutput.Of(result), HistoryJson.Default.RevertOutput)
            : $"restored {result.Puts}, deleted {result.Deletes}, revision {result.Revision}\nto undo this: kvctl revert {word} --to {preview.Revision}\n");
        return ExitCode.Ok;
    }
}
