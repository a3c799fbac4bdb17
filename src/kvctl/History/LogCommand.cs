using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary>One revision in a log.</summary>
/// <param name="Output">Its text, or its JSON with <c>-o json</c>.</param>
/// <param name="Patch">The differences to print after it; null for none.</param>
internal readonly record struct LogLine(
    long Revision,
    ChangeInfo? Info,
    string Output,
    IAsyncEnumerable<EntryDifference>? Patch = null
);

/// <summary>
/// Lists who changed what and when, newest first: <c>kvctl log</c> for a prefix, and <c>kvctl history</c> for one key
/// with its values.
/// </summary>
internal sealed class LogCommand
{
    /// <summary>The default limit on a terminal, so that the newest revisions do not scroll away.</summary>
    private const int TerminalRevisions = 20;

    private readonly MomentOption _since = new(
        "--since",
        "Show only the revisions after this revision, age (10m) or time (2026-03-01T12:00:00Z)."
    );
    private readonly MomentOption _until = new("--until", "Show only the revisions up to this moment.");
    private readonly NumberOption<long> _limit = SharedOptions.Limit(
        $"Stop after this many revisions. Default: {TerminalRevisions} on a terminal, otherwise all."
    );

    public static Command Create()
    {
        LogCommand log = new();
        var prefix = new OptionalArgument("PREFIX", "Show the keys that begin with this. Default: all.");
        var changes = new NumberOption<int>("--changes", "Name at most this many keys of each revision.", 5)
        {
            Max = ListOptions.MaxPageSize,
        };
        var deletes = new NumberOption<int>(
            "--min-deletes",
            "Show only the revisions that deleted at least this many keys."
        );
        var author = new TextOption("--author", "NAME", "Show only the revisions of this user or token.");
        var patch = new FlagOption("--patch", "Show each revision's differences too, as kvctl diff does.");
        var command = new Command(
            "log",
            "Lists who changed what and when, newest first. Each revision has its number, its time in UTC, its author, its "
                + "changes and its message. A question mark follows a time that is in doubt. To take back revision 42, run kvctl undo 42."
        )
        {
            prefix,
            log._since,
            log._until,
            log._limit,
            changes,
            deletes,
            author,
            patch,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string text = prefix.GetValue(session) ?? "";
            KeyRange range = KeyRange.Prefix(session.PrefixBytes(text));
            Bounds bounds = await log.ResolveAsync(session, range, cancellationToken);
            LogOptions options = new()
            {
                Since = bounds.Since is { } since ? Moment.FromRevision(since) : null,
                Until = bounds.Until is { } until ? Moment.FromRevision(until) : null,
                MaxChanges = changes.GetRequiredValue(session),
                MinDeletes = deletes.GetValue(session) ?? 0,
                Author = author.GetValue(session),
                PageSize = (int)Math.Min(bounds.Limit, ListOptions.MaxPageSize),
                Consistency = session.Consistency,
            };
            long oldest = long.MaxValue;
            IAsyncEnumerable<LogLine> lines = session
                .Client.History.LogAsync(range, options, cancellationToken)
                .Select(
                    (one, token) =>
                    {
                        oldest = one.Revision;
                        return ToLineAsync(
                            session,
                            one,
                            text,
                            patch.GetValue(session) ? PatchOf(session, one, range, cancellationToken) : null,
                            token
                        );
                    }
                );
            long count = await PrintAsync(session, lines, bounds.Limit, jsonName: "revisions", jsonEnd: () => "");
            if (count == bounds.Limit)
            {
                return ExitCode.Ok;
            }

            // The log ended before the limit. Without --since, that may be because older revisions are compacted.
            // Revision 1 is the empty store, so compacting it hides no change.
            long compacted = 0;
            if (bounds.Since is null)
            {
                compacted = (
                    await session.Client.History.ResolveAsync(range, null, session.Consistency, cancellationToken)
                ).CompactedRevision;
            }

            if (compacted > 1 || count == 0)
            {
                string[] retained =
                    compacted > 1 ? await RetentionCommand.PrefixesAsync(session, cancellationToken) : [];
                string? inner = Array.Find(retained, one =>
                    one.Length > text.Length && one.StartsWith(text, StringComparison.Ordinal)
                );
                string loss = oldest <= compacted ? "lack the changes of erased keys" : "are compacted";
                session.Note(
                    (count == 0 ? "no changes" : "the history ends here")
                        + (compacted > 1 ? $"; revisions up to {compacted} {loss}" : "")
                        + (inner is null ? "" : $". A retention may have more: kvctl log {ShellSyntax.Word(inner)}")
                );
            }

            return ExitCode.Ok;
        });
        return command;
    }

    public static Command CreateHistory()
    {
        LogCommand log = new();
        var key = new TextArgument("KEY", "The key.");
        var keysOnly = new FlagOption("--keys-only", "Leave out the values.");
        var command = new Command(
            "history",
            "Prints the log of one key, with its values. Each line has a revision, a version or 'deleted', the value, the "
                + "time, the author and any message, separated by tabs."
        )
        {
            key,
            log._since,
            log._until,
            log._limit,
            keysOnly,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string name = key.GetValue(session);
            KeyHistory history = new(session, Session.KeyBytes("key", name), withValues: !keysOnly.GetValue(session));
            Bounds bounds = await log.ResolveAsync(session, KeyRange.Only(name), cancellationToken);
            IAsyncEnumerable<LogLine> lines = history.ListAsync(
                bounds.Since,
                bounds.Until,
                bounds.Limit,
                cancellationToken
            );
            long count = await PrintAsync(session, lines, bounds.Limit, "versions", () =>
                $",\"compacted\":{(history.IsCompacted ? "true" : "false")}"
            );
            if (history.IsCompacted)
            {
                session.Note("older history was compacted");
            }
            else if (count == 0)
            {
                session.Note(
                    bounds is { Since: null, Until: null } ? $"no such key: {TerminalEscaper.Line(name)}" : "no changes"
                );
                await PrefixHint.TryNoteAsync(session, name, "log PREFIX", cancellationToken);
            }

            return count > 0 ? ExitCode.Ok : ExitCode.NotFound;
        });
        return command;
    }

    private async Task<Bounds> ResolveAsync(Session session, KeyRange range, CancellationToken cancellationToken)
    {
        long limit = _limit.GetValue(session)
            ?? (session.Io.IsOutputTerminal && !session.IsJson ? TerminalRevisions : long.MaxValue);
        long? since = await _since.ResolveAsync(session, range, cancellationToken);
        long? until = await _until.ResolveAsync(session, range, cancellationToken);
        if (since > until)
        {
            throw new UsageException("--since must come before --until");
        }

        return new Bounds(since, until, limit);
    }

    /// <param name="jsonName">The name of the array in JSON.</param>
    /// <param name="jsonEnd">Gives the members after the array.</param>
    /// <returns>How many revisions were printed.</returns>
    private static async Task<long> PrintAsync(
        Session session,
        IAsyncEnumerable<LogLine> lines,
        long limit,
        string jsonName,
        Func<string> jsonEnd
    )
    {
        JsonArrayPrinter? json = session.IsJson ? new(session, $"{{\"{jsonName}\":") : null;
        Action<string> print = json is null ? session.Print : json.Add;
        using DoubtNotes doubts = new(session.Io);
        long count = 0;
        long oldest = 0;
        await foreach (LogLine line in lines)
        {
            oldest = line.Revision;
            doubts.Add(line.Revision, line.Info);
            print(line.Output);
            if (line.Patch is { } patch)
            {
                await DiffPrinter.PrintAsync(session.Io, patch, withValues: true);
            }

            if (++count == limit)
            {
                break;
            }
        }

        json?.End(jsonEnd());
        if (count == limit)
        {
            session.Note(
                $"stopped after {TextFormat.Count(count, "revision")}. For older ones, add --until {oldest - 1}, or raise --limit"
            );
        }

        return count;
    }

    /// <summary>The differences that one revision made in a range. They are read when they are enumerated.</summary>
    private static IAsyncEnumerable<EntryDifference> PatchOf(
        Session session,
        RevisionSummary revision,
        KeyRange range,
        CancellationToken cancellationToken
    )
    {
        // The range may hold other keys whose history is erased.
        IEnumerable<KeyRange> parts =
            revision.Changes.Count == revision.Puts + revision.Deletes
                ? revision.Changes.Select(change => change.Key).Distinct().Select(key => KeyRange.Only(key))
                : [revision.CommonPrefix.Length > range.Start.Length ? KeyRange.Prefix(revision.CommonPrefix) : range];
        DiffOptions options = new() { To = Moment.FromRevision(revision.Revision), Consistency = session.Consistency };
        Moment before = Moment.FromRevision(revision.Revision - 1);
        return parts
            .ToAsyncEnumerable()
            .SelectMany(part => session.Client.History.DiffAsync(part, before, options, cancellationToken));
    }

    private static async ValueTask<LogLine> ToLineAsync(
        Session session,
        RevisionSummary revision,
        string prefix,
        IAsyncEnumerable<EntryDifference>? patch,
        CancellationToken cancellationToken
    )
    {
        if (!session.IsJson)
        {
            return new(revision.Revision, revision.Info, ToText(revision, prefix), patch);
        }

        RevisionOutput output = RevisionOutput.Of(revision) with
        {
            Patch = patch is null
                ? null
                : await patch.Select(one => DifferenceOutput.Of(one, withValues: true)).ToListAsync(cancellationToken),
        };
        return new(revision.Revision, revision.Info, Json.Serialize(output, HistoryJson.Default.RevisionOutput));
    }

    private static string ToText(RevisionSummary revision, string prefix)
    {
        string head =
            $"{revision.Revision}  {ChangeFormat.Time(revision.Info)}  {ChangeFormat.Author(revision.Info)}  ";
        string[] lines =
        [
            .. revision.Changes.Select(change =>
                $"{ChangeFormat.Name(change.Kind)} {TerminalEscaper.Line(change.Key.Span)}\n"
            ),
        ];
        long omitted = revision.Puts + revision.Deletes - lines.Length;
        string why =
            ChangeFormat.Why(revision.Info, "  ") + (revision.UndoneBy > 0 ? $"  undone by {revision.UndoneBy}" : "");
        if (omitted == 0 && lines is [var only])
        {
            return $"{head}{only[..^1]}{why}\n";
        }

        string body = string.Concat(lines.Select(line => "    " + line));
        string hints = omitted == 0 ? "" : Hints(revision, prefix, omitted);
        return $"{head}{Counts(revision)}{why}\n{body}{hints}";
    }

    private static string Counts(RevisionSummary revision)
    {
        string puts = TextFormat.Count(revision.Puts, "put");
        string deletes = TextFormat.Count(revision.Deletes, "delete");
        if (revision.Puts == 0)
        {
            return deletes;
        }

        return revision.Deletes == 0 ? puts : $"{puts}, {deletes}";
    }

    /// <summary>Says how to see the rest of a large revision, and how to undo a deletion.</summary>
    private static string Hints(RevisionSummary revision, string typedPrefix, long omitted)
    {
        // The common prefix can only be typed if it needs no escaping.
        string common = revision.CommonPrefix.ToString();
        string prefix =
            common.Length > typedPrefix.Length && TerminalEscaper.Line(revision.CommonPrefix.Span) == common
                ? common
                : typedPrefix;
        string scope = typedPrefix.Length == 0 ? "" : $" --prefix {ShellSyntax.Word(typedPrefix)}";
        bool suggestsUndo =
            revision is { Deletes: > 0, UndoneBy: 0, Changes: not [{ Kind: KeyChangeKind.Expire }, ..] };
        return $"    and {omitted} more: kvctl diff {ShellSyntax.Word(prefix)} --from {revision.Revision - 1} --to {revision.Revision} --keys-only\n"
            + (suggestsUndo ? $"    to undo this: kvctl undo {revision.Revision}{scope}\n" : "");
    }

    /// <summary>
    /// The revisions after <paramref name="Since"/> up to <paramref name="Until"/>; null for no bound.
    /// </summary>
    private sealed record Bounds(long? Since, long? Until, long Limit);
}
