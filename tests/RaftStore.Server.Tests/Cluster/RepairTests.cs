using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.Cluster.Tests;

/// <summary>A real process whose state, loaded from its disk, differs from the others'.</summary>
public sealed class RepairTests
{
    [Fact]
    public async Task Node_StateCorrupt_IsQuarantinedUntilRepaired()
    {
        // A repair is one request, and on a busy machine it takes long.
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3, "--request-timeout", "2m");
        IReadOnlyList<TestNode> followers = await cluster.FollowersAsync();
        (TestNode wrong, TestNode right) = (followers[0], followers[1]);
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(right, $"k{i}", $"v{i}");
        }

        wrong.Kill();
        GiveAnotherState(wrong.DataPath, "k7", "never written");
        wrong.Start();
        await cluster.HoldsAsync("the wrong node is quarantined", async () => await PhaseAsync(wrong) == "quarantined");
        await cluster.HoldsAsync("it is written down", () => Task.FromResult(File.Exists(Path.Combine(wrong.DataPath, QuarantineMarker.Name))));

        // A restart does not help, with or without kill -9.
        wrong.Kill();
        using (IRunningProgram recovery = Launchers.Any.Start(["recover", "--data", wrong.DataPath, "--dry-run"]))
        {
            Assert.Equal(0, await recovery.ExitCodeAsync());
            Assert.Contains("This node's state was wrong", recovery.Output);
        }

        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () => await PhaseAsync(wrong) is not (null or "starting"));
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        Assert.False(await wrong.Http.IsReadyAsync());
        Assert.Equal(503, (await wrong.Http.GetAsync("k7", "stale")).Status);
        Assert.Contains("still quarantined", wrong.Server.Output);
        Assert.Equal(0, await wrong.StopAsync());
        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () => await PhaseAsync(wrong) is not (null or "starting"));
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        (int code, string output) = await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress);
        Assert.True(code == 6 && output.Contains($"kvctl member repair {wrong.Name}"), $"{code}: {output}");

        (code, output) = await InProcessKvctl.RunAsync("member", "repair", wrong.Name, "--endpoints", right.ClientAddress, "--timeout", "2m");

        Assert.True(code == 0 && output.Contains($"{wrong.Name} serves again"), $"{code}: {output}");
        await cluster.HoldsAsync("the repaired node is ready", wrong.Http.IsReadyAsync);
        Assert.Equal("v7", (await cluster.GetAsync(wrong, "k7")).Value);
        Assert.Equal("v7", (await wrong.Http.GetAsync("k7", "stale")).Value);
        await cluster.PutAsync(wrong, "k7", "after");
        wrong.Kill();
        wrong.Start();
        await cluster.HoldsAsync("the repaired node is ready again", wrong.Http.IsReadyAsync);
        Assert.Equal("after", (await cluster.GetAsync(wrong, "k7")).Value);
        (code, output) = await InProcessKvctl.RunAsync("member", "repair", wrong.Name, "--endpoints", right.ClientAddress);
        Assert.True(code == 3 && output.Contains("not quarantined"), $"{code}: {output}");
        await cluster.HoldsAsync("the status is good", async () => (await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress)).Code == 0);
    }

    private static async Task<string?> PhaseAsync(TestNode node) => (await node.Http.JsonAsync("/v1/status"))?.Text("phase");

    /// <summary>Writes a snapshot with valid checksums in which that key has a different value, as a bug in the state machine could do.</summary>
    private static void GiveAnotherState(string path, string key, string value)
    {
        PosixFileSystem files = new();
        using DataDirectory directory = DataDirectory.Open(files, path);
        NodeIdentity identity = directory.Identity!;
        RecoveredLog log = WriteAheadLog.Read(files, directory.WalPath, identity.Cluster, new WalOptions(), EntryId.Zero);
        KvStore store = new();
        EntryBatch last = log.Batches[0];
        foreach (EntryBatch batch in log.Batches.Where(batch => batch.LastIndex <= log.CommitIndex))
        {
            foreach (Entry entry in batch)
            {
                ReadOnlySpan<byte> command = entry.Kind == EntryKind.Command ? entry.Payload : default;
                bool isIt = command.IndexOf(Encoding.UTF8.GetBytes(key)) >= 0;
                store.Apply(entry.Id.Index, batch.ClusterTimeMs, isIt
                    ? PutCommand.Encode(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value)) : command);
            }

            last = batch;
        }

        store.Publish();
        SnapshotStore snapshots = SnapshotStore.Open(files, directory.SnapshotPath, identity.Cluster);
        using SnapshotFileWriter writer = snapshots.Create(new SnapshotMetadata(last.Last, last.ClusterTimeMs, identity.InitialMembers, LengthBytes: 0));
        store.Current.WriteSnapshot(writer);
        writer.Commit();

        // It may name a later entry than the snapshot. Then the node would notice by itself, and not start.
        File.Delete(CheckpointFile.PathIn(directory.WalPath));
    }
}
