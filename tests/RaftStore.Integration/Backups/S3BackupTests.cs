using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using RaftStore.Backup;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Storage.Files;

namespace RaftStore.Integration.Backups;

/// <summary>Automatic backups of real nodes to real S3 servers, restored with <c>kvctl</c>.</summary>
public sealed class S3BackupTests : IDisposable
{
    private const string Target = $"s3://{S3Server.Bucket}/prod/east";

    /// <summary>Without these flags, a test that runs across a full hour would keep one more backup.</summary>
    private static readonly string[] OnlyTheNewest =
    [
        "--backup-keep-hourly",
        "0",
        "--backup-keep-daily",
        "0",
        "--backup-keep-weekly",
        "0",
    ];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-restore-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("minio")]
    [InlineData("weed")]
    [InlineData("garage")]
    [InlineData("rclone")]
    public async Task Restore_PrefixDeletedAndAllNodesDestroyed_GivesTheKeysBeforeTheMistake(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        string key = await KeyFileAsync();
        string[] flags =
        [
            .. Flags(s3),
            .. OnlyTheNewest,
            "--backup-key-file",
            key,
            "--backup-keep",
            "2",
            "--backup-interval",
            "10s",
        ];
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, flags);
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
        string[] expected = await Items(client).ToArrayAsync();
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
        Assert.DoesNotContain("gap", await KvctlAsync(["verify", .. source]));
        Assert.Contains(
            $"restored revision {good} ",
            await KvctlAsync(["restore", .. source, "--time", time, "--data", $"{_directory}/by-time"])
        );
        using LoopbackCluster restored = new(1, flags);
        TestNode only = restored.Nodes[0];
        await KvctlAsync([
            "restore",
            .. source,
            "--revision",
            $"{mistake - 1}",
            "--data",
            only.DataPath,
            "--name",
            only.Name,
            "--peer",
            only.PeerAddress,
        ]);
        string before = await KvctlAsync(["list", .. source]);
        only.Start();
        await restored.AllReadyAsync();

        using RaftStoreClient again = Connect(restored.Nodes);
        Assert.Equal(expected, await Items(again).ToArrayAsync());
        Assert.Contains(await again.Auth.ListUsersAsync(), user => user.Name == "alice");
        await StatusAsync(restored, again, status => status.Backups.Count > 0);
        Assert.Contains(before, await KvctlAsync(["list", .. source]));
    }

    [Theory]
    [InlineData("weed")]
    [InlineData("rclone")]
    public async Task Backup_MillionKeysEncrypted_NeedsLittleMemoryAndIsRestored(string program)
    {
        using S3Server s3 = new(program);
        string key = await KeyFileAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            1,
            [.. Flags(s3), "--backup-key-file", key, "--backup-rate", "64MiB"]
        );
        using RaftStoreClient client = Connect(cluster.Nodes);
        TestNode node = cluster.Nodes[0];

        // The target is down meanwhile, so the first backup has all keys. The later changes need a multipart upload
        // too.
        await PutManyAsync(client, "backup/", count: 1_000_000);
        (long idleBytes, long peakBytes) = (await ResidentBytesAsync(), 0);
        await s3.StartAsync();

        // The node uploads over 300 MiB and reads them back, which takes minutes beside other suites.
        await cluster.HoldsAsync("the backup is verified", IsVerifiedAsync, TimeSpan.FromMinutes(10));
        long backupBytes = (await client.Maintenance.BackupsAsync()).Backups[0].Bytes;
        s3.Signal(Signals.Stop);
        long last = await PutManyAsync(client, "changes/", count: 100_000);
        s3.Signal(Signals.Continue);
        await StatusAsync(cluster, client, status => status.ArchivedRevision >= last);
        string expected = await DigestAsync(client);
        node.Kill();

        using LoopbackCluster restored = new(1);
        TestNode only = restored.Nodes[0];
        string[] source = [Target, "--s3-endpoint", s3.Endpoint, "--key-file", key];
        string verified = await KvctlAsync(["verify", .. source]);
        string output = await KvctlAsync([
            "restore",
            .. source,
            "--data",
            only.DataPath,
            "--name",
            only.Name,
            "--peer",
            only.PeerAddress,
        ]);
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"a backup of {backupBytes >> 20} MiB took the node from {idleBytes >> 20} to {peakBytes >> 20} MiB\n"
                + $"{node.Output.Split('\n').First(line => line.Contains("is verified"))}\n{verified}\n{output}"
        );
        only.Start();
        await restored.AllReadyAsync();

        using RaftStoreClient again = Connect(restored.Nodes);
        Assert.Contains(": 1100000 keys", output.Replace(",", ""));
        Assert.Equal(expected, await DigestAsync(again));
        Assert.InRange(peakBytes - idleBytes, long.MinValue, backupBytes / 3);

        async Task<bool> IsVerifiedAsync()
        {
            peakBytes = Math.Max(peakBytes, await ResidentBytesAsync());
            return (await client.Maintenance.BackupsAsync()).Backups.Count > 0;
        }

        async Task<long> ResidentBytesAsync() =>
            (await client.Maintenance.StatusAsync(node.ClientUrl)).Memory!.UsedBytes;
    }

    [Theory]
    [InlineData("weed")]
    [InlineData("rclone")]
    public async Task Prune_MoreChangesThanOneListingHolds_DeletesThemAll(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1, Flags(s3));
        using RaftStoreClient client = Connect(cluster.Nodes);
        await StatusAsync(cluster, client, status => status.Backups.Count > 0);
        string id = (await client.Maintenance.ClusterAsync()).ClusterId!;
        await s3.CreateAsync($"prod/east/{id}/changes/0000000000000001-20200101T00000[0-1].[000-599]Z-after-1.changes");
        using S3Target bucket = Open(s3);
        Assert.InRange(CountChanges(), 1200, 1210);
        await PutAsync(client, "newer/", count: 1);

        // Another key makes the node take a backup, and prune.
        await cluster.Nodes[0].StopAsync();
        using ServerProcess node = ServerProcess.Start([
            .. cluster.Nodes[0].Arguments,
            "--backup-keep",
            "1",
            "--backup-key-file",
            await KeyFileAsync(),
        ]);

        await Eventually.HoldsAsync("the old changes are deleted", () => CountChanges() <= 10, () => node.Output);

        int CountChanges() => bucket.List($"{id}/changes", "", "z").Count();
    }

    [Theory]
    [InlineData("weed", "hangs")]
    [InlineData("rclone", "dies")]
    public async Task Target_HangsOrDies_RaisesTheAlarmAndIsCaughtUpWithoutAGap(string program, string fault)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, Flags(s3));
        using RaftStoreClient client = Connect(cluster.Nodes);
        await StatusAsync(cluster, client, status => status.Backups.Count > 0);

        s3.Signal(fault == "hangs" ? Signals.Stop : Signals.Kill);
        long last = await PutUntilEveryNodeFailsAsync(cluster, client);
        string table = await Programs.RunAsync([
            .. Programs.Kvctl,
            "status",
            "--endpoints",
            cluster.Nodes[0].ClientAddress,
        ]);
        Assert.Equal(3, table.Split('\n').Count(line => line.Contains("warning: backups")));
        if (fault == "hangs")
        {
            s3.Signal(Signals.Continue);
        }
        else
        {
            await s3.StartAsync();
        }

        await StatusAsync(cluster, client, status => status.ArchivedRevision >= last && status.LastError is null);
        Assert.Contains(
            $"restorable: revisions 1 to {last},",
            await KvctlAsync("verify", Target, "--s3-endpoint", s3.Endpoint)
        );
    }

    // Defect: the SDK waited for the body on a thread that also serves the sockets of clients.
    [Fact]
    public async Task Target_StallsWithinAResponse_BlocksNoClient()
    {
        using TcpListener target = new(IPAddress.Loopback, Ports.Next());
        target.Start();
        using LoopbackCluster cluster = new(
            1,
            "--backup-to",
            Target,
            "--backup-s3-endpoint",
            $"http://{target.LocalEndpoint}"
        );
        cluster.Nodes[0].Start(["env", "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b"]);
        await cluster.AllReadyAsync();

        using Socket listing = await target.AcceptSocketAsync().WaitAsync(Eventually.Deadline);
        await Eventually.PassAsync(TimeSpan.FromSeconds(2));
        await listing.SendAsync("HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n<ListBucketResult>"u8.ToArray());
        await Eventually.PassAsync(TimeSpan.FromSeconds(2));

        // New connections are spread over one thread per processor.
        for (int i = 0; i < 2 * Environment.ProcessorCount; i++)
        {
            using RaftStoreClient client = Connect(cluster.Nodes);
            await PutAsync(client, "during/", count: 20);
        }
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
            string[] flags =
                kind == "s3" ? Flags(s3) : ["--backup-to", s3.BucketPath, "--backup-archive-interval", "200ms"];
            using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
                3,
                [.. flags, .. OnlyTheNewest, "--backup-interval", "2s", "--backup-keep", "1"]
            );
            using RaftStoreClient client = Connect(cluster.Nodes);
            await StatusAsync(cluster, client, status => status.Backups.Count > 0);

            await PutAsync(client, "big/", count: 1, valueBytes: 1 << 20);
            await PutUntilEveryNodeFailsAsync(cluster, client);

            await KvctlAsync(["restore", .. source, "--revision", "1", "--data", $"{_directory}/old"]);
            await Programs.RunAsync("mount", "-o", "remount,size=64m", s3.DataPath);
            await StatusAsync(cluster, client, status => status is { LastError: null, Backups: [{ Revision: > 1 }] });

            // A running node would prune the backup during the restore.
            await Task.WhenAll(cluster.Nodes.Select(node => node.StopAsync()));
            Assert.DoesNotContain(": 0 keys", await KvctlAsync(["restore", .. source, "--data", $"{_directory}/new"]));
        }
        finally
        {
            await Programs.RunAsync("umount", "--lazy", s3.DataPath);
        }
    }

    [Theory]
    [InlineData("minio")]
    [InlineData("weed")]
    [InlineData("rclone")]
    public async Task List_WrongCredentials_SaysWhatTheServerRefused(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();

        (int code, string output) = await Programs.TryRunAsync([
            "env",
            "AWS_SECRET_ACCESS_KEY=wrong",
            .. Programs.Kvctl,
            "backup",
            "list",
            Target,
            "--s3-endpoint",
            s3.Endpoint,
        ]);

        Assert.Contains("403 SignatureDoesNotMatch", output);
        Assert.Equal(4, code);
    }

    // SeaweedFS 4.18 counts deleted objects against a page of a listing, and then says that the listing is complete.
    [Theory]
    [InlineData("changes")]
    [InlineData("snapshots")]
    public async Task Restore_DeleteMarkersEndTheListingEarly_GivesEveryArchivedKey(string folder)
    {
        using S3Server s3 = new("weed");
        await s3.StartAsync();
        await s3.EnableVersioningAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1, Flags(s3));
        using RaftStoreClient client = Connect(cluster.Nodes);
        await StatusAsync(cluster, client, status => status.Backups.Count > 0);
        string id = (await client.Maintenance.ClusterAsync()).ClusterId!;
        await s3.CreateAsync($"prod/east/{id}/{folder}/0000000000000000-[0001-1100]");
        await s3.DeleteAsync($"prod/east/{id}/{folder}/0000000000000000-[0001-1100]");
        for (int i = 0; i < 5; i++)
        {
            long revision = await PutAsync(client, $"{i}/", count: 2);
            await StatusAsync(cluster, client, status =>
                status.ArchivedRevision >= revision && status.LastError is null
            );
        }

        cluster.Nodes[0].Kill();

        using S3Target bucket = Open(s3);
        Assert.Empty(bucket.List($"{id}/{folder}", "", "z"));
        string[] source = [Target, "--s3-endpoint", s3.Endpoint];
        Assert.Contains("restorable: revisions 1 to 11,", await KvctlAsync(["verify", .. source]));
        Assert.Contains(": 10 keys", await KvctlAsync(["restore", .. source, "--data", $"{_directory}/data"]));
    }

    [Theory]
    [InlineData("minio")]
    [InlineData("weed")]
    public async Task Restore_LockedObjectsDeletedThenOverwritten_ReadsTheirVersions(string program)
    {
        using S3Server s3 = new(program) { IsLocked = true };
        await s3.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1, Flags(s3));
        using RaftStoreClient client = Connect(cluster.Nodes);
        await StatusAsync(cluster, client, status => status.Backups.Count > 0);
        string id = (await client.Maintenance.ClusterAsync()).ClusterId!;
        long last = await PutAsync(client, "kept/", count: 10, valueBytes: 100_000);
        await StatusAsync(cluster, client, status => status.ArchivedRevision >= last);
        using S3Target bucket = Open(s3);

        // The running node gives up the deleted backup, and says so in the newest manifest.
        Array.ForEach([.. Paths("snapshots"), .. Paths("changes")], bucket.Delete);
        await StatusAsync(cluster, client, status =>
            status is { LastError: null, Backups: [var only] } && only.Revision == last
        );
        cluster.Nodes[0].Kill();
        string[] paths = [$"{id}/manifest", .. Paths("snapshots"), .. Paths("changes")],
            source = [Target, "--s3-endpoint", s3.Endpoint];

        Array.ForEach(paths, bucket.Delete);
        Assert.Contains(
            "--s3-version-at",
            (await Programs.TryRunAsync([.. Programs.Kvctl, "backup", "list", .. source])).Output
        );
        Assert.Contains($"revisions 1 to {last},", await KvctlAsync(["verify", .. source, "--s3-version-at", "now"]));
        Assert.Contains(
            ": 1 key",
            await KvctlAsync([
                "restore",
                .. source,
                "--s3-version-at",
                "now",
                "--revision",
                "2",
                "--data",
                $"{_directory}/early",
            ])
        );

        // A server may round the time of a version down to a second.
        string before = DateTime.UtcNow.ToString("O", CultureInfo.InvariantCulture);
        await Eventually.PassAsync(TimeSpan.FromSeconds(1.5));
        Array.ForEach(paths, path => bucket.Write(path, sink => sink("ransom"u8)));
        Assert.NotEqual(0, (await Programs.TryRunAsync([.. Programs.Kvctl, "backup", "verify", .. source])).Code);
        Assert.Contains(
            ": 10 keys",
            await KvctlAsync(["restore", .. source, "--s3-version-at", before, "--data", $"{_directory}/data"])
        );

        IEnumerable<string> Paths(string folder) =>
            bucket.List($"{id}/{folder}", "", "z").Select(file => $"{id}/{folder}/{file.Name}");
    }

    [Theory]
    [InlineData("minio")]
    [InlineData("weed")]
    public async Task List_MoreVersionsThanOnePageHolds_GivesEachObjectOnce(string program)
    {
        using S3Server s3 = new(program);
        await s3.StartAsync();
        await s3.EnableVersioningAsync();
        await s3.CreateAsync("prod/east/a/b/[001-550]");
        await s3.DeleteAsync("prod/east/a/b/[001-550]");

        using S3Target versions = Open(s3, DateTime.MaxValue);

        Assert.Equal(550, versions.List("a/b", "", "z").Count());
    }

    [Theory]
    [InlineData("minio")]
    [InlineData("weed")]
    [InlineData("garage")]
    [InlineData("rclone")]
    public async Task Open_ObjectsOfEverySize_GivesTheirBytes(string program)
    {
        using S3Server s3 = new(program) { IsLocked = program == "minio" };
        await s3.StartAsync();
        using S3Target bucket = Open(s3);

        foreach (int size in (int[])[0, 1, 256 << 10, (256 << 10) + 1, 9 << 20])
        {
            byte[] written = RandomNumberGenerator.GetBytes(size),
                read = new byte[size + 1];
            bucket.Write("a/file", sink => sink(written));
            using IReadableFile file = bucket.Open("a/file");
            Assert.True(written.AsSpan().SequenceEqual(read.AsSpan(0, file.Read(0, read))), $"{size} bytes");
        }

        Assert.Equal(BackupError.NotFound, Assert.Throws<BackupException>(() => bucket.Open("a/missing")).Error);
    }

    [Fact]
    public async Task Backup_WebIdentityAndNoAccessKey_IsTakenAndVerified()
    {
        using TokenIssuer issuer = new();
        using S3Server s3 = new("minio") { Variables = issuer.MinioVariables };
        await s3.StartAsync();
        await Eventually.HoldsAsync("MinIO prints the role", () => s3.Output.Contains("arn:minio:"));
        await File.WriteAllTextAsync($"{_directory}/token", issuer.Issue());
        string[] pod =
        [
            "env",
            "-u",
            "AWS_ACCESS_KEY_ID",
            "-u",
            "AWS_SECRET_ACCESS_KEY",
            $"AWS_WEB_IDENTITY_TOKEN_FILE={_directory}/token",
            $"AWS_ROLE_ARN={Regex.Match(s3.Output, @"arn:minio:\S+").Value}",
            $"AWS_ENDPOINT_URL_STS={s3.Endpoint}",
        ];
        using LoopbackCluster cluster = new(1, Flags(s3));
        cluster.Nodes[0].Start(pod);
        await cluster.AllReadyAsync();
        using RaftStoreClient client = Connect(cluster.Nodes);

        await StatusAsync(cluster, client, status => status.Backups.Count > 0);

        string[] verify = [.. pod, .. Programs.Kvctl, "backup", "verify", Target, "--s3-endpoint", s3.Endpoint];
        await Programs.RunAsync(verify);
        await File.WriteAllTextAsync($"{_directory}/token", issuer.Issue(audience: "another"));
        Assert.Contains("STS, for the role arn:minio:", (await Programs.TryRunAsync(verify)).Output);
    }

    private static S3Target Open(S3Server s3, DateTime? versionAt = null) =>
        new(S3Server.Bucket, "prod/east/", new Uri(s3.Endpoint), CancellationToken.None, versionAt);

    private static string[] Flags(S3Server s3) =>
        ["--backup-to", Target, "--backup-s3-endpoint", s3.Endpoint, "--backup-archive-interval", "200ms"];

    private static RaftStoreClient Connect(IEnumerable<TestNode> nodes) =>
        new(
            new RaftStoreClientOptions
            {
                Endpoints = [.. nodes.Select(node => node.ClientUrl)],
                Timeout = TimeSpan.FromSeconds(20),
            }
        );

    private static Task<string> KvctlAsync(params string[] arguments) =>
        Programs.RunAsync([.. Programs.Kvctl, "backup", .. arguments]);

    /// <returns>The last revision.</returns>
    private static async Task<long> PutAsync(RaftStoreClient client, string prefix, int count, int valueBytes = 100)
    {
        long revision = 0;
        for (int i = 0; i < count; i++)
        {
            revision = (
                await client.PutAsync(
                    Encoding.UTF8.GetBytes($"{prefix}{i}"),
                    RandomNumberGenerator.GetBytes(valueBytes)
                )
            ).Revision;
        }

        return revision;
    }

    /// <summary>Puts values of 256 bytes, a hundred per transaction.</summary>
    /// <returns>The last revision.</returns>
    private static async Task<long> PutManyAsync(RaftStoreClient client, string prefix, int count)
    {
        await Parallel.ForEachAsync(
            Enumerable.Range(0, count).Chunk(100),
            new ParallelOptions { MaxDegreeOfParallelism = 8 },
            async (numbers, token) =>
            {
                TxnBuilder puts = client.Txn();
                Array.ForEach(numbers, i => puts.Put($"{prefix}{i}", RandomNumberGenerator.GetBytes(256)));
                await puts.CommitAsync(token);
            }
        );
        return (await client.ListPageAsync(KeyRange.All, new ListOptions { Limit = 1 })).Revision;
    }

    /// <summary>Every put must succeed meanwhile.</summary>
    private static async Task<long> PutUntilEveryNodeFailsAsync(LoopbackCluster cluster, RaftStoreClient client)
    {
        long last = 0;
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.HoldsAsync($"{node.Name} raises the alarm", async () =>
            {
                last = await PutAsync(client, "during/", count: 5);
                (_, string metrics) = await node.Http.SendJsonAsync(HttpMethod.Get, "/metrics", null);
                return metrics.Contains("{check=\"backups\",impact=\"warning\"} 1");
            });
        }

        TestContext.Current.TestOutputHelper!.WriteLine((await client.Maintenance.BackupsAsync()).LastError ?? "");
        return last;
    }

    private static IAsyncEnumerable<string> Items(RaftStoreClient client) =>
        client
            .ListPagesAsync(KeyRange.All)
            .SelectMany(page => page.Entries)
            .Select(item =>
                $"{Convert.ToHexString(item.Key.Span)} {Convert.ToHexString(SHA256.HashData(item.Value.Span))} "
                + $"{item.CreateRevision} {item.ModRevision} {item.Version} {item.Lease}"
            );

    private static async Task<string> DigestAsync(RaftStoreClient client)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        await foreach (string item in Items(client))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(item + "\n"));
        }

        return Convert.ToHexString(hash.GetHashAndReset());
    }

    /// <summary>Waits until every running node reports such a state.</summary>
    private static async Task StatusAsync(
        LoopbackCluster cluster,
        RaftStoreClient client,
        Func<BackupStatus, bool> holds
    )
    {
        foreach (TestNode node in cluster.Nodes.Where(node => node.IsRunning))
        {
            await cluster.HoldsAsync($"{node.Name} reports the backups", async () =>
                holds(await client.Maintenance.BackupsAsync(node.ClientUrl))
            );
        }
    }

    private async Task<string> KeyFileAsync()
    {
        string path = Path.Combine(_directory.FullName, "key");
        await File.WriteAllTextAsync(path, RandomNumberGenerator.GetHexString(64));
        return path;
    }
}
