using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Lab;

/// <summary>The crash scenarios of the MIT 6.5840 Raft lab, Figure 8 among them.</summary>
public sealed class PersistenceTests
{
    private int _next;

    [Fact]
    public void Persist1_Crashes_LoseNothing()
    {
        var cluster = new InMemoryCluster(3, seed: 20);
        cluster.Agree("11", 3);

        foreach (TestMember member in cluster.Members)
        {
            cluster.Crash(member);
        }

        foreach (TestMember member in cluster.Members)
        {
            cluster.Restart(member);
        }

        cluster.Agree("12", 3);
        TestMember leader = cluster.WaitForLeader();
        cluster.Crash(leader);
        cluster.Run(100);
        cluster.Restart(leader);
        cluster.Agree("13", 3);

        leader = cluster.WaitForLeader();
        cluster.Crash(leader);
        cluster.Agree("14", 2);
        cluster.Restart(leader);
        cluster.RunUntil(() => cluster.HaveConverged(4), 10_000);

        TestMember follower = cluster.Members.First(member => member != cluster.WaitForLeader());
        cluster.Crash(follower);
        cluster.Agree("15", 2);
        cluster.Restart(follower);
        cluster.Agree("16", 3);
        Assert.All(cluster.Members, member => Assert.Equal(["11", "12", "13", "14", "15", "16"], member.Commands));
    }

    [Fact]
    public void Persist2_FiveNodesCrashInTurn_LoseNothing()
    {
        var cluster = new InMemoryCluster(5, seed: 21);
        var expected = new List<string>();
        for (int round = 0; round < 5; round++)
        {
            Agree(cluster, 5, expected);
            TestMember leader = cluster.WaitForLeader();
            List<TestMember> others = [.. cluster.Members.Where(member => member != leader)];
            cluster.Crash(others[0]);
            cluster.Crash(others[1]);
            Agree(cluster, 3, expected);
            cluster.Crash(leader);
            cluster.Crash(others[2]);
            cluster.Crash(others[3]);

            cluster.Restart(others[0]);
            cluster.Restart(others[1]);
            cluster.Run(1000);
            cluster.Restart(others[2]);
            Agree(cluster, 3, expected);
            cluster.Restart(others[3]);
            cluster.Restart(leader);
        }

        Agree(cluster, 5, expected);
        Assert.All(cluster.Members, member => Assert.Equal(expected, member.Commands));
    }

    [Fact]
    public void Persist3_LeaderAndFollowerCrash_ThirdNodeCatchesUp()
    {
        var cluster = new InMemoryCluster(3, seed: 22);
        cluster.Agree("101", 3);
        TestMember leader = cluster.WaitForLeader();
        List<TestMember> others = [.. cluster.Members.Where(member => member != leader)];

        cluster.Disconnect(others[1]);
        cluster.Agree("102", 2);
        cluster.Crash(leader);
        cluster.Crash(others[0]);
        cluster.Connect(others[1]);
        cluster.Restart(leader);
        cluster.Agree("103", 2);
        cluster.Restart(others[0]);
        cluster.Agree("104", 3);

        Assert.All(cluster.Members, member => Assert.Equal(["101", "102", "103", "104"], member.Commands));
    }

    [Theory]
    [InlineData(30)]
    [InlineData(31)]
    [InlineData(32)]
    public void Figure8_LeadersCrashAfterAppending_CommittedEntriesStay(int seed)
    {
        var cluster = new InMemoryCluster(5, (ulong)seed) { DiskMs = 3 };
        var prng = new Prng((ulong)seed);
        for (int round = 0; round < 150; round++)
        {
            TestMember? leader = null;
            foreach (TestMember member in cluster.Members)
            {
                if (cluster.Propose(member, $"c{_next++}"))
                {
                    leader = member;
                }
            }

            cluster.Run(prng.NextBetween(1, 10) == 1 ? prng.NextBetween(1, 500) : prng.NextBetween(1, 13));
            if (leader is { IsUp: true })
            {
                cluster.Crash(leader);
            }

            if (cluster.Members.Count(member => member.IsUp) < 3)
            {
                TestMember[] down = [.. cluster.Members.Where(member => !member.IsUp)];
                cluster.Restart(down[prng.NextBetween(0, down.Length - 1)]);
                cluster.Run(prng.NextBetween(0, 3000));
            }
        }

        RestartAll(cluster);
        cluster.Agree("end", 5);
    }

