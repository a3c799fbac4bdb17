using RaftStore.Cluster.Hosting;
using RaftStore.Node;
using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Services.Status;
using RaftStore.Storage;

namespace RaftStore.Services.Tests.Status;

public sealed class AvailabilityTests
{
    private const string Marker = "with RAFTSTORE_UPDATE_REFERENCE=1. -->\n\n";

    private static readonly ReplicaStatus Follower = new()
    {
        Id = new NodeId(1),
        Role = RaftRole.Follower,
        Term = 1,
        Leader = new NodeId(2),
        CommitIndex = 1,
        AppliedIndex = 1,
        DurableIndex = 1,
        FirstIndex = 1,
        SnapshotIndex = 0,
        Configuration = InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1")]),
        AppliedConfiguration = InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1")]),
        FreshAsOfMs = 0,
        SyncLatency = default,
        UnappliedBytes = 0,
        HasLogSpace = true,
        HasMemory = true,
    };

    private static readonly NodeState Healthy = new() { Phase = NodePhase.Running, Status = Follower };

    /// <summary>Each condition by itself, and its verdicts in the order of <see cref="RequestKind"/>.</summary>
    private static readonly Dictionary<string, (Func<NodeState, NodeState> Cause, string Verdicts)> Conditions = new()
    {
        ["forming"] = (s => s with { Phase = NodePhase.Forming, Obstacle = "x" }, "Refuse Refuse Delay Delay"),
        ["starting"] = (s => s with { Phase = NodePhase.Starting, Obstacle = "x" }, "Refuse Refuse Delay Delay"),
        ["catching up"] = (s => s with { Phase = NodePhase.CatchingUp }, "Serve Serve Serve Serve"),
        ["superseded"] = (s => s with { Standing = Standing.Superseded }, "Serve Refuse Refuse Refuse"),
        ["quarantined"] = (With(s => s with { Divergence = new(1, "a", "b", true) }), "Serve Serve Refuse Refuse"),
        ["replica without memory"] = (OfReplica(s => s with { HasMemory = false }), "Serve Refuse Refuse Refuse"),
        ["replica without disk"] = (OfReplica(s => s with { HasLogSpace = false }), "Serve Refuse Refuse Refuse"),
        ["loading"] = (With(s => s with { Loading = new(default, 1, 2) }), "Serve Serve Delay Delay"),
        ["new replica"] = (s => s with { IsReadReplica = true, IsNewReadReplica = true }, "Serve Serve Delay Delay"),
        ["may lack users"] = (s => s with { MayLackUsers = true }, "Serve Serve Delay Wait"),
        ["lost files"] = (With(s => s with { LostFiles = new("wal", null) }), "Serve Serve Serve Refuse"),
        ["stray"] = (s => s with { IsStray = true }, "Serve Serve Serve Refuse"),
        ["outnumbered"] = (s => s with { IsOutnumbered = true }, "Serve Serve Serve Refuse"),
        ["overdue"] = (s => s with { IsOverdue = true }, "Serve Wait Serve Wait"),
        ["stopping"] = (s => s with { IsStopping = true }, "Serve Drain Drain Drain"),
    };

    public static TheoryData<string> Names => [.. Conditions.Keys];

    [Theory, MemberData(nameof(Names))]
    public void Condition_ByItself_HasItsVerdicts(string name) =>
        Assert.Equal(Conditions[name].Verdicts, VerdictsOf(Conditions[name].Cause(Healthy)));

    [Fact]
    public void Voter_WithoutLeaderMemoryOrDisk_LeavesTheRefusalToItsEventLoop()
    {
        ReplicaStatus status = Follower with { Leader = NodeId.None, HasMemory = false, HasLogSpace = false };

        Assert.Equal("Serve Serve Serve Serve", VerdictsOf(Healthy with { Status = status }));
    }

    [Fact]
    public void Request_NodeHasNoLeader_WaitsOnlyWhileTheNodeCatchesUp()
    {
        NodeState state = Healthy with { IsOverdue = true, Status = Follower with { Leader = NodeId.None } };

        Assert.Equal("Serve Delay Serve Delay", VerdictsOf(state));
        Assert.Equal("Serve Wait Serve Wait", VerdictsOf(state with { Phase = NodePhase.CatchingUp }));
    }

    [Fact]
    public void Conditions_InAnyPair_ServeOnlyWhatBothServe()
    {
        foreach (var (one, other) in Conditions.Values.SelectMany(one => Conditions.Values, (a, b) => (a, b)))
        {
            foreach (RequestKind kind in Enum.GetValues<RequestKind>())
            {
                NodeState both = other.Cause(one.Cause(Healthy));
                (Verdict verdict, AvailabilityRule? rule) = Availability.Decide(both, kind);
                bool isServedByBoth = new[] { one, other }.All(condition =>
                    Availability.Decide(condition.Cause(Healthy), kind).Verdict <= Verdict.Drain
                );

                // A later phase replaces an earlier one.
                if (one.Cause(Healthy).Phase == NodePhase.Running || other.Cause(Healthy).Phase == NodePhase.Running)
                {
                    Assert.Equal(isServedByBoth, verdict <= Verdict.Drain);
                }

                Assert.False(both.IsStopping && verdict is (Verdict.Wait or Verdict.Delay));
                Assert.Equal(verdict == Verdict.Serve, string.IsNullOrEmpty(rule?.Problem(both).Detail));
            }
        }
    }

    [Fact]
    public void Rules_EachOfThem_DecidesOneOfTheConditions() =>
        Assert.Equal(
            Availability.Rules,
            Conditions
                .Values.Select(condition =>
                    Availability.Decide(condition.Cause(Healthy), RequestKind.Linearizable).Rule
                )
                .OfType<AvailabilityRule>()
                .Distinct()
        );

    [Fact]
    public void Check_OnARunningNode_AllocatesNothing() => Simulation.SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            LocalNode node = cluster.Nodes[0].Process!.Node;
            await cluster.UntilAsync(() => node.Check(RequestKind.Linearizable) is null);
            long before = GC.GetAllocatedBytesForCurrentThread();

            node.Check(RequestKind.Linearizable);

            Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
        });

    /// <summary>With <c>RAFTSTORE_UPDATE_REFERENCE=1</c>, this test rewrites the table.</summary>
    [Fact]
    public void ReferenceTable_OfTheRules_IsCurrent()
    {
        string[] rows =
        [
            "| while the node | members, alarms | changes of members or leader | stale reads | writes, renewals, linearizable reads |",
            "| --- | --- | --- | --- | --- |",
            .. Availability.Rules.Select(rule =>
                $"| {rule.When} | {string.Join(" | ", rule.Verdicts).ToLowerInvariant()} |"
            ),
        ];
        string path = Path.Combine(Repository.Root, "docs", "reference", "availability.md");
        string page = File.ReadAllText(path);
        int start = page.IndexOf(Marker) + Marker.Length;
        string expected = page[..start] + string.Join('\n', rows) + page[page.IndexOf("\n\n", start)..];
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            File.WriteAllText(path, expected);
        }

        Assert.Equal(expected, File.ReadAllText(path));
    }

    private static Func<NodeState, NodeState> With(Func<ReplicaStatus, ReplicaStatus> change) =>
        state => state with { Status = change(state.Status!) };

    private static Func<NodeState, NodeState> OfReplica(Func<ReplicaStatus, ReplicaStatus> change) =>
        state => With(change)(state) with { IsReadReplica = true };

    private static string VerdictsOf(NodeState state) =>
        string.Join(' ', Enum.GetValues<RequestKind>().Select(kind => Availability.Decide(state, kind).Verdict));
}
