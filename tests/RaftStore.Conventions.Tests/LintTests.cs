using System.Diagnostics;
using RaftStore.TestKit.Processes;

namespace RaftStore.Conventions.Tests;

/// <summary>The shell scripts and the GitHub workflow pass their linters.</summary>
[Trait("Category", "Extended")]
public sealed class LintTests
{
    [Fact]
    public Task Scripts_Shellcheck_FindsNothing() =>
        LintAsync("shellcheck", Repository.Files(".sh").Union(["scripts/kvctl", "scripts/raftstore", ".ci/run"]));

    [Fact]
    public Task Workflows_Actionlint_FindsNothing() =>
        LintAsync("actionlint", Directory.GetFiles(Path.Combine(Repository.Root, ".github", "workflows")));

    private static async Task LintAsync(string linter, IEnumerable<string> files)
    {
        Requires.Programs(linter);
        ProgramResult ran = await ProgramResult.RunAsync(
            new ProcessStartInfo(linter, files) { WorkingDirectory = Repository.Root }
        );

        Assert.True(ran.Code == 0, $"{linter} exited with {ran.Code}:\n{ran.Printed}");
    }
}
