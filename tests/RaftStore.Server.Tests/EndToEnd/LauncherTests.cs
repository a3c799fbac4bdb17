namespace RaftStore.EndToEnd.Tests;

/// <summary>Both launchers do the same, whichever of them the other tests get in this run.</summary>
public sealed class LauncherTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Server_KilledStoppedAndRefused_EndsWithTheProgramsExitCodes(bool isInProcess)
    {
        Requires.Unix("it sends signals");
        ILauncher launcher = isInProcess ? new InProcessLauncher() : new ProcessLauncher();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "k", "v");

        node.Kill();
        Assert.Equal(128 + Signals.Kill, await node.Server.ExitCodeAsync());
        node.Start();
        Assert.Equal("v", (await cluster.GetAsync(node, "k")).Value);

        using IRunningProgram misspelt = launcher.Start(["--nonsense"]);
        Assert.Equal(2, await misspelt.ExitCodeAsync());
        Assert.Contains("--nonsense", misspelt.Output);

        Assert.Equal(0, await node.StopAsync());
        Assert.Contains(node.DataPath, node.Server.Output);
    }
}
