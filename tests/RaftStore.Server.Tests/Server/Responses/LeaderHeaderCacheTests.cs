using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Tests.Responses;

public sealed class LeaderHeaderCacheTests
{
    private static readonly Member[] Members =
    [
        .. Enumerable.Range(1, 3).Select(i => new Member(new NodeId((uint)i), $"n{i}", $"peer{i}:1", "")),
    ];

    [Fact]
    public void Leader_NotInTheMembersYet_IsNamedOnceItIs()
    {
        // A node that has just joined reads the log from the start, where it first finds the initial members'
        // configuration.
        ReplicaStatus early = StatusOf(new Configuration(Members[..2]), leader: 3);
        LeaderHeaderCache texts = new(early);
        Assert.True(texts.Matches(early));
        Assert.Null(texts.LeaderName);

        ReplicaStatus late = StatusOf(new Configuration(Members), leader: 3);
        Assert.False(texts.Matches(late));
        Assert.Equal(("n3", "7"), (new LeaderHeaderCache(late).LeaderName, new LeaderHeaderCache(late).TermText));
    }

    private static ReplicaStatus StatusOf(Configuration members, uint leader) =>
        new()
        {
            Id = N1,
            Role = RaftRole.Follower,
            Term = 7,
            Leader = new NodeId(leader),
            CommitIndex = 0,
            AppliedIndex = 0,
            DurableIndex = 0,
            FirstIndex = 1,
            SnapshotIndex = 0,
            Configuration = members,
            AppliedConfiguration = members,
            FreshAsOfMs = -1,
            SyncLatency = default,
            UnappliedBytes = 0,
            HasLogSpace = true,
            HasMemory = true,
        };
}
