using RaftStore.Backup;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Backups;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary>
/// <c>kvctl revert PREFIX --to MOMENT</c> puts a prefix back as it was, and <c>kvctl undo REVISION</c> takes back one
/// revision.
/// </summary>
internal sealed class RevertCommand
{
    /// <summary>How many keys the preview shows, so that it fits on a screen or two.</summary>
    private const int ShownKeys = 10;

    /// <summary>How long a revert may run before the command says that it is still working.</summary>
    private static readonly TimeSpan NoticeDelay = TimeSpan.FromSeconds(2);

    private readonly TextArgument _prefix = new("PREFIX", "Revert the keys that begin with this; \"\" is every key.");
    private readonly MomentOption _to = new(
        "--to",
        "The revision, age (10m) or time (2026-03-01T12:00:00Z) to return to."
    )
    {
        Required = true,
    };
    private readonly FlagOption _dryRun = new(
        "--dry-run",
        "Show the whole diff, and change nothing. Quotas are not checked."
    );
    private readonly FlagOption _exact = new("--exact", "Revert only the key of this name, and no longer ones.");
    private readonly YesOption _yes = new();

    private readonly TextOption _fromBackup = new(
        "--from-backup",
        "TARGET",
        "Take the old values from the automatic backups in the nodes' --backup-to, if the history no longer has them."
    );

    private readonly ArchiveOptions _archive = new();

