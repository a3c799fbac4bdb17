using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Backup;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// The data directory, the snapshot and the backup target that <c>scripts/golden.sh</c> recorded for each supported
/// rules version. If they no longer give the same state, the change is incompatible: it needs a new
/// <see cref="RulesVersion"/>. Never record a version again.
/// </summary>
public sealed class GoldenDataTests : IDisposable
{
    private readonly LoopbackCluster _cluster = new(Launchers.Any, 1);
    private readonly HttpClient _root = new()
    {
        DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Basic", "cm9vdDpzZWNyZXQ=") },
    };

    public static TheoryData<int> Versions =>
        [.. Enumerable.Range((int)RulesVersion.Oldest, RulesVersion.Latest - RulesVersion.Oldest + 1)];

    private TestNode Node => _cluster.Nodes[0];

    public void Dispose()
    {
        _root.Dispose();
        _cluster.Dispose();
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public void Log_Replayed_GivesTheHashesOfItsWriter(int version)
    {
        string golden = Unpack(version);
        JsonNode recorded = GoldenData.Read(golden, "status.json")["stateHash"]!;
        BackupFile backup = BackupFile.Check(FileSystems.Default, Path.Combine(golden, "backup.snap"));

        // The backup's file states the hash that its writer had after the last write.
        Assert.Equal((string)recorded["hash"]!, HashAfter((long)recorded["index"]!));
        Assert.Equal(backup.Facts.StateHash, HashAfter(backup.Metadata.LastIncluded.Index));
        Assert.Equal(
            backup.Facts.StateHash,
            BackupFile.Load(FileSystems.Default, Path.Combine(golden, "backup.snap")).Current.Hash
        );

        string HashAfter(long index)
        {
            IFileSystem files = FileSystems.Default;
            using DataDirectory directory = DataDirectory.Open(
                files,
                Path.Combine(golden, "data"),
                keys: DataKeys.Load(Path.Combine(golden, "key"))
            );
            QuorumLossRecovery state = QuorumLossRecovery.Read(files, directory, beforeIndex: index + 1);
            Assert.InRange(state.Snapshot.Index, 1, index - 1);
            return state.Store.Current.Hash;
        }
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task Directory_Started_HasTheSameKeysAndRevisions(int version)
    {
        string golden = Unpack(version);
        using IRunningProgram process = Start(
            Path.Combine(golden, "data"),
            "--data-key-file",
            Path.Combine(golden, "key")
        );
        await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);

        using HttpResponseMessage response = await _root.PostAsJsonAsync(
            Node.ClientAddress + "/v1/cluster/finalize",
            new JsonObject()
        );
        JsonNode finalized = JsonNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync())!;
        JsonNode keys = await GetAsync("/v1/kv?prefix=");

        Assert.Equal(
            (version, (int)RulesVersion.Latest),
            ((int)finalized["previousRulesVersion"]!, (int)finalized["rulesVersion"]!)
        );
        Assert.True(JsonNode.DeepEquals(GoldenData.Read(golden, "keys.json"), keys), keys.ToJsonString());
    }

    [Theory]
    [InlineData(100, "", 0)]
    [InlineData(200, "--in-batches", 0)]
    [InlineData(200, "", 2)]
    public async Task Import_BeforeTheUpgradeIsFinalized_UsesOnlyWhatVersion19Has(int settings, string option, int code)
    {
        string golden = Unpack(19);
        using IRunningProgram process = Start(
            Path.Combine(golden, "data"),
            "--data-key-file",
            Path.Combine(golden, "key")
        );
        await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);
        string import =
            $"import - --format env --prefix new/ --user root --timeout 2m --endpoints {Node.ClientAddress} {option}";

