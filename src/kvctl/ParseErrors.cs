using System.CommandLine.Parsing;

namespace RaftStore.Kvctl;

/// <summary>Describes a parse error in one line, and suggests a correction.</summary>
/// <remarks>
/// The parser takes an unknown option for an argument wherever it can. So <see cref="Of"/> first looks for such
/// options, even if parsing succeeded. Then it explains words that matched nothing, and last the parser's own errors.
/// Many hints are for users who type what etcdctl or Consul would accept.
/// </remarks>
internal static class ParseErrors
{
    /// <summary>
    /// Maps commands and options of other tools to kvctl's names. In a two-word key such as "user passwd", the first
    /// word is the parent command, and the synonym applies only under that command.
    /// </summary>
    private static readonly Dictionary<string, string> Synonyms = new()
    {
        ["endpoint"] = "status",
        ["health"] = "status",
        ["leader"] = "status",
        ["move-leader"] = "transfer",
        ["scan"] = "list",
        ["keys"] = "list",
        ["cat"] = "get",
        ["increment"] = "incr",
        ["restore"] = "snapshot restore",
        ["rollback"] = "undo",
        ["config"] = "settings",
        ["alarm"] = "status",
        ["version"] = "--version",
        ["--rev"] = "--revision",
        ["watch --rev"] = "--from-revision",
        ["--data-dir"] = "--data",
        ["--peer-urls"] = "--peer",
        ["-w"] = "-o",
        ["--write-out"] = "-o",
        ["lease timetolive"] = "get",
        ["member repair"] = "replace",
        ["snapshot status"] = "inspect",
        ["snapshot verify"] = "inspect",
        ["user passwd"] = "password",
        ["user get"] = "list",
        ["user grant-role"] = "roles",
        ["user revoke-role"] = "roles",
        ["role add"] = "set",
        ["role get"] = "list",
        ["role grant-permission"] = "set",
        ["role revoke-permission"] = "set",
    };

    /// <summary>
    /// Hints for users who pass <c>get</c> a range option from another tool, such as <c>--prefix</c>. The
    /// <c>kvctl get</c> command reads only one key.
    /// </summary>
    private static readonly Dictionary<string, string> RangeHints = new()
    {
        ["--prefix"] = "to list the keys with a prefix, use kvctl list PREFIX",
        ["--from-key"] = "to read a range, use kvctl list --start a --end z",
        ["--keys-only"] = "to list keys, use kvctl list --keys-only",
        ["--limit"] = "to read several keys, use kvctl list --limit N",
    };

    /// <summary>The error message; null if the command line is valid.</summary>
    public static string? Of(ParseResult parsed)
    {
        Command command = parsed.CommandResult.Command;
        if (RecursionHint(parsed) is { } hint)
        {
            return hint;
        }

        if (MistypedOption(parsed) is { } option)
        {
            return DescribeMistyped(parsed, option);
        }

        // With --help, the parser reports no errors, but still lists unknown commands as unmatched tokens.
        if (parsed.Errors.Count == 0 && (parsed.UnmatchedTokens.Count == 0 || command.Subcommands.Count == 0))
        {
            return null;
        }

        if (parsed.UnmatchedTokens is [var word, ..])
        {
            return DescribeUnmatched(parsed, word);
        }

        ParseError error = parsed.Errors[0];
        bool isAboutCommand = error.SymbolResult is null or CommandResult;
        bool isCommandMissing = isAboutCommand && command.Subcommands.Count > 0;
        if (!isCommandMissing)
        {
            return Describe(error);
        }

        return command is RootCommand
            ? "a command is missing, such as get or put"
            : $"a command is missing: {string.Join(", ", command.Subcommands.Select(known => known.Name))}";
    }

    private static string DescribeMistyped(ParseResult parsed, string option)
    {
        Command command = parsed.CommandResult.Command;
        if (command.Name == "get" && RangeHints.TryGetValue(option, out string? list))
        {
            return $"get reads one key; {list}";
        }

        // The option exists, so the parser must have taken it as the value of the option before it.
        if (OptionsOf(command).Contains(option))
        {
            return $"the option before {option} needs a value{PrefixBeforeOptionHint(parsed, option)}";
        }

        string? advice = Suggest(option, OptionsOf(command), command.Name);
        if (advice is null && command.Name == "put")
        {
            advice = "; if it is a value, put a lone -- before it";
        }

        return $"unknown option '{option}'{advice}";
    }

