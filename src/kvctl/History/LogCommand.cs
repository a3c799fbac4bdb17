using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary><c>kvctl log [PREFIX]</c>: who changed what and when, newest first.</summary>
internal static class LogCommand
{
    /// <summary>The default limit on a terminal, so that the newest revisions do not scroll away.</summary>
    private const int TerminalRevisions = 20;

    public static Command Create()
    {
        var prefix = new OptionalArgument("PREFIX", "Show the keys that begin with this. Default: all.");
        var since = new MomentOption("--since", "Show only the revisions after this revision, age (10m) or time (2026-03-01T12:00:00Z).");
        var until = new MomentOption("--until", "Show only the revisions up to this moment.");
        NumberOption<long> limit = SharedOptions.Limit($"Stop after this many revisions. Default: {TerminalRevisions} on a terminal, otherwise all.");
        var changes = new NumberOption<int>("--changes", "Name at most this many keys of each revision.", 5) { Max = ListOptions.MaxPageSize };
        var deletes = new NumberOption<int>("--min-deletes", "Show only the revisions that deleted at least this many keys.");
        var command = new Command("log", "Lists who changed what and when, newest first. Each revision has its number, its time in UTC, its author and its "
            + "changes. A question mark follows a time that is in doubt. To undo revision 42, run kvctl revert PREFIX --to 41.")
        {
            prefix, since, until, limit, changes, deletes,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string text = prefix.GetValue(session) ?? "";
            (KeyRange range, int maxChanges) = (KeyRange.Prefix(session.PrefixBytes(text)), changes.GetRequiredValue(session));
            long max = limit.GetValue(session) ?? (session.Io.IsOutputTerminal && !session.IsJson ? TerminalRevisions : long.MaxValue);
            int minDeletes = deletes.GetValue(session) ?? 0;
            (long? first, long? last) = (await since.ResolveAsync(session, cancellationToken), await until.ResolveAsync(session, cancellationToken));
            LogOptions options = new()
            {
                Since = first is null ? null : Moment.FromRevision(first.Value),
                Until = first > last ? throw new UsageException("--since must come before --until") : last is null ? null : Moment.FromRevision(last.Value),
                MaxChanges = maxChanges,
                MinDeletes = minDeletes,
                PageSize = (int)Math.Min(max, ListOptions.MaxPageSize),
                Consistency = session.Consistency,
            };
            (long count, long oldest) = await PrintAsync(session, session.Client.History.LogAsync(range, options, cancellationToken), max, text);
            if (count == max)
            {
                session.Note($"stopped after {TextFormat.Count(count, "revision")}. For older ones, add --until {oldest - 1}, or raise --limit");
                return ExitCode.Ok;
            }

            long compacted = first is null ? (await session.Client.History.ResolveAsync(null, session.Consistency, cancellationToken)).CompactedRevision : 0;
            if (compacted > 1 || count == 0)
            {
                session.Note((count == 0 ? "no changes" : "the history ends here") + (compacted > 1 ? $"; revisions up to {compacted} are compacted" : ""));
            }

            return ExitCode.Ok;
        });
        return command;
    }

    /// <returns>How many revisions were printed, and the last one.</returns>
    private static async Task<(long Count, long Oldest)> PrintAsync(Session session, IAsyncEnumerable<RevisionSummary> revisions, long limit, string prefix)
    {
        const string JsonStart = """{"revisions":[""";
        using DoubtNotes doubts = new(session.Io);
        (long count, long oldest) = (0, 0);
        await foreach (RevisionSummary revision in revisions)
        {
            doubts.Add(oldest = revision.Revision, revision.Info);
            session.Print(!session.IsJson ? ToText(revision, prefix)
                : (count == 0 ? JsonStart : ",") + Json.Serialize(RevisionOutput.Of(revision), HistoryJson.Default.RevisionOutput));
            if (++count == limit)
            {
                break;
            }
        }

        session.Print(session.IsJson ? (count == 0 ? JsonStart : "") + "]}\n" : "");
        return (count, oldest);
    }

    private static string ToText(RevisionSummary revision, string prefix)
    {
        string head = $"{revision.Revision}  {ChangeFormat.Time(revision.Info)}  {ChangeFormat.Author(revision.Info)}  ";
        string[] lines = [.. revision.Changes.Select(change => $"{ChangeFormat.Name(change.Kind)} {TerminalEscaper.Line(change.Key.Span)}\n")];
        long omitted = revision.Puts + revision.Deletes - lines.Length;
        if (omitted == 0 && lines is [var only])
        {
            return head + only;
        }

        string counts = revision.Puts == 0 ? TextFormat.Count(revision.Deletes, "delete") : revision.Deletes == 0 ? TextFormat.Count(revision.Puts, "put")
            : $"{TextFormat.Count(revision.Puts, "put")}, {TextFormat.Count(revision.Deletes, "delete")}";
        return $"{head}{counts}\n{string.Concat(lines.Select(line => "    " + line))}{(omitted == 0 ? "" : Hints(revision, prefix, omitted))}";
    }

    /// <summary>Says how to see the rest of a large revision, and how to undo a deletion.</summary>
    private static string Hints(RevisionSummary revision, string typedPrefix, long omitted)
    {
        // The narrowest prefix undoes the fewest other writes. It can only be typed if it needs no escaping.
        string common = revision.CommonPrefix.ToString();
        string prefix = common.Length > typedPrefix.Length && TerminalEscaper.Line(revision.CommonPrefix.Span) == common ? common : typedPrefix;
        (string word, long before) = (TextFormat.ShellWord(prefix), revision.Revision - 1);
        bool suggestsRevert = prefix.Length > 0 && revision is { Deletes: > 0, Changes: not [{ Kind: KeyChangeKind.Expire }, ..] };
        return $"    and {omitted} more: kvctl diff {word} --from {before} --to {revision.Revision} --keys-only\n"
            + (suggestsRevert ? $"    to undo this and the prefix's later changes: kvctl revert {word} --to {before}\n" : "");
    }
}
