using System.CommandLine;
using System.Text;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests;

/// <summary>Generates the reference page from the command tree. With <c>RAFTSTORE_UPDATE_REFERENCE=1</c>, the test rewrites the page.</summary>
public sealed class ReferenceTests
{
    private const int LineWidth = 160;

    [Fact]
    public void ReferencePage_CommandTree_IsCurrent()
    {
        string path = Path.Combine(Repository.Root, "docs", "reference", "kvctl.md");
        string expected = Render(CreateRoot());
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, expected);
        }

        Assert.True(expected == File.ReadAllText(path).ReplaceLineEndings("\n"), $"{path} is out of date. Run this test with RAFTSTORE_UPDATE_REFERENCE=1.");
    }

    [Fact]
    public void EveryCommandAndOption_HasADescription() =>
        Assert.All(Descendants(CreateRoot()), command => Assert.All<Symbol>(
            [command, .. command.Arguments, .. command.Options], symbol => Assert.False(string.IsNullOrEmpty(symbol.Description), symbol.Name)));

    private static RootCommand CreateRoot() => CommandRunner.CreateRoot(new CommandIo { Input = Stream.Null, Output = Stream.Null, Error = TextWriter.Null });

    private static IEnumerable<Command> Descendants(Command command) =>
        command.Subcommands.Where(child => !child.Hidden).SelectMany(child => Descendants(child).Prepend(child));

    private static string Render(RootCommand root)
    {
        var page = new StringBuilder("# kvctl\n\n<!-- Generated from the command tree by tests/Kvctl.Tests/ReferenceTests.cs. Do not edit. -->\n\n");
        page.Append(Paragraphs(root.Description!));
        page.Append(TextFormat.Wrap(
            "Commands: " + string.Join(", ", root.Subcommands.Select(child => $"[{child.Name}](#kvctl-{child.Name})")) + ".", LineWidth));
        page.Append("\n\n## Global options\n\n").Append(Parameters(root));
        foreach (Command command in Descendants(root))
        {
            page.Append(command.Parents.Contains(root) ? "## " : "### ").Append(command.FullName()).Append("\n\n");
            if (command.Action is not null)
            {
                string[] usage = [command.FullName(), .. command.Arguments.Select(Usage), command.Options.Count > 0 ? "[options]" : ""];
                page.Append("    ").Append(string.Join(' ', usage).TrimEnd()).Append("\n\n");
            }

            page.Append(Paragraphs(command.Description!));
            page.Append(command.Aliases.Count > 0 ? $"Aliases: `{string.Join("`, `", command.Aliases)}`.\n\n" : "").Append(Parameters(command));
        }

        return page.ToString().TrimEnd() + "\n";
    }

    /// <summary>A paragraph that is indented or has several lines is an example, and becomes a code block.</summary>
    private static string Paragraphs(string text) => string.Concat(text.ReplaceLineEndings("\n").Split("\n\n").Select(paragraph =>
        (paragraph.StartsWith(' ') || paragraph.Contains('\n') ? $"```text\n{paragraph}\n```" : TextFormat.Wrap(Escaped(paragraph), LineWidth)) + "\n\n"));

    private static string Parameters(Command command)
    {
        string[] items =
        [
            .. command.Arguments.Select(argument => Item(argument.Name, argument.Description, argument.HasDefaultValue ? argument.GetDefaultValue() : null)),
            .. command.Options.Where(option => !option.Hidden && option.Action is null).Select(option => Item(
                string.Join(", ", [option.Name, .. option.Aliases]) + (option.ValueType == typeof(bool) ? "" : " " + (option.HelpName ?? "VALUE")),
                (option.Required ? "Required. " : "") + option.Description,
                option.HasDefaultValue ? option.GetDefaultValue() : null)),
        ];
        return items.Length == 0 ? "" : string.Concat(items) + "\n";
    }

    private static string Item(string name, string? description, object? defaultValue) => TextFormat.Wrap(
        $"- `{name}`: {Escaped(description!)}{(defaultValue is null or "" or bool ? "" : $" Default: `{defaultValue}`.")}", LineWidth - 2)
        .Replace("\n", "\n  ") + "\n";

    private static string Usage(Argument argument)
    {
        string name = argument.Name + (argument.Arity.MaximumNumberOfValues > 1 ? "…" : "");
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }

    private static string Escaped(string text) => text.Replace("*", "\\*").Replace("<", "\\<");
}
