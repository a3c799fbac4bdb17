using System.Text.RegularExpressions;

namespace RaftStore.TestKit;

/// <summary>Turns the plain text of a program's help into Markdown for a page in <c>docs/reference</c>.</summary>
public static class HelpMarkdown
{
    private static readonly Regex Token = new(
        @"docs/(?<page>[\w/-]+\.md)|(?<code>(?<![\w-])--[a-z][a-z0-9-]*|\w+://([^\s,;]*[^\s,;.:])?|\b[A-Z]+_[\w*]*)|[*<>]"
    );

    /// <summary>
    /// Flags, URLs and variables become code, and the names of documents become links. Markdown's own characters are
    /// escaped.
    /// </summary>
    public static string Inline(string text) => Token.Replace(text, match => match.Groups["page"].Success
                ? $"[{match.Groups["page"].Value}](../{match.Groups["page"].Value})"
            : match.Groups["code"].Success ? $"`{match.Value}`"
            : "\\" + match.Value);

    /// <summary>The section that lists the exit codes.</summary>
    public static string ExitCodes(IEnumerable<(string Code, string Meaning)> codes) =>
        $"## Exit codes\n\n{string.Concat(codes.Select(exit => $"- `{exit.Code}`: {exit.Meaning}\n"))}";
}
