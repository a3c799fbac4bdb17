using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Successors;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Node.Supervision;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Cluster.Tests.Successors;

/// <summary>The start of n1. Its snapshot has the members n1, n2 and n3, and its log replaces n3 with n4.</summary>
public sealed class StartCheckTests
{
    private static readonly ClusterId Own = new(0xa);

    [Theory]
    [InlineData("", "", true, "Recovery")]
    [InlineData("n2:1", "n2:1", false, "Log")]
    [InlineData("n3:1", "n3:1", true, "Log Recovery")]
    [InlineData("n4:1", "n4:1", false, "Recovery")]
    [InlineData("", "n2:1", false, "Recovery")]
    public async Task Start_NoPeerHasAQuorum_FindsASuccessorAtTheAddressesInTheLog(
        string successorAtFirst,
        string successorAfterReading,
        bool mayStart,
        string expectedSources
    )
    {
        Network network = new() { Successor = successorAtFirst };
        List<string> sources = [];
        PeerNetwork peers = new(
            new PeerLimits { SilenceTimeoutMs = 1000 },
            new PeerSockets(new PeerCounterCollector()),
            NullLogger.Instance
        );
        Supervisor supervisor = new(TimeProvider.System, _ => { }, (_, _) => { });
        ServerSettings settings = new()
        {
            Name = "n1",
            DataPath = "data",
            Listen = ["http://n1"],
            PeerListen = "n1:1",
            InitialMembers = [],
            Advertise = "http://n1",
            PeerAdvertise = "n1:1",
        };
        NodeIdentity identity = new(Own, new NodeId(1), "n1", BootstrapPhase.Formed, MembersWith("n3"));
        StoredLineage lineage = new(identity, _ => { });
        PeerProber prober = new(
            settings,
            new PeerIdentity(Own, identity.Node, "n1", "http://n1", "n1:1"),
            new BootstrapEnvironment(network, peers, supervisor, () => 0),
            CancellationToken.None
        )
        {
            Members = () => identity.InitialMembers,
        };
        StartCheck check = new(prober, lineage, () => { }, NullLogger.Instance);

        bool mayRun = await check.WaitToRecoverAsync(() => Read("Log")) && await check.WaitToRunAsync(Read("Recovery"));

        Assert.Equal(mayStart, mayRun);
        Assert.Equal(mayStart ? Standing.Serving : Standing.Superseded, lineage.Standing);
        Assert.Equal(expectedSources, string.Join(' ', sources));

        Configuration Read(string source)
        {
            sources.Add(source);
            network.Successor = successorAfterReading;
            return MembersWith("n4");
        }
    }

    private static Configuration MembersWith(string third) =>
        InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1"), (third, $"{third}:1")]);

    /// <summary>A successor responds at one address at most. All others refuse connections.</summary>
    private sealed class Network : IBootstrapNetwork
    {
        public required string Successor { get; set; }

        public Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs)
        {
            if (address != Successor)
            {
                return Task.FromResult(new PeerProbeResult(null, "refused") { IsRefused = true });
            }

            PeerInfo node = new()
            {
                Name = "new",
                Stage = NodeStage.Formed,
                Incarnation = 1,
                Cluster = new ClusterId(0xb),
                Lineage = new Lineage { Ancestors = [Own] },
            };
            return Task.FromResult(new PeerProbeResult(node, ""));
        }

        public Task<string[]> ResolveAsync(DiscoveryTarget target) => throw new NotSupportedException();

        public Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs) => throw new NotSupportedException();

        public Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs) =>
            throw new NotSupportedException();

        public Task<(HttpStatusCode Status, string Body)> PostAsync(
            string url,
            byte[] json,
            int timeoutMs,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();
    }
}
