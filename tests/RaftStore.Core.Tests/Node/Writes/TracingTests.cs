using System.Diagnostics;
using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Writes;

public sealed class TracingTests : IDisposable
{
    private readonly ActivitySource _source = new("test");
    private readonly List<Activity> _ended = [];
    private readonly ActivityListener _listener;
    private readonly ReplicaCluster _cluster;
    private readonly List<int> _forwardedBytes = [];
    private bool _newNodesTrace = true;

    public TracingTests()
    {
        _listener = new ActivityListener
        {
            ShouldListenTo = source => source == _source,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = _ended.Add,
        };
        ActivitySource.AddActivityListener(_listener);
        _cluster = new(3, options =>
            options with
            {
                Observer = new RecordingObserver { Tracing = _newNodesTrace ? _source : null },
            }
        );
        _cluster.RunUntilLeader();
        _cluster.Run(1000);
        _cluster.Filter = (_, _, _, frame) =>
        {
            _forwardedBytes.AddRange((FrameKind)frame[12] == FrameKind.ForwardRequest ? [frame.Length] : []);
            return true;
        };
    }

    public void Dispose()
    {
        _listener.Dispose();
        _source.Dispose();
    }

    [Fact]
    public void Write_ThroughAFollower_HasTheStagesOfBothNodes()
    {
        (TestNode leader, TestNode follower) = (_cluster.Leader, _cluster.Followers[0]);

        _cluster.Await(Traced(() => _cluster.Write(follower, "a", "1")));

        Assert.Equal(["raft.queue", "raft.forward", "raft.apply"], Ended(follower, under: "client"));
        Assert.Equal(
            ["raft.apply", "raft.log", "raft.queue", "raft.quorum"],
            Ended(leader, under: "raft.forward").Order(StringComparer.Ordinal)
        );
        Assert.Equal(
            leader.Status.CommitIndex,
            _ended.Single(span => span.OperationName == "raft.quorum").GetTagItem("raft.index")
        );
        Assert.Null(Activity.Current);
    }

    [Fact]
    public void Write_LeadersDiskStalled_EndsItsLogSpanAfterTheResponse()
    {
        TestNode leader = _cluster.Leader;
        leader.IsDiskStalled = true;

        _cluster.Await(Traced(() => _cluster.Write(leader, "a", "1")));
        Assert.Equal(["raft.queue", "raft.quorum", "raft.apply"], Ended(leader, under: "client"));
        leader.IsDiskStalled = false;
        _cluster.Settle();

        Assert.Equal("raft.log", _ended[^1].OperationName);
    }

    [Fact]
    public void Write_WithoutAQuorum_FailsInThatStageAndCountsAsFailed()
    {
        TestNode leader = _cluster.Leader;
        _cluster.Isolate(leader);

        _cluster.Await(Traced(() => _cluster.Write(leader, "a", "1")));
        _cluster.Heal();
        _cluster.Run(3000);

        Assert.Equal(["raft.queue", "raft.log", "raft.quorum"], Ended(leader, under: "client"));
        Assert.Equal((ActivityStatusCode.Error, "TimedOut"), (_ended[^1].Status, _ended[^1].GetTagItem("error.type")));
        Assert.Equal(1, leader.Replica.Counters.FailedWrites);
    }

    [Fact]
    public void Write_NotSampledAfterASampledOne_HasNoSpansAndNoTraceContext()
    {
        _cluster.Await(Traced(() => _cluster.Write(_cluster.Followers[0], "a", "1")));
        _ended.Clear();

        _cluster.Commit(_cluster.Followers[0], "a", "1");

        Assert.Empty(_ended);
        Assert.Equal(_forwardedBytes[0] - ForwardCodec.TraceBytes, _forwardedBytes[1]);
    }

    [Fact]
    public void Write_LeaderWithoutTracing_IsAppliedWithOnlyTheFollowersSpans()
    {
        TestNode leader = _cluster.Leader;
        TestNode follower = _cluster.Followers[0];
        _newNodesTrace = false;
        leader.Kill();
        leader.Start();
        _cluster.Run(3000);
        _cluster.Await(follower.Replica.TransferLeadershipAsync(leader.Id, _cluster.NowMs + 5000));
        _cluster.Run(3000);
        Assert.Same(leader, _cluster.Leader);

        Assert.Equal(
            WriteCertainty.Applied,
            _cluster.Await(Traced(() => _cluster.Write(follower, "a", "1"))).Certainty
        );

        Assert.Equal(["raft.queue", "raft.forward", "raft.apply"], Ended(follower, under: "client"));
        Assert.Empty(Ended(leader, under: "raft.forward"));
    }

    [Fact]
    public void Read_Linearizable_HasASpanForItsReadIndex()
    {
        TestNode follower = _cluster.Followers[0];

        _cluster.Await(Traced(() => follower.Replica.ConfirmReadAsync(_cluster.NowMs + 1000)));

        Assert.Equal(["raft.read_index"], Ended(follower, under: "client"));
    }

    private ValueTask<T> Traced<T>(Func<ValueTask<T>> request)
    {
        using Activity? client = _source.StartActivity("client");
        return request();
    }

    /// <summary>
    /// The names of a node's ended spans whose parent has that name, in the order in which they ended.
    /// </summary>
    private IEnumerable<string> Ended(TestNode node, string under) =>
        _ended
            .Where(span => Equals(span.GetTagItem("raftstore.node"), $"n{node.Id.Value}"))
            .Where(span =>
                _ended.Exists(parent =>
                    parent.OperationName == under
                    && (parent.TraceId, parent.SpanId) == (span.TraceId, span.ParentSpanId)
                )
            )
            .Select(span => span.OperationName);
}
