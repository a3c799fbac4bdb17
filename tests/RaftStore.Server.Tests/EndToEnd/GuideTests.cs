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

    [Theory]
    [InlineData("report.sh", "kvctl lock report -- bash report.sh 9999-01-01", "writing the report")]
    [InlineData("task.sh", "kvctl list tasks/ --count | grep -q 1 && bash worker.sh", "working on: b")]
    public async Task Recipe_MachineDiesDuringTheWork_AnotherDoesItOnce(string job, string run, string work)
    {
        string guide = await File.ReadAllTextAsync(Path.Combine(ServerProgram.RepositoryRoot, "docs", "recipes.md"));
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        await RunAsync(
            cluster,
            Example()
                .Matches(guide)
                .Select(example => example.Groups["script"].Value)
                .Single(script => script.Contains(job))
        );

        // The job's echo stands for its work. In the first run, it kills the job and the kvctl that holds the lock.
        string printed = await RunAsync(
            cluster,
            $$"""
            kvctl put tasks/002 b
            (echo() { printf 'died\n'; kill -9 $PPID $$; }; export -f echo; {{run}})
            while kvctl locks | grep -q holder; do sleep 0.5; done
            {{run}}
            {{run}}
            """
        );

        Assert.Contains("died", printed);
        Assert.Equal(1, Regex.Count(printed, work));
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