    public static Command Create()
    {
        RevertCommand revert = new();
        var command = new Command(
            "revert",
            "Puts a prefix or a key back as it was at a moment. That is one new revision, unless it says otherwise. "
                + "Shows what it will do, and asks. Keys with a lease are left alone. Exits with 1 if you decline, and with 3 if the prefix changed after "
                + "the preview."
        )
        {
            revert._prefix,
            revert._to,
            revert._exact,
            revert._dryRun,
            revert._yes,
            revert._fromBackup,
        };
        revert._archive.AddTo(command);
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, revert.RunAsync);
        return command;
    }

    public static Command CreateUndo()
    {
        RevertCommand undo = new();
        var number = new Argument<long>("REVISION") { Description = "The revision of the mistake; see kvctl log." };
        var prefix = new TextOption("--prefix", "P", "Take back only the revision's keys with this prefix.");
        var command = new Command(
            "undo",
            "Takes back one revision, and touches no other key. Shows what it will do, and asks. Keys with a lease are left "
                + "alone. Exits with 1 if you decline, and with 3 if one of the revision's keys has changed since."
        )
        {
            number,
            prefix,
            undo._dryRun,
            undo._yes,
        };
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            long revision = Numbers.InRange(number.Name, session.Parsed.GetValue(number), min: 1L);
            byte[] start = session.PrefixBytes(prefix.GetValue(session) ?? "");
            RevertResult preview = await session.Client.History.PreviewUndoAsync(revision, start, cancellationToken);
            Wording words = new(
                Summary: $"undo of revision {revision}",
                Nothing: $"nothing to undo in revision {revision}; kvctl log shows what changed",
                Question: $"Undo revision {revision}",
                Conflict: $"undo: not applied. One of the keys changed after the preview; see kvctl log --since {preview.Revision}"
            );
            HistoryRevert revert = new(session.Client.History, KeyRange.Prefix(start), preview, revision);
            return await undo.ConfirmAsync(session, revert, words, cancellationToken);
        });
        return command;
    }

    private async Task<int> RunAsync(Session session, CancellationToken cancellationToken)
    {
        string name = _prefix.GetValue(session);
        KeyRange range = _exact.GetValue(session)
            ? KeyRange.Only(Session.KeyBytes("key", name))
            : KeyRange.Prefix(session.PrefixBytes(name));
        Moment to = _to.GetValue(session)!;
        string? target = _fromBackup.GetValue(session);

        if (target is null)
        {
            session.Refuse("without --from-backup", _archive.All);
        }

        BackupRevert? backup = target is null ? null : new(session, range);
        try
        {
            if (backup is not null)
            {
                await backup.PrepareAsync(
                    _archive,
                    target!,
                    to,
                    namesAllLeased: _dryRun.GetValue(session),
                    cancellationToken
                );
                return await ConfirmRevertAsync(session, backup, cancellationToken);
            }

            Moment revision = Moment.FromRevision(
                await MomentOption.ResolveAsync(session, range, to, cancellationToken)
            );
            RevertResult preview = await session.Client.History.PreviewRevertAsync(range, revision, cancellationToken);
            return await ConfirmRevertAsync(
                session,
                new HistoryRevert(session.Client.History, range, preview),
                cancellationToken
            );
        }
        catch (OperationCanceledException e) when (!e.MayHaveBeenApplied() && backup is not { HasBegun: true })
        {
            session.Note("interrupted; nothing was changed");
            return ExitCode.Unavailable;
        }
        catch (BackupException failure)
        {
            // The message was written for kvctl backup restore, where the option has another name.
            string message = failure.Message.Replace("with --revision", "with --to");
            if (_archive.SourceCluster(session) is null)
            {
                message =
                    message.TrimEnd('.')
                    + ". Backups from before a restore or a recovery need --source-cluster; kvctl backup list shows them";
            }

            return ArchiveOptions.Report(
                session,
                new BackupException(failure.Error, $"revert: not applied: {message}", failure)
            );
        }
    }

    private Task<int> ConfirmRevertAsync(Session session, IRevert revert, CancellationToken cancellationToken)
    {
        RevertResult preview = revert.Preview;
        string word = ShellSyntax.Word(_prefix.GetValue(session));
        bool isExact = _exact.GetValue(session);

        // Revision 1 is the empty store.
        if (preview is { To: <= 1, Deletes: > 0 })
        {
            session.Note("the whole store was still empty at that moment");
        }

        if (!isExact && _prefix.GetValue(session) is [.., not '/'] && preview.Puts + preview.Deletes > 0)
        {
            session.Note($"this covers every key that begins with {word}. For only the key of that name, add --exact");
        }

        string outcome = revert.IsAtomic ? "not applied" : "not complete";
        Wording words = new(
            Summary: $"from revision {preview.Revision} back to {preview.To}",
            Nothing: $"nothing to revert from revision {preview.Revision} to {preview.To}; kvctl log shows when the prefix changed",
            Question: $"Revert {word} to revision {preview.To}",
            Conflict: $"revert: {outcome}. The prefix changed after the preview; see kvctl log {word} --since {preview.Revision}. Then run this again"
        );
        return ConfirmAsync(session, revert, words, cancellationToken);
    }

    /// <summary>Shows the preview, asks, and reverts.</summary>
    private async Task<int> ConfirmAsync(
        Session session,
        IRevert revert,
        Wording words,
        CancellationToken cancellationToken
    )
    {
        bool isPreviewOnly = _dryRun.GetValue(session) || revert.Preview.Puts + revert.Preview.Deletes == 0;
        await ShowAsync(session, revert, words, isPreviewOnly, cancellationToken);
        if (isPreviewOnly)
        {
            return ExitCode.Ok;
        }

        // A printed command names no cluster. Pasted into another shell, its revision would be somebody else's change.
        string cluster = string.Join(',', session.Endpoints.Select(endpoint => endpoint.Authority));
        if (
            !await _yes.ConfirmAsync(
                session,
                $"{words.Question} in the cluster at {cluster}? {Effects(revert.Preview)}.",
                cancellationToken
            )
        )
        {
            // The user declined, which shares exit code 1 with "not found".
            return ExitCode.NotFound;
        }

        return await RevertAsync(session, revert, words, cancellationToken);
    }

    private static string Effects(RevertResult result) =>
        $"{TextFormat.Count(result.Puts, "key")} to restore, {result.Deletes} to delete";

    /// <param name="isPreviewOnly">True if no revert follows. Then the whole diff is shown.</param>
    private async Task ShowAsync(
        Session session,
        IRevert revert,
        Wording words,
        bool isPreviewOnly,
        CancellationToken cancellationToken
    )
    {
        long keys = revert.Preview.Puts + revert.Preview.Deletes;
        int shown = isPreviewOnly ? int.MaxValue : ShownKeys;
        IAsyncEnumerable<EntryDifference> changes = revert
            .ListAsync(shown, cancellationToken)
            .Take((int)Math.Min(keys, shown));
        if (!session.IsJson)
        {
            await PrintTextAsync(session.Io, changes, revert, words, omitted: keys - shown);
        }
        else if (isPreviewOnly)
        {
            // Drop the closing brace, so that the changes can follow.
            string head = Json.Serialize(RevertOutput.Of(revert.Preview), HistoryJson.Default.RevertOutput)[..^1];
            await DiffCommand.PrintJsonAsync(session, head, changes, withValues: true);
        }
        else if (!_yes.GetValue(session))
        {
            // Standard output is reserved for the JSON result, but nobody should have to answer blind.
            using MemoryStream text = new();
            await PrintTextAsync(session.Io with { Output = text }, changes, revert, words, omitted: keys - shown);
            session.Io.Error.Write(Encoding.UTF8.GetString(text.ToArray()));
        }
    }

    private static async Task PrintTextAsync(
        CommandIo io,
        IAsyncEnumerable<EntryDifference> changes,
        IRevert revert,
        Wording words,
        long omitted
    )
    {
        await DiffPrinter.PrintAsync(io, changes, withValues: true);
        RevertResult preview = revert.Preview;
        string text = omitted > 0 ? $"and {omitted} more; --dry-run shows all\n" : "";
        text +=
            preview.Puts + preview.Deletes + preview.Leased == 0
                ? $"{words.Nothing}\n"
                : $"{words.Summary}: {Effects(preview)}\n";
        if (preview.Leased > 0)
        {
            long unnamed = preview.Leased - preview.LeasedKeys.Count;
            text +=
                $"left alone because of a lease: {TextFormat.Count(preview.Leased, "key")}\n"
                + string.Concat(preview.LeasedKeys.Select(key => $"    {TerminalEscaper.Line(key.Span)}\n"))
                + (unnamed > 0 ? $"    and {unnamed} more; {revert.ShowsAllLeased} shows them\n" : "");
        }

        io.Write(text);
    }

    private static async Task<int> RevertAsync(
        Session session,
        IRevert revert,
        Wording words,
        CancellationToken cancellationToken
    )
    {
        RevertResult preview = revert.Preview;
        Task<RevertResult> reverting = revert.ApplyAsync(cancellationToken);
        bool isSlow = await Task.WhenAny(reverting, Task.Delay(NoticeDelay, CancellationToken.None)) != reverting;
        if (isSlow && !session.IsJson)
        {
            session.Note($"reverting {TextFormat.Count(preview.Puts + preview.Deletes, "key")}");
        }

        RevertResult result = await reverting;
        if (!result.Applied)
        {
            session.Note(words.Conflict);
            return ExitCode.ConditionFailed;
        }

        string text = $"restored {result.Puts}, deleted {result.Deletes}, revision {result.Revision}\n";
        if (revert.IsAtomic)
        {
            text += $"to undo this: kvctl undo {result.Revision}\n";
        }

        session.Print(RevertOutput.Of(result), HistoryJson.Default.RevertOutput, text);
        return ExitCode.Ok;
    }

    /// <summary>The sentences in which an undo and a revert differ.</summary>
    private sealed record Wording(string Summary, string Nothing, string Question, string Conflict);
}
