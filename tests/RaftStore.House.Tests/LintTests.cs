using System.Diagnostics;

namespace RaftStore.House.Tests;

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
        using Process process = Process.Start(new ProcessStartInfo(linter, files) { WorkingDirectory = Repository.Root, RedirectStandardOutput = true })!;
        string findings = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();

        Assert.True(process.ExitCode == 0, $"{linter} exited with {process.ExitCode}:\n{findings}");
    }
}
