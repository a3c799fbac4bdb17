using RaftStore.Cluster.Settings;
using RaftStore.Daemon.CommandLine;

namespace RaftStore.Cluster.Tests.Settings;

/// <summary>
/// Keeps <c>docs/reference/flags.md</c> current. With <c>RAFTSTORE_UPDATE_REFERENCE=1</c> the test rewrites the page.
/// </summary>
public sealed class FlagReferenceTests
{
    private const int LineWidth = 160;

    private const string Introduction = """
        # Server flags

        <!-- Generated from ServerSettings.cs. To update it, run FlagReferenceTests with RAFTSTORE_UPDATE_REFERENCE=1. -->

        `raftstore` runs one node of a cluster.
        Give a setting as a flag, as an environment variable, or as a key without the dashes in `appsettings.json` next to the program.
        Flags override the environment, which overrides the file. An [embedded server](../tests-aspire-and-embedding.md#embed-a-node-in-your-program) takes the same names in its options.

        A DURATION is a whole number with `ms`, `s`, `m` or `h`. A SIZE is a whole number of bytes, or one with `KiB`, `MiB`, `GiB` or `TiB`.

        """;

    [Fact]
    public void Page_IsCurrent()
    {
        string page =
            $"{Introduction}\n```bash\n{ServerHelp.Examples}\n```\n"
            + string.Concat(
                ServerHelp.Groups.Select(group => $"\n## {group.Key}\n{string.Concat(group.Select(Describe))}")
            )
            + "\n"
            + HelpMarkdown.ExitCodes(ServerHelp.ExitCodes);
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            File.WriteAllText(PagePath, page);
        }

        Assert.Equal(page, File.ReadAllText(PagePath));
    }

    private static string Describe(FlagDefinition flag)
    {
        string?[] facts =
        [
            $"Default: {HelpMarkdown.Inline(flag.Default)}",
            flag.Range.Length > 0 ? $"Range: {flag.Range}" : null,
            $"Environment: `{SettingSources.EnvironmentName(flag.Name)}`",
        ];
        string sentences = HelpMarkdown.Inline(flag.Description).Replace(". ", ".\n");
        return $"\n### `{$"--{flag.Name} {flag.Placeholder}".TrimEnd()}`\n\n{HelpWriter.Wrap(sentences, LineWidth)}\n\n"
            + string.Concat(facts.OfType<string>().Select(fact => $"- {fact}\n"));
    }

    private static string PagePath => Path.Combine(Repository.Root, "docs", "reference", "flags.md");
}
