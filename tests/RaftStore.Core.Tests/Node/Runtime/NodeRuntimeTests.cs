using System.Collections.Concurrent;
using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Runtime;

public sealed class NodeRuntimeTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Runtime_ThreeNodesManyClients_ServeEverything()
    {
        using ThreadedCluster cluster = Started(3);
        await cluster.LeaderAsync().WaitAsync(Limit);
        ConcurrentDictionary<string, bool> threads = new();

        async Task RunClientAsync(int client)
        {
            Replica replica = cluster.Machines[client % 3].Replica;
            for (int i = 0; i < 50; i++)
            {
                ProposalOutcome outcome = await replica.WriteAsync(
                    ReplicaCluster.Put($"c{client}", $"{i}"),
                    NodeClock.SystemMs + 30_000
                );
                threads.TryAdd(Thread.CurrentThread.Name ?? "", true);
                Assert.Equal(WriteCertainty.Applied, outcome.Certainty);
                Assert.Equal(i + 1, outcome.Result.Version);
                Assert.Equal(RefusalReason.None, await replica.ConfirmReadAsync(NodeClock.SystemMs + 30_000));
                threads.TryAdd(Thread.CurrentThread.Name ?? "", true);
                KvView view = replica.View!;
                Assert.True(view.TryGet(Encoding.UTF8.GetBytes($"c{client}"), view.Revision, out StoredItem item));
                Assert.Equal($"{i}", Encoding.UTF8.GetString(item.Value.Span));
            }
        }

        await Concurrently.RunAsync(24, client => Task.Run(() => RunClientAsync(client))).WaitAsync(Limit);

        Assert.DoesNotContain(threads.Keys, name => name.StartsWith("raftstore-"));
        Assert.All(cluster.Machines, machine => Assert.Empty(machine.Failures));
        Assert.Equal((24 * 50) + 1, cluster.Machines.Max(machine => machine.Replica.View!.Revision));
    }

    [Fact]
    public async Task WriteAsync_ResumeOnEventLoop_WakesNoOtherThread()
    {
        using ThreadedCluster cluster = Started(1);
        Replica replica = (await cluster.LeaderAsync().WaitAsync(Limit)).Replica;
        int onLoop = 0;
        for (int i = 0; i < 200; i++)
        {
            await replica.WriteAsync(
                ReplicaCluster.Put("k", $"{i}"),
                NodeClock.SystemMs + 30_000,
                ContinuationThread.EventLoop
            );
            onLoop += NodeRuntime.IsEventLoopThread ? 1 : 0;
            await Task.Yield();
        }

        // For the other writes, the response was there before this test began to wait, so it stayed on its own thread.
        Assert.NotEqual(0, onLoop);
    }

    [Fact]
    public async Task Stop_ThenStart_KeepsAcknowledgedWrites()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);
        for (int i = 0; i < 20; i++)
        {
            Assert.Equal(
                WriteCertainty.Applied,
                (
                    await machine.Replica.WriteAsync(ReplicaCluster.Put($"k{i}", "v"), NodeClock.SystemMs + 30_000)
                ).Certainty
            );
        }

        machine.Stop(1000);
        machine.Start();
        await cluster.LeaderAsync().WaitAsync(Limit);

        Assert.Equal(RefusalReason.None, await machine.Replica.ConfirmReadAsync(NodeClock.SystemMs + 30_000));
        Assert.Equal(20, machine.Replica.View!.KeyCount);
    }

    [Fact]
    public async Task Stop_CallersWaiting_CompletesAll()
    {
        using ThreadedCluster cluster = new(3);
        ThreadedCluster.Machine lonely = cluster.Machines[0];
        lonely.Start();
        Task<ProposalOutcome> write = lonely
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();
        Task<RefusalReason> read = lonely.Replica.ConfirmReadAsync(NodeClock.SystemMs + 60_000).AsTask();

        lonely.Runtime!.Stop(50);

        ProposalOutcome outcome = await write.WaitAsync(Limit);
        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.ShuttingDown), (outcome.Certainty, outcome.Reason));
        Assert.Equal(RefusalReason.ShuttingDown, await read.WaitAsync(Limit));
        Assert.Equal(
            RefusalReason.ShuttingDown,
            (await lonely.Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)).Reason
        );
        Assert.False(
            (
                await lonely.Replica.DescribeClusterAsync(NodeClock.SystemMs + 60_000).AsTask().WaitAsync(Limit)
            ).FromLeader
        );
    }

    [Fact]
    public async Task Stop_WriteCannotCommit_IsUnknown()
    {
        using ThreadedCluster cluster = Started(3);
        ThreadedCluster.Machine leader = await cluster.LeaderAsync().WaitAsync(Limit);
        foreach (ThreadedCluster.Machine other in cluster.Machines.Where(machine => machine != leader))
        {
            other.Stop(0);
        }

        Task<ProposalOutcome> write = leader
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();
        Assert.True(
            SpinWait.SpinUntil(
                () => leader.Replica.Counters.Proposals > 0 || leader.Replica.Status.Role != RaftRole.Leader,
                Limit
            )
        );
        bool wasProposed = leader.Replica.Counters.Proposals > 0;

        leader.Runtime!.Stop(20);

        ProposalOutcome outcome = await write.WaitAsync(Limit);
        Assert.Equal(
            (wasProposed ? WriteCertainty.Unknown : WriteCertainty.NotApplied, RefusalReason.ShuttingDown),
            (outcome.Certainty, outcome.Reason)
        );
    }

    [Fact]
    public async Task Runtime_SyncFails_ReportsItOnceAndAcknowledgesNothing()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);
        machine.Disk.BeforeSync = path => throw new StorageIoException("fdatasync", path, -1, 5, "input/output error");

        Task<ProposalOutcome> write = machine
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();

        Assert.True(machine.HasFailed.Wait(Limit));
        StorageIoException failure = Assert.IsType<StorageIoException>(Assert.Single(machine.Failures));
        Assert.Equal("fdatasync", failure.Operation);
        machine.Stop(1000);

        // The write may have an error as its outcome: the sync of the leader's first entries can fail before the write
        // is queued.
        Assert.False(write.IsCompleted && (await write).Certainty == WriteCertainty.Applied);
        Assert.Single(machine.Failures);
    }

    [Fact]
    public void Runtime_CommandOfANewerVersion_StopsTheNode()
    {
        using ThreadedCluster cluster = new(1);
        ThreadedCluster.Machine machine = cluster.Machines[0];
        machine.Start();
        machine.Stop(60_000);
        AppendUncommitted(machine.Disk, [0xEE, 0xEE, 0xEE, 0xEE]);

        // The node commits the entry once it leads again.
        machine.Start();

        Assert.True(machine.HasFailed.Wait(Limit));
        Assert.IsType<UnknownCommandException>(
            Assert.IsType<ApplyException>(Assert.Single(machine.Failures)).InnerException
        );
    }

    [Fact]
    public async Task Write_BrokenCommand_IsNeverProposed()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);

        await Assert.ThrowsAsync<ArgumentException>(async () =>
            await machine.Replica.WriteAsync(new byte[] { 0xEE, 0xEE }, NodeClock.SystemMs + 60_000)
        );

        Assert.Equal(
            WriteCertainty.Applied,
            (await machine.Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)).Certainty
        );
        Assert.Empty(machine.Failures);
    }

    [Fact]
    public void Dispose_NeverStarted_Returns()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = cluster.Machines[0];
        NodeRuntime other = new(machine.Replica, new LogWriter(OpenLog(), () => 0), Supervisors.Strict());

        Assert.Null(Record.Exception(other.Dispose));
    }

    [Fact]
    public async Task LogStallMs_Long_DelaysWritesButNotReads()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);
        machine.Runtime!.LogStallMs = 600_000;

        Task<ProposalOutcome> write = machine
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();

        Assert.Equal(RefusalReason.None, await machine.Replica.ConfirmReadAsync(NodeClock.SystemMs + 30_000));
        Assert.False(write.IsCompleted);
        machine.Runtime.LogStallMs = 0;
        Assert.Equal(WriteCertainty.Applied, (await write.WaitAsync(Limit)).Certainty);
    }

    [Fact]
    public async Task Stop_LogStalled_StillWritesPendingEntries()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);
        machine.Runtime!.LogStallMs = 600_000;
        long before = machine.Replica.Status.DurableIndex;
        Task<ProposalOutcome> write = machine
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();
        Assert.Equal(RefusalReason.None, await machine.Replica.ConfirmReadAsync(NodeClock.SystemMs + 30_000));

        machine.Stop(0);

        await write.WaitAsync(Limit);
        machine.Start();
        await cluster.LeaderAsync().WaitAsync(Limit);
        Assert.True(machine.Replica.Status.DurableIndex > before);
        Assert.Equal(1, machine.Replica.View!.KeyCount);
    }

    [Fact]
    public async Task Stop_DiskHangs_GivesUp()
    {
        using ThreadedCluster cluster = Started(1);
        ThreadedCluster.Machine machine = await cluster.LeaderAsync().WaitAsync(Limit);
        TaskCompletionSource syncsMayFinish = new();
        machine.Disk.BeforeSync = _ => syncsMayFinish.Task.Wait();
        Task<ProposalOutcome> write = machine
            .Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 60_000)
            .AsTask();
        Assert.True(SpinWait.SpinUntil(() => machine.Replica.Counters.Proposals > 0, Limit));

        Assert.False(await Task.Run(() => machine.Runtime!.Stop(0)).WaitAsync(Limit));

        Assert.Equal(WriteCertainty.Unknown, (await write.WaitAsync(Limit)).Certainty);
        syncsMayFinish.SetResult();
    }

    private static ThreadedCluster Started(int count)
    {
        ThreadedCluster cluster = new(count);
        foreach (ThreadedCluster.Machine machine in cluster.Machines)
        {
            machine.Start();
        }

        return cluster;
    }

    private static void AppendUncommitted(MemoryFileSystem disk, byte[] command)
    {
        using DataDirectory directory = DataDirectory.Open(disk, "data");
        using WriteAheadLog log = WriteAheadLog.Open(
            disk,
            directory.WalPath,
            ReplicaCluster.ClusterId,
            new WalOptions { SegmentBytes = 4 << 20 },
            EntryId.Zero,
            out RecoveredLog found
        );
        long last = found.Batches.Count > 0 ? found.Batches[^1].LastIndex : 0;
        EntryBatch batch = EntryBatch.Seal(
            new EntryId(last + 1, found.HardState.Term),
            clusterTimeMs: 0,
            EntryKind.Command,
            [command]
        );
        log.Append(new PersistRequest { Token = new PersistToken(1), Batches = [batch] });
        log.Sync();
    }

    private static WriteAheadLog OpenLog()
    {
        MemoryFileSystem disk = new();
        disk.CreateDirectory("wal");
        return WriteAheadLog.Open(
            disk,
            "wal",
            ReplicaCluster.ClusterId,
            new WalOptions { SegmentBytes = 64 << 10 },
            EntryId.Zero,
            out _
        );
    }
}
