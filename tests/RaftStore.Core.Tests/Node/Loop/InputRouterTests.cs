using RaftStore.Node.Loop;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Loop;

public sealed class InputRouterTests
{
    private readonly TestNode _node = new ReplicaCluster(3).Nodes[0];

    [Fact]
    public void Dispatch_TypeWantedByTwoComponents_GoesToBothInOrder()
    {
        InputRouter routes = new(_node.Replica.Core);
        List<string> taken = [];
        routes.Add<MemoryPressureInput>(_ => taken.Add("first"));
        routes.Add<LogCompletionInput>(_ => taken.Add("another type"));
        routes.Add<MemoryPressureInput>(_ => taken.Add("second"));

        routes.Dispatch(new MemoryPressureInput(IsLow: true));

        Assert.Equal(["first", "second"], taken);
    }

    [Fact]
    public void Dispatch_MessageWantedByNoComponent_GoesToTheCore()
    {
        InputRouter routes = new(_node.Replica.Core);
        long term = _node.Replica.Core.Term + 5;

        routes.Dispatch(
            new Heartbeat(
                N2,
                N1,
                term,
                LeaderCommit: 0,
                ReadRound: 0,
                EchoedStampMs: -1,
                QuorumAgeMs: 0,
                CommitAtEcho: 0
            )
        );

        Assert.Equal(term, _node.Replica.Core.Term);
    }

    [Fact]
    public void Dispatch_UnknownInput_Throws() =>
        Assert.Throws<NotSupportedException>(() => new InputRouter(_node.Replica.Core).Dispatch("no input"));
}
