using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Node.Supervision;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Cluster.Tests.Bootstrap;

/// <summary>The start of n1. Its snapshot has the members n1, n2 and n3, and its log replaces n3 with n4.</summary>
public sealed class ForeignNodeFinderTests
{
    private static readonly ClusterId Own = new(0xa);

    [Theory]
    [InlineData("", "", true, "Snapshot Recovery")]
    [InlineData("n2:1", "n2:1", false, "Snapshot Log")]
    [InlineData("n3:1", "n3:1", true, "Snapshot Log")]
    [InlineData("n4:1", "n4:1", false, "Snapshot Recovery")]
    [InlineData("", "n2:1", false, "Snapshot Recovery")]
    public async Task MayStart_NoPeerHasAQuorum_FindsASuccessorAtTheAddressesInTheLog(
        string successorAtFirst,
        string successorAfterReading,
        bool mayStart,
        string expectedSources
    )
    {
        Network network = new() { Successor = successorAtFirst };
        List<MemberSource> sources = [];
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
        ForeignNodeFinder finder = new(
            settings,
            new NodeIdentity(Own, new NodeId(1), "n1", BootstrapPhase.Formed, MembersWith("n3")),
            ReadMembers,
            _ => { },
            new BootstrapEnvironment(network, peers, supervisor, () => 0),
            NullLogger.Instance
        );

        Assert.Equal(mayStart, await finder.MayStartAsync());

        Assert.Equal(mayStart ? Standing.Serving : Standing.Superseded, finder.Standing);
        Assert.Equal(expectedSources, string.Join(' ', sources));

        Configuration ReadMembers(MemberSource source)
        {
            sources.Add(source);
            if (source == MemberSource.Snapshot)
            {
                return MembersWith("n3");
            }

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