    private static string DescribeUnmatched(ParseResult parsed, string word)
    {
        if (IsBeforeCommand(parsed))
        {
            return UnknownCommand(word, parsed.RootCommandResult.Command);
        }

        Command command = parsed.CommandResult.Command;
        return command.Subcommands.Count > 0
            ? UnknownCommand(word, command)
            : Unexpected(ForeignOption(parsed) ?? word, command);
    }

    /// <summary>True if an unknown word precedes a known command, as in <c>endpoint status</c>.</summary>
    public static bool IsBeforeCommand(ParseResult parsed) =>
        parsed.UnmatchedTokens is [var word, ..]
        && parsed
            .Tokens.TakeWhile(token => token != parsed.CommandResult.IdentifierToken)
            .Any(token => token.Value == word);

    /// <summary>Translates the option with which Consul's and ZooKeeper's tools select a whole prefix.</summary>
    private static string? RecursionHint(ParseResult parsed)
    {
        string? option = parsed
            .Tokens.Select(token => token.Value)
            .TakeWhile(word => word != "--")
            .FirstOrDefault(word => word is "-recurse" or "--recurse" or "--recursive" or "-r" or "-R");
        string? meant = parsed.CommandResult.Command.Name switch
        {
            "get" or "list" => "list",
            "del" => "del --prefix",
            "watch" => "watch --prefix",
            _ => null,
        };
        if (meant is null || option is null || parsed.CommandResult.Parent != parsed.RootCommandResult)
        {
            return null;
        }

        IEnumerable<string> arguments = parsed
            .CommandResult.Tokens.Select(token => token.Value)
            .Concat(parsed.UnmatchedTokens);
        string prefix = arguments.FirstOrDefault(word => word != option, "PREFIX");
        return $"unknown option '{option}'; for all keys with a prefix, use kvctl {meant} {Terminal.ShellSyntax.Word(prefix)}";
    }

    /// <summary>
    /// Finds a short option that kvctl lacks but another store's command-line tool has. The parser may have mistaken
    /// the unknown option for a key.
    /// </summary>
    private static string? ForeignOption(ParseResult parsed) =>
        parsed
            .Tokens.FirstOrDefault(token => token.Value is ['-', not '-', ..] && Synonyms.ContainsKey(token.Value))
            ?.Value;

    private static string Unexpected(string word, Command command) =>
        word.StartsWith('-')
            ? $"unknown option '{word}'" + Suggest(word, OptionsOf(command))
            : $"unexpected argument '{word}'"
                + (command.Parents.First() is RootCommand ? command.Name : "") switch
                {
                    "put" => "; a value with spaces needs quotes",
                    "get" => $"; {RangeHints["--from-key"]}",
                    "list" => "; to list a range, use --start a --end z",
                    _ => "",
                };

    private static string UnknownCommand(string word, Command parent) =>
        (parent.Name, word) switch
        {
            ("settings", _) when word.Contains('=') => $"to change a setting, use kvctl settings set {word}",
            ("settings", _) =>
                $"unknown command '{word}'; kvctl settings shows them all, kvctl settings set NAME=VALUE changes one",
            ("chaos", "kill" or "pause") => $"to {word} a node, use kvctl cluster {word} NODE",
            (_, "mirror" or "make-mirror") =>
                "for a standby, see docs/recover-from-a-disaster.md. For a live copy of keys, use etcdctl make-mirror",
            (_, "ttl") =>
                "a key lives as long as its lease: kvctl get KEY --meta names it, and kvctl lease get ID shows its time",
            (_, "defrag" or "defragment") =>
                "no defrag is needed: the nodes give back free memory and disk space by themselves",
            _ => $"unknown command '{word}'"
                + Suggest(word, parent.Subcommands.Select(known => known.Name), parent.Name),
        };

