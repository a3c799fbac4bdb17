using System.Threading.Channels;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Snapshots;
using RaftStore.Simulation.Clients;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Runtime;

public sealed class HookTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [Fact]
    public void Observer_Write_GetsItsSyncCommitAndApplyDurations()
    {
        RecordingObserver observer = new();
        ReplicaCluster cluster = new(1, options => options with { Observer = observer }, usPerStep: 100);
        TestNode leader = cluster.RunUntilLeader();
        observer.Commits.Clear();
        observer.Applies.Clear();
        leader.IsDiskStalled = true;

        ValueTask<ProposalOutcome> write = cluster.Write(leader, "a", "1");
        cluster.Settle();
        cluster.Run(70);
        Assert.Empty(observer.Commits);
        LogCompletion completion = Assert.NotNull(leader.Log.RunOnce());
        leader.Replica.LogCompleted(completion with { SyncMicroseconds = 1500 });
        cluster.Await(write);

        Assert.Equal(TimeSpan.FromMilliseconds(70), Assert.Single(observer.Commits));
        Assert.InRange(Assert.Single(observer.Applies), TimeSpan.FromMicroseconds(100), TimeSpan.FromMilliseconds(1));
        Assert.Equal(TimeSpan.FromMicroseconds(1500), Assert.Single(observer.Syncs));
    }

    [Fact]
    public void Observer_SlowEntry_GetsItsIndexAndAccount()
    {
        RecordingObserver observer = new();
        ReplicaCluster cluster = new(1, options => options with { Observer = observer }, usPerStep: 50_000);
        TestNode leader = cluster.RunUntilLeader();
        AuthAccount ada = new(
            "ada",
            IsToken: false,
            Number: 10,
            Secret: "",
            SecretRevision: 0,
            ExpiresMs: 0,
            Roles: []
        );
        cluster.Await(
            leader.Replica.WriteAsync(
                new AuthChange(0, IsEnabled: false) { Puts = [ada] }.Encode(),
                cluster.NowMs + 60_000
            )
        );
        for (int i = 0; i < 30; i++)
        {
            cluster.Commit(leader, $"k{i}", "1");
        }

        ReadOnlyMemory<byte> delete = Guards.As(ada.Number, DeleteRangeCommand.Encode(KvRange.From(default)));
        cluster.Await(leader.Replica.WriteAsync(delete, cluster.NowMs + 60_000));

        Assert.Equal((leader.Replica.View!.AppliedIndex, "ada"), Assert.Single(observer.SlowEntries));
    }

    [Fact]
    public void Observer_ProposalOverwritten_GetsNoCommit()
    {
        RecordingObserver observer = new();
        ReplicaCluster cluster = new(3, options => options with { Observer = observer });
        TestNode old = cluster.RunUntilLeader();
        cluster.Isolate(old);
        Assert.Equal(WriteCertainty.Unknown, cluster.Await(cluster.Write(old, "a", "1")).Certainty);

        cluster.Heal();
        cluster.RunUntil(
            () => old.Status.AppliedIndex == cluster.LeaderOrNull?.Status.AppliedIndex,
            "the old leader catches up"
        );
        cluster.Run(100);

        Assert.Empty(observer.Commits);
    }

    [Fact]
    public void Observer_FollowerDown_GetsRoundTripsToTheOtherAndFailuresForIt()
    {
        RecordingObserver observer = new();
        ReplicaCluster cluster = new(3, options => options with { Observer = observer, MemoryQuotaBytes = 1 << 30 });
        cluster.RunUntilLeader();
        (TestNode down, TestNode up) = (cluster.Followers[0], cluster.Followers[1]);
        down.Kill();
        observer.RoundTrips.Clear();

        cluster.Run(3000);

        Assert.Equal(Enumerable.Repeat($"n{up.Id.Value}", 3), observer.RoundTrips);
        Assert.Equal([$"n{down.Id.Value}"], observer.SendFailures.Distinct());
    }

    [Fact]
    public void Tuning_SnapshotInstalled_CollectsOnce()
    {
        RecordingTuning tuning = new();
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        using NodeRuntime notStarted = new(behind.Replica, behind.Log, Supervisors.Strict(), tuning: tuning);

        cluster.Heal();
        cluster.RunUntil(() => behind.Replica.Counters.SnapshotsInstalled == 1, "the snapshot is installed");

        Assert.Equal(1, tuning.Collections);
    }

    [Fact]
    public async Task Tuning_NodeRuns_GetsLoadSamples()
    {
        RecordingTuning tuning = new();
        using ThreadedCluster cluster = new(1);

        cluster.Machines[0].Start(tuning);

        Assert.Equal(0, await tuning.NextSampleAsync(_ => true));
    }

    // Defect: only connections counted. So the many requests of one gRPC connection ran without SCHED_BATCH, and took
    // about 15 % more CPU time.
    [Fact]
    public async Task Tuning_RequestsWait_CountAsClientsUntilTheyEnd()
    {
        RecordingTuning tuning = new();
        using ThreadedCluster cluster = new(1);
        cluster.Machines[0].Start(tuning);
        ThreadedCluster.Machine leader = await cluster.LeaderAsync().WaitAsync(Limit);
        leader.Runtime!.LogStallMs = 600_000;

        Task[] writes =
        [
            .. Enumerable
                .Range(0, 8)
                .Select(_ =>
                    leader.Replica.WriteAsync(ReplicaCluster.Put("a", "1"), NodeClock.SystemMs + 600_000).AsTask()
                ),
        ];

        Assert.Equal(8, await tuning.NextSampleAsync(clients => clients >= 8));
        leader.Runtime.LogStallMs = 0;
        await Task.WhenAll(writes).WaitAsync(Limit);
        await tuning.NextSampleAsync(clients => clients == 0);
    }

    private sealed class RecordingTuning : IProcessTuning
    {
        private readonly Channel<int> _samples = Channel.CreateUnbounded<int>();

        public int Collections { get; private set; }

        public void CollectGarbage() => Collections++;

        public void OnLoadSampled(int activeClients) => _samples.Writer.TryWrite(activeClients);

        public Task<int> NextSampleAsync(Func<int, bool> matches) =>
            _samples.Reader.ReadAllAsync().FirstAsync(matches).AsTask().WaitAsync(Limit);
    }
}
