using System.CommandLine;
using System.Text;
using RaftStore.Kvctl.Help;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests;

/// <summary>
/// Generates the reference page from the command tree. With <c>RAFTSTORE_UPDATE_REFERENCE=1</c>, the test rewrites the
/// page.
/// </summary>
public sealed class ReferenceTests
{
    private const int LineWidth = 160;

    [Fact]
    public void ReferencePage_CommandTree_IsCurrent()
    {
        string path = Path.Combine(Repository.Root, "docs", "reference", "kvctl.md");
        string expected = Render(HelpTests.CreateRoot());
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, expected);
        }

        Assert.True(
            expected == File.ReadAllText(path).ReplaceLineEndings("\n"),
            $"{path} is out of date. Run this test with RAFTSTORE_UPDATE_REFERENCE=1."
        );
    }

    private static string Render(KvctlRootCommand root)
    {
        var page = new StringBuilder(
            "# kvctl commands\n\n<!-- Generated from the command tree by ReferenceTests.cs. Do not edit. -->\n\n"
        );
        page.Append(Paragraphs(root.Description!)).Append("| group | commands |\n| --- | --- |\n");
        page.AppendJoin(
            "",
            root.Groups.Select(group =>
                $"| {group.Title} | {string.Join(", ", group.Commands.Select(command => $"[{command.Name}](#kvctl-{command.Name})"))} |\n"
            )
        );
        page.Append("| All commands | [global options](#global-options), [exit codes](#exit-codes) |\n\n");
        foreach ((string title, Command[] commands) in root.Groups)
        {
            page.Append("## ").Append(title).Append("\n\n");
            foreach (Command command in commands.SelectMany(HelpTests.WithDescendants))
            {
                page.Append(command.Parents.Contains(root) ? "### " : "#### ")
                    .Append(command.FullName())
                    .Append("\n\n");
                string usage = CommandHelp.Usages(command).First();
                bool repeatsHeading = command.Action is null || usage.Replace(" [options]", "") == command.FullName();
                page.Append(repeatsHeading ? "" : $"```text\n{usage}\n```\n\n");
                page.Append(Paragraphs(command.Description!));
                page.Append(command.Aliases.Count > 0 ? $"Aliases: `{string.Join("`, `", command.Aliases)}`.\n\n" : "");
                page.Append(Examples.Of(command) is { Length: > 0 } examples ? $"```bash\n{examples}\n```\n\n" : "");
                page.Append(Items([.. CommandHelp.Arguments(command), .. CommandHelp.Options(command)]));
            }
        }

        return page.Append("## Global options\n\n")
            .Append(Items([.. CommandHelp.Options(root)]))
            .Append(HelpMarkdown.ExitCodes(CommandHelp.ExitCodes))
            .ToString();
    }

    /// <summary>A paragraph that has several lines is an example, and becomes a code block.</summary>
    private static string Paragraphs(string text) =>
        string.Concat(
            text.ReplaceLineEndings("\n")
                .Split("\n\n")
                .Select(paragraph =>
                    (
                        paragraph.Contains('\n')
                            ? $"```text\n{paragraph}\n```"
                            : TextFormat.Wrap(HelpMarkdown.Inline(paragraph), LineWidth)
                    ) + "\n\n"
                )
        );

    private static string Items((string Name, string Text)[] items) =>
        items.Length == 0
            ? ""
            : string.Concat(
                items.Select(item =>
                    TextFormat
                        .Wrap($"- `{item.Name}`: {HelpMarkdown.Inline(item.Text)}", LineWidth - 2)
                        .Replace("\n", "\n  ") + "\n"
                )
            ) + "\n";
}
