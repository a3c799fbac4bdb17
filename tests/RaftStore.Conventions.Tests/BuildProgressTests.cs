using System.Diagnostics;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// A build started by a script reports its progress. Here "dotnet" is a shell function that ends when the test has seen
/// a report.
/// </summary>
public sealed class BuildProgressTests
{
    public BuildProgressTests() => Requires.Unix("it runs bash");

    [Fact]
    public async Task Build_StillRunning_ReportsOnStandardErrorAndKeepsItsExitCode()
    {
        const string Script = """
            set -euo pipefail
            source scripts/lib.sh
            dotnet() { printf '  %s -> /bin/x.dll\n' RaftStore.Raft RaftStore.Raft RaftStore.Kv; read -r -t 60; return 3; }
            log=$(mktemp)
            build_with_progress "$log" || echo "exit $?"
            rm "$log"
            """;
        using Process process = Process.Start(
            new ProcessStartInfo("bash", ["-c", Script])
            {
                WorkingDirectory = Repository.Root,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;

        string? report;
        do
        {
            report = await process.StandardError.ReadLineAsync(TestContext.Current.CancellationToken);
        } while (report?.EndsWith("restoring packages") == true);

        process.StandardInput.Close();

        Assert.Matches(@"^ +\d+ s  projects compiled: 2 \(last: RaftStore.Kv\)$", report);
        Assert.Equal("exit 3\n", await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken));
    }
}
