namespace RaftStore.Kvctl.Terminal;

/// <summary>Writes suggested command lines for the user's shell: PowerShell on Windows, and sh elsewhere.</summary>
internal static class ShellSyntax
{
    /// <summary>The full path of cmd.exe. Given only its name, Windows would try the current directory first.</summary>
    public static string WindowsCommandInterpreter => Path.Combine(Environment.SystemDirectory, "cmd.exe");

    /// <summary>Quotes an argument, unless the shell would leave it alone.</summary>
    public static string Word(string text)
    {
        // PowerShell makes an array of words with commas.
        string punctuation = OperatingSystem.IsWindows() ? "/._-:" : "/._-:,";
        bool isPlain = text.All(character => char.IsAsciiLetterOrDigit(character) || punctuation.Contains(character));
        return isPlain && text.Length > 0 ? text : Quote(text);
    }

    /// <summary>The statement that sets an environment variable for all later commands.</summary>
    public static string Export(string name, string value) =>
        OperatingSystem.IsWindows() ? $"$env:{name} = {Quote(value)}" : $"export {name}={Word(value)}";

    /// <summary>
    /// A command that runs with an environment variable. In PowerShell, the variable stays set afterwards.
    /// </summary>
    public static string WithVariable(string name, string value, string command) =>
        OperatingSystem.IsWindows() ? $"{Export(name, value)}; {command}" : $"{name}={Word(value)} {command}";

    /// <summary>PowerShell also takes the typographic single quotes for quotes. Doubling escapes each.</summary>
    internal static string QuoteForPowerShell(string text)
    {
        foreach (string quote in new[] { "'", "\u2018", "\u2019", "\u201A", "\u201B" })
        {
            text = text.Replace(quote, quote + quote, StringComparison.Ordinal);
        }

        return $"'{text}'";
    }

    private static string Quote(string text) =>
        OperatingSystem.IsWindows() ? QuoteForPowerShell(text) : $"'{text.Replace("'", @"'\''")}'";
}
