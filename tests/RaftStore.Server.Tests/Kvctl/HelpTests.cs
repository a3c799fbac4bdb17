using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using RaftStore.Kvctl.Help;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests;

/// <summary>The help fits a screen, and its examples are valid.</summary>
public sealed class HelpTests
{
    private const int MaxLines = 80,
        MaxColumns = 100;

    private readonly KvctlRootCommand _root = CreateRoot();

    [Fact]
    public void EveryCommand_IsInOneGroup() =>
        Assert.Equal(_root.Subcommands, _root.Groups.SelectMany(group => group.Commands));

    [Fact]
    public void EveryCommandAndOption_HasADescription() =>
        Assert.All(WithDescendants(_root), command =>
            Assert.All<Symbol>([command, .. command.Arguments, .. command.Options], symbol =>
                Assert.False(string.IsNullOrEmpty(symbol.Description), symbol.Name)
            )
        );

    [Fact]
    public async Task Help_OfEveryCommand_FitsAScreenWithOneLineForEachSubcommand()
    {
        foreach (Command command in WithDescendants(_root))
        {
            string[] lines = (await RunAsync($"{command.FullName()} --help")).TrimEnd().Split('\n');

            Assert.True(lines.Length <= MaxLines, $"{command.FullName()}: {lines.Length} lines");
            Assert.All(lines, line => Assert.True(line.Length <= MaxColumns, line));
            Assert.DoesNotContain(lines, line => line.StartsWith("  --endpoints"));
            Assert.All(command.Subcommands, child =>
                Assert.Contains(lines, line =>
                    Regex.IsMatch(line, $"^  {child.Name} +{Regex.Escape(CommandHelp.Summary(child))}$")
                )
            );
        }
    }

    [Fact]
    public async Task Help_OfEveryCommandThatRuns_HasAnExample()
    {
        foreach (Command command in WithDescendants(_root).Where(command => command.Action is not null))
        {
            Assert.Matches(
                $"Examples:\n  # .+\n  .*{command.FullName()}",
                await RunAsync($"{command.FullName()} --help")
            );
        }
    }

    [Fact]
    public void EveryExample_ParsesAsTheCommandThatShowsIt() =>
        Assert.All(Examples.All.ReplaceLineEndings("\n").Split("\n\n"), example =>
        {
            // Leave out what the shell handles: a pipe before the command, and a redirection after it.
            string arguments = Regex.Match(example, @"\A# .+\n.*?kvctl ([^>)\n]+).*\z").Groups[1].Value;
            ParseResult parsed = _root.Parse([.. CommandLineParser.SplitCommandLine(arguments.Replace('\'', '"'))]);

            Assert.Null(ParseErrors.Of(parsed));
            Assert.Contains(example, Examples.Of(parsed.CommandResult.Command));
        });

    [Fact]
    public async Task Options_ListsGlobalOptionsVariablesAndExitCodes()
    {
        string text = await RunAsync("kvctl options");

        Assert.All(
            [
                .. _root.Options.Select(option => option.Name),
                "KVCTL_ENDPOINTS",
                "KVCTL_TOKEN",
                "KVCTL_PASSWORD",
                "7  not logged in",
            ],
            word => Assert.Contains(word, text)
        );
        Assert.All(text.Split('\n'), line => Assert.True(line.Length <= MaxColumns, line));
    }

    internal static KvctlRootCommand CreateRoot() =>
        CommandRunner.CreateRoot(
            new CommandIo
            {
                Input = Stream.Null,
                Output = Stream.Null,
                Error = TextWriter.Null,
            }
        );

    internal static IEnumerable<Command> WithDescendants(Command command) =>
        command.Subcommands.SelectMany(WithDescendants).Prepend(command);

    private static async Task<string> RunAsync(string line)
    {
        Shell.Ran ran = await Shell.RunAsync(line.Split(' ')[1..]);

        Assert.Equal((0, ""), (ran.Code, ran.Error));
        return ran.Text;
    }
}
