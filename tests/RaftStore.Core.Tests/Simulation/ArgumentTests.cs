using System.Diagnostics;

namespace RaftStore.Simulation.Tests;

public sealed class ArgumentTests
{
    // Defect: each of these got one long line of usage, with an option that is meant for another script.
    [Theory]
    [InlineData("'foo' is not an option", "foo")]
    [InlineData("'abc' is not a number", "--seeds", "abc")]
    [InlineData("'-1' is not a number", "--seeds", "5", "--first", "-1")]
    [InlineData("--seed needs a number", "--seed")]
    [InlineData("--seed is for a single run", "--seed", "1", "--first", "2")]
    [InlineData("--seeds must be at least 1", "--seeds", "0")]
    [InlineData("--scenario needs a name", "--scenario")]
    [InlineData(
        "the scenarios are cluster, deployment, healing, succession, leases, retention, backups, client, etcd",
        "--scenario",
        "foo"
    )]
    public async Task Program_WrongArguments_SaysWhichAndWhereToLook(string expected, params string[] arguments)
    {
        string program = Path.ChangeExtension(typeof(TracePrinter).Assembly.Location, ".dll");
        using Process process = Process.Start(
            new ProcessStartInfo("dotnet", [program, .. arguments]) { RedirectStandardError = true }
        )!;
        string said = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();

        Assert.Equal($"{expected}; see scripts/simulate.sh --help{Environment.NewLine}", said);
        Assert.Equal(2, process.ExitCode);
    }
}
