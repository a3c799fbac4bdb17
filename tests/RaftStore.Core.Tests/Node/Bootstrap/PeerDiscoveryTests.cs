using RaftStore.Node.Bootstrap;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Bootstrap;

public sealed class PeerDiscoveryTests
{
    [Fact]
    public void Discovery_ThreeNodes_AgreeOnOneList()
    {
        DiscoveryWorld world = new(seed: 1, expect: 3, nodes: 3);

        world.RunUntilSettled(node => world.Names);

        Assert.All(world.Nodes, node =>
            Assert.Equal(["n1", "n2", "n3"], node.Formed!.Voters.Select(member => member.Name))
        );
    }

    [Fact]
    public void Discovery_MoreThanExpected_FirstNamesBootstrap()
    {
        DiscoveryWorld world = new(seed: 2, expect: 3, nodes: 5);

        world.RunUntilSettled(node => world.Names);

        Assert.Equal([true, true, true, false, false], world.Nodes.Select(node => node.Formed is not null));
        Assert.All(world.Nodes.Skip(3), node => Assert.Equal(DiscoveryAction.Join, node.Last!.Action));
    }

    [Fact]
    public void Discovery_TooFew_WaitsAndNamesThem()
    {
        DiscoveryWorld world = new(seed: 3, expect: 3, nodes: 2);

        world.Run(steps: 500, node => world.Names);

        Assert.All(world.Nodes, node => Assert.Equal(DiscoveryAction.Wait, node.Last!.Action));
        Assert.StartsWith("found 2 of 3: n1 (n1:1), n2 (n2:1)", world.Nodes[0].Last!.Detail);
    }

    [Fact]
    public void Discovery_ListedNodeSilent_BootstrapsNothing()
    {
        DiscoveryWorld world = new(seed: 4, expect: 3, nodes: 3);

        world.Run(steps: 1000, node => [.. world.Names, "n9"]);

        Assert.All(world.Nodes, node => Assert.Equal(DiscoveryAction.Wait, node.Last!.Action));
        Assert.Contains("n9:1 does not respond", world.Nodes[0].Last!.Detail);
    }

    [Fact]
    public void Discovery_FormedClusterResponds_IsJoined()
    {
        PeerDiscovery discovery = new("n4", "n4:1", incarnation: 4, expect: 3);
        PeerInfo member = InfoOf("n1", NodeStage.Formed) with
        {
            Cluster = new ClusterId(7),
            ClientAddress = "http://n1",
        };

        DiscoveryStep step = Round(
            discovery,
            new ProbeResult("n1:1", member, ""),
            new ProbeResult("n2:1", null, "refused")
        );

        Assert.Equal((DiscoveryAction.Join, "http://n1"), (step.Action, Assert.Single(step.Clients)));
    }

    [Fact]
    public void Discovery_NodesOfTwoClusters_JoinsNeither()
    {
        PeerDiscovery discovery = new("n4", "n4:1", incarnation: 4, expect: 0);

        DiscoveryStep step = Round(
            discovery,
            new ProbeResult("n1:1", InfoOf("n1", NodeStage.Formed) with { Cluster = new ClusterId(7) }, ""),
            new ProbeResult("n2:1", InfoOf("n2", NodeStage.Formed) with { Cluster = new ClusterId(8) }, "")
        );

        Assert.Equal(DiscoveryAction.Wait, step.Action);
        Assert.Contains("different clusters", step.Detail);
    }

    [Theory]
    [InlineData("n2", 3, "n2", "two nodes call themselves n2")]
    [InlineData("n1", 3, "n3", "two nodes call themselves n1")]
    [InlineData("n2", 5, "n3", "n2 (n2:1) expects 5 initial members, but this node expects 3")]
    public void Discovery_DuplicateNameOrOtherNumber_BootstrapsNothing(
        string second,
        int expect,
        string third,
        string said
    )
    {
        PeerDiscovery discovery = new("n1", "n1:1", incarnation: 1, expect: 3);
        ProbeResult[] responses =
        [
            new("a:1", InfoOf(second, NodeStage.Discovering) with { Incarnation = 12, Expect = expect }, ""),
            new("b:1", InfoOf(third, NodeStage.Discovering) with { Incarnation = 13 }, ""),
        ];

        DiscoveryStep step = Round(discovery, responses);
        step = Round(discovery, responses);

        Assert.Equal(DiscoveryAction.Wait, step.Action);
        Assert.Contains(said, step.Detail);
    }