    private static string Describe(ParseError error)
    {
        (string name, Type type) = error.SymbolResult switch
        {
            OptionResult option => (NameOf(option), option.Option.ValueType),
            ArgumentResult { Parent: OptionResult option } => (NameOf(option), option.Option.ValueType),
            ArgumentResult argument => (argument.Argument.Name, argument.Argument.ValueType),
            _ => ("", typeof(void)),
        };
        Type plain = Nullable.GetUnderlyingType(type) ?? type;
        bool isNumber = plain == typeof(int) || plain == typeof(long);
        return error.SymbolResult?.Tokens switch
        {
            _ when name.Length == 0 => error.Message,
            [] when error.SymbolResult is OptionResult { IdentifierToken: not null } =>
                $"{name} needs a value{TrailingPrefixHint(error.SymbolResult)}",
            [] when name == "REVISION" => "REVISION is missing; kvctl log shows the newest revisions",
            [] => $"{name} is missing",
            [var token] when isNumber => $"{name} '{token.Value}' is not a whole number, or too large",
            [_, _, ..] when name.StartsWith('-') => $"{name} is given twice",
            [_] when error.SymbolResult is ArgumentResult { Argument.Arity.MinimumNumberOfValues: > 1 and var min } =>
                $"give at least {min} {name}s",
            _ => error.Message,
        };
    }

    /// <summary>The long name that the user typed, which may be an alias.</summary>
    private static string NameOf(OptionResult option) =>
        option.IdentifierToken?.Value is ['-', '-', ..] typed ? typed : option.Option.Name;

    /// <summary>Suggests the kvctl form of an etcdctl-style command such as <c>del a --prefix</c>.</summary>
    private static string TrailingPrefixHint(SymbolResult option) =>
        option
            is OptionResult
            {
                Option.Name: "--prefix",
                Parent: CommandResult { Tokens: [var key, ..], Command.Name: var command }
            }
            ? $": use kvctl {command} --prefix {key.Value}"
            : "";

    /// <summary>
    /// The same for <c>del a --prefix --dry-run</c>, where the parser takes the second option for the prefix.
    /// </summary>
    private static string PrefixBeforeOptionHint(ParseResult parsed, string option) =>
        parsed
            .CommandResult.Children.Where(child => child.Tokens is [var value] && value.Value == option)
            .Select(TrailingPrefixHint)
            .FirstOrDefault()
            is { Length: > 0 } hint
            ? $"{hint} {option}"
            : "";

    /// <summary>
    /// Finds a mistyped option such as <c>--prve</c>, which the parser would accept as a value. Arguments after
    /// <c>--</c> are not checked. A word with one dash counts only for <c>txn</c> and <c>list</c>.
    /// </summary>
    private static string? MistypedOption(ParseResult parsed) =>
        parsed
            .Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash)
            .FirstOrDefault(token =>
                token.Type == TokenType.Argument
                && (
                    token.Value.StartsWith("--")
                    || (
                        parsed.CommandResult.Command.Name is "txn" or "list"
                        && token.Value is ['-', (>= 'a' and <= 'z') or (>= 'A' and <= 'Z'), ..]
                    )
                )
            )
            ?.Value.Split('=')[0];

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.Select(option => option.Name).Concat(command.Parents.OfType<Command>().SelectMany(OptionsOf));

    /// <summary>A "did you mean" clause with a synonym or a similar known word; null if there is neither.</summary>
    private static string? Suggest(string word, IEnumerable<string> known, string parent = "")
    {
        string? synonym = Synonyms.GetValueOrDefault($"{parent} {word}") ?? Synonyms.GetValueOrDefault(word);
        string meant = synonym ?? known.MinBy(candidate => Distance(word, candidate)) ?? "";
        int maxTypos = Math.Max(1, word.Length / 3);
        return synonym is not null || Distance(word, meant) <= maxTypos ? $"; did you mean {meant}?" : null;
    }

    /// <summary>The edit distance between two strings. Swapping two adjacent characters counts as one edit.</summary>
    private static int Distance(string one, string other)
    {
        int[,] distance = new int[one.Length + 1, other.Length + 1];
        for (int i = 0; i <= one.Length; i++)
        {
            for (int j = 0; j <= other.Length; j++)
            {
                distance[i, j] =
                    i == 0 || j == 0
                        ? i + j
                        : Math.Min(
                            Math.Min(distance[i - 1, j], distance[i, j - 1]) + 1,
                            distance[i - 1, j - 1] + (one[i - 1] == other[j - 1] ? 0 : 1)
                        );
                if (i > 1 && j > 1 && one[i - 1] == other[j - 2] && one[i - 2] == other[j - 1])
                {
                    distance[i, j] = Math.Min(distance[i, j], distance[i - 2, j - 2] + 1);
                }
            }
        }

        return distance[one.Length, other.Length];
    }
}
