namespace RaftStore.Simulation.Tests;

/// <summary>A follower whose leader's messages arrive late.</summary>
public sealed class SlowLinkTests
{
    [Theory]
    [InlineData(700)]
    [InlineData(1500)]
    [InlineData(4000)]
    public void Reads_Overlapping_SucceedAndSeeEveryEarlierWrite(int delayMs) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            using HttpClient leader = cluster.Http(cluster.Leader);
            using HttpClient follower = await SlowFollowerAsync(cluster, delayMs);

            List<Task<string>> reads = [];
            for (int written = 0; written < 40; written++)
            {
                using StringContent value = new($"{written:D2}");
                (await leader.PutAsync("/v1/kv/key", value)).EnsureSuccessStatusCode().Dispose();
                reads.Add(follower.GetStringAsync("/v1/kv/key"));
                await cluster.DelayAsync(TimeSpan.FromMilliseconds(130));
            }

            Assert.All(await Task.WhenAll(reads), (read, written) =>
                Assert.InRange(read, $"{written:D2}", "39", StringComparer.Ordinal)
            );
        });

    [Fact]
    public void Probes_LinkIsFasterThanTheirTimeout_Pass() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            using HttpClient follower = await SlowFollowerAsync(cluster, delayMs: 700);

            for (int probe = 0; probe < 5; probe++)
            {
                using HttpResponseMessage ready = await follower.GetAsync("/readyz/linearizable_read");
                Assert.True(ready.IsSuccessStatusCode, await ready.Content.ReadAsStringAsync());
            }
        });

    private static async Task<HttpClient> SlowFollowerAsync(SimulatedCluster cluster, int delayMs)
    {
        var follower = cluster.Nodes.First(node => node != cluster.Leader);
        cluster.Delay(cluster.Leader!, follower, TimeSpan.FromMilliseconds(delayMs));

        // The delay begins with a silence, in which the follower may lose its leader.
        await cluster.DelayAsync(TimeSpan.FromSeconds(10));
        return cluster.Http(follower);
    }
}
