using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>
/// Followers that need entries older than those in memory are served from the log on disk.
/// </summary>
public sealed class LogFetchTests
{
    [Fact]
    public void Follower_FarBehind_IsServedFromLogOnDisk()
    {
        Driver node = LeaderWithItsLogOnDisk();
        node.Raft.PeerUnreachable(N2);
        node.Take();
        EntryId last = new(1, 1);
        List<long> received = [];

        while (last.Index < node.Raft.LastEntry.Index)
        {
            AppendEntries[] sent = [.. node.SentTo<AppendEntries>(2)];
            node.Forget();
            Assert.NotEmpty(sent);
            foreach (AppendEntries append in sent)
            {
                Assert.Equal(last, append.PrevLog);
                received.AddRange(append.Batches.Select(batch => batch.LastIndex));
                last = append.Batches[^1].Last;
            }

            if (received.Count < 100)
            {
                CommitSome(node, 1);
            }

            node.Acknowledge(2, last.Index);
        }

        Assert.Equal(Enumerable.Range(2, received.Count).Select(index => (long)index), received);
        Assert.Equal(node.Raft.LastEntry.Index, received[^1]);
        Assert.Empty(node.SnapshotsWanted);
        Assert.All(node.LogFetchRequests, request => Assert.True(request.UpTo <= node.Raft.AppliedIndex));
    }

    // Defect: the leader probed from the log's beginning, and sent a snapshot if that was purged. Found by seed 849.
    [Fact]
    public void Follower_HasAppliedButAcknowledgedNothing_ContinuesThereAfterAReconnect()
    {
        Driver node = LeaderWithItsLogOnDisk(1, 1, 1);
        EntryId applied = node.Raft.LastEntry;
        node.Step(HeartbeatResponseFrom(N2, node.Raft.Term) with { AppliedIndex = applied.Index });
        CommitSome(node, 5);
        node.Forget();

        node.Raft.PeerUnreachable(N2);
        node.Take();

        Assert.Equal(applied, Assert.Single(node.SentTo<AppendEntries>(2)).PrevLog);
    }

    [Fact]
    public void Follower_OlderLastTerm_ContinuesAfterLastMatch()
    {
        Driver node = LeaderWithItsLogOnDisk(1, 1, 1, 4, 4);

        node.Refuse(2, 5, new EntryId(5, 3));

        Assert.Equal(new EntryId(3, 1), Assert.Single(node.SentTo<AppendEntries>(2)).PrevLog);
    }

    // Defect: the leader kept searching its log for an entry of an older term, and the follower got no more entries.
    // Found by seed 248 of the simulator.
    [Fact]
    public void Follower_AcknowledgesDuringLogFetch_GetsFollowingEntries()
    {
        Driver node = LeaderWithItsLogOnDisk(1, 1, 1, 4, 4);
        node.Raft.Step(new AppendEntriesResponse(N2, node.Id, node.Raft.Term, false, 5, 0, new EntryId(5, 3)));
        node.Raft.Step(new AppendEntriesResponse(N2, node.Id, node.Raft.Term, true, 24, 25, EntryId.Zero));

        node.Take();

        Assert.Equal(25, node.SentTo<AppendEntries>(2).First().PrevLog.Index);
    }

    [Fact]
    public void Follower_Reconnected_ContinuesAfterMatchIndex()
    {
        Driver node = LeaderWithItsLogOnDisk();
        node.Raft.PeerUnreachable(N2);
        node.Take();
        node.Acknowledge(2, 5);
        node.Forget();

        node.Raft.PeerUnreachable(N2);
        node.Take();

        Assert.Equal(5, Assert.Single(node.SentTo<AppendEntries>(2)).PrevLog.Index);
    }

    [Fact]
    public void LogFetched_LateResponse_ChangesNothing()
    {
        Driver node = LeaderWithItsLogOnDisk();
        node.Raft.PeerUnreachable(N2);
        node.Take();
        LogFetchRequest asked = node.LogFetchRequests[0];
        node.Forget();

        node.Raft.LogFetched(new LogFetchResponse(asked, null, [], asked.UpTo));
        node.Raft.LogFetched(new LogFetchResponse(asked with { Term = 0 }, null, [], asked.UpTo));
        node.Raft.LogFetched(new LogFetchResponse(asked with { Follower = IdOf(99) }, null, [], asked.UpTo));
        node.Take();

        Assert.Empty(node.SnapshotsWanted);
        Assert.Empty(node.Sent);
    }

    [Fact]
    public void Cluster_FollowerAwayForLong_CatchesUpWithoutSnapshot()
    {
        var cluster = new InMemoryCluster(
            3,
            5,
            new RaftOptions
            {
                Id = N1,
                Seed = 1,
                CatchUpBytes = 500,
                LogFetchBytes = 300,
            }
        );
        TestMember leader = cluster.WaitForLeader();
        TestMember away = cluster.Members.First(member => member != leader);
        cluster.Disconnect(away);
        for (int i = 0; i < 100; i++)
        {
            cluster.Agree($"c{i}", 2);
        }

        cluster.Heal();
        cluster.Agree("the end", 3);

        Assert.Equal(0, cluster.SnapshotsInstalled);
        Assert.True(cluster.BacklogsRead > 5);
    }

    private static Driver LeaderWithItsLogOnDisk(params long[] terms)
    {
        var disk = new TestDisk();
        disk.Preload(Batches(1, terms));
        Driver node = new Driver(
            logTerms: terms,
            options: new RaftOptions
            {
                Id = N1,
                Seed = 1,
                CatchUpBytes = 0,
                LogFetchBytes = 300,
                MaxAppendBytes = 200,
                MaxInflightMessages = 3,
            }
        )
        {
            Disk = disk,
        }.Elected(noOpCommitted: false);
        node.Sync();
        node.Acknowledge(3, node.Raft.LastEntry.Index);
        if (terms.Length == 0)
        {
            node.Acknowledge(2, node.Raft.LastEntry.Index);
        }

        CommitSome(node, 30);
        node.Forget();
        return node;
    }

    private static void CommitSome(Driver node, int count)
    {
        for (int i = 0; i < count; i++)
        {
            node.Propose($"c{i}");
            node.Sync();
            node.Acknowledge(3, node.Raft.LastEntry.Index);
        }
    }
}
