using System.Text.RegularExpressions;
using DotNetEnv;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Settings as environment variables: <c>Limits__Max</c> is the key <c>Limits/Max</c>.</summary>
internal static partial class EnvFormat
{
    private const string Separator = "__";

    // The parser would replace $NAME by a variable of this process, read COLOR=#fff as empty, and find C's escapes in
    // "CORP\admin". So these characters are hidden behind noncharacters. It unescapes \? wherever it unescapes \$.
    private static readonly Dictionary<string, string> Hidden = new()
    {
        ["$"] = "?\uFDD0",
        ["#"] = "\uFDD1",
        ["\\"] = "\uFDD2",
    };

    /// <summary>Reads a <c>.env</c> file. If it has a name twice, the last value counts, as in a shell.</summary>
    public static void Read(SourceText text, SettingList settings)
    {
        string lines = text.ToString();
        if (lines.Count('\n') > SettingList.MaxCount)
        {
            throw text.Error($"line {SettingList.MaxCount + 1}", SettingList.TooLarge().Message);
        }

        string name = "";
        try
        {
            string masked = Misread().Replace(lines, found => Hidden.GetValueOrDefault(found.Value, found.Value));
            foreach (
                KeyValuePair<string, string> variable in Env.LoadContents(masked, LoadOptions.NoEnvVars())
                    .Reverse()
                    .DistinctBy(pair => pair.Key)
                    .Reverse()
            )
            {
                name = variable.Key;
                settings.Add(
                    name.Split(Separator).Aggregate("", SettingList.KeyOf),
                    Encoding.UTF8.GetBytes(
                        Hidden.Aggregate(variable.Value, (value, pair) => value.Replace(pair.Value, pair.Key))
                    )
                );
            }
        }
        catch (Superpower.ParseException e)
        {
            throw text.Error(
                $"line {e.ErrorPosition.Line}",
                "is not NAME=VALUE. A name has letters, digits and _ . -; a value with a quote needs quotes around it"
            );
        }
        catch (InvalidDataException e)
        {
            int offset = Regex.Match(lines, $@"(?m)^(\w+ +| *){Regex.Escape(name)} *=").Index;
            throw text.Error($"line {lines.AsSpan(0, offset).Count('\n') + 1}", e.Message);
        }
    }

    /// <summary>The variables for the keys of a prefix.</summary>
    /// <exception cref="UsageException">No environment can hold one of the keys.</exception>
    public static Dictionary<string, string> ToVariables(IEnumerable<StoreEntry> entries, int prefixBytes)
    {
        Dictionary<string, string> variables = [];
        foreach (
            (ByteSequence key, ByteSequence value) in entries.Where(entry =>
                !SettingKey.IsFolder(entry.Key.Span, entry.Value.Span)
            )
        )
        {
            string name = SettingKey.ToPath(Encoding.UTF8.GetString(key.Span[prefixBytes..])).Replace(":", Separator);
            bool isText = DiffPrinter.IsText(key.Span) && DiffPrinter.IsText(value.Span);
            if (!isText || name.Length == 0 || name.Contains('=') || !variables.TryAdd(name, value.ToString()))
            {
                throw new UsageException(
                    $"the key '{TerminalEscaper.Line(key.Span)}' cannot be a variable. That needs text as its value, and a name of its own without '='"
                );
            }
        }

        return variables;
    }

    /// <summary>Writes one line of a file from which a shell and <see cref="Read"/> get the value back.</summary>
    /// <exception cref="UsageException">No such file can hold the variable.</exception>
    public static string ToLine(KeyValuePair<string, string> variable)
    {
        (string name, string value) = variable;
        if (
            !Name().IsMatch(name)
            || value.Any(character => char.IsControl(character) && character is not ('\n' or '\t'))
        )
        {
            throw new UsageException(
                $"'{TerminalEscaper.Line(name)}' is no name for a .env file, or its value has a control character. Use kvctl exec, or another --format"
            );
        }

        string quoted = value.Contains('\'') ? $"\"{SpecialInQuotes().Replace(value, @"\$0")}\"" : $"'{value}'";
        return $"{name}={(Word().IsMatch(value) ? value : quoted)}\n";
    }

    /// <summary>A doubled backslash is matched only so that its second half is not.</summary>
    [GeneratedRegex("""\\\\|\\(?![n"$`])|\$|(?<==)#""")]
    private static partial Regex Misread();

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_.-]*\z")]
    private static partial Regex Name();

    [GeneratedRegex(@"^[A-Za-z0-9_.,:/@+-]*\z")]
    private static partial Regex Word();

    [GeneratedRegex("""[\\"$`]""")]
    private static partial Regex SpecialInQuotes();
}
