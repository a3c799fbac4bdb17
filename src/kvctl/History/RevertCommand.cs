using Grpc.Core;
using RaftStore.Backup;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Backups;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl revert PREFIX --to MOMENT</c>: puts a prefix back as it was, in one new revision.</summary>
internal sealed class RevertCommand
{
    /// <summary>How many keys the preview shows, so that it fits on a screen or two.</summary>
    private const int ShownKeys = 10;

    private readonly TextArgument _prefix = new("PREFIX", "Revert the keys that begin with this; \"\" is every key.");
    private readonly MomentOption _to = new("--to", "The revision, age (10m) or time (2026-03-01T12:00:00Z) to return to.") { Required = true };
    private readonly FlagOption _dryRun = new("--dry-run", "Show the whole diff, and change nothing.");
    private readonly FlagOption _yes = new("--yes", "Do not ask. Without this, the answer is read from standard input.", "-y");

    private readonly TextOption _fromBackup = new("--from-backup", "TARGET",
        "Take the old values from the automatic backups in the nodes' --backup-to, if the history no longer has them.");

    private readonly ArchiveOptions _archive = new();

    public static Command Create()
    {
        RevertCommand revert = new();
        var command = new Command("revert", "Undoes changes to a prefix. Puts it back as it was, in one new revision. Shows what it will do, and asks. Keys "
            + "with a lease are left alone. Exits with 1 if you decline, and with 3 if the prefix changed after the preview.")
        {
            revert._prefix, revert._to, revert._dryRun, revert._yes, revert._fromBackup,
        };
        revert._archive.AddTo(command);
        command.SetAction(isWrite: true, revert.RunAsync);
        return command;
    }

    private async Task<int> RunAsync(Session session, CancellationToken cancellationToken)
    {
        (byte[] prefix, Moment to) = (session.PrefixBytes(_prefix.GetValue(session)), _to.GetValue(session)!);
        string? target = _fromBackup.GetValue(session);
        if (target is null && _archive.All.FirstOrDefault(option => session.Parsed.GetResult(option) is { Implicit: false }) is { } stray)
        {
            throw new UsageException($"{stray.Name} needs --from-backup");
        }

        using BackupRevert? backup = target is null ? null : new(session, prefix);
        try
        {
            if (backup is not null)
            {
                await backup.PrepareAsync(_archive, target!, to, namesAllLeased: _dryRun.GetValue(session), cancellationToken);
                return await ConfirmAsync(session, backup, cancellationToken);
            }

            Moment revision = Moment.FromRevision(await MomentOption.ResolveAsync(session, to, cancellationToken));
            RevertResult preview = await session.Client.History.PreviewRevertAsync(prefix, revision, cancellationToken);
            return await ConfirmAsync(session, new HistoryRevert(session.Client.History, prefix, preview), cancellationToken);
        }
        catch (OperationCanceledException e) when (!e.MayHaveBeenApplied() && backup is not { HasBegun: true })
        {
            session.Note("interrupted; nothing was changed");
            return ExitCode.Unavailable;
        }
        catch (BackupException failure)
        {
            string message = failure.Message.Replace("with --revision", "with --to");
            return ArchiveOptions.Report(session, new BackupException(failure.Error, $"revert: not applied: {message}", failure));
        }
        catch (EtcdException failure)
        {
            bool isUnknown = backup!.HasBegun && !failure.IsDenied
                && failure.Code is not (StatusCode.InvalidArgument or StatusCode.ResourceExhausted or StatusCode.FailedPrecondition);
            session.Note($"revert: {(isUnknown ? "outcome unknown: it may have been applied, so run it again" : "not applied")}. {failure.Message}");
            return isUnknown ? ExitCode.Unknown : failure.IsDenied ? ExitCode.Denied
                : failure.Code == StatusCode.InvalidArgument ? ExitCode.Usage : ExitCode.Unavailable;
        }
    }

    /// <summary>Shows the preview, asks, and reverts.</summary>
    private async Task<int> ConfirmAsync(Session session, IRevert revert, CancellationToken cancellationToken)
    {
        (RevertResult preview, string word) = (revert.Preview, TextFormat.ShellWord(_prefix.GetValue(session)));
        (bool isFinal, bool asks) = (_dryRun.GetValue(session) || preview.Puts + preview.Deletes == 0, !_yes.GetValue(session));
        await ShowAsync(session, revert, isFinal, asks, cancellationToken);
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
            return await RevertAsync(session, revert, word, cancellationToken);
        }

        session.Note("nothing was changed");
        return ExitCode.NotFound;
    }

    private static string Effects(RevertResult result) => $"{TextFormat.Count(result.Puts, "key")} to restore, {result.Deletes} to delete";

    /// <param name="isFinal">True if no revert follows. Then the whole diff is shown.</param>
    private static async Task ShowAsync(Session session, IRevert revert, bool isFinal, bool asks, CancellationToken cancellationToken)
    {
        (long keys, int shown) = (revert.Preview.Puts + revert.Preview.Deletes, isFinal ? int.MaxValue : ShownKeys);
        IAsyncEnumerable<EntryDifference> changes = revert.ListAsync(shown, cancellationToken).Take((int)Math.Min(keys, shown));
        if (!session.IsJson)
        {
            await PrintTextAsync(session.Io, changes, revert, omitted: keys - shown);
        }
        else if (isFinal)
        {
            string head = Json.Serialize(RevertOutput.Of(revert.Preview), HistoryJson.Default.RevertOutput)[..^1];
            await DiffCommand.PrintJsonAsync(session, head, changes, withValues: true);
        }
        else if (asks)
        {
            // Standard output is reserved for the JSON result, but nobody should have to answer blind.
            using MemoryStream text = new();
            await PrintTextAsync(session.Io with { Output = text }, changes, revert, omitted: keys - shown);
            session.Io.Error.Write(Encoding.UTF8.GetString(text.ToArray()));
        }
    }

    private static async Task PrintTextAsync(CommandIo io, IAsyncEnumerable<EntryDifference> changes, IRevert revert, long omitted)
    {
        await DiffCommand.PrintTextAsync(io, changes, withValues: true);
        RevertResult preview = revert.Preview;
        string text = (omitted > 0 ? $"and {omitted} more; --dry-run shows all\n" : "") + (preview.Puts + preview.Deletes == 0
            ? $"nothing to revert from revision {preview.Revision} to {preview.To}; kvctl log shows when the prefix changed\n"
            : $"from revision {preview.Revision} back to {preview.To}: {Effects(preview)}\n");
        if (preview.Leased > 0)
        {
            long unnamed = preview.Leased - preview.LeasedKeys.Count;
            text += $"left alone because of a lease: {TextFormat.Count(preview.Leased, "key")}\n"
                + string.Concat(preview.LeasedKeys.Select(key => $"    {TerminalEscaper.Line(key.Span)}\n"))
                + (unnamed > 0 ? $"    and {unnamed} more; {revert.ShowsAllLeased} shows them\n" : "");
        }

        io.Write(text);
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

    private static async Task<int> RevertAsync(Session session, IRevert revert, string word, CancellationToken cancellationToken)
    {
        RevertResult preview = revert.Preview;
        Task<RevertResult> reverting = revert.ApplyAsync(cancellationToken);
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

        session.Print(RevertOutput.Of(result), HistoryJson.Default.RevertOutput,
            $"restored {result.Puts}, deleted {result.Deletes}, revision {result.Revision}\nto undo this: kvctl revert {word} --to {preview.Revision}\n");
        return ExitCode.Ok;
    }
}
