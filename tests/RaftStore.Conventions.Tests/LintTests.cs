using System.Diagnostics;
using RaftStore.TestKit.Processes;

namespace RaftStore.Conventions.Tests;

/// <summary>The GitHub workflows pass their linter. <c>.ci/run</c> has the other linters.</summary>
[Trait("Category", "Extended")]
public sealed class LintTests
{
    [Fact]
    public async Task Workflows_Actionlint_FindsNothing()
    {
        Requires.Programs("actionlint");
        string[] files = Directory.GetFiles(Path.Combine(Repository.Root, ".github", "workflows"));
        ProgramResult ran = await ProgramResult.RunAsync(
            new ProcessStartInfo("actionlint", files) { WorkingDirectory = Repository.Root }
        );

        Assert.True(ran.Code == 0, $"actionlint exited with {ran.Code}:\n{ran.Printed}");
    }
}
