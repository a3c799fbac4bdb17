using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Backup;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Kv.Store;
using RaftStore.Node.Supervision;
using RaftStore.Server;
using RaftStore.Services.Backup;
using RaftStore.Storage.Files;

namespace RaftStore.Services.Tests.Backup;

/// <summary>Embedded servers that back up to a directory.</summary>
public sealed class BackupSchedulerTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly HttpClient _client = new();
    private readonly List<RaftStoreServer> _servers = [];

    // A node with the same name restarts on the same disk.
    private readonly Dictionary<string, MemoryFileSystem> _disks = [];

    private string Target => _directory.PathOf("target");

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.DisposeAsync().AsTask()));
        _client.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Cluster_LeaderStops_TheArchiveContinuesAndEveryNodeReportsIt()
    {
        RaftStoreServer[] nodes = await StartClusterAsync(Target, Target, Target);
        await ArchivedAsync(nodes[0], await PutAsync(nodes[0]));
        RaftStoreServer leader = nodes[await LeaderAsync(nodes[0])];
        RaftStoreServer[] rest = [.. nodes.Except([leader])];

        await PutAsync(leader);
        await leader.StopAsync();
        long last = await PutAsync(rest[0]);

        Assert.All(await Task.WhenAll(rest.Select(node => ArchivedAsync(node, last))), status =>
            Assert.NotNull(status.LastSuccess)
        );
        Assert.Equal(last, Assert.Single(Catalog().Ranges()).LastRevision);
        Assert.Equal(last - 1, RestoredKeys());
    }

    [Fact]
    public async Task Archiving_ThrowsBeforeItsManifest_ResumesWithoutAGap()
    {
        RaftStoreServer node = await StartAsync();
        await ArchivedAsync(node, await PutAsync(node));
        node.Supervisor.Failpoint = job => Assert.NotEqual(Job.Backups, job);

        long unarchived = await PutAsync(node);

        BackupStatus failing = await StatusAsync(node, "the failure is reported", status =>
            status.LastError is not null
        );
        Assert.True(failing.ArchivedRevision < unarchived);
        await Eventually.HoldsAsync("the job is named", () =>
            node.Supervisor.FindFailingJobs() is [{ Job.Name: "backups" }]
        );
        node.Supervisor.Failpoint = null;
        long last = await PutAsync(node);
        await ArchivedAsync(node, last);
        Assert.Equal(last, Assert.Single(Catalog().Ranges()).LastRevision);
        Assert.Equal(last - 1, RestoredKeys());
    }

    [Fact]
    public async Task Cluster_NodesWithTheirOwnDirectories_EachKeepsABackup()
    {
        RaftStoreServer[] nodes = await StartClusterAsync(Target, Target + "2");
        await Task.WhenAll(nodes.Select(node => ArchivedAsync(node, 1)));

        long last = await PutAsync(nodes[0]);

        Assert.All(await Task.WhenAll(nodes.Select(node => ArchivedAsync(node, last))), status =>
            Assert.Single(status.Backups)
        );
    }

    [Fact]
    public async Task Node_CompactedAndStoppedBetweenTwoArchives_LosesNothing()
    {
        RaftStoreServer node = await StartAsync(("backup-archive-interval", "1h"));
        await ArchivedAsync(node, 1);
        await Eventually.HoldsAsync("the settings are archived", () => Catalog().Changes.Count > 0);

        long last = await PutAndCompactAsync(node);
        await node.StopAsync();

        Assert.Equal(last, Assert.Single(Catalog().Ranges()).LastRevision);
        Assert.Equal(last - 1, RestoredKeys());
    }

    [Fact]
    public async Task Target_FailsWhileHistoryIsCompacted_IsReportedAndLeavesAGapThatIsNotRestored()
    {
        RaftStoreServer node = await StartAsync();
        long before = (await ArchivedAsync(node, await PutAsync(node))).ArchivedRevision!.Value;
        string changes = Path.Combine(Target, Catalog().Cluster.ToString(), "changes");

        // A file in place of the folder makes every write fail, even for root.
        await Eventually.HoldsAsync("the folder is replaced", () => TryBlock(changes));
        await PutAsync(node);
        await StatusAsync(node, "the failure is reported", status => status.LastError?.Contains(Target) == true);
        await PutAndCompactAsync(node);

        // The backup that follows the gap may be taken before the last of those puts.
        await StatusAsync(node, "a backup follows the gap", status => status.ArchivedRevision > before + 1);
        File.Delete(changes);
        long last = await PutAsync(node);
        await ArchivedAsync(node, last);

        Assert.Equal(last - 1, RestoredKeys());
        Assert.Equal(
            BackupError.NotFound,
            Assert.Throws<BackupException>(() => Catalog().Plan(new RestorePoint(before + 1))).Error
        );
    }

    // Defect: the node continued after the truncated file, so no later revision could be restored.
    [Fact]
    public async Task Node_RestartsAfterAnInterruptedUpload_ArchivesThoseChangesAgain()
    {
        RaftStoreServer node = await StartAsync();
        await ArchivedAsync(node, 1);
        long interrupted = await PutAsync(node);
        await ArchivedAsync(node, interrupted);
        await node.StopAsync();
        BackupCatalog catalog = Catalog();
        string path = Path.Combine(Target, catalog.Changes.First(file => file.Revision == interrupted).Path);
        Array.ForEach([.. catalog.Changes.Where(file => file.After == interrupted)], file =>
            File.Delete(Path.Combine(Target, file.Path))
        );
        using (BackupArchive archive = Open())
        {
            archive.Publish(
                catalog.Manifest! with
                {
                    Last = catalog.Changes.LastOrDefault(file => file.Revision < interrupted),
                }
            );
        }

        await File.WriteAllBytesAsync(path, (await File.ReadAllBytesAsync(path))[..^70]);

        node = await StartAsync();
        long last = await PutAsync(node);
        await ArchivedAsync(node, last);

        Assert.Equal(last - 1, RestoredKeys());
    }

    // Defect: the node trusted its memory, so it reported later revisions as archived although they could not be
    // restored.
    [Theory]
    [InlineData("changes", false)]
    [InlineData("changes", true)]
    [InlineData("snap", true)]
    [InlineData("manifest", false)]
    public async Task Target_LosesOrDamagesAFile_IsRepaired(string kind, bool isDamaged)
    {
        RaftStoreServer node = await StartAsync();
        await ArchivedAsync(node, 1);
        long[] revisions = new long[3];
        for (int i = 0; i < revisions.Length; i++)
        {
            await ArchivedAsync(node, revisions[i] = await PutAsync(node));
        }

        BackupCatalog before = Catalog();
        ArchiveFile file =
            kind == "snap" ? before.Backups[0] : before.Changes.First(one => one.Revision == revisions[1]);
        string path = Path.Combine(Target, kind == "manifest" ? before.Manifest!.Path : file.Path);
        byte[] original = await File.ReadAllBytesAsync(path);
        File.Delete(path);
        if (isDamaged)
        {
            await File.WriteAllTextAsync(path, "damaged");
        }

        await Eventually.HoldsAsync("the loss is repaired", () =>
            Catalog().Manifest is { } manifest && (kind == "manifest" || manifest.Repaired.Contains(file))
        );
        await StatusAsync(node, "backups work again", status =>
            status.LastError is null && status.ArchivedRevision == revisions[^1]
        );
        Assert.Equal(revisions[^1] - 1, RestoredKeys());
        Assert.Equal(kind == "snap" ? revisions[^1] : 1, Assert.Single(Catalog().Ranges()).FirstRevision);

        await File.WriteAllBytesAsync(path, original);
        await Eventually.HoldsAsync("the file is taken back", () =>
            Catalog().Manifest is { Repaired: [] } manifest && manifest.Keeps(file)
        );
    }

    // The test steps two writers itself, as two nodes would, on a target that the node's scheduler does not use.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task File_MissingAndBack_IsNoLongerReportedAsLost(bool isRepairedByAnother)
    {
        RaftStoreServer node = await StartAsync(("backup-to", Target + "2"));
        await PutAsync(node);
        using BackupArchive archive = Open();
        (BackupWriter writer, BackupWriter other) = (NewWriter(), NewWriter());
        ArchiveFile file = writer.WriteBackup(meanwhile: () => { });
        string path = Path.Combine(Target, file.Path);

        File.Move(path, _directory.PathOf("away"));
        writer.Refresh();
        other.Refresh();
        Assert.Contains(file.Name, writer.Damage);
        if (isRepairedByAnother)
        {
            await PutAsync(node);
            other.WriteBackup(meanwhile: () => { });
        }

        File.Move(_directory.PathOf("away"), path);
        other.Audit(long.MaxValue, meanwhile: () => { });
        writer.Refresh();

        Assert.Null(writer.Damage);
        Assert.Contains(writer.Backups, backup => backup.Name == file.Name);
        writer.ReleaseChanges();
        other.ReleaseChanges();

        BackupWriter NewWriter() =>
            new(
                node.Services.GetRequiredService<LocalNode>(),
                node.Services.GetRequiredService<ServerSettings>(),
                archive,
                NullLogger.Instance,
                BlockingThread.Real,
                stopping: new TaskCompletionSource().Task
            );
    }

    // Defect: the node still reported the changes that it had written to the other target.
    [Fact]
    public async Task Target_ReplacedByAnOlderOne_GetsTheMissingChanges()
    {
        RaftStoreServer node = await StartAsync(("backup-interval", "1s"), ("backup-keep", "1000"));
        long first = (await ArchivedAsync(node, 1)).Backups[^1].Revision;
        long last = await PutAsync(node);
        await StatusAsync(node, "a second backup is taken", status => status.Backups[0].Revision == last);
        await node.StopAsync();
        node = await StartAsync();
        await ArchivedAsync(node, last = await PutAsync(node));

        BackupCatalog catalog = Catalog();
        foreach (ArchiveFile file in catalog.Changes.Concat(catalog.Backups).Where(file => file.Revision > first))
        {
            File.Delete(Path.Combine(Target, file.Path));
        }

        // The new file exists before the manifest names it. Until then, a restore rightly doubts that it has the newest
        // users.
        await Eventually.HoldsAsync("the changes are archived again", () =>
            Catalog() is { Manifest.Last: { } newest } now
            && now.Changes.Contains(newest)
            && now.Ranges()[^1].LastRevision == last
        );
        Assert.Equal(last - 1, RestoredKeys());
    }

    // Defect: until the new backup was complete, the newest revisions could be restored neither with the key nor
    // without it.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Encryption_TurnedOnOrOff_ArchivesNothingUntilANewBackupIsComplete(bool isTurnedOn)
    {
        string key = _directory.PathOf("key");
        await File.WriteAllTextAsync(key, new string('a', 64));
        (string? before, string? after) = isTurnedOn ? ((string?)null, key) : (key, null);
        RaftStoreServer node = await StartAsync(KeyFlag(before));
        await ArchivedAsync(node, 1);
        for (int i = 0; i < 4; i++)
        {
            await ArchivedAsync(node, await PutAsync(node, valueBytes: 1 << 20));
        }

        await node.StopAsync();

        // At this rate the new backup takes two minutes.
        node = await StartAsync([.. KeyFlag(after), ("backup-rate", "64KiB")]);
        await StatusAsync(node, "the other key is reported", status =>
            status.LastError?.Contains("--backup-key-file") == true
        );
        long last = await PutAsync(node);
        await node.StopAsync();
        Assert.Equal(last - 2, RestoredKeys(before));

        node = await StartAsync(KeyFlag(after));
        await ArchivedAsync(node, last = await PutAsync(node));
        Assert.Equal(last - 1, RestoredKeys(after));

        static (string, string)[] KeyFlag(string? path) => path is null ? [] : [("backup-key-file", path)];
    }

    // Defect: a stopping node archived only changes of keys.
    [Fact]
    public async Task Node_StoppedRightAfterAChangeOfSettings_ArchivesIt()
    {
        RaftStoreServer node = await StartAsync(("backup-archive-interval", "1h"));
        await ArchivedAsync(node, 1);
        await Eventually.HoldsAsync("the settings are archived", () => Catalog().Changes.Count > 0);

        using StringContent change = new("""{"readOnly":1}""", null, "application/json");
        using HttpResponseMessage response = await _client.PatchAsync(
            new Uri(node.ClientUrls[0], "/v1/cluster/settings"),
            change
        );
        response.EnsureSuccessStatusCode();
        await node.StopAsync();

        using KvStore store = Restore(keyFile: null);
        Assert.True(store.Current.Limits.IsReadOnly);
    }

    [Fact]
    public async Task Node_ShortInterval_KeepsOnlyTheNewestBackups()
    {
        RaftStoreServer node = await StartAsync(
            ("backup-interval", "1s"),
            ("backup-keep", "1"),
            ("backup-keep-hourly", "0"),
            ("backup-keep-daily", "0"),
            ("backup-keep-weekly", "0")
        );
        string first = (await ArchivedAsync(node, 1)).Backups[^1].Name;

        await StatusAsync(node, "the first backup is pruned", status =>
            status.Backups is [var only] && only.Name != first
        );
    }

    [Theory]
    [InlineData("backup-to", "gs://bucket", "must be s3://BUCKET/PREFIX or a directory")]
    [InlineData("backup-s3-endpoint", "http://localhost:9000", "because an S3 endpoint is given")]
    [InlineData("backup-s3-endpoint", "localhost:9000", "is not a URL")]
    [InlineData("backup-key-file", "/nowhere/key", "the key file cannot be read")]
    public async Task Start_InvalidFlag_IsRefused(string flag, string value, string error) =>
        Assert.Contains(error, (await Assert.ThrowsAsync<SettingsException>(() => StartAsync((flag, value)))).Message);

    [Fact]
    public async Task Start_KeyFileWithALineThatIsNoKey_IsRefused()
    {
        string key = _directory.PathOf("key");
        await File.WriteAllTextAsync(key, "# RaftStore backup key, do not delete");

        SettingsException failure = await Assert.ThrowsAsync<SettingsException>(() =>
            StartAsync(("backup-key-file", key))
        );

        Assert.Contains("not a # comment must be one", failure.Message);
    }

    private static bool TryBlock(string folder)
    {
        try
        {
            Directory.Move(folder, $"{folder}-{Guid.NewGuid()}");
            File.WriteAllText(folder, "");
            return true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The node has just created the folder again.
            return false;
        }
    }

    private async Task<RaftStoreServer> StartAsync(params (string Name, string Value)[] flags)
    {
        string name = Array.Find(flags, flag => flag.Name == "name").Value ?? "";
        RaftStoreServerOptions options = new()
        {
            DataDirectory = "/data",
            FileSystem = _disks[name] = _disks.GetValueOrDefault(name) ?? new MemoryFileSystem(),
            Flags = { ["backup-to"] = Target, ["backup-archive-interval"] = "100ms" },
        };
        Array.ForEach(flags, flag => options.Flags[flag.Name] = flag.Value);
        RaftStoreServer server = await RaftStoreServer.StartAsync(options);
        _servers.Add(server);
        return server;
    }

    private async Task<RaftStoreServer[]> StartClusterAsync(params string[] targets)
    {
        string cluster = string.Join(',', targets.Select((_, i) => $"n{i}=127.0.0.1:{Ports.Next()}"));
        for (int i = 0; i < targets.Length; i++)
        {
            await StartAsync(
                ("name", $"n{i}"),
                ("cluster", cluster),
                ("listen", $"http://127.0.0.1:{Ports.Next()}"),
                ("backup-to", targets[i])
            );
        }

        await Task.WhenAll(_servers.Select(server => server.WaitUntilReadyAsync())).WaitAsync(Eventually.Deadline);
        return [.. _servers];
    }

    private async Task<int> LeaderAsync(RaftStoreServer node)
    {
        string? name = null;
        await Eventually.HoldsAsync("there is a leader", async () =>
            (
                name = (
                    await _client.GetFromJsonAsync(
                        new Uri(node.ClientUrls[0], "/v1/status"),
                        ApiJson.Default.NodeStatus
                    )
                )!.Leader
            )
                is not null
        );
        return name![1] - '0';
    }

    /// <summary>Puts a new key, so that revision N has N - 1 keys.</summary>
    private async Task<long> PutAsync(RaftStoreServer node, int valueBytes = 0)
    {
        long revision = 0;
        await Eventually.HoldsAsync("a put succeeds", async () =>
        {
            using ByteArrayContent value = new(RandomNumberGenerator.GetBytes(valueBytes));
            using HttpResponseMessage response = await _client.PutAsync(
                new Uri(node.ClientUrls[0], $"/v1/kv/{Guid.NewGuid()}"),
                value
            );
            revision = response.IsSuccessStatusCode
                ? (await response.Content.ReadFromJsonAsync(ApiJson.Default.PutKeyResponse))!.Revision
                : 0;
            return revision > 0;
        });
        return revision;
    }

    /// <summary>Compacts new revisions. Each later entry drops at least one of the compacted changes.</summary>
    private async Task<long> PutAndCompactAsync(RaftStoreServer node)
    {
        await PutAsync(node);
        await PutAsync(node);
        using HttpResponseMessage response = await _client.PostAsJsonAsync(
            new Uri(node.ClientUrls[0], "/v1/compact"),
            new CompactRequest(await PutAsync(node)),
            ApiJson.Default.CompactRequest
        );
        response.EnsureSuccessStatusCode();
        await PutAsync(node);
        return await PutAsync(node);
    }

    private Task<BackupStatus> ArchivedAsync(RaftStoreServer node, long revision) =>
        StatusAsync(node, $"revision {revision} is archived", status => status.ArchivedRevision >= revision);

    private async Task<BackupStatus> StatusAsync(RaftStoreServer node, string what, Func<BackupStatus, bool> holds)
    {
        await node.WaitUntilReadyAsync().WaitAsync(Eventually.Deadline);
        BackupStatus status = new();
        await Eventually.HoldsAsync(
            what,
            async () =>
                holds(
                    status = (
                        await _client.GetFromJsonAsync(
                            new Uri(node.ClientUrls[0], "/v1/backups"),
                            ApiJson.Default.BackupStatus
                        )
                    )!
                ),
            () => status.ToString()
        );
        return status;
    }

    private BackupArchive Open(string? keyFile = null) =>
        new(Target, s3Endpoint: null, keyFile, CancellationToken.None);

    private BackupCatalog Catalog()
    {
        using BackupArchive archive = Open();
        return archive.List(Assert.Single(archive.ListClusters()));
    }

    private KvStore Restore(string? keyFile)
    {
        using BackupArchive archive = Open(keyFile);
        return archive.Restore(Catalog(), new RestorePoint(), _ => { }).Store;
    }

    private long RestoredKeys(string? keyFile = null)
    {
        using KvStore store = Restore(keyFile);
        return store.Current.KeyCount;
    }
}
