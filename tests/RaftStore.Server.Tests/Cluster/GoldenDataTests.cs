using System.Formats.Tar;
using System.IO.Compression;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Cluster.Tests;

/// <summary>Data directories and backups that earlier builds wrote, recorded by <c>scripts/golden.sh</c>. Never record one again to make a test pass: a
/// change of the rules needs a new <see cref="RulesVersion"/>.</summary>
public sealed class GoldenDataTests : IDisposable
{
    private const string WayToUpgrade = "run the build of commit 63842dad on it, run kvctl upgrade finalize";

    private static readonly string Folder = Path.Combine(ServerProgram.RepositoryRoot, "tests", "RaftStore.Server.Tests", "Cluster", "Golden");

    private readonly TestCluster _cluster = new(Launchers.Any, 1);
    private readonly HttpClient _root = new() { DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Basic", "cm9vdDpzZWNyZXQ=") } };

    public static TheoryData<string> Archives => [.. Names];

    private static IEnumerable<string> Names => Directory.GetFiles(Folder, "*.tar.gz").Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal);

    private TestNode Node => _cluster.Nodes[0];

    public void Dispose()
    {
        _root.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void Archives_EveryRulesVersion_HasOne()
    {
        IEnumerable<RulesVersion> recorded = Names.Select(name => (RulesVersion)(int)Read(Unpack(name), "status.json")["rulesVersion"]!);

        Assert.Equal(Enum.GetValues<RulesVersion>().Where(rules => rules >= RulesVersion.Oldest).Distinct(), recorded.Distinct().Order());
    }

    [Theory]
    [MemberData(nameof(Archives))]
    public void Log_Replayed_GivesTheHashesOfItsWriter(string name)
    {
        string golden = Unpack(name);
        JsonNode recorded = Read(golden, "status.json")["stateHash"]!;
        BackupFile backup = BackupFile.Check(new PosixFileSystem(), Path.Combine(golden, "backup.snap"));

        // The backup's file states the hash that its writer had after the last write.
        Assert.Equal((string)recorded["hash"]!, HashAfter((long)recorded["index"]!));
        Assert.Equal(backup.Facts.StateHash, HashAfter(backup.Metadata.LastIncluded.Index));
        Assert.Equal(backup.Facts.StateHash, BackupFile.Load(new PosixFileSystem(), Path.Combine(golden, "backup.snap")).Current.Hash);

        string HashAfter(long index)
        {
            PosixFileSystem files = new();
            using DataDirectory directory = DataDirectory.Open(files, Path.Combine(golden, "data"));
            QuorumLossRecovery state = QuorumLossRecovery.Read(files, directory, beforeIndex: index + 1);
            Assert.InRange(state.Snapshot.Index, 1, index - 1);
            return state.Store.Current.Hash;
        }
    }

    [Theory]
    [MemberData(nameof(Archives))]
    public async Task Directory_Started_HasTheSameKeysAndRevisions_AlsoAfterTheUpgrade(string name)
    {
        string golden = Unpack(name);
        for (int start = 0; start < 2; start++)
        {
            using IRunningProgram process = Start(Path.Combine(golden, "data"));
            await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);
            using HttpResponseMessage response = await _root.PostAsJsonAsync(Node.ClientAddress + "/v1/cluster/finalize", new JsonObject());
            JsonNode finalized = JsonNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync())!;
            int before = start == 0 ? (int)Read(golden, "status.json")["rulesVersion"]! : (int)RulesVersion.Latest;
            Assert.Equal((before, (int)RulesVersion.Latest), ((int)finalized["previousRulesVersion"]!, (int)finalized["rulesVersion"]!));

            JsonNode keys = await GetAsync("/v1/kv?prefix=");
            Assert.True(JsonNode.DeepEquals(Read(golden, "keys.json"), keys), keys.ToJsonString());
            process.Terminate();
            Assert.Equal(0, await process.ExitCodeAsync());
        }
    }

    // TooOld/e202373.tar.gz after the steps in docs/upgrades.md. It still holds records in the shapes of the older rules.
    [Fact]
    public void Backup_UpgradedFromOlderRules_LoadsWithItsWritersHash()
    {
        string path = Path.Combine(Folder, "upgraded-from-e202373.snap");

        var state = BackupFile.Load(new PosixFileSystem(), path).Current;

        Assert.Equal((BackupFile.Check(new PosixFileSystem(), path).Facts.StateHash, 362L), (state.Hash, state.KeyCount));
    }

    [Theory]
    [InlineData("TooOld/e202373.tar.gz", true)]
    [InlineData("TooOld/e202373.tar.gz", false)]
    [InlineData("TooOld/rules-4.tar.gz", true)]
    [InlineData("TooOld/rules-4.tar.gz", false)]
    public async Task DirectoryAndBackup_OfOlderRules_AreRefusedUntouched(string name, bool hasSnapshot)
    {
        string golden = Unpack(name);
        string snapshots = Path.Combine(golden, "data", "snapshots");
        Array.ForEach(hasSnapshot ? [] : Directory.GetFiles(snapshots), File.Delete);
        await File.WriteAllTextAsync(Path.Combine(snapshots, "unfinished.tmp"), "a start would remove this");

        await AssertRefusedUntouchedAsync(Path.Combine(golden, "data"));

        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(
            () => BackupFile.Check(new PosixFileSystem(), Path.Combine(golden, "backup.snap")));
        Assert.Contains(WayToUpgrade, refusal.Message, StringComparison.Ordinal);
    }

    // The log does not say that this write is committed, so the replay does not reach it.
    [Fact]
    public async Task Log_WriteBeforeItsRules_IsRefusedUntouched()
    {
        Node.Start();
        await _cluster.PutAsync(Node, "k", "v");
        Assert.Equal(0, await Node.StopAsync());
        RewriteLog(Node.DataPath, batches => [batches[0], WithCommand(batches[1], PutCommand.Encode("k"u8, "v"u8))]);

        await AssertRefusedUntouchedAsync(Node.DataPath);
    }

    // As after an upgrade to a build that judges one entry differently.
    [Fact]
    public async Task Replay_OtherHashThanItsWriters_RefusesToStart()
    {
        Node.Start();

        // The put must be the last entry. A new leader appends three of its own: its no-op, the rules and the quota.
        await _cluster.AllReadyAsync();
        await Eventually.HoldsAsync("the quota is set", async () => await TestCluster.StatusNumberAsync(Node, "appliedIndex") >= 3);
        await _cluster.PutAsync(Node, "k", "acknowledged");
        Assert.Equal(0, await Node.StopAsync());
        long index = RewriteLog(Node.DataPath, batches => [.. batches.SkipLast(1), WithCommand(batches[^1], PutCommand.Encode("k"u8, "judged otherwise"u8))]);

        Node.Start();

        Assert.Equal(3, await Node.Server.ExitCodeAsync());
        Assert.Contains($"replaying the log up to entry {index} gives the state hash", Node.Server.Output, StringComparison.Ordinal);
        using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", Node.DataPath, "--dry-run"]);
        Assert.Equal(0, await recover.ExitCodeAsync());
        Assert.Contains("This state is not the one that the node had", recover.Output, StringComparison.Ordinal);
    }

    private static JsonNode Read(string golden, string file) => JsonNode.Parse(File.ReadAllBytes(Path.Combine(golden, file)))!;

    private static EntryBatch WithCommand(EntryBatch batch, byte[] command) => EntryBatch.Seal(batch.Last, batch.ClusterTimeMs, EntryKind.Command, [command]);

    private static string[] HashFiles(string path) => [.. Directory.GetFiles(path, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
        .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}")];

    /// <summary>Writes the log again with other batches, and keeps the checkpoint.</summary>
    /// <returns>The last index.</returns>
    private static long RewriteLog(string path, Func<IReadOnlyList<EntryBatch>, EntryBatch[]> change)
    {
        PosixFileSystem files = new();
        using DataDirectory directory = DataDirectory.Open(files, path);
        ClusterId cluster = directory.Identity!.Cluster;
        RecoveredLog found = WriteAheadLog.Read(files, directory.WalPath, cluster, new WalOptions(), EntryId.Zero);
        byte[] checkpoint = File.ReadAllBytes(CheckpointFile.PathIn(directory.WalPath));
        Directory.Delete(directory.WalPath, recursive: true);
        EntryBatch[] batches = change(found.Batches);
        using (WriteAheadLog log = WriteAheadLog.Open(files, directory.WalPath, cluster, new WalOptions(), EntryId.Zero, out _))
        {
            log.Append(new PersistRequest { Token = new PersistToken(1), HardState = found.HardState, Batches = [.. batches] });
            log.Sync();
        }

        File.WriteAllBytes(CheckpointFile.PathIn(directory.WalPath), checkpoint);
        return batches[^1].LastIndex;
    }

    private string Unpack(string name)
    {
        string target = Directory.CreateDirectory(Path.Combine(_cluster.Directory, name)).FullName;
        using GZipStream archive = new(File.OpenRead(Path.Combine(Folder, name)), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, target, overwriteFiles: true);
        return target;
    }

    private IRunningProgram Start(string data) => Launchers.Any.Start(["--data", data, "--listen", Node.ClientAddress, "--peer-listen", Node.PeerAddress]);

    private async Task AssertRefusedUntouchedAsync(string data)
    {
        string[] before = HashFiles(data);
        using IRunningProgram process = Start(data);

        Assert.Equal(3, await process.ExitCodeAsync());
        Assert.Contains(WayToUpgrade, process.Output, StringComparison.Ordinal);
        Assert.Equal(before, HashFiles(data));
    }

    private async Task<JsonNode> GetAsync(string target) => JsonNode.Parse(await _root.GetStringAsync(Node.ClientAddress + target))!;
}
