using System.Text;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>Thesis chapter 5: a leader whose follower needs a snapshot.</summary>
public sealed class SnapshotSendingTests
{
    [Fact]
    public void Leader_FollowerNeedsPurgedEntries_RequestsOneSnapshot()
    {
        Driver node = LeaderWithoutOldEntries();

        node.Refuse(2, node.Raft.LastEntry.Index, EntryId.Zero);
        Assert.Equal(N2, Assert.Single(node.SnapshotsWanted));
        node.Forget();
        node.Propose("more");
        node.Elapse(100);
        node.Step(HeartbeatResponseFrom(N2, 1));

        Assert.Single(node.SnapshotsWanted);
        Assert.Empty(node.SentTo<AppendEntries>(2));
        Assert.Single(node.SentTo<Heartbeat>(2));
        Assert.Equal(ProgressState.Snapshot, node.ProgressOf(2).State);
    }

    [Fact]
    public void Leader_FollowerInCatchUpWindow_SendsEntries()
    {
        Driver node = new Driver().Elected(noOpCommitted: false);
        for (int i = 0; i < 50; i++)
        {
            node.Propose($"c{i}");
            node.Sync();
            node.Acknowledge(3, node.Raft.LastEntry.Index);
        }

        Assert.Equal(1, node.Raft.FirstIndex);
        node.Elapse(100);
        node.Step(HeartbeatResponseFrom(N2, 1));
        node.Acknowledge(2, 1);

        Assert.Empty(node.SnapshotsWanted);
        Assert.Equal(
            [2L, 51L],
            new[]
            {
                node.SentTo<AppendEntries>(2).Last().Batches[0].FirstIndex,
                node.SentTo<AppendEntries>(2).Last().Batches[^1].LastIndex,
            }
        );
    }

    [Fact]
    public void Leader_SnapshotSent_ProbesAfterIt()
    {
        Driver node = LeaderWithoutOldEntries();
        node.Refuse(2, node.Raft.LastEntry.Index, EntryId.Zero);
        EntryId snapshot = node.Raft.LastEntry;
        node.Propose("meanwhile");
        node.Step(new InstallSnapshotResponse(N2, N1, 1, snapshot, 100));
        node.Forget();

        node.Raft.SnapshotSendingEnded(N2);
        node.Take();

        AppendEntries probe = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal((snapshot, "meanwhile"), (probe.PrevLog, Encoding.UTF8.GetString(First(probe))));
    }

    // Otherwise the leader would ask about an entry before the snapshot for ever, and never send the next one.
    [Fact]
    public void Leader_FollowerReportsTheSnapshotAsAppliedAtOnce_ContinuesAfterIt()
    {
        RaftOptions options = new()
        {
            Id = N1,
            Seed = 1,
            CatchUpBytes = 10_000,
            MaxInflightBytes = 4_000,
            MaxAppendBytes = 2_000,
        };
        Driver node = new Driver(options: options).Elected(noOpCommitted: false);
        node.Sync();
        node.Acknowledge(3, 1);
        node.Acknowledge(2, 1);
        node.Raft.PeerUnreachable(N2);
        for (int i = 0; i < 40; i++)
        {
            node.Propose(new string('x', 1000));
            node.Sync();
            node.Acknowledge(3, node.Raft.LastEntry.Index);
        }

        node.Raft.PeerUnreachable(N2);
        node.Take();
        node.Refuse(2, node.Raft.LastEntry.Index, new EntryId(1, 1));
        EntryId snapshot = node.Raft.LastEntry;
        node.Propose("meanwhile");
        node.Forget();

        // The leader gets both responses before it sends anything.
        node.Raft.Step(new InstallSnapshotResponse(N2, N1, 1, snapshot, 100));
        node.Raft.SnapshotSendingEnded(N2);
        node.Raft.Step(new HeartbeatResponse(N2, N1, 1, 0, 0, snapshot.Index));
        node.Take();
        bool isSent = false;
        for (int i = 0; i < 50 && !isSent; i++)
        {
            node.Elapse(100);
            node.Step(new HeartbeatResponse(N2, N1, 1, 0, 0, snapshot.Index));
            foreach (AppendEntries asked in node.SentTo<AppendEntries>(2).ToArray())
            {
                node.Acknowledge(2, asked.PrevLog.Index);
            }

            isSent = node.SentTo<AppendEntries>(2).Any(sent => sent.Batches.Length > 0);
            node.Forget();
        }

        Assert.True(isSent, "the follower never gets the entry after the snapshot");
    }

    // The log was purged during the transfer, so the follower needs another snapshot.
    [Fact]
    public void Leader_LogPurgedPastSnapshot_RequestsAnother()
    {
        Driver node = LeaderWithoutOldEntries();
        node.Refuse(2, node.Raft.LastEntry.Index, EntryId.Zero);
        CommitSome(node);
        node.Raft.SnapshotSendingEnded(N2);
        node.Take();

        Assert.Equal([N2, N2], node.SnapshotsWanted);
    }

    [Fact]
    public void Leader_SnapshotResponseLost_LearnsFromAppliedIndex()
    {
        Driver node = LeaderWithoutOldEntries();
        node.Refuse(2, node.Raft.LastEntry.Index, EntryId.Zero);
        node.Forget();

        node.Step(new HeartbeatResponse(N2, N1, 1, 0, 0, node.Raft.AppliedIndex));

        Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal(ProgressState.Probe, node.ProgressOf(2).State);
    }

    [Fact]
    public void Leader_ConnectionBreaksDuringSnapshot_SendingContinues()
    {
        Driver node = LeaderWithoutOldEntries();
        node.Refuse(2, node.Raft.LastEntry.Index, EntryId.Zero);

        node.Raft.PeerUnreachable(N2);
        node.Take();

        Assert.Equal(ProgressState.Snapshot, node.ProgressOf(2).State);
        Assert.Single(node.SnapshotsWanted);
    }

    [Fact]
    public void Leader_StepsDownBeforeTakeReady_RequestsNoSnapshot()
    {
        Driver node = new Driver(
            options: new RaftOptions
            {
                Id = N1,
                Seed = 1,
                CatchUpBytes = 0,
            }
        ).Elected();
        CommitSome(node);

        node.Raft.Step(new AppendEntriesResponse(N2, N1, 1, false, node.Raft.LastEntry.Index - 1, 0, EntryId.Zero));
        node.Raft.Step(HeartbeatFrom(N3, 2));
        node.Take();

        Assert.Empty(node.SnapshotsWanted);
    }

    private static Driver LeaderWithoutOldEntries()
    {
        Driver node = new Driver(
            options: new RaftOptions
            {
                Id = N1,
                Seed = 1,
                CatchUpBytes = 0,
            }
        ).Elected(noOpCommitted: false);
        node.Sync();
        node.Acknowledge(3, 1);
        CommitSome(node);
        node.Raft.PeerUnreachable(N2);
        node.Take();
        node.Forget();
        Assert.Equal(node.Raft.AppliedIndex + 1, node.Raft.FirstIndex);
        return node;
    }

    private static ReadOnlySpan<byte> First(AppendEntries append)
    {
        foreach (Entry entry in append.Batches[0])
        {
            return entry.Payload;
        }

        return default;
    }

    private static void CommitSome(Driver node)
    {
        for (int i = 0; i < 5; i++)
        {
            node.Propose($"c{i}");
            node.Sync();
            node.Acknowledge(3, node.Raft.LastEntry.Index);
        }
    }
}
