using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Describes changes: their kinds, times and authors.</summary>
internal static class ChangeFormat
{
    /// <summary>Stands for the time and the author of a change if they were not recorded.</summary>
    public const string Unknown = "unknown";

    /// <summary>Clocks that differ by no more than this count as equal, as on the server.</summary>
    private static readonly TimeSpan ClockTolerance = TimeSpan.FromSeconds(1);

    /// <summary>True if a time is later than this machine's clock allows.</summary>
    public static bool IsInFuture(DateTimeOffset? time) => time > DateTimeOffset.UtcNow + ClockTolerance;

    /// <summary>
    /// The cluster notices a wrong clock only once another clock follows it. Until then, a time in the future gives it
    /// away.
    /// </summary>
    public static bool IsInDoubt(ChangeInfo? info) => info is not null && (info.IsTimeInDoubt || IsInFuture(info.Time));

    /// <summary>The time in UTC, with a question mark if it is in doubt.</summary>
    public static string Time(ChangeInfo? info) =>
        info is null ? Unknown : Moment.Format(info.Time) + (IsInDoubt(info) ? "?" : "");

    /// <summary>The author, escaped. A token is marked, because a user may have the same name.</summary>
    public static string Author(ChangeInfo? info) =>
        info is null ? Unknown : TerminalEscaper.Line(info.Author) + (info.AuthorKind == "token" ? " (token)" : "");

    /// <summary>
    /// What a change took back, and its escaped message after a separator; empty if there is neither. The message is
    /// in quotes, so that it cannot pass for what the store has recorded.
    /// </summary>
    public static string Why(ChangeInfo? info, string separator)
    {
        string undo = info?.Undid > 0 ? $"undoes {info.Undid} " : "";
        string revert = info?.RevertedTo > 0 ? $"reverts to {info.RevertedTo} " : "";
        string why = undo + revert + (info?.Message is { } message ? Quote(message) : "");
        return why.Length == 0 ? "" : separator + why.TrimEnd();
    }

    public static string Name(KeyChangeKind kind) =>
        kind switch
        {
            KeyChangeKind.Put => "put",
            KeyChangeKind.Expire => "expire",
            _ => "delete",
        };

    private static string Quote(string message) => '"' + TerminalEscaper.Line(message).Replace("\"", "\\\"") + '"';
}

/// <summary>
/// Explains the question marks in a list of changes, with one note for each run of revisions. Add the changes newest
/// first.
/// </summary>
internal sealed class DoubtNotes(CommandIo io) : IDisposable
{
    private (long First, long Last)? _run;

    public void Add(long revision, ChangeInfo? info)
    {
        if (ChangeFormat.IsInDoubt(info))
        {
            _run = (revision, _run?.Last ?? revision);
        }
        else
        {
            EndRun();
        }
    }

    public void Dispose() => EndRun();

    private void EndRun()
    {
        if (_run is var (first, last))
        {
            io.Note(
                $"{(first == last ? $"the time of revision {first} is" : $"the times of revisions {first} to {last} are")} in doubt: the leader's clock "
                    + "disagreed with a later leader's, or with this machine's. Choose by revision there, not by time"
            );
        }

        _run = null;
    }
}
