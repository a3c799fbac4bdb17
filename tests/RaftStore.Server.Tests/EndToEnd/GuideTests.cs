using System.Diagnostics;
using System.Text.RegularExpressions;

namespace RaftStore.EndToEnd.Tests;

/// <summary>The bash examples of the pages for developers print what the pages show.</summary>
[Trait("Category", "Processes")]
public sealed partial class GuideTests
{
    [Theory]
    [InlineData("recipes.md")]
    [InlineData("locks-and-elections.md")]
    [InlineData("undo-a-mistake.md")]
    public async Task Guide_EveryExample_PrintsWhatIsShown(string page)
    {
        string guide = await File.ReadAllTextAsync(Path.Combine(ServerProgram.RepositoryRoot, "docs", page));
        using LoopbackCluster cluster = new(Launchers.Any, 1);
        cluster.Nodes[0].Start();
        await cluster.AllReadyAsync();
        MatchCollection examples = Example().Matches(guide);
        Assert.Equal(Regex.Count(guide, "```bash"), examples.Count);

        foreach (Match example in examples)
        {
            string printed = await RunAsync(cluster, example.Groups["script"].Value);
            Assert.Equal(WithoutNumbers(example.Groups["printed"].Value), WithoutNumbers(printed));
        }
    }

    [GeneratedRegex(
        "```bash\n(?<script>.*?)```\n\n```text\n(?<printed>.*?)```",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Example();

    /// <summary>Revisions and ids depend on what ran before, also in the background.</summary>
    [GeneratedRegex("(?<=revision |revision\":|lease |Fweb=|back to |--to )[0-9]+")]
    private static partial Regex Revision();

    /// <summary>On a slow machine, <c>kvctl lock</c> also says that it is waiting.</summary>
    [GeneratedRegex("kvctl: .*waiting for.*\n")]
    private static partial Regex WaitingNote();

    private static string WithoutNumbers(string printed) =>
        Revision().Replace(WaitingNote().Replace(printed, ""), "N").TrimEnd('\n');

    private static async Task<string> RunAsync(LoopbackCluster cluster, string script)
    {
        string kvctl = Path.Combine(cluster.Directory, "kvctl");
        await File.WriteAllTextAsync(
            kvctl,
            $"#!/bin/bash\nexec '{string.Join("' '", ServerProgram.KvctlCommand)}' \"$@\"\n"
        );
        File.SetUnixFileMode(kvctl, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        ProgramResult ran = await ProgramResult.RunAsync(
            new ProcessStartInfo("bash", ["-c", "exec 2>&1\n" + script])
            {
                WorkingDirectory = cluster.Directory,
                Environment =
                {
                    ["KVCTL_ENDPOINTS"] = cluster.Nodes[0].ClientAddress.ToString(),
                    ["KVCTL_TIMEOUT"] = "2m",
                    ["PATH"] = $"{cluster.Directory}:{Environment.GetEnvironmentVariable("PATH")}",
                },
            }
        );
        return ran.Output;
    }
}
