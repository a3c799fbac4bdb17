using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Tests.Diagnostics;

public sealed class ClusterActivityTests
{
    [Fact]
    public void MergeEvents_SeenByTwoMembers_AreListedOnceAndAVoteMayMoveTwice()
    {
        ClusterEvent[] Shared(int lateMs) =>
            [
                Event(900 - lateMs, "leader-elected", "n1"),
                Event(700 - lateMs, "member-demoted", "n3"),
                Event(500 - lateMs, "member-promoted", "n3"),
                Event(300 - lateMs, "member-demoted", "n3"),
            ];

        List<ClusterEvent> merged = ClusterActivity.MergeEvents([
            ("n2", new([.. Shared(lateMs: 10), Event(800, "leader-lost", "n3") with { Term = 1 }])),
            ("n1", new([.. Shared(lateMs: 0), Event(100, "member-unreachable", "n2")])),
        ]);

        Assert.Equal(
            [
                "n1 was elected in term 2",
                "n3 lost its vote, and is now a spare",
                "n3 became a voter",
                "n3 lost its vote, and is now a spare",
                "n2 stopped responding to the leader n1",
            ],
            merged.Select(one => one.Text)
        );
    }

    [Fact]
    public void MergeTraffic_WindowsOfDifferentLengths_AddsTheRates()
    {
        TrafficReport merged = ClusterActivity.MergeTraffic([
            new(1000, [new([1], IsPrefix: true, 0, 10), new([2], IsPrefix: false, 15, 0)], []),
            new(4000, [new([1], IsPrefix: true, 0, 40)], []),
            new(0, [], []),
        ]);

        Assert.Equal([20, 15], merged.Keys.Select(key => (key.Reads + key.Writes) * 1000 / merged.DurationMs));
    }

    private static ClusterEvent Event(long ageMs, string kind, string member) =>
        new(default, ageMs, kind, Term: 2, member, member);
}
