namespace RaftStore.Storage.Files;

/// <summary>
/// Recognizes the names of this process's standard streams. Such a name must not be opened like a file: a socket cannot
/// be opened, and a file that is opened twice has two positions, so its writers overwrite each other.
/// </summary>
public static class StandardStreams
{
    /// <summary>The usual name for standard input or standard output.</summary>
    public const string Dash = "-";

    internal const int Output = 1;
    internal const int Error = 2;

    /// <summary>True for <c>-</c> and <c>/dev/stdin</c>.</summary>
    public static bool IsInput(string path) => path is Dash or "/dev/stdin";

    /// <summary>
    /// True for <c>-</c>, <c>/dev/stdout</c>, and on Linux for any other path that leads to standard output.
    /// </summary>
    public static bool IsOutput(string path) => path is Dash or "/dev/stdout" || LeadsTo(path, Output);

    internal static bool LeadsTo(string path, int descriptor) =>
        Inode.At(path) is { } found && found == Inode.Of(descriptor);
}
