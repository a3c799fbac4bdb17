using System.Security.Cryptography;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary><c>--data-key-file</c> on real disks (ADR 57). The simulator covers faults during a rotation.</summary>
public sealed class EncryptionTests : IDisposable
{
    private const string Known = "well-known";

    private readonly TempDirectory _directory = new();

    private string KeyFile => _directory.PathOf("key");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Cluster_EncryptedRotatedGrownAndRestored_LeavesNothingReadable()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            "--snapshot-log-size",
            "64KiB"
        );
        await WriteAsync(cluster, "first");
        Assert.NotEmpty(FindReadable(cluster.Directory));

        string first = NewKey();
        await File.WriteAllTextAsync(KeyFile, first);
        cluster.ExtraArguments = [.. cluster.ExtraArguments, "--data-key-file", KeyFile];
        await RestartEachAsync(cluster);
        await WriteAsync(cluster, "second");
        Assert.Empty(FindReadable(cluster.Directory));

        string second = NewKey();
        await File.WriteAllLinesAsync(KeyFile, [second, first]);
        await RestartEachAsync(cluster);
        await File.WriteAllTextAsync(KeyFile, second);
        await RestartEachAsync(cluster);
        TestNode joined = await cluster.JoinAsync("n4");
        Assert.StartsWith(Known, (await cluster.GetAsync(joined, $"{Known}/first/0")).Value);
        Assert.Contains("no other key is needed", await SucceedAsync("status", "--endpoints", joined.ClientAddress));

        string backup = _directory.PathOf("backup");
        string restored = Path.Combine(cluster.Directory, "restored");
        await SucceedAsync("snapshot", "save", backup, "--endpoints", joined.ClientAddress);
        await SucceedAsync("snapshot", "restore", backup, "--data", restored, "--data-key-file", KeyFile);
        string snapshot = Assert.Single(Directory.GetFiles(Path.Combine(restored, "snapshots")));
        await SucceedAsync("snapshot", "inspect", snapshot, "--data-key-file", KeyFile);
        Assert.Empty(FindReadable(cluster.Directory));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Node_WithoutItsKey_NamesItAndChangesNothing()
    {
        string key = NewKey();
        await File.WriteAllTextAsync(KeyFile, key);

        // Only the program waits for a file. An embedded server does not.
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1, "--data-key-file", KeyFile);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "k", Known);
        string id = (await node.Http.JsonAsync("/v1/status"))!.Value.GetProperty("dataKeys").Text("current")!;
        node.Kill();
        string[] before = HashFiles(node.DataPath);

        await File.WriteAllTextAsync(KeyFile, NewKey());
        foreach (string[] flags in new[] { ["--data-key-file", KeyFile], Array.Empty<string>() })
        {
            cluster.ExtraArguments = flags;
            node.Start();
            Assert.Equal(3, await node.Server.ExitCodeAsync());
            using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", node.DataPath, .. flags]);
            Assert.Equal(3, await recover.ExitCodeAsync());
            Assert.All([node.Server.Output, recover.Output], output =>
                Assert.Contains($"encrypted with the key {id}", output)
            );
            Assert.Equal(before, HashFiles(node.DataPath));
        }

        await File.WriteAllTextAsync(KeyFile, "");
        cluster.ExtraArguments = ["--data-key-file", KeyFile];
        node.Start();
        await node.Server.PrintsAsync("--data-key-file");
        await File.WriteAllTextAsync(KeyFile, Convert.ToBase64String(Convert.FromHexString(key)));
        Assert.Equal(Known, (await cluster.GetAsync(node, "k")).Value);
    }

    [Fact]
    public async Task Recover_WithANewKey_ReportsTheOldOneUntilTheArchiveIsDeleted()
    {
        string old = NewKey();
        await File.WriteAllTextAsync(KeyFile, old);
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--data-key-file", KeyFile);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "k", Known);
        node.Kill();

        await File.WriteAllLinesAsync(KeyFile, [NewKey(), old]);
        using IRunningProgram recover = Launchers.Any.Start([
            "recover",
            "--data",
            node.DataPath,
            "--data-key-file",
            KeyFile,
        ]);
        Assert.Equal(0, await recover.ExitCodeAsync());
        node.Start();

        Assert.Equal(Known, (await cluster.GetAsync(node, "k")).Value);
        Assert.Empty(FindReadable(cluster.Directory));
        await cluster.HoldsAsync("the archive's key is reported", async () => await CountOldKeysAsync(node) == 1);
        Directory.Delete(Assert.Single(Directory.GetDirectories(node.DataPath, "before-*")), recursive: true);
        await cluster.HoldsAsync("no old key is reported", async () => await CountOldKeysAsync(node) == 0);
    }

    // Source: https://github.com/k3s-io/k3s/issues/13763.
    [Fact]
    public async Task KeyFile_ChangedUnderARunningNode_IsReportedAndTheNodeStaysReady()
    {
        string old = NewKey();
        string next = NewKey();
        await File.WriteAllTextAsync(KeyFile, old);
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--data-key-file", KeyFile);
        TestNode node = cluster.Nodes[0];

        await File.WriteAllLinesAsync(KeyFile, [next, old]);
        Assert.DoesNotContain("Do not stop", await StatusSaysAsync(cluster, "is not in use yet"));

        foreach (Action lose in new[] { () => File.WriteAllText(KeyFile, next), Empty, () => File.Delete(KeyFile) })
        {
            lose();
            Assert.Contains("which the disk needs", await StatusSaysAsync(cluster, "the key file lacks"));
            Assert.True(await node.Http.IsReadyAsync());
            Assert.True(await node.Http.IsAliveAsync());
        }

        await File.WriteAllTextAsync(KeyFile, old);
        Assert.DoesNotContain("Do not stop", await StatusSaysAsync(cluster, "no other key is needed"));

        void Empty() => File.WriteAllText(KeyFile, "");
    }

    [Fact]
    public async Task Disk_GetsPlaintextOrADamagedSnapshotAfterItWasClean_IsReported()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "k", Known);
        byte[] plaintext = Read(Directory.GetFiles(Path.Combine(node.DataPath, "wal"), "*.wal").Min()!);
        await File.WriteAllTextAsync(KeyFile, NewKey());
        cluster.ExtraArguments = ["--data-key-file", KeyFile];
        await RestartEachAsync(cluster);

        string foreign = Path.Combine(node.DataPath, "wal", "restored.wal.foreign");
        await File.WriteAllBytesAsync(foreign, plaintext);
        await StatusSaysAsync(cluster, "still on disk: plaintext");
        File.Delete(foreign);

        string snapshot = Directory.GetFiles(Path.Combine(node.DataPath, "snapshots"), "*.snap").Max()!;
        byte[] damaged = Read(snapshot);
        damaged[10] ^= 1;
        await File.WriteAllBytesAsync(snapshot + ".foreign", damaged);
        await StatusSaysAsync(cluster, "still on disk: a snapshot with a damaged header");
    }

    [Fact]
    public async Task KeyFile_AlsoEncryptsTheBackups_NeedsItsOldKeyAfterTheDiskIsDone()
    {
        string old = NewKey();
        string next = NewKey();
        await File.WriteAllTextAsync(KeyFile, old);
        string[] flags = ["--data-key-file", KeyFile, "--backup-key-file", KeyFile];
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            1,
            [.. flags, "--backup-to", _directory.PathOf("backups")]
        );
        await cluster.HoldsAsync("there is a backup", async () =>
            (await cluster.Nodes[0].Http.JsonAsync("/v1/backups"))?.GetProperty("backups").GetArrayLength() > 0
        );

        await File.WriteAllLinesAsync(KeyFile, [next, old]);
        await RestartEachAsync(cluster);
        await StatusSaysAsync(cluster, "backups may still need an old key");

        await File.WriteAllTextAsync(KeyFile, next);
        await StatusSaysAsync(cluster, "which the backups need");
    }

    [Fact]
    public async Task Key_InsideTheDataDirectoryBehindLinks_IsRefused()
    {
        Requires.Linux("a node resolves the links to its key only there");
        string data = Directory.CreateDirectory(_directory.PathOf("data")).FullName;
        await File.WriteAllTextAsync(Path.Combine(data, "key"), NewKey());
        File.CreateSymbolicLink(KeyFile, Path.Combine(data, "key"));
        string link = Directory.CreateSymbolicLink(_directory.PathOf("link"), data).FullName;

        using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", link, "--data-key-file", KeyFile]);

        Assert.Equal(2, await recover.ExitCodeAsync());
        Assert.Contains("is inside the data directory", recover.Output);
    }

    private static string NewKey() => RandomNumberGenerator.GetHexString(64);

    /// <summary>Writes enough for a snapshot. The values cannot be compressed.</summary>
    private static async Task WriteAsync(LoopbackCluster cluster, string round)
    {
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(
                cluster.Nodes[0],
                $"{Known}/{round}/{i}",
                Known + Convert.ToBase64String(RandomNumberGenerator.GetBytes(6000))
            );
        }
    }

    private static async Task RestartEachAsync(LoopbackCluster cluster)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
            node.Start();
            await cluster.HoldsAsync($"{node.Name} needs no old key", async () =>
                await node.Http.IsReadyAsync() && await CountOldKeysAsync(node) == 0
            );
        }
    }

    private static async Task<int?> CountOldKeysAsync(TestNode node) =>
        await node.Http.JsonAsync("/v1/status") is { } status
        && status.TryGetProperty("dataKeys", out JsonElement keys)
        && keys.TryGetProperty("old", out JsonElement old)
            ? old.GetArrayLength()
            : null;

    /// <summary>Waits for a phrase in <c>kvctl status</c>, because a busy disk may not respond in time.</summary>
    /// <returns>The whole output, on one line.</returns>
    private static async Task<string> StatusSaysAsync(LoopbackCluster cluster, string phrase)
    {
        string status = "";
        await cluster.HoldsAsync($"kvctl status says '{phrase}'", async () =>
        {
            (_, string output) = await InProcessKvctl.RunAsync("status", "--endpoints", cluster.Nodes[0].ClientAddress);
            status = string.Join(' ', output.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));
            return status.Contains(phrase);
        });
        return status;
    }

    private static async Task<string> SucceedAsync(params string[] arguments)
    {
        (int code, string output) = await InProcessKvctl.RunAsync(arguments);
        Assert.True(code == 0, output);
        return output;
    }

    private static string[] FindReadable(string directory) =>
        [.. FilesIn(directory).Where(file => Read(file).AsSpan().IndexOf("well-known"u8) >= 0)];

    private static string[] HashFiles(string directory) =>
        [.. FilesIn(directory).Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(Read(file)))}")];

    private static IEnumerable<string> FilesIn(string directory) =>
        Directory
            .GetFiles(directory, "*", SearchOption.AllDirectories)
            .Where(file => Path.GetFileName(file) != "LOCK")
            .Order(StringComparer.Ordinal);

    /// <summary>A running node may delete the file at any time.</summary>
    private static byte[] Read(string file)
    {
        try
        {
            using FileStream open = new(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using MemoryStream content = new();
            open.CopyTo(content);
            return content.ToArray();
        }
        catch (FileNotFoundException)
        {
            return [];
        }
    }
}
