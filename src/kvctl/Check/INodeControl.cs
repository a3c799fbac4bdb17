using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>Kills, starts, pauses and resumes the nodes of a cluster.</summary>
internal interface INodeControl
{
    /// <param name="verb"><c>kill</c>, <c>start</c>, <c>pause</c> or <c>resume</c>.</param>
    Task<NodeControlResult> RunAsync(string verb, CheckTargetNode node);
}

/// <param name="Error">The error message; null on success.</param>
/// <param name="DidNothing">True if the command definitely changed nothing.</param>
internal readonly record struct NodeControlResult(string? Error, bool DidNothing)
{
    /// <summary>The result of a command that has ended. Exit code 2 means that it refused to do anything.</summary>
    /// <param name="error">What the command wrote to standard error.</param>
    public static NodeControlResult Of(string command, int exitCode, string error)
    {
        if (exitCode == ExitCode.Ok)
        {
            return default;
        }

        string[] lines = error.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        string message = lines.Length > 0 ? TerminalEscaper.Line(string.Join(' ', lines)) : $"exit code {exitCode}";
        return new($"{command}: {message}", DidNothing: exitCode == ExitCode.Usage);
    }
}
