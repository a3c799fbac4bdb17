using System.Globalization;
using System.Security.Cryptography;
using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Integration.Backups;

/// <summary>Automatic backups of real nodes to real S3 servers, restored with <c>kvctl</c>.</summary>
public sealed class S3BackupTests : IDisposable
{
    private const string Target = $"s3://{S3Server.Bucket}/prod/east";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-restore-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("weed")]
    [InlineData("rclone")]
    public async Task Restore_PrefixDeletedAndAllNodesDestroyed_GivesTheKeysBeforeTheMistake(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        string key = Path.Combine(_directory.FullName, "key");
        await File.WriteAllTextAsync(key, RandomNumberGenerator.GetHexString(64));
        string[] flags = [.. Flags(s3), "--backup-key-file", key, "--backup-keep", "2", "--backup-interval", "10s"];
        using TestCluster cluster = await TestCluster.StartAsync(3, flags);
        using RaftStoreClient client = Connect(cluster.Nodes);

        // These values need a multipart upload. The first backup, of an empty store, is pruned.
        long loaded = await PutAsync(client, "big/", count: 20, valueBytes: 1 << 20);
        await StatusAsync(cluster, client, status => status.Backups is [_, var older] && older.Revision >= loaded);
        await PutAsync(client, "config/a", count: 100);
        (await cluster.LeaderAsync()).Kill();
        await cluster.LeaderAsync();
        await client.Auth.PutUserAsync("alice", "a long password", []);
        await client.PutAsync("config/ttl", "1", new PutOptions { Ttl = TimeSpan.FromHours(1) });
        long good = await PutAsync(client, "config/b", count: 100);
        string[] expected = await ItemsAsync(client);
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        string time = DateTime.UtcNow.ToString("O", CultureInfo.InvariantCulture);
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        long mistake = (await client.DeleteRangeAsync(KeyRange.Prefix("config/"))).Revision;
        await StatusAsync(cluster, client, status => status.ArchivedRevision >= mistake);
        foreach (TestNode node in cluster.Nodes.Where(node => node.IsRunning))
        {
            node.Kill();
        }

        Array.ForEach(Directory.GetDirectories(cluster.Directory), data => Directory.Delete(data, recursive: true));
        string[] source = [Target, "--s3-endpoint", s3.Endpoint, "--key-file", key];
        Assert.DoesNotContain("gap", await KvctlAsync(["verify", .. source]), StringComparison.Ordinal);
        Assert.Contains($"restored revision {good} ", await KvctlAsync(["restore", .. source, "--time", time, "--data", $"{_directory}/by-time"]),
            StringComparison.Ordinal);
        using TestCluster restored = new(1, flags);
        TestNode only = restored.Nodes[0];
        await KvctlAsync(["restore", .. source, "--revision", $"{mistake - 1}", "--data", only.DataPath, "--name", only.Name, "--peer", only.PeerAddress]);
        string before = await KvctlAsync(["list", .. source]);
        only.Start();
        await restored.AllReadyAsync();

        using RaftStoreClient again = Connect(restored.Nodes);
        Assert.Equal(expected, await ItemsAsync(again));
        Assert.Contains(await again.Auth.ListUsersAsync(), user => user.Name == "alice");
        await StatusAsync(restored, again, status => status.Backups.Count > 0);
        Assert.Contains(before, await KvctlAsync(["list", .. source]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("weed", "hangs")]
    [InlineData("rclone", "dies")]
    public async Task Target_HangsOrDies_RaisesTheAlarmAndIsCaughtUpWithoutAGap(string program, string fault)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        using TestCluster cluster = await TestCluster.StartAsync(3, Flags(s3));
        using RaftStoreClient client = Connect(cluster.Nodes);
        await StatusAsync(cluster, client, status => status.Backups.Count > 0);

        s3.Signal(fault == "hangs" ? Signals.Stop : Signals.Kill);
        long last = await PutUntilEveryNodeFailsAsync(cluster, client);
        if (fault == "hangs")
        {
            s3.Signal(Signals.Continue);
        }
        else
        {
            await s3.StartAsync();
        }

        await StatusAsync(cluster, client, status => status.ArchivedRevision >= last && status.LastError is null);
        Assert.Contains($"restorable: revisions 1 to {last},", await KvctlAsync("verify", Target, "--s3-endpoint", s3.Endpoint), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("s3")]
    [InlineData("directory")]
    public async Task Target_Full_RaisesTheAlarmAndKeepsTheOldBackup(string kind)
    {
        Requires.Command("the permission to mount", "unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", "/mnt");
        using S3Server s3 = new("rclone");
        await Programs.RunAsync("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", s3.DataPath);
        try
        {
            await s3.StartAsync();
            string[] source = kind == "s3" ? [Target, "--s3-endpoint", s3.Endpoint] : [s3.BucketPath];
            string[] flags = kind == "s3" ? Flags(s3) : ["--backup-to", s3.BucketPath, "--backup-archive-interval", "200ms"];
            using TestCluster cluster = await TestCluster.StartAsync(3, [.. flags, "--backup-interval", "2s", "--backup-keep", "1"]);
            using RaftStoreClient client = Connect(cluster.Nodes);
            await StatusAsync(cluster, client, status => status.Backups.Count > 0);

            await PutAsync(client, "big/", count: 1, valueBytes: 1 << 20);
            await PutUntilEveryNodeFailsAsync(cluster, client);

            await KvctlAsync(["restore", .. source, "--revision", "1", "--data", $"{_directory}/old"]);
            await Programs.RunAsync("mount", "-o", "remount,size=64m", s3.DataPath);
            await StatusAsync(cluster, client, status => status is { LastError: null, Backups: [{ Revision: > 1 }] });
            Assert.DoesNotContain(": 0 keys", await KvctlAsync(["restore", .. source, "--data", $"{_directory}/new"]), StringComparison.Ordinal);
        }
        finally
        {
            await Programs.RunAsync("umount", "--lazy", s3.DataPath);
        }
    }

    [Theory]
    [InlineData("weed")]
    [InlineData("rclone")]
    public async Task List_WrongCredentials_SaysWhatTheServerRefused(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();

        (int code, string output) = await Programs.TryRunAsync(
            ["env", "AWS_SECRET_ACCESS_KEY=wrong", .. Programs.Kvctl, "backup", "list", Target, "--s3-endpoint", s3.Endpoint]);

        Assert.Contains("403 SignatureDoesNotMatch", output, StringComparison.Ordinal);
        Assert.Equal(4, code);
    }

    private static string[] Flags(S3Server s3) => ["--backup-to", Target, "--backup-s3-endpoint", s3.Endpoint, "--backup-archive-interval", "200ms"];

    private static RaftStoreClient Connect(IEnumerable<TestNode> nodes) =>
        new(new RaftStoreClientOptions { Endpoints = [.. nodes.Select(node => new Uri(node.ClientAddress))], Timeout = TimeSpan.FromSeconds(20) });

    private static Task<string> KvctlAsync(params string[] arguments) => Programs.RunAsync([.. Programs.Kvctl, "backup", .. arguments]);

    /// <returns>The last revision.</returns>
    private static async Task<long> PutAsync(RaftStoreClient client, string prefix, int count, int valueBytes = 100)
    {
        long revision = 0;
        for (int i = 0; i < count; i++)
        {
            revision = (await client.PutAsync(System.Text.Encoding.UTF8.GetBytes($"{prefix}{i}"), RandomNumberGenerator.GetBytes(valueBytes))).Revision;
        }

        return revision;
    }

    /// <summary>Every put must succeed meanwhile.</summary>
    private static async Task<long> PutUntilEveryNodeFailsAsync(TestCluster cluster, RaftStoreClient client)
    {
        long last = 0;
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.HoldsAsync($"{node.Name} raises the alarm", async () =>
            {
                last = await PutAsync(client, "during/", count: 5);
                (_, string metrics) = await node.Http.SendJsonAsync(HttpMethod.Get, "/metrics", null);
                return metrics.Contains("\nraftstore_backup_failing 1", StringComparison.Ordinal);
            });
        }

        TestContext.Current.TestOutputHelper!.WriteLine((await client.BackupsAsync()).LastError ?? "");
        return last;
    }

    private static async Task<string[]> ItemsAsync(RaftStoreClient client) => await client.ListAsync(KeyRange.All)
        .Select(item => $"{Convert.ToHexString(item.Key.Span)} {Convert.ToHexString(SHA256.HashData(item.Value.Span))} "
            + $"{item.CreateRevision} {item.ModRevision} {item.Version} {item.Lease}").ToArrayAsync();

    /// <summary>Waits until every running node reports such a state.</summary>
    private static async Task StatusAsync(TestCluster cluster, RaftStoreClient client, Func<BackupStatus, bool> holds)
    {
        foreach (TestNode node in cluster.Nodes.Where(node => node.IsRunning))
        {
            await cluster.HoldsAsync($"{node.Name} reports the backups", async () => holds(await client.BackupsAsync(new Uri(node.ClientAddress))));
        }
    }
}
