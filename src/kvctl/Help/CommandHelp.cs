using RaftStore.Cluster.Settings;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Help;

/// <summary>
/// Writes <c>--help</c> and <c>kvctl options</c>. The reference page is generated from the same parts.
/// </summary>
/// <remarks>
/// A list of commands shows the first sentence of each description, so that sentence must fit one line.
/// </remarks>
internal static class CommandHelp
{
    public static readonly (string Code, string Meaning)[] ExitCodes =
    [
        ($"{ExitCode.Ok}", "ok"),
        ($"{ExitCode.NotFound}", "not found"),
        ($"{ExitCode.Usage}", "wrong usage"),
        ($"{ExitCode.ConditionFailed}", "condition failed"),
        ($"{ExitCode.Unavailable}", "unavailable and not applied"),
        ($"{ExitCode.Unknown}", "a write may have been applied"),
        ($"{ExitCode.CheckFailed}", "a check failed"),
        ($"{ExitCode.Denied}", "not logged in or not permitted"),
    ];

    public static Command CreateOptions()
    {
        var command = new Command("options", "Lists the global options, environment variables and exit codes.");
        command.SetAction(parsed =>
        {
            var root = (KvctlRootCommand)parsed.RootCommandResult.Command;
            Print(root.Io, help =>
            {
                help.Table(
                    "Global options",
                    [.. Options(root), ("-h, --help", "Show a command's help."), ("--version", "Show kvctl's version.")]
                );
                help.Paragraph(
                    "Contexts and logins are saved in kvctl/contexts.json, under XDG_CONFIG_HOME or else ~/.config."
                );
                help.Table("Exit codes", ExitCodes);
            });
        });
        return command;
    }

    /// <summary>Writes a command's help to standard output.</summary>
    public static void Write(Command command, CommandIo io) => Print(io, help =>
        {
            help.Paragraph(command.Description!);
            if (command is KvctlRootCommand root)
            {
                root.Groups.ForEach(group =>
                    help.Table(
                        group.Title,
                        group.Commands.Select(Row),
                        root.Subcommands.Max(child => child.Name.Length)
                    )
                );
                help.Paragraph(
                    $"Exit codes: {string.Join(", ", ExitCodes.Select(exit => $"{exit.Code} {exit.Meaning}"))}."
                );
            }

            help.Verbatim("Usage", string.Join('\n', Usages(command)));
            help.Verbatim("Aliases", string.Join(", ", command.Aliases));
            help.Verbatim("Examples", Examples.Of(command));
            if (command is not RootCommand)
            {
                help.Table("Commands", command.Subcommands.Select(Row));
                help.Table("Arguments", Arguments(command));
                help.Table("Options", Options(command));
            }

            string details =
                command.Subcommands.Count > 0
                    ? $"For details and examples, run {command.FullName()} COMMAND --help.\n"
                    : "";
            help.Paragraph(
                details
                    + command.FullName().Split(' ') switch
                    {
                        // A local cluster refuses the global options.
                        [_, "cluster"] => "For all other commands, run kvctl --help.",
                        [_, "cluster", _] =>
                            "For the variables that choose the directory and the ports, run kvctl cluster --help.",
                        _ => "For global options such as --endpoints and -o json, run kvctl options.",
                    }
            );
        });

    /// <summary>The first sentence of a command's description.</summary>
    public static string Summary(Command command) =>
        command.Description!.Split([". ", ".\n"], 2, StringSplitOptions.None)[0].TrimEnd('.');

    /// <summary>How to call a command itself, and how to call its subcommands.</summary>
    public static IEnumerable<string> Usages(Command command)
    {
        if (command.Action is not null)
        {
            IEnumerable<string> required = command
                .Options.Where(option => option.Required)
                .Select(option => $"{option.Name} {option.HelpName}");
            string[] words =
            [
                command.FullName(),
                .. command.Arguments.Select(Usage),
                .. required,
                Options(command).Any() ? "[options]" : "",
            ];

            // A program to run takes all later words as its own.
            yield return string.Join(' ', words).TrimEnd().Replace("[COMMAND…] [options]", "[options] [-- COMMAND…]");
        }

        if (command.Subcommands.Count > 0)
        {
            yield return $"{command.FullName()} COMMAND [options]";
        }
    }

    public static IEnumerable<(string Name, string Text)> Arguments(Command command) =>
        command.Arguments.Select(argument =>
            (
                argument.Name,
                argument.Description + Default(argument.HasDefaultValue ? argument.GetDefaultValue() : null)
            )
        );

    /// <summary>
    /// A command's own options, each with its short names first. Leaves out <c>--help</c> and <c>--version</c>, which
    /// are the options with an action.
    /// </summary>
    public static IEnumerable<(string Name, string Text)> Options(Command command) =>
        command
            .Options.Where(option => option.Action is null)
            .Select(option =>
                (
                    string.Join(", ", option.Aliases.Prepend(option.Name).OrderBy(name => name.StartsWith("--")))
                        + (option.ValueType == typeof(bool) ? "" : " " + (option.HelpName ?? "VALUE")),
                    (option.Required ? "Required. " : "")
                        + option.Description
                        + Default(option.HasDefaultValue ? option.GetDefaultValue() : null)
                )
            );

    private static void Print(CommandIo io, Action<HelpWriter> compose)
    {
        HelpWriter help = new(io.IsOutputTerminal ? io.TerminalWidth() : 0);
        compose(help);
        io.Write(help.ToString());
    }

    private static (string Name, string Text) Row(Command command) => (command.Name, Summary(command));

    private static string Default(object? value) => value is null or "" or bool ? "" : $" Default: {value}.";

    private static string Usage(Argument argument)
    {
        string name = argument.Name + (argument.Arity.MaximumNumberOfValues > 1 ? "…" : "");
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }
}
