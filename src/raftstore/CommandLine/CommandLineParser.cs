using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using RaftStore.Cluster.Settings;

namespace RaftStore.Daemon.CommandLine;

/// <summary>
/// Parses the command line into name-value pairs. <see cref="SettingsLoader"/> interprets the values.
/// </summary>
internal static class CommandLineParser
{
    /// <summary>Says that an option has no value, or several; null for any other error.</summary>
    public static string? DescribeValueCount(ParseError error) =>
        error.SymbolResult switch
        {
            OptionResult { Tokens.Count: 0, Option: var option } => $"{option.Name} needs a value: {option.HelpName}.",
            OptionResult { Tokens.Count: > 1, Option: var option } => $"{option.Name} is given twice. Leave one out.",
            _ => null,
        };

    /// <summary>Reads the arguments.</summary>
    /// <param name="values">Receives the settings by name.</param>
    /// <param name="output">Where <c>--help</c> and <c>--version</c> write.</param>
    /// <returns>
    /// True if help or the version was requested and has been written. The server must not start after printing help or
    /// the version.
    /// </returns>
    /// <exception cref="SettingsException">An argument is unknown, has no value, or is given twice.</exception>
    public static bool Parse(
        IReadOnlyList<string> arguments,
        List<(string Name, string Text)> values,
        TextWriter output
    )
    {
        // Pass the empty value of "--zone=" as a separate argument, or System.CommandLine would use the next argument
        // as the value.
        arguments =
        [
            .. arguments.SelectMany<string, string>(argument => argument == "--zone=" ? ["--zone", ""] : [argument]),
        ];
        Option[] options = [.. FlagSet.All.Select(OptionFor)];
        RootCommand root = [.. options];
        ParseResult result = root.Parse(
            arguments,
            new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false }
        );
        if (result.UnmatchedTokens is [var unknown, ..])
        {
            throw new SettingsException(
                unknown.StartsWith('-')
                    ? EtcdSettings.Unknown(unknown)
                    : $"'{unknown}' does not follow a flag: settings are --NAME VALUE, and lists use commas. raftstore --help lists the settings."
            );
        }

        if (result.Errors is [var error, ..])
        {
            throw new SettingsException(DescribeValueCount(error) ?? error.Message.ReplaceLineEndings(" "));
        }

        if (result.Action is HelpAction)
        {
            output.Write(ServerHelp.Text(Console.IsOutputRedirected ? 0 : Console.WindowWidth));
            return true;
        }

        // The only other action is --version.
        if (result.Action is not null)
        {
            result.Invoke(new InvocationConfiguration { Output = output });
            return true;
        }

        foreach (Option option in options.Where(option => result.GetResult(option) is { Implicit: false }))
        {
            string name = option.Name[2..];
            string text = option is Option<bool> isOn
                ? result.GetValue(isOn).ToString()
                : result.GetValue((Option<string>)option) ?? "";
            if (text.StartsWith("--"))
            {
                throw new SettingsException($"{option.Name} has no value: '{text}' after it is another setting.");
            }

            values.Add((name, text));
        }

        return false;
    }

    private static Option OptionFor(FlagDefinition flag) =>
        flag.IsSwitch
            ? new Option<bool>("--" + flag.Name)
            : new Option<string>("--" + flag.Name) { HelpName = flag.Placeholder };
}
