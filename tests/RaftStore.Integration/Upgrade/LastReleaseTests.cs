using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;
using RaftStore.Integration.Packages;
using RaftStore.Kv;
using RaftStore.Testing;

namespace RaftStore.Integration.Upgrade;

/// <summary>
/// The last release beside this build. <c>LAST_RELEASE</c> names the directory with its server and its packages.
/// </summary>
public sealed class LastReleaseTests : IDisposable
{
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("raftstore-upgrade-");
    private readonly RaftStoreTestCertificates _peerCertificates = new();
    private readonly ConcurrentDictionary<string, long> _acknowledged = [];

    private static string Release
    {
        get
        {
            string? directory = Environment.GetEnvironmentVariable("LAST_RELEASE");
            Assert.SkipUnless(Directory.Exists(directory), "Run scripts/integration.sh Upgrade.");
            return directory;
        }
    }

    private static string Old => Path.Combine(Release, "raftstore.dll");

    private string Backups => Path.Combine(_files.FullName, "backups");

    public void Dispose()
    {
        _peerCertificates.Dispose();
        _files.Delete(recursive: true);
    }

    [Fact]
    public async Task RollingUpgrade_UnderWritesWithOneRollback_KeepsEverything()
    {
        string backupKey = await WriteKeyAsync("backup.key");
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(
            new Launcher(Old),
            3,
            [
                .. new[]
                {
                    "--peer-tls-cert",
                    _peerCertificates.NodeFile,
                    "--peer-tls-key",
                    _peerCertificates.NodeFile,
                },
                .. new[]
                {
                    "--peer-tls-ca",
                    _peerCertificates.CaFile,
                    "--data-key-file",
                    await WriteKeyAsync("data.key"),
                },
                .. new[] { "--backup-to", Backups, "--backup-key-file", backupKey, "--snapshot-log-size", "256KiB" },
            ]
        );
        (TestNode first, TestNode second, TestNode third) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        string[] paths = await FillAsync(cluster);
        string[] before = await ReadAsync(first, paths);

        using CancellationTokenSource stop = new();
        Task writing = Task.WhenAll(cluster.Nodes.Select(node => WriteAsync(cluster, node, stop.Token)));
        string latest = ServerProgram.DllPath;
        foreach (
            (TestNode node, string build) in new[]
            {
                (first, latest),
                (second, latest),
                (first, Old),
                (third, latest),
                (first, latest),
            }
        )
        {
            await RestartAsLeaderAsync(cluster, node, build);
            await WritesContinueAsync(cluster);
            Assert.Equal((long)RulesVersion.Oldest, await LoopbackCluster.StatusNumberAsync(node, "rulesVersion"));
        }

        await second.Http.ExpectOkAsync(HttpMethod.Post, "/v1/cluster/finalize", "{}");
        await WritesContinueAsync(cluster);
        await stop.CancelAsync();
        await writing;

        foreach (TestNode node in cluster.Nodes)
        {
            await RestartAsLeaderAsync(cluster, node, latest);
            Assert.Equal((long)RulesVersion.Latest, await LoopbackCluster.StatusNumberAsync(node, "rulesVersion"));
            Assert.Equal(before, await ReadAsync(node, paths));
            await node.Http.ExpectOkAsync(HttpMethod.Post, "/v1/leases/7/keepalive", "{}");
        }

        string[] reader =
        [
            "--user",
            "ada",
            "--cacert",
            cluster.Certificates!.CaFile,
            "--endpoints",
            third.ClientAddress,
        ];
        AssertHasAllWrites(await KvctlAsync(["list", "app/", "-o", "json", .. reader]));
        AssertHasAllWrites(await ListBackupAsync(cluster, backupKey));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Application_OfTheRelease_BuildsWithOldOrNewPackagesAndRunsAgainstThisBuild(bool hasNewPackages)
    {
        using Workspace workspace = new(hasNewPackages ? Workspace.Feed : Path.Combine(Release, "nuget"));
        string[] packages =
        [
            "RaftStore.Client",
            "RaftStore.Configuration",
            "RaftStore.DataProtection",
            "RaftStore.DistributedLock",
        ];

        // Without that symbol, the program uses the cluster in its argument.
        string program = await Programs.RunAsync(
            "git",
            "-C",
            Repository.Root,
            "show",
            $"{Path.GetFileName(Release).Split('-')[1]}:{Workspace.ConsumerPath}"
        );
        workspace.WriteConsumer($"#undef NET10_0_OR_GREATER\n{program}", packages);
        await workspace.DotnetAsync("build", "Consumer", "--output", "out");
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);

        string endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientAddress));
        Assert.Contains(
            "Everything works",
            await workspace.DotnetAsync("out/Consumer.dll", $"{endpoints};{cluster.RootLogin}")
        );
    }

    private static string ValueOf(string key) => $"the value of {key}";

    private static Task<string> KvctlAsync(string[] arguments) =>
        Programs.RunAsync(["env", "KVCTL_PASSWORD=secret", "KVCTL_TIMEOUT=2m", .. Programs.Kvctl, .. arguments]);

    /// <summary>Stores old values, a lease and accounts. Returns the paths that show them.</summary>
    private static async Task<string[]> FillAsync(LoopbackCluster cluster)
    {
        NodeClient http = cluster.Nodes[0].Http;
        await http.ExpectOkAsync(
            HttpMethod.Put,
            "/v1/auth/roles/app",
            """{"permissions":[{"prefix":"app/","access":"read"}]}"""
        );
        await http.ExpectOkAsync(HttpMethod.Put, "/v1/auth/users/ada", """{"password":"secret","roles":["app"]}""");
        await http.ExpectOkAsync(HttpMethod.Post, "/v1/auth/tokens", """{"name":"machine","roles":["app"]}""");
        await http.ExpectOkAsync(HttpMethod.Post, "/v1/leases", """{"id":"7","ttl":"1h"}""");
        await http.ExpectOkAsync(HttpMethod.Put, "/v1/kv/old/leased?lease=7", "1");
        List<string> paths = ["/v1/auth/roles/app", "/v1/auth/users/ada", "/v1/auth/tokens"];
        for (int i = 0; i < 20; i++)
        {
            NodeResponse put = await cluster.PutAsync(cluster.Nodes[0], $"old/{i % 5}", $"value {i}");
            paths.Add($"/v1/kv?prefix=old/&revision={put.Revision}");
        }

        return [.. paths, "/v1/kv/old/leased"];
    }

    /// <summary>The responses to some reads. A list loses its revision, which is the store's current one.</summary>
    private static Task<string[]> ReadAsync(TestNode node, string[] paths) =>
        Task.WhenAll(
            paths.Select(async path =>
            {
                JsonElement body = (await node.Http.JsonAsync(path))!.Value;
                return (path.Contains("revision=") ? body.GetProperty("items") : body).GetRawText();
            })
        );

    private static async Task RestartAsLeaderAsync(LoopbackCluster cluster, TestNode node, string build)
    {
        Assert.Equal(0, await node.StopAsync());
        node.DllPath = build;
        node.Start();
        await cluster.AllReadyAsync();
        await cluster.HoldsAsync($"{node.Name} leads", async () =>
            await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/transfer", $$"""{"to":"{{node.Name}}"}""")
                is (200, _)
        );
    }

    private async Task<string> WriteKeyAsync(string name)
    {
        string path = Path.Combine(_files.FullName, name);
        await File.WriteAllTextAsync(path, RandomNumberGenerator.GetHexString(64));
        return path;
    }

    private async Task WriteAsync(LoopbackCluster cluster, TestNode node, CancellationToken stop)
    {
        for (int i = 0; !stop.IsCancellationRequested; i++)
        {
            string key = $"app/{node.Name}/{i}";
            _acknowledged[key] = (await cluster.PutAsync(node, key, ValueOf(key))).Revision;
        }
    }

    private Task WritesContinueAsync(LoopbackCluster cluster)
    {
        int target = _acknowledged.Count + 300;
        return cluster.HoldsAsync("more writes succeed", () => Task.FromResult(_acknowledged.Count >= target));
    }

    /// <summary>Restores the backups, which both builds have written, and lists the keys in them.</summary>
    private async Task<string> ListBackupAsync(LoopbackCluster cluster, string keyFile)
    {
        using LoopbackCluster restored = new(1);
        TestNode node = restored.Nodes[0];
        string[] restore =
        [
            .. new[]
            {
                "backup",
                "restore",
                Backups,
                "--key-file",
                keyFile,
                "--revision",
                $"{_acknowledged.Values.Max()}",
            },
            .. new[] { "--data", node.DataPath, "--name", node.Name, "--peer", node.PeerAddress },
        ];
        await cluster.HoldsAsync("the last write is archived", async () =>
            await ServerProcess.KvctlAsync(restore) is (0, _)
        );
        node.Start();
        await restored.AllReadyAsync();
        return await KvctlAsync(["list", "app/", "-o", "json", "--user", "ada", "--endpoints", node.ClientAddress]);
    }

    private void AssertHasAllWrites(string listed)
    {
        Dictionary<string, string?> found = JsonElement
            .Parse(listed)
            .Items("items")
            .ToDictionary(item => item.Text("key")!, item => (string?)item.Text("value"));
        Assert.All(_acknowledged.Keys, key => Assert.Equal(ValueOf(key), found.GetValueOrDefault(key)));
    }

    private sealed class Launcher(string dllPath) : ILauncher
    {
        public IRunningProgram Start(IReadOnlyList<string> arguments) =>
            ServerProcess.Start(arguments, dllPath: dllPath);
    }
}
