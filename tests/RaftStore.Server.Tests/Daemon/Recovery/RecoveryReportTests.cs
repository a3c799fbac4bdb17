using RaftStore.Daemon.Recovery;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Daemon.Tests.Recovery;

public sealed class RecoveryReportTests
{
    [Theory]
    [InlineData(12, "Entries 13 to 14 (2) may or may not be committed")]
    [InlineData(13, "Entry 14 may or may not be committed")]
    [InlineData(14, "Every entry here is known to be committed.")]
    public void Write_LastEntriesInDoubt_CountsThem(long commitIndex, string said)
    {
        Configuration members = InitialCluster.Create([("n1", "127.0.0.1:7500")]);
        KvStore store = new();
        store.Apply(1, clusterTimeMs: 1, PutCommand.Encode("a"u8, "1"u8));
        store.Publish();
        QuorumLossRecovery state = new()
        {
            Identity = new NodeIdentity(new ClusterId(1), N1, "n1", BootstrapPhase.Formed, members),
            Members = members,
            Term = 1,
            Snapshot = EntryId.Zero,
            Last = new EntryId(14, 1),
            CommitIndex = commitIndex,
            CommittedRevision = 2,
            TornBytes = 0,
            Skipped = [],
            SkippedRequests = 0,
            Store = store,
        };
        StringWriter output = new();

        RecoveryReport.Write(
            output,
            "/data",
            state,
            RestoredCluster.Create(state.Identity.Cluster, "n1", "127.0.0.1:7500", (14, 2), unixTimeMs: 0)!
        );

        Assert.Contains(said, output.ToString());
        Assert.Contains("holds            1 key, ", output.ToString());
    }
}
