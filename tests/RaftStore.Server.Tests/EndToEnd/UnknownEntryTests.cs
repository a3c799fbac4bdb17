using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Committed entries that cannot be applied. A node that skipped one would differ from those that can apply it, so it
/// stops (exit code 5).
/// </summary>
public sealed class UnknownEntryTests
{
    [Fact]
    public async Task CommandOfANewerVersion_InTheLog_StopsEveryStart()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "before", "v");
        Assert.Equal(0, await node.StopAsync());
        long index = AppendTo(node.DataPath, [0xEE, 0xEE, 0xEE, 0xEE], clusterTimeMs: null);

        for (int start = 0; start < 2; start++)
        {
            node.Start();
            Assert.Equal(5, await node.Server.ExitCodeAsync(TimeSpan.FromMinutes(2)));
            string lastLine = node.Server.LastError;
            Assert.Contains($"Entry {index} of term 1 cannot be applied", lastLine);
            Assert.Contains("newer version", lastLine);
        }

        Assert.Contains("EE-EE-EE-EE", Entries(node.DataPath));
    }

    [Fact]
    public async Task FinalizedUpgrade_BeyondThisBuild_SaysThatTheBuildIsTooOld()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        Assert.Equal(0, await node.StopAsync());
        AppendTo(
            node.DataPath,
            new UpgradeRulesCommand(RulesVersion.Latest + 1).Encode().ToArray(),
            clusterTimeMs: null
        );

        node.Start();

        Assert.Equal(3, await node.Server.ExitCodeAsync());
        Assert.Contains(
            $"This build is too old: the cluster uses rules version {RulesVersion.Latest + 1:D}",
            node.Server.LastError
        );
    }

    [Fact]
    public async Task Exception_WhileApplying_StopsEveryStart()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "before", "v");
        Assert.Equal(0, await node.StopAsync());

        // Cluster time goes backwards. The state machine treats that as a broken invariant, and throws while applying.
        AppendTo(node.DataPath, PutCommand.Encode("k"u8, "v"u8), clusterTimeMs: 0);

        for (int start = 0; start < 2; start++)
        {
            node.Start();
            Assert.Equal(5, await node.Server.ExitCodeAsync(TimeSpan.FromMinutes(2)));
            Assert.Contains("time", node.Server.LastError);
        }
    }

    // Defect: only the logger got the stack trace, and the process ended before the logger had written it.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task Exception_InTheRunningNode_PrintsItsStackTrace()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(new ProcessLauncher(), 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "before", "v");
        Assert.Equal(0, await node.StopAsync());
        AppendTo(node.DataPath, PutCommand.Encode("k"u8, "v"u8), clusterTimeMs: 0, isCommitted: false);

        node.Start();

        // The logger would write the whole trace on one line.
        Assert.Equal(5, await node.Server.ExitCodeAsync(TimeSpan.FromMinutes(2)));
        Assert.Contains("\n   at RaftStore.Node.Runtime.NodeRuntime.", node.Server.Output);
    }

    [Fact]
    public async Task Recover_BeforeTheEntry_StartsAgainAndKeepsTheOriginal()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "before", "v");
        Assert.Equal(0, await node.StopAsync());
        long index = AppendTo(node.DataPath, [0xEE, 0xEE, 0xEE, 0xEE], clusterTimeMs: null);
        AppendTo(node.DataPath, PutCommand.Encode("after\n"u8, "secret"u8), clusterTimeMs: null);

        Assert.Contains($"--before-entry {index} ", await RecoverAsync(5));
        Assert.Contains($"up to {index + 1}", await RecoverAsync(2, "--before-entry", "0"));
        string report = await RecoverAsync(0, "--before-entry", $"{index}");

        Assert.Contains($"Given up: entries {index} to {index + 1}, with 1 request of clients", report);
        Assert.Contains($"entry {index + 1} of term 1: Put after%0A\n", report);
        Assert.Contains("EE-EE-EE-EE", Entries(Assert.Single(Directory.GetDirectories(node.DataPath, "before-*"))));
        node.Start();
        Assert.Equal("v", (await cluster.GetAsync(node, "before")).Value);
        Assert.Null((await cluster.GetAsync(node, "after%0A")).Value);

        async Task<string> RecoverAsync(int exitCode, params string[] arguments)
        {
            using IRunningProgram process = Launchers.Any.Start(["recover", "--data", node.DataPath, .. arguments]);
            Assert.True(await process.ExitCodeAsync() == exitCode, process.Output);
            return process.Output;
        }
    }

    /// <summary>Appends an entry to the log, as the node itself would have written it.</summary>
    /// <param name="clusterTimeMs">The cluster time of its batch; null for the same as before.</param>
    /// <param name="isCommitted">
    /// False to have the entry applied after the next election, and not during recovery.
    /// </param>
    /// <returns>Its index.</returns>
    private static long AppendTo(string path, byte[] command, long? clusterTimeMs, bool isCommitted = true)
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = DataDirectory.Open(files, path);
        using WriteAheadLog log = WriteAheadLog.Open(
            files,
            directory.WalPath,
            directory.Identity!.Cluster,
            new WalOptions(),
            EntryId.Zero,
            out RecoveredLog found
        );
        EntryBatch last = found.Batches[^1];
        EntryBatch batch = EntryBatch.Seal(
            new EntryId(last.LastIndex + 1, last.Term),
            clusterTimeMs ?? last.ClusterTimeMs,
            EntryKind.Command,
            [command]
        );
        log.Append(
            new PersistRequest
            {
                Token = new PersistToken(1),
                Batches = [batch],
                CommitIndex = isCommitted ? batch.LastIndex : last.LastIndex,
            }
        );
        log.Sync();
        return batch.LastIndex;
    }

    private static List<string> Entries(string path)
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = DataDirectory.Open(files, path);
        RecoveredLog found = WriteAheadLog.Read(
            files,
            directory.WalPath,
            directory.Identity!.Cluster,
            new WalOptions(),
            EntryId.Zero
        );
        List<string> entries = [];
        foreach (EntryBatch batch in found.Batches)
        {
            foreach (Entry entry in batch)
            {
                entries.Add(BitConverter.ToString(entry.Payload.ToArray()));
            }
        }

        return entries;
    }
}
