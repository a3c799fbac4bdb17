using RaftStore.Node.Bootstrap;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Node.Tests.Bootstrap;

/// <summary>Cluster B descends from A, and C from B. D was made from a cluster that is none of these.</summary>
public sealed class SuccessionTests
{
    private static readonly ClusterId A = new(0xa);
    private static readonly ClusterId B = new(0xb);
    private static readonly ClusterId C = new(0xc);
    private static readonly ClusterId D = new(0xd);
    private static readonly Lineage OfB = Lineage.None.Descend(A, []);

    [Theory]
    [InlineData(QuorumState.Missing, "", Standing.Serving, "")]
    [InlineData(QuorumState.Missing, "B", Standing.Superseded, "B")]
    [InlineData(QuorumState.Missing, "B A", Standing.Superseded, "B")]
    [InlineData(QuorumState.Missing, "C", Standing.Superseded, "C")]
    [InlineData(QuorumState.Missing, "B:superseded", Standing.Superseded, "B")]
    [InlineData(QuorumState.Missing, "A:superseded", Standing.Superseded, "B")]
    [InlineData(QuorumState.Missing, "B:new", Standing.Serving, "")]
    [InlineData(QuorumState.Missing, "B:held", Standing.Serving, "")]
    [InlineData(QuorumState.Missing, "D D", Standing.Serving, "")]
    [InlineData(QuorumState.Missing, "B A:quorum", Standing.Serving, "B")]
    [InlineData(QuorumState.Missing, "B A:tolerant", Standing.Serving, "B")]
    [InlineData(QuorumState.Missing, "A:superseded A:tolerant", Standing.Serving, "B")]
    [InlineData(QuorumState.Missing, "C A:tolerant", Standing.Superseded, "CB")]
    [InlineData(QuorumState.Electing, "B", Standing.Serving, "")]
    [InlineData(QuorumState.Present, "B", Standing.Serving, "B")]
    [InlineData(QuorumState.Present, "A:superseded", Standing.Serving, "B")]
    public void OfMember_OfClusterA_FollowsTheTable(
        QuorumState quorum,
        string nodes,
        Standing standing,
        string successors
    )
    {
        Lineage next = Succession.OfMember(A, Lineage.None, quorum, Nodes(nodes));

        Assert.Equal(standing, next.Standing);
        Assert.Equal(successors.Select(ClusterOf), next.Successors);
    }

    [Fact]
    public void OfMember_HasServedBesideTheSuccessor_GoesOnWithoutAQuorum()
    {
        Lineage own = new() { Successors = [B] };

        Assert.Equal(own, Succession.OfMember(A, own, QuorumState.Missing, Nodes("B A:superseded")));
    }

    [Fact]
    public void OfMember_JoinedLater_LearnsTheAncestorsOnlyFromItsOwnCluster()
    {
        Lineage next = Succession.OfMember(B, Lineage.None, QuorumState.Electing, Nodes("D B A"));

        Assert.Equal(new Lineage { Ancestors = [A] }, next);
    }

    [Theory]
    [InlineData(Standing.New, "", 0, Standing.New)]
    [InlineData(Standing.New, "A", 0, Standing.New)]
    [InlineData(Standing.New, "A:quorum", 0, Standing.Held)]
    [InlineData(Standing.New, "A A", 0, Standing.Held)]
    [InlineData(Standing.New, "A A:learner", 0, Standing.New)]
    [InlineData(Standing.New, "A A:superseded", 0, Standing.New)]
    [InlineData(Standing.New, "D:quorum D:quorum", 0, Standing.New)]
    [InlineData(Standing.Held, "A", 0, Standing.Held)]
    [InlineData(Standing.Held, "", Succession.ReleaseMs - 1, Standing.Held)]
    [InlineData(Standing.Held, "", Succession.ReleaseMs, Standing.New)]
    public void OfSuccessor_OfClusterB_FollowsTheTable(Standing standing, string nodes, long silentMs, Standing next) =>
        Assert.Equal(next, Succession.OfSuccessor(standing, Succession.FindAncestors(OfB, Nodes(nodes)), silentMs));

    [Fact]
    public void FindAncestors_OneNodeAtTwoAddresses_CountsOnce() =>
        Assert.Single(Succession.FindAncestors(OfB, [.. Nodes("A"), .. Nodes("A")]));

    [Theory]
    [InlineData("B:new", true)]
    [InlineData("B:new A:quorum", false)]
    [InlineData("B:held", false)]
    [InlineData("D:new", false)]
    public void AwaitsSuccessor_OfClusterA_FollowsTheTable(string nodes, bool waits) =>
        Assert.Equal(waits, Succession.AwaitsSuccessor(A, Nodes(nodes)));

    [Theory]
    [InlineData("n1:1", "n1", true, true)]
    [InlineData("n1:1", "n2", true, false)]
    [InlineData("n1:1", "other", false, true)]
    [InlineData("drill:1", "n1", true, false)]
    [InlineData("drill:1", "n1", false, false)]
    public void Believe_Response_NeedsAMembersAddressAndWithTlsItsName(
        string address,
        string name,
        bool usesTls,
        bool isBelieved
    )
    {
        Configuration members = InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1")]);
        ProbeResult probe = new(address, Nodes("B")[0] with { Name = name }, "");

        Assert.Equal(isBelieved, Succession.Believe([probe], members.Members, usesTls).Length == 1);
    }

    private static ClusterId ClusterOf(char letter) => new(0xaUL + letter - 'A');

    /// <summary>Nodes such as "A:quorum B", as they arrive over the wire. Each cluster has three voters.</summary>
    private static PeerInfo[] Nodes(string text) =>
        [.. text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Node).Select(Transmit)];

    private static PeerInfo Node(string text, int index)
    {
        ClusterId cluster = ClusterOf(text[0]);
        string state = text[1..].TrimStart(':');
        Dictionary<ClusterId, Lineage> lineages = new()
        {
            [A] = Lineage.None,
            [B] = OfB,
            [C] = OfB.Descend(B, []),
            [D] = Lineage.None.Descend(new ClusterId(1), []),
        };
        return new PeerInfo
        {
            Name = $"n{index}",
            Stage = NodeStage.Formed,
            Incarnation = 1,
            Cluster = cluster,
            Id = new NodeId((uint)index + 1),
            HasQuorum = state == "quorum",
            Voters = state == "learner" ? 0 : 3,
            Lineage = lineages[cluster] with
            {
                Standing = Enum.TryParse(state, ignoreCase: true, out Standing standing) ? standing : Standing.Serving,
                Successors = state is "superseded" or "tolerant" ? [new ClusterId(cluster.Value + 1)] : [],
            },
        };
    }

    private static PeerInfo Transmit(PeerInfo node)
    {
        byte[] bytes = ProtobufMessages.Encode(ProbeResponse.Create(node, version: 1));
        return ProbeResponse.Parse(ProtobufMessages.TryParse<HandshakeResponse>(bytes)!);
    }
}
