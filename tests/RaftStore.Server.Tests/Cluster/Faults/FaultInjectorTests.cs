using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Tests.Hosting;
using RaftStore.Kv.Commands;
using RaftStore.Node;

namespace RaftStore.Cluster.Tests.Faults;

/// <summary>Faults on complete nodes that are connected by real sockets.</summary>
public sealed class FaultInjectorTests
{
    [Fact]
    public async Task Leader_CutOff_IsReplacedAndLaterFollows()
    {
        await using HostCluster cluster = await StartAsync();
        string old = LeaderOf(cluster, cluster.Names.First());
        string[] others = [.. cluster.Names.Where(name => name != old)];

        Change(cluster, old, new FaultChange(others, others, new LinkFault(Drops: true, DelayMs: 0), null, null));

        Eventually.True(
            () => others.All(name => LeaderOf(cluster, name) is { Length: > 0 } leader && leader != old),
            "the others elect one of them"
        );
        await cluster.PutAsync(others[0], "key", "meanwhile");
        Assert.NotEqual(
            RefusalReason.None,
            await cluster[old].Replica!.ConfirmReadAsync(cluster[old].Clock.NowMs + 100)
        );
        Assert.True(cluster[old].Machine.Faults!.FramesDropped > 0);

        cluster[old].Machine.Faults!.Change(_ => FaultPlan.None);
        cluster.AwaitLeader();
        Assert.Equal("meanwhile", await cluster.GetAsync(old, "key"));
    }

    [Fact]
    public async Task Follower_CutOffOneWay_DisturbsNobody()
    {
        // A pause of a busy machine must not depose the leader.
        await using HostCluster cluster = await StartAsync(electionMs: 3000);
        string leader = LeaderOf(cluster, cluster.Names.First());
        string deaf = cluster.Names.First(name => name != leader);
        long term = cluster[leader].Replica!.Status.Term;

        Change(
            cluster,
            deaf,
            new FaultChange(
                [],
                [.. cluster.Names.Where(name => name != deaf)],
                new LinkFault(Drops: true, DelayMs: 0),
                null,
                null
            )
        );

        Eventually.True(() => LeaderOf(cluster, deaf).Length == 0, "it knows no leader any more");
        await cluster.PutAsync(leader, "key", "value");
        Assert.Equal((leader, term), (LeaderOf(cluster, leader), cluster[leader].Replica!.Status.Term));

        cluster[deaf].Machine.Faults!.Change(_ => FaultPlan.None);
        cluster.AwaitLeader();
        Assert.Equal("value", await cluster.GetAsync(deaf, "key"));
        Assert.Equal(term, cluster[leader].Replica!.Status.Term);
    }

    [Fact]
    public async Task Frames_Delayed_StillArrive()
    {
        await using HostCluster cluster = await StartAsync();
        foreach (string name in cluster.Names)
        {
            Change(
                cluster,
                name,
                new FaultChange(
                    [.. cluster.Names.Where(other => other != name)],
                    [],
                    new LinkFault(Drops: false, DelayMs: 20),
                    null,
                    null
                )
            );
        }

        long from = NodeClock.SystemMs;
        await cluster.PutAsync("n1", "key", "value");

        // There and back: no write is acknowledged before both delays are over.
        Assert.True(NodeClock.SystemMs - from >= 40, $"after {NodeClock.SystemMs - from} ms");
        Eventually.True(
            () => cluster.Names.All(name => cluster[name].Machine.Faults!.FramesDelayed > 0),
            "frames of every node were late"
        );
    }

    [Fact]
    public async Task Leader_LogStalled_TransfersLeadershipOrStepsDown()
    {
        await using HostCluster cluster = await StartAsync();
        string old = LeaderOf(cluster, cluster.Names.First());

        Change(cluster, old, new FaultChange([], [], default, LogStallMs: 600_000, null));

        // Only a pending write shows that the disk hangs.
        Task<ProposalOutcome> held = cluster[old]
            .Replica!.WriteAsync(PutCommand.Encode("held"u8, "back"u8), cluster[old].Clock.NowMs + 60_000)
            .AsTask();
        Eventually.True(
            () =>
                cluster
                    .Names.Where(name => name != old)
                    .All(name => LeaderOf(cluster, name) is { Length: > 0 } leader && leader != old),
            "another leads"
        );
        await cluster.PutAsync(cluster.Names.First(name => name != old), "key", "value");
        cluster[old].Machine.Faults!.Change(_ => FaultPlan.None);
        Assert.Equal("value", await cluster.GetAsync(old, "key"));
        await held;
    }

    [Fact]
    public async Task Clock_Skewed_RunsFastUntilHealed()
    {
        await using HostCluster cluster = await StartAsync();
        Change(cluster, "n1", new FaultChange([], [], default, null, TickFactor: 5));
        Assert.Equal(5, cluster["n1"].Clock.Factor);

        await cluster.PutAsync("n1", "key", "value");

        cluster["n1"].Machine.Faults!.Change(_ => FaultPlan.None);
        Assert.Equal(1, cluster["n1"].Clock.Factor);
        Assert.Equal("value", await cluster.GetAsync("n2", "key"));
    }

    [Fact]
    public async Task Host_FaultInjectionOff_HasNoFaults()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        Assert.Null(cluster["n1"].Machine.Faults);
    }

    private static async Task<HostCluster> StartAsync(int electionMs = 300)
    {
        HostCluster cluster = new(nodes: 3);
        foreach (string name in cluster.Names)
        {
            await cluster.StartAsync(
                cluster.SettingsOf(name) with
                {
                    InjectsFaults = true,
                    MinElectionTimeoutMs = electionMs,
                    MaxElectionTimeoutMs = 2 * electionMs,
                }
            );
        }

        cluster.AwaitLeader();
        return cluster;
    }

    private static void Change(HostCluster cluster, string name, FaultChange change) =>
        cluster[name].Machine.Faults!.Change(plan => plan.With(change));

    /// <summary>The leader's name according to a node; empty if it knows none.</summary>
    private static string LeaderOf(HostCluster cluster, string name) =>
        cluster[name].Replica!.Status is { Leader: { IsNone: false } leader } status
            ? status.Configuration.Find(leader)!.Name
            : "";
}
