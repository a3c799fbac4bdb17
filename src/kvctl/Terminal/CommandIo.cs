namespace RaftStore.Kvctl.Terminal;

/// <summary>The standard streams and the environment of a command. Tests replace them.</summary>
internal sealed record CommandIo
{
    private const int DefaultWidth = 80;

    /// <summary>The standard input, as bytes.</summary>
    public required Stream Input { get; init; }

    /// <summary>The standard output, as bytes, so that values are written exactly.</summary>
    public required Stream Output { get; init; }

    /// <summary>The standard error, for messages and progress.</summary>
    public required TextWriter Error { get; init; }

    /// <summary>Returns a token that is cancelled once the reader of standard output has gone.</summary>
    public Func<CancellationToken> WatchOutput { get; init; } = () => CancellationToken.None;

    /// <summary>Whether the output goes to a terminal.</summary>
    public bool IsOutputTerminal { get; init; }

    /// <summary>The width of standard output's terminal, in columns.</summary>
    public Func<int> TerminalWidth { get; init; } = () => DefaultWidth;

    /// <summary>The width of standard error's terminal; null if it is redirected.</summary>
    public Func<int?> ErrorWidth { get; init; } = () => null;

    /// <summary>Reads a line without echo; null without a terminal.</summary>
    public Func<string>? ReadSecret { get; init; }

    /// <summary>Reads an environment variable.</summary>
    public Func<string, string?> Environment { get; init; } = _ => null;

    /// <summary>Whether only the command runs in this process, so that it may treat each child as its own.</summary>
    public bool OwnsProcess { get; init; }

    /// <summary>Whether the input comes from a terminal.</summary>
    public bool IsInputTerminal => ReadSecret is not null;

    /// <summary>The width at which to wrap standard output. Only a terminal has a limit.</summary>
    public int WrapWidth => IsOutputTerminal ? TerminalWidth() : int.MaxValue;

    /// <summary>The value of an environment variable; null if it is unset or empty.</summary>
    public string? Variable(string name) => Environment(name) is { Length: > 0 } value ? value : null;

    /// <summary>Writes text to standard output as UTF-8, without escaping it.</summary>
    public void Write(string text) => Output.Write(Encoding.UTF8.GetBytes(text));

    /// <summary>Writes one line to standard error, with control characters escaped.</summary>
    public void Note(string line) => Say("kvctl: " + TerminalEscaper.Terminal(line));

    /// <summary>
    /// Writes a message to standard error without escaping. On a terminal, the message is word-wrapped.
    /// </summary>
    public void Say(string text) => Error.WriteLine(ErrorWidth() is { } width ? TextFormat.Wrap(text, width) : text);

    public static CommandIo OfProcess() =>
        new()
        {
            Input = new InterruptibleInput(Console.OpenStandardInput()),
            Output = StandardOutput.Open(),
            WatchOutput = StandardOutput.Watch,
            Error = Console.Error,
            IsOutputTerminal = !Console.IsOutputRedirected,
            TerminalWidth = () => TerminalSize.Width(file: 1) ?? DefaultWidth,
            ErrorWidth = () => TerminalSize.Width(file: 2),
            ReadSecret = Console.IsInputRedirected ? null : PasswordPrompt.ReadLine,
            Environment = System.Environment.GetEnvironmentVariable,
            OwnsProcess = true,
        };
}

/// <summary>Reads a password from the terminal, without echo.</summary>
internal static class PasswordPrompt
{
    /// <summary>Reads until Enter. Backspace removes a character.</summary>
    public static string ReadLine()
    {
        StringBuilder typed = new();
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            if (key.Key == ConsoleKey.Backspace)
            {
                typed.Length = Math.Max(0, typed.Length - 1);
            }
            else if (!char.IsControl(key.KeyChar))
            {
                typed.Append(key.KeyChar);
            }
        }

        return typed.ToString();
    }
}