    [Fact]
    public void Figure8Unreliable_LossAndReordering_CommittedEntriesStay()
    {
        var cluster = new InMemoryCluster(5, seed: 33)
        {
            Network = new NetworkConditions(LossPercent: 10, LongDelayPercent: 40),
        };
        var prng = new Prng(33);
        for (int round = 0; round < 300; round++)
        {
            foreach (TestMember member in cluster.Members)
            {
                if (cluster.Propose(member, $"c{_next++}") && prng.NextBetween(0, 3) == 0)
                {
                    cluster.Disconnect(member);
                }
            }

            cluster.Run(prng.NextBetween(1, 10) == 1 ? prng.NextBetween(1, 500) : prng.NextBetween(1, 13));
            if (prng.NextBetween(0, 2) == 0)
            {
                cluster.Connect(cluster[prng.NextBetween(1, 5)]);
            }
        }

        cluster.Heal();
        cluster.Agree("end", 5, withinMs: 60_000);
    }

    [Fact]
    public void UnreliableAgree_LossAndDelay_AllApplyInSameOrder()
    {
        var cluster = new InMemoryCluster(5, seed: 34)
        {
            Network = new NetworkConditions(LossPercent: 15, DuplicatePercent: 20, LongDelayPercent: 20),
        };
        for (int i = 0; i < 50; i++)
        {
            cluster.Agree($"c{i}", 3, withinMs: 60_000);
        }

        cluster.Network = new NetworkConditions();
        cluster.Agree("end", 5);
        cluster.RunUntil(() => cluster.HaveConverged(51), 20_000);
        Assert.All(cluster.Members, member => Assert.Equal(51, member.Commands.Distinct().Count()));
    }

    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(15, 10, 20)]
    public void ReliableAndUnreliableChurn_CrashesAndCuts_AcknowledgedEntriesSurvive(
        int loss,
        int duplicates,
        int delays
    )
    {
        var cluster = new InMemoryCluster(5, seed: (ulong)(40 + loss))
        {
            Network = new NetworkConditions(loss, duplicates, delays),
        };
        var prng = new Prng((ulong)(40 + loss));
        var acknowledged = new HashSet<string>();
        for (int round = 0; round < 120; round++)
        {
            foreach (TestMember member in cluster.Members)
            {
                cluster.Propose(member, $"c{_next++}");
            }

            cluster.Run(prng.NextBetween(10, 400));
            acknowledged.UnionWith(
                cluster
                    .Members.Where(member => member.Raft is { IsEstablishedLeader: true })
                    .SelectMany(member => member.Commands)
            );
            TestMember any = cluster[prng.NextBetween(1, 5)];
            switch (prng.NextBetween(0, 9))
            {
                case <= 1:
                    cluster.Disconnect(any);
                    break;
                case <= 4:
                    cluster.Connect(any);
                    break;
                case 5 when any.IsUp:
                    cluster.Crash(any);
                    break;
                case >= 6 when !any.IsUp:
                    cluster.Restart(any);
                    break;
            }
        }

        cluster.Network = new NetworkConditions();
        cluster.Heal();
        RestartAll(cluster);
        cluster.Agree("end", 5);
        cluster.RunUntil(() => cluster.HaveConverged(1), 10_000);
        Assert.True(acknowledged.Count > 50, $"only {acknowledged.Count} acknowledged");
        Assert.Subset(cluster[1].Commands.ToHashSet(), acknowledged);
    }

    // It voted, and a power cut lost the write; nobody may have heard of the vote.
    [Fact]
    public void Vote_CrashAtAnyMoment_NoSecondVoteInTerm()
    {
        for (ulong seed = 1; seed <= 8; seed++)
        {
            var cluster = new InMemoryCluster(3, seed) { DiskMs = 20 };
            var prng = new Prng(seed);
            for (int round = 0; round < 20; round++)
            {
                cluster.Run(prng.NextBetween(1, 1500));
                TestMember any = cluster[prng.NextBetween(1, 3)];
                cluster.Crash(any);
                cluster.Restart(any);
            }
        }
    }

    private void Agree(InMemoryCluster cluster, int expectedOn, List<string> expected)
    {
        string command = $"c{_next++}";
        cluster.Agree(command, expectedOn);
        expected.Add(command);
    }

    private static void RestartAll(InMemoryCluster cluster)
    {
        foreach (TestMember member in cluster.Members.Where(member => !member.IsUp))
        {
            cluster.Restart(member);
        }
    }
}
