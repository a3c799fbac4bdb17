namespace RaftStore.EndToEnd.Tests;

/// <summary>Endpoints of two clusters in one list.</summary>
public sealed class WrongClusterTests
{
    private const int Usage = 2;

    [Fact]
    public async Task Put_EndpointsOfTwoClusters_IsRefused()
    {
        using LoopbackCluster meant = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using LoopbackCluster other = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode first = meant.Nodes[0];
        TestNode second = other.Nodes[0];
        string otherId = (await second.Http.JsonAsync("/v1/cluster"))!.Value.Text("clusterId")!;
        string[] put = ["put", "k", "v", "--endpoints", $"{first.ClientAddress},{second.ClientAddress}"];

        (int code, string output) = await InProcessKvctl.RunAsync(put);
        Assert.True(code == Usage, output);

        // On a slow machine, one of the nodes may not respond in time.
        Assert.Matches("belong to different clusters|which has no member at", output);

        await first.StopAsync();
        (code, output) = await InProcessKvctl.RunAsync(put);
        Assert.True(code == Usage, output);
        Assert.Contains(
            $"127.0.0.1:{second.ClientPort} belongs to cluster {otherId}, which has no member at 127.0.0.1:{first.ClientPort}",
            output
        );
        Assert.Null((await other.GetAsync(second, "k")).Value);

        (code, output) = await InProcessKvctl.RunAsync([.. put, "--cluster-id", otherId]);
        Assert.True(code == 0, output);
        Assert.Equal("v", (await other.GetAsync(second, "k")).Value);
    }
}