        Shell.Ran ran = await Shell.RunAsync(
            import.TrimEnd().Split(' '),
            Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, settings).Select(i => $"S{i}=1\n"))),
            environment: name => name == "KVCTL_PASSWORD" ? "secret" : null
        );

        Assert.Equal((code, code != 0), (ran.Code, ran.Error.Contains("kvctl upgrade finalize")));
    }

    [Theory]
    [InlineData("retention set ada/ 1d")]
    [InlineData("compact 1 --prefix ada/")]
    [InlineData("put new 1 --message why")]
    public async Task History_ThatVersion19CannotDecode_IsRefusedUntilTheUpgradeIsFinalized(string line)
    {
        string golden = Unpack(19);
        using IRunningProgram process = Start(
            Path.Combine(golden, "data"),
            "--data-key-file",
            Path.Combine(golden, "key")
        );
        await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);

        (await RunAsync(line)).AssertReports(2, "kvctl upgrade finalize");
        (await RunAsync("upgrade finalize")).AssertOk();
        (await RunAsync(line)).AssertOk();

        Task<Shell.Ran> RunAsync(string command) =>
            Shell.RunAsync(
                $"{command} --user root --timeout 2m --endpoints {Node.ClientAddress}".Split(' '),
                [],
                environment: name => name == "KVCTL_PASSWORD" ? "secret" : null
            );
    }

    [Theory]
    [InlineData(129, "")]
    [InlineData(1, """{"prefix":"new/","target":"unchangedSince","op":"=","value":1}""")]
    public async Task Transaction_ThatVersion19CannotDecode_IsRefusedUntilTheUpgradeIsFinalized(
        int puts,
        string compare
    )
    {
        string golden = Unpack(19);
        using IRunningProgram process = Start(
            Path.Combine(golden, "data"),
            "--data-key-file",
            Path.Combine(golden, "key")
        );
        await _cluster.HoldsAsync("it is ready", Node.Http.IsReadyAsync);
        IEnumerable<string> operations = Enumerable
            .Range(0, puts)
            .Select(i => $$$"""{"put":{"key":"new/{{{i}}}","value":""}}""");
        JsonNode transaction = JsonNode.Parse(
            $$"""{"encoding":"utf8","compare":[{{compare}}],"success":[{{string.Join(',', operations)}}]}"""
        )!;

        using HttpResponseMessage before = await _root.PostAsJsonAsync(Node.ClientAddress + "/v1/txn", transaction);
        using HttpResponseMessage finalized = await _root.PostAsJsonAsync(
            Node.ClientAddress + "/v1/cluster/finalize",
            new JsonObject()
        );
        using HttpResponseMessage after = await _root.PostAsJsonAsync(Node.ClientAddress + "/v1/txn", transaction);

        Assert.Contains("Until you run kvctl upgrade finalize", await before.Content.ReadAsStringAsync());
        Assert.Equal((400, 200), ((int)before.StatusCode, (int)after.StatusCode));
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public void BackupTarget_Restored_HasTheKeysOfTheLastSnapshot(int version)
    {
        string golden = Unpack(version);
        using KvStore expected = BackupFile.Load(FileSystems.Default, Path.Combine(golden, "backup.snap"));
        using BackupArchive archive = new(
            Path.Combine(golden, "target"),
            s3Endpoint: null,
            Path.Combine(golden, "key"),
            CancellationToken.None
        );
        BackupCatalog catalog = archive.List(Assert.Single(archive.ListClusters()));

        using KvStore restored = archive.Restore(catalog, new RestorePoint(), _ => { }).Store;

        Assert.True(
            Assert.Single(catalog.Backups).Revision < restored.Current.Revision,
            "the restore needed no archived changes"
        );
        Assert.Equal(
            (expected.Current.Revision, expected.Current.KeyCount),
            (restored.Current.Revision, restored.Current.KeyCount)
        );
    }

    // The log does not say that its first command is committed, so the replay does not reach it.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Log_BeginsWithOlderRulesOrAWrite_IsRefusedUntouched(bool namesRules)
    {
        Node.Start();
        await _cluster.PutAsync(Node, "k", "v");
        Assert.Equal(0, await Node.StopAsync());
        byte[] first = namesRules
            ? new UpgradeRulesCommand(RulesVersion.Oldest - 1).Encode().ToArray()
            : PutCommand.Encode("k"u8, "v"u8);
        RewriteLog(Node.DataPath, batches => [batches[0], WithCommand(batches[1], first)]);

        string[] start = ["--data", Node.DataPath, "--listen", Node.ClientAddress, "--peer-listen", Node.PeerAddress];
        await GoldenData.AssertRefusedUntouchedAsync(Node.DataPath, start);
    }

    // As after an upgrade to a build that judges one entry differently.
    [Fact]
    public async Task Replay_OtherHashThanItsWriters_RefusesToStart()
    {
        Node.Start();

        // The put must be the last entry. A new leader appends four of its own: its no-op, the rules, the clock and the
        // quota.
        await _cluster.AllReadyAsync();
        await Eventually.HoldsAsync("the quota is set", async () =>
            await LoopbackCluster.StatusNumberAsync(Node, "appliedIndex") >= 4
        );
        await _cluster.PutAsync(Node, "k", "acknowledged");
        Assert.Equal(0, await Node.StopAsync());
        long index = RewriteLog(Node.DataPath, batches =>
            [.. batches.SkipLast(1), WithCommand(batches[^1], PutCommand.Encode("k"u8, "judged otherwise"u8))]
        );

        Node.Start();

        Assert.Equal(3, await Node.Server.ExitCodeAsync());
        Assert.Contains($"replaying the log up to entry {index} gives the state hash", Node.Server.Output);
        using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", Node.DataPath, "--dry-run"]);
        Assert.Equal(0, await recover.ExitCodeAsync());
        Assert.Contains("This state is not the one that the node had", recover.Output);
    }

    private static EntryBatch WithCommand(EntryBatch batch, byte[] command) =>
        EntryBatch.Seal(batch.Last, batch.ClusterTimeMs, EntryKind.Command, [command]);

    /// <summary>Writes the log again with other batches, and keeps the checkpoint.</summary>
    /// <returns>The last index.</returns>
    private static long RewriteLog(string path, Func<IReadOnlyList<EntryBatch>, EntryBatch[]> change)
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = DataDirectory.Open(files, path);
        ClusterId cluster = directory.Identity!.Cluster;
        RecoveredLog found = WriteAheadLog.Read(files, directory.WalPath, cluster, new WalOptions(), EntryId.Zero);
        byte[] checkpoint = File.ReadAllBytes(CheckpointFile.PathIn(directory.WalPath));
        Directory.Delete(directory.WalPath, recursive: true);
        EntryBatch[] batches = change(found.Batches);
        using (
            WriteAheadLog log = WriteAheadLog.Open(
                files,
                directory.WalPath,
                cluster,
                new WalOptions(),
                EntryId.Zero,
                out _
            )
        )
        {
            log.Append(
                new PersistRequest
                {
                    Token = new PersistToken(1),
                    HardState = found.HardState,
                    Batches = [.. batches],
                }
            );
            log.Sync();
        }

        File.WriteAllBytes(CheckpointFile.PathIn(directory.WalPath), checkpoint);
        return batches[^1].LastIndex;
    }

    private string Unpack(int version)
    {
        string archive = Path.Combine(GoldenData.Folder, $"rules-{version}.tar.gz");
        Assert.True(
            File.Exists(archive),
            $"{archive} is missing. After raising the rules version, run scripts/golden.sh."
        );
        return GoldenData.Unpack(archive, _cluster.Directory);
    }

    private IRunningProgram Start(string data, params string[] flags) =>
        Launchers.Any.Start([
            "--data",
            data,
            "--listen",
            Node.ClientAddress,
            "--peer-listen",
            Node.PeerAddress,
            .. flags,
        ]);

    private async Task<JsonNode> GetAsync(string target) =>
        JsonNode.Parse(await _root.GetStringAsync(Node.ClientAddress + target))!;
}
