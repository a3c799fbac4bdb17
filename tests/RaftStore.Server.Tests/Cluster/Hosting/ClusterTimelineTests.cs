using RaftStore.Cluster.Hosting;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Cluster.Tests.Hosting;

public sealed class ClusterTimelineTests
{
    private readonly ClusterTimeline _timeline = new();

    [Fact]
    public void LeaderFound_SameTerm_IsNoElection()
    {
        _timeline.LeaderFound(1, N1, "n1");
        _timeline.LeaderLost();
        _timeline.LeaderFound(1, N1, "n1");
        _timeline.LeaderFound(2, N2, "n2");

        Assert.Equal(["leader-elected n1", "leader-lost n1", "leader-regained n1", "leader-elected n2"], Texts());
    }

    [Fact]
    public void MembersChanged_SeveralChangesAtOnce_ListsEach()
    {
        Member[] n =
        [
            .. Enumerable.Range(1, 4).Select(id => new Member(new NodeId((uint)id), $"n{id}", $"host{id}:1", "")),
        ];

        _timeline.MembersChanged(1, new Configuration([n[0], n[1]]), new Configuration([n[0], n[2]], [], [n[3]], N5));

        Assert.Equal(["member-added n3", "member-added n4", "member-promoted n3", "member-removed n2"], Texts());
    }

    [Fact]
    public void Events_TooMany_KeepsTheNewest()
    {
        for (int term = 1; term <= 1000; term++)
        {
            _timeline.LeaderFound(term, N1, "n1");
        }

        Assert.Equal((ClusterTimeline.MaxEvents, 1000L), (_timeline.Events.Count, _timeline.Events[^1].Term));
    }

    private IEnumerable<string> Texts() => _timeline.Events.Select(one => $"{one.Kind} {one.Name}");
}