    // Its bootstrap cannot end at once, and by then DNS no longer lists the members.
    [Fact]
    public void Discovery_FirmButFormedClusterResponds_JoinsIt()
    {
        PeerDiscovery discovery = new("n1", "n1:1", incarnation: 1, expect: 2);
        Configuration choice = InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1")]);
        ProbeResult second = new(
            "n2:1",
            InfoOf("n2", NodeStage.Discovering) with
            {
                Expect = 2,
                InitialMembers = choice,
            },
            ""
        );
        ProbeResult member = new(
            "n5:1",
            InfoOf("n5", NodeStage.Formed) with
            {
                Cluster = new ClusterId(7),
                ClientAddress = "http://n5",
            },
            ""
        );
        Round(discovery, second);
        Assert.Equal(DiscoveryAction.Bootstrap, Round(discovery, second).Action);
        Assert.Equal(DiscoveryAction.Release, Round(discovery, second, member).Action);

        Assert.Contains("n5:1", discovery.AddressesToProbe(["n2:1"]));
        DiscoveryStep step = discovery.CompleteRound(
            [second, new ProbeResult("n5:1", null, "no response in time")],
            ["n2:1"],
            "",
            0
        );
        Assert.Equal(DiscoveryAction.Wait, step.Action);
        Assert.StartsWith("found 2 of 2: n1 (n1:1), n2 (n2:1); n5:1 does not respond", step.Detail);

        discovery.AddressesToProbe(["n2:1"]);
        Assert.Equal(DiscoveryAction.Join, discovery.CompleteRound([second, member], ["n2:1"], "", 0).Action);
    }

    [Fact]
    public void Discovery_WithoutExpectation_NeverBootstraps()
    {
        PeerDiscovery discovery = new("n1", "n1:1", incarnation: 1, expect: 0);

        DiscoveryStep step = Round(discovery, new ProbeResult("n2:1", InfoOf("n2", NodeStage.Discovering), ""));

        Assert.Equal(DiscoveryAction.Wait, step.Action);
        Assert.Contains("only joins", step.Detail);
        Assert.Null(discovery.RespondToProbe("n2", "n2:1", 0).Choice);
    }

    [Fact]
    public void Discovery_ProbedDuringARound_ProbesTheSenderFirst()
    {
        PeerDiscovery discovery = new("n2", "n2:1", incarnation: 2, expect: 2);
        Configuration choice = InitialCluster.Create([("n2", "n2:1"), ("n3", "n3:1")]);
        ProbeResult third = new(
            "n3:1",
            InfoOf("n3", NodeStage.Discovering) with
            {
                Expect = 2,
                InitialMembers = choice,
            },
            ""
        );
        Round(discovery, third);

        discovery.AddressesToProbe(["n3:1"]);
        discovery.RespondToProbe("n1", "n1:1", 0);
        DiscoveryStep step = discovery.CompleteRound([third], ["n3:1"], "", 0);

        Assert.Equal(DiscoveryAction.Wait, step.Action);
        Assert.Contains("n1:1", discovery.AddressesToProbe(["n3:1"]));
    }

    /// <summary>
    /// DNS gives everybody different results that keep changing; in the end it gives everybody the full list.
    /// </summary>
    [Theory]
    [InlineData(3, 6)]
    [InlineData(2, 5)]
    [InlineData(1, 3)]
    [InlineData(3, 4)]
    public void Discovery_AnyDnsResponses_NeverBootstrapTwoClusters(int expect, int nodes)
    {
        int single = 0;
        for (int seed = 0; seed < 200; seed++)
        {
            DiscoveryWorld world = new(seed, expect, nodes);
            world.Run(steps: 400, world.ShowSome);
            world.Run(steps: 4000, node => world.Names);

            world.CheckFormed();
            if (world.FormedLists.Count == 1)
            {
                single++;
                Assert.All(world.Nodes, node =>
                    Assert.True(
                        node.Formed is not null || node.Last!.Action == DiscoveryAction.Join || node.Fixed is not null,
                        $"seed {seed}: {node.Name} {node.Last!.Detail}"
                    )
                );
            }
        }

        Assert.True(single > 20, $"only {single} of 200 runs ended with one cluster");
    }

    private static PeerInfo InfoOf(string name, NodeStage stage) =>
        new()
        {
            Name = name,
            Stage = stage,
            Incarnation = (ulong)name[1] * 100,
            PeerAddress = $"{name}:1",
            Expect = stage == NodeStage.Discovering ? 3 : 0,
        };

    private static DiscoveryStep Round(PeerDiscovery discovery, params ProbeResult[] responses)
    {
        string[] shown = [.. responses.Select(response => response.Address)];
        discovery.AddressesToProbe(shown);
        return discovery.CompleteRound(responses, shown, "", 0);
    }
}
