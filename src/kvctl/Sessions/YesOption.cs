using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary><c>--yes</c>, and the question that it answers.</summary>
internal sealed class YesOption : Option<bool>
{
    public YesOption()
        : base("--yes", "-y") => Description = "Do not ask for confirmation.";

    public bool GetValue(Session session) => session.Parsed.GetValue(this);

    /// <summary>Asks a question, unless the option is given, and reads the answer from standard input.</summary>
    /// <returns>False if the user declines.</returns>
    /// <exception cref="UsageException">The input has ended, or the user pressed Ctrl-C.</exception>
    public async Task<bool> ConfirmAsync(Session session, string question, CancellationToken cancellationToken)
    {
        if (GetValue(session))
        {
            return true;
        }

        session.Io.Error.Write($"{TerminalEscaper.Terminal(question)} [y/N] ");
        string? answer = await ReadAnswerAsync(session.Io, cancellationToken);
        if (answer is null)
        {
            session.Io.Error.WriteLine();
            throw new UsageException(
                "there was no answer, so nothing was changed. Add --yes to go ahead without asking"
            );
        }

        if (answer.Trim().ToUpperInvariant() is "Y" or "YES")
        {
            return true;
        }

        session.Note("nothing was changed");
        return false;
    }

    /// <summary>
    /// Says that a command destroys history, and asks only on a terminal, so that scheduled jobs keep running.
    /// </summary>
    /// <param name="loss">What is destroyed, such as "the history before revision 7".</param>
    /// <inheritdoc cref="ConfirmAsync"/>
    public async Task<bool> ConfirmHistoryLossAsync(Session session, string loss, CancellationToken cancellationToken)
    {
        // With -o json, scripts read errors from standard error as JSON.
        if (!session.IsJson || session.Io.IsInputTerminal)
        {
            session.Note(
                $"this deletes {loss} for good. You cannot read or undo those changes afterwards, except from a backup"
            );
        }

        return !session.Io.IsInputTerminal || await ConfirmAsync(session, "Delete that history?", cancellationToken);
    }

    private static async Task<string?> ReadAnswerAsync(CommandIo io, CancellationToken cancellationToken)
    {
        using StreamReader input = new(io.Input, leaveOpen: true);
        try
        {
            return await input.ReadLineAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }
}
