namespace RaftStore.EndToEnd.Tests;

/// <summary>Disks that hang.</summary>
public sealed class SlowDiskTests
{
    /// <summary>Longer than any test.</summary>
    private const int HangMs = 600_000;

    [Fact]
    public async Task FollowersDisk_Hangs_ItStillServesReadsAndWrites()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            ["--enable-fault-injection", .. LoopbackCluster.LongTimeouts]
        );
        TestNode follower = await cluster.FollowerAsync();
        await cluster.PutAsync(follower, "k", "before");
        await follower.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", $$"""{"stallLogMs":{{HangMs}}}""");
        for (int i = 0; i < 100; i++)
        {
            string value = i.ToString();
            await cluster.PutAsync(follower, "k", value);
            Assert.Equal(value, (await cluster.GetAsync(follower, "k")).Value);
        }

        long durable = await LoopbackCluster.StatusNumberAsync(follower, "durableIndex");
        Assert.True(
            await LoopbackCluster.StatusNumberAsync(follower, "appliedIndex") >= durable + 50,
            $"its disk did not hang: {cluster.Logs}"
        );

        // If it is killed now, it starts with less than readers had already seen, and gets the rest again.
        follower.Kill();
        follower.Start();
        Assert.Equal("99", (await cluster.GetAsync(follower, "k")).Value);
    }

    // Raft lets a node send nothing in a term that is not on its disk, so it cannot ask the new leader for a read
    // index.
    [Fact]
    public async Task FollowersDisk_HangsAcrossAnElection_ItIsOutOfServiceUntilTheDiskWorks()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3, "--enable-fault-injection");
        TestNode hung = await cluster.FollowerAsync();
        await hung.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", $$"""{"stallLogMs":{{HangMs}}}""");

        TestNode oldLeader = await cluster.LeaderAsync(otherThan: hung);
        oldLeader.Kill();
        oldLeader.Start();
        await cluster.PutAsync(oldLeader, "k", "after");

        await cluster.HoldsAsync("the probe fails, and names the disk", async () =>
            await hung.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null) is (503, var probe)
            && probe.Contains("[-]linearizable_read")
            && probe.Contains("[!]disk_io")
        );
        Assert.NotEqual(Outcome.Done, (await hung.Http.GetAsync("k")).Outcome);

        await hung.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults");
        await cluster.AllReadyAsync();
        Assert.Equal("after", (await cluster.GetAsync(hung, "k")).Value);
    }
}
