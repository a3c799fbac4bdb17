using System.Diagnostics;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests;

/// <summary>
/// A run depends only on its seed. Every process has its own string hash seed, addresses and garbage collections; the
/// test varies everything else that could matter.
/// </summary>
public sealed class ReplayTests
{
    [Fact]
    [Trait("Category", "Processes")]
    public void Seed_AnotherProcessAndLocale_GivesSameTrace() =>
        Seed_AnotherProcess_GivesSameTrace(76, "LANG=tr_TR.UTF-8 LC_ALL=tr_TR.UTF-8 TZ=Pacific/Kiritimati");

    [Theory]
    [Trait("Category", "Extended")]
    [InlineData(3, "DOTNET_gcServer=0 DOTNET_GCgen0size=0x40000 DOTNET_TieredCompilation=0")]
    [InlineData(17, "DOTNET_gcServer=1 DOTNET_gcConcurrent=1")]
    [InlineData(26, "DOTNET_PROCESSOR_COUNT=4 DOTNET_GCgen0size=0x400000")]
    [InlineData(42, "DOTNET_TieredCompilation=1 DOTNET_TieredPGO=1 DOTNET_gcConcurrent=1")]
    [InlineData(57, "DOTNET_PROCESSOR_COUNT=1 DOTNET_ReadyToRun=0")]
    public void Seed_AnotherProcess_GivesSameTrace(int seed, string settings)
    {
        SimulationResult here = Simulator.Run(Scenario.Cluster, (ulong)seed);
        Assert.Equal($"trace hash: {here.TraceHash}", RunElsewhere(seed, settings)[^1]);
    }

    // Leftovers of an earlier run in the process, such as rented buffers, must not matter, and neither must running on
    // another thread.
    // Seed 35 runs the services.
    [Fact]
    public async Task Seed_RepeatedInParallel_GivesSameTrace()
    {
        string[] hashes = await Task.WhenAll(
            new ulong[] { 35, 9, 35, 9 }.Select(seed => Task.Run(() => HashOf(seed, faultyMs: 5_000)))
        );
        Assert.Equal(hashes[..2], hashes[2..]);
    }

    [Fact]
    public void Seeds_Different_GiveDifferentTraces() =>
        Assert.NotEqual(HashOf(1, faultyMs: 1000), HashOf(2, faultyMs: 1000));

    private static string HashOf(ulong seed, long faultyMs) =>
        Simulator.Run(seed, Scenario.Cluster.Draw(seed), world => new ClusterScenario(world).Run(faultyMs)).TraceHash;

    private static string[] RunElsewhere(int seed, string settings)
    {
        // This project's folder lacks the libraries that ASP.NET Core includes, so the simulator needs this project's
        // frameworks.
        string tests = typeof(ReplayTests).Assembly.Location;
        ProcessStartInfo start = new(
            Environment.ProcessPath is { } host && Path.GetFileNameWithoutExtension(host) == "dotnet" ? host : "dotnet"
        )
        {
            RedirectStandardOutput = true,
            ArgumentList =
            {
                "exec",
                "--runtimeconfig",
                Path.ChangeExtension(tests, "runtimeconfig.json"),
                "--depsfile",
                Path.ChangeExtension(tests, "deps.json"),
                typeof(Simulator).Assembly.Location,
                "--seed",
                seed.ToString(),
            },
        };
        foreach (string setting in settings.Split(' '))
        {
            string[] parts = setting.Split('=', 2);
            start.Environment[parts[0]] = parts[1];
        }

        using Process process = Process.Start(start)!;
        string output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
    }
}
