namespace RaftStore.Kvctl.Terminal;

/// <summary>The input and output of a command. Tests use memory.</summary>
internal sealed class CommandIo
{
    private const int WidthUsual = 80;

    /// <summary>The standard input, as bytes.</summary>
    public required Stream Input { get; init; }

    /// <summary>The standard output, as bytes, so that values are written exactly.</summary>
    public required Stream Output { get; init; }

    /// <summary>For messages and progress.</summary>
    public required TextWriter Error { get; init; }

    /// <summary>Whether the output goes to a terminal.</summary>
    public bool IsOutputTerminal { get; init; }

    /// <summary>How many characters fit on a line of the terminal.</summary>
    public Func<int> TerminalWidth { get; init; } = () => WidthUsual;

    /// <summary>How many characters fit on a line of the terminal that shows the messages; null if they go elsewhere.</summary>
    public Func<int?> ErrorWidth { get; init; } = () => null;

    /// <summary>Reads a line that the terminal does not show; null without a terminal.</summary>
    public Func<string>? ReadSecret { get; init; }

    /// <summary>Reads an environment variable.</summary>
    public Func<string, string?> Environment { get; init; } = _ => null;

    /// <summary>Writes one line to standard error, with control characters escaped.</summary>
    public void Note(string line) => Say("kvctl: " + Escape.Terminal(line));

    /// <summary>Writes a message to standard error. A terminal would break its lines within words, so they are broken between words here.</summary>
    public void Say(string text) => Error.WriteLine(ErrorWidth() is { } width ? Words.Wrap(text, width) : text);

    public static CommandIo OfProcess() => new()
    {
        Input = new InterruptibleInput(Console.OpenStandardInput()),
        Output = StandardOutput.Open(),
        Error = Console.Error,
        IsOutputTerminal = !Console.IsOutputRedirected,
        TerminalWidth = () => TerminalSize.Width(file: 1) ?? WidthUsual,
        ErrorWidth = () => TerminalSize.Width(file: 2),
        ReadSecret = Console.IsInputRedirected ? null : SecretInput.ReadLine,
        Environment = System.Environment.GetEnvironmentVariable,
    };
}
