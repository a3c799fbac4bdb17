using System.Diagnostics;

namespace RaftStore.Mutants.Tests;

/// <summary>The suite notices every mutant.</summary>
[Trait("Category", "Extended")]
public sealed class MutantRunnerTests
{
    /// <summary>More than the 200 seeds that are allowed when a seed is recorded, because every change to the simulator changes what the seeds
    /// draw.</summary>
    private const string Within = "600";

    /// <summary>Most of the time goes into the build, which takes minutes on a busy machine.</summary>
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(60);

    [Fact]
    public async Task Suite_EachMutant_IsNoticed()
    {
        ProcessStartInfo start = new(Path.Combine(Repository.Root, "scripts", "mutants.sh"), ["--within", Within])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true
        };
        foreach (string name in start.Environment.Keys.Where(name => name.StartsWith("MSBUILD", StringComparison.OrdinalIgnoreCase)).ToArray())
        {
            // The new build must not take over the variables of the build that runs this test.
            start.Environment.Remove(name);
        }

        using Process process = Process.Start(start)!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        using CancellationTokenSource deadline = new(Deadline);
        try
        {
            await process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
        }

        string printed = await output + await errors;
        Assert.True(process.ExitCode == 0, string.Join('\n', printed.Split('\n').Where(line => !line.StartsWith("killed ", StringComparison.Ordinal))));
        Assert.Contains($"every mutant was noticed: {MutantList.ReadAll(Repository.Root).Count}", printed, StringComparison.Ordinal);

        // This also shows that the search in the shipped build works.
        string woven = Path.Combine(ShippedBuildTests.OutputOf("RaftStore.Raft", "Mutants"), "RaftStore.Raft.dll");
        Assert.True(ShippedBuildTests.HasSwitch(woven) && ShippedBuildTests.NamesVariable(woven));
        Assert.Contains("names no mutant: none-of-them", await RunWithMutantAsync("none-of-them"), StringComparison.Ordinal);
    }

    private static async Task<string> RunWithMutantAsync(string name)
    {
        string simulation = Path.Combine(ShippedBuildTests.OutputOf("RaftStore.Simulation", "Mutants"), "RaftStore.Simulation.dll");
        ProcessStartInfo start = new("dotnet", [simulation, "--seed", "1"]) { RedirectStandardOutput = true };
        start.Environment[Weaver.Variable] = name;
        using Process process = Process.Start(start)!;
        string printed = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        Assert.Equal(6, process.ExitCode);
        return printed;
    }
}
