namespace RaftStore.Kvctl.Sessions;

/// <summary>Which commands honour which global option. The parser accepts all of them everywhere.</summary>
internal static class OptionScope
{
    /// <summary>
    /// Finds a global option on the command line that the command would ignore. Variables and contexts are only
    /// defaults, so they do not count.
    /// </summary>
    /// <returns>The error, or null.</returns>
    public static string? FindIgnored(ParseResult parsed)
    {
        string command = parsed.CommandResult.Command.FullName();
        Option? ignored = parsed.RootCommandResult.Command.Options.FirstOrDefault(option =>
            option.Action is null
            && parsed.GetResult(option) is { Implicit: false }
            && !Honours(command.Split(' ')[1..], option.Name, parsed)
        );
        return ignored is null ? null : $"{ignored.Name} does not apply to {command}; leave it out";
    }

    private static bool Honours(string[] command, string option, ParseResult parsed) =>
        (option, command) switch
        {
            (_, ["cluster", _] or ["completion" or "options"]) => false,

            // Some commands print no JSON, and some nothing else.
            ("--output", ["exec"]) => false,
            ("--output", _) => parsed.GetValue<string>(option) == "json"
                ? command is not (["tls", _] or ["context", not "list"] or ["logout" or "top"])
                : command is not (["export" or "txn"] or ["auth", "export"]),
            ("--consistency", _) => command
                is [
                        "get"
                        or "list"
                        or "log"
                        or "history"
                        or "diff"
                        or "export"
                        or "exec"
                        or "locks"
                        or "settings"
                        or "check",
                    ]
                    or ["quota" or "retention", "list"]
                    or ["snapshot", "save"],

            // The other options say how to reach a cluster, so they do not apply to a command that only uses files.
            (_, ["backup", "list"]) => parsed.GetValue<string>("TARGET") is null,
            (_, ["tls" or "backup", _] or ["snapshot", not "save"] or ["context", not "add"]) => false,

            // A login takes only its own name and password, and a logout ends only the saved login.
            ("--user" or "--token-file", ["login" or "logout"]) => false,
            _ => true,
        };
}
