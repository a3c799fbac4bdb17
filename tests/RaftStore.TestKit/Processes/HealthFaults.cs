using RaftStore.TestKit.Fakes;
using static RaftStore.Contracts.HealthImpacts;

namespace RaftStore.TestKit.Processes;

/// <summary>
/// For each health check, causes a real fault and ends it again. The quick tier watches it without a browser, and the
/// suite Dashboard with one.
/// </summary>
public sealed class HealthFaults(ILauncher launcher, HealthViews views)
{
    private static readonly (string Check, string Impact, Func<HealthFaults, Task> Run)[] Table =
    [
        ("data_corruption", OutOfService, faults => faults.ChangeStateAsync()),
        ("serializable_read", OutOfService, faults => faults.DelayBootstrapAsync()),
        ("files", OutOfService, faults => faults.MoveDataDirectoryAsync()),
        ("cluster_id", OutOfService, faults => faults.BootstrapThreeClustersAsync()),
        ("linearizable_read", OutOfService, faults => faults.KillMajorityAsync()),
        ("commit", OutOfService, faults => faults.StallLogsOfMajorityAsync()),
        ("disk_io", Degraded, faults => faults.StallLogAsync()),
        ("disk_space", Degraded, faults => faults.FillDiskAsync()),
        ("memory", Degraded, faults => faults.LowerMemoryLimitAsync()),
        ("quota", Degraded, faults => faults.MakeReadOnlyAsync()),
        ("key_files", Warning, faults => faults.ReplaceDataKeyAsync()),
        ("peer_addresses", Warning, faults => faults.StartStrayNodeAsync()),
        ("audit_log", Warning, faults => faults.MoveAuditDirectoryAsync()),
        ("backups", Warning, faults => faults.BlockBackupTargetAsync()),
        ("certificates", Warning, faults => faults.MissRenewalAsync()),
        ("node_user", Warning, faults => faults.ForgetNodeUserAsync()),
        ("issuers", Warning, faults => faults.StopIssuerAsync()),
    ];

    /// <summary>The checks that have a fault here, each with its impact.</summary>
    public static IEnumerable<(string Check, string Impact)> Checks => Table.Select(row => (row.Check, row.Impact));

    /// <summary>Starts a cluster, and expects the views to report the fault of a check, and then its end.</summary>
    public Task RunAsync(string check) => Table.Single(row => row.Check == check).Run(this);

    private async Task ChangeStateAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 3);
        TestNode wrong = await cluster.FollowerAsync();
        await cluster.PutAsync(wrong, "changed", "v");

        // A later entry makes the node's log say that the first is committed.
        await cluster.PutAsync(wrong, "later", "v");
        Assert.Equal(0, await wrong.StopAsync());
        DivergentState.Write(wrong.DataPath, "changed", "never written");
        wrong.Start();
        await views.FailAsync(cluster, wrong);

        wrong.Kill();
        await views.PassAsync(cluster, await cluster.JoinAsync(wrong.Name, replaced: wrong));
    }

    private async Task DelayBootstrapAsync()
    {
        using LoopbackCluster cluster = new(launcher, 3);
        cluster.Nodes[0].Start();
        await views.FailAsync(cluster, cluster.Nodes[0]);

        cluster.Nodes[1].Start();
        cluster.Nodes[2].Start();
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    // Source: bitnami/charts, issue 36480.
    private async Task MoveDataDirectoryAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1);
        TestNode node = cluster.Nodes[0];
        Directory.Move(node.DataPath, node.DataPath + ".away");
        await views.FailAsync(cluster, node);

        Directory.Move(node.DataPath + ".away", node.DataPath);
        await views.PassAsync(cluster, node);
    }

    // Source: gardener/etcd-druid, issue 1022.
    private async Task BootstrapThreeClustersAsync()
    {
        using LoopbackCluster cluster = new(launcher, 3);
        foreach (TestNode node in cluster.Nodes)
        {
            await BootstrapAloneAsync(cluster, node);
            node.Start();
        }

        foreach (TestNode node in cluster.Nodes)
        {
            await views.FailAsync(cluster, node);
            await node.Server.PrintsAsync("where this node expects a peer");
        }

        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();

        // The first node stays stray until another joins it.
        cluster.Nodes[1].DataPath += "-empty";
        cluster.Nodes[1].Start();
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    private async Task KillMajorityAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 3);
        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();
        await views.FailAsync(cluster, cluster.Nodes[0]);

        cluster.Nodes[1].Start();
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    private async Task StallLogsOfMajorityAsync()
    {
        using LoopbackCluster cluster = await StartWithStableLeaderAsync();
        TestNode leader = await cluster.LeaderAsync();
        TestNode[] followers = [.. cluster.Nodes.Where(node => node != leader)];
        await Task.WhenAll(followers.Select(StallAsync));
        Task<NodeResponse> put = leader.Http.PutAsync("k", "v");
        await views.FailAsync(cluster, leader);

        Assert.NotEqual(Outcome.Done, (await put).Outcome);
        await Task.WhenAll(followers.Select(node => node.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults")));
        await views.PassAsync(cluster, leader);
    }

    private async Task StallLogAsync()
    {
        using LoopbackCluster cluster = await StartWithStableLeaderAsync();
        TestNode follower = await cluster.FollowerAsync();
        await StallAsync(follower);
        await cluster.PutAsync(follower, "k", "v");
        await views.FailAsync(cluster, follower);

        await follower.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults");
        await views.PassAsync(cluster, follower);
    }

    private async Task FillDiskAsync()
    {
        string[] inOwnMounts = ["--map-root-user", "--mount", "sh", "-c"];
        Requires.Command("a small file system of its own", "unshare", [.. inOwnMounts, "mount -t tmpfs tmpfs /mnt"]);
        using LoopbackCluster cluster = new(launcher, 1);
        TestNode node = cluster.Nodes[0];
        Directory.CreateDirectory(node.DataPath);
        string volume = node.DataPath;
        node.DataPath = Path.Combine(volume, "data");
        node.Start(["unshare", .. inOwnMounts, """mount -t tmpfs -o size=300m tmpfs "$0" && exec "$@" """, volume]);
        await cluster.AllReadyAsync();
        await cluster.PutAsync(node, "k", "v");

        // Only the node's process sees the file system.
        string ballast = $"/proc/{node.Process.Id}/root{volume}/ballast";
        Assert.Throws<IOException>(() => File.WriteAllBytes(ballast, new byte[300 << 20]));
        await views.FailAsync(cluster, node);

        File.Delete(ballast);
        await views.PassAsync(cluster, node);
    }

    private async Task LowerMemoryLimitAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1);
        TestNode node = cluster.Nodes[0];
        await SucceedAsync(cluster, node, HttpMethod.Patch, "/v1/cluster/settings", """{"quotaBytes":1000000000}""");
        for (int i = 0; i < 130; i++)
        {
            await cluster.PutAsync(node, $"large/{i}", new string('x', 1_000_000));
        }

        node.Kill();
        node.Start(["env", "RAFTSTORE_MAX_MEMORY=128MiB"]);
        await views.FailAsync(cluster, node);

        node.Kill();
        node.Start();
        await views.PassAsync(cluster, node);
    }

    private async Task MakeReadOnlyAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1);
        TestNode node = cluster.Nodes[0];
        await SucceedAsync(cluster, node, HttpMethod.Patch, "/v1/cluster/settings", """{"readOnly":1}""");
        await views.FailAsync(cluster, node);

        await SucceedAsync(cluster, node, HttpMethod.Patch, "/v1/cluster/settings", """{"readOnly":0}""");
        await views.PassAsync(cluster, node);
    }

    // Source: https://github.com/portworx/helm/pull/128.
    private async Task ReplaceDataKeyAsync()
    {
        using TempDirectory directory = new();
        string file = directory.PathOf("key");
        await File.WriteAllTextAsync(file, new string('a', 64));
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1, "--data-key-file", file);
        await File.WriteAllTextAsync(file, new string('b', 64));
        await views.FailAsync(cluster, cluster.Nodes[0]);

        await cluster.Nodes[0].Server.PrintsAsync("Do not stop this node");
        await File.WriteAllTextAsync(file, new string('a', 64));
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    private async Task StartStrayNodeAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 3);
        TestNode stray = cluster.Nodes[2];
        stray.Kill();
        stray.DataPath += "-stray";
        await BootstrapAloneAsync(cluster, stray);
        stray.Start();
        await views.FailAsync(cluster, cluster.Nodes[0]);

        Assert.False(await stray.Http.IsReadyAsync());
        stray.Kill();
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    private async Task MoveAuditDirectoryAsync()
    {
        using TempDirectory directory = new();
        string logs = Directory.CreateDirectory(directory.PathOf("logs")).FullName;
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            launcher,
            1,
            "--audit-log",
            Path.Combine(logs, "audit.log")
        );
        Directory.Move(logs, logs + ".away");
        await views.FailAsync(cluster, cluster.Nodes[0]);

        Directory.CreateDirectory(logs);
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    private async Task BlockBackupTargetAsync()
    {
        using TempDirectory directory = new();
        string blocker = directory.PathOf("volume");
        await File.WriteAllTextAsync(blocker, "");
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(
            launcher,
            1,
            "--backup-to",
            Path.Combine(blocker, "backups")
        );
        TestNode node = cluster.Nodes[0];
        await views.FailAsync(cluster, node);

        // Anybody may probe, so only an operator's status shows the path.
        Assert.Contains(blocker, (await node.Http.SendJsonAsync(HttpMethod.Get, "/v1/status", null)).Body);
        Assert.DoesNotContain(blocker, (await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null)).Body);
        Assert.Equal(503, (await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz/backups", null)).Status);
        File.Delete(blocker);
        await views.PassAsync(cluster, node);

        // The directory cannot be deleted while the node writes to it.
        await cluster.HoldsAsync("the first backup is written", async () =>
            (await node.Http.SendJsonAsync(HttpMethod.Get, "/v1/backups", null)).Body.Contains("lastSuccess")
        );
    }

    private async Task MissRenewalAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(launcher, 1);
        InstallCertificateOfADay(hoursLeft: 2);
        await views.FailAsync(cluster, cluster.Nodes[0]);

        InstallCertificateOfADay(hoursLeft: 20);
        await views.PassAsync(cluster, cluster.Nodes[0]);

        void InstallCertificateOfADay(int hoursLeft)
        {
            DateTimeOffset end = DateTimeOffset.UtcNow.AddHours(hoursLeft);
            (string certificate, string key) = cluster.Certificates!.Issue("node", end.AddDays(-1), end);
            File.WriteAllText(cluster.Certificates.NodeFile, $"{certificate}\n{key}");
        }
    }

    private async Task StopIssuerAsync()
    {
        using FakeIssuer issuer = new FakeIssuer().Listen();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(launcher, 1);
        TestNode node = cluster.Nodes[0];
        string access =
            $$$"""{"access":{"issuers":[{"name":"ci","issuer":"{{{issuer.Url}}}","audiences":["raftstore"]}]}}""";
        issuer.IsDown = true;
        await SucceedAsync(cluster, node, HttpMethod.Post, "/v1/auth/access", access);
        await views.FailAsync(cluster, node);

        issuer.IsDown = false;
        await SucceedAsync(cluster, node, HttpMethod.Post, "/v1/auth/access", access);
        await views.PassAsync(cluster, node);
    }

    // Source: nats-io/nats-server, issue 8099.
    private async Task ForgetNodeUserAsync()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(launcher, 2);
        TestNode node = cluster.Nodes[0];
        string file = cluster.Certificates!.NodeFile;
        foreach (TestNode member in cluster.Nodes)
        {
            member.Kill();
            member.Joins = node.ClientAddress;
            member.Start([
                "env",
                $"RAFTSTORE_REJOIN={(member == node ? "true" : "false")}",
                $"RAFTSTORE_PEER_TLS_CERT={file}",
                $"RAFTSTORE_PEER_TLS_KEY={file}",
                $"RAFTSTORE_PEER_TLS_CA={cluster.Certificates.CaFile}",
            ]);
        }

        await views.FailAsync(cluster, node);

        await SucceedAsync(cluster, node, HttpMethod.Put, "/v1/auth/users/node", """{"roles":["root"]}""");
        await views.PassAsync(cluster, node);
    }

    /// <summary>
    /// A node with a stalled log cannot persist a new term, so an election would turn its fault into that of another
    /// check.
    /// </summary>
    private Task<LoopbackCluster> StartWithStableLeaderAsync() =>
        LoopbackCluster.StartAsync(launcher, 3, ["--enable-fault-injection", .. LoopbackCluster.LongTimeouts]);

    private static Task StallAsync(TestNode node) =>
        node.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", """{"stallLogMs":600000}""");

    private static Task SucceedAsync(
        LoopbackCluster cluster,
        TestNode node,
        HttpMethod method,
        string path,
        string? json = null
    ) =>
        cluster.HoldsAsync($"{method} {path} succeeds", async () =>
            await node.Http.SendJsonAsync(method, path, json) is (200, _)
        );

    /// <summary>Runs a node once without <c>--cluster</c>, so that its directory holds a cluster of its own.</summary>
    private static async Task BootstrapAloneAsync(LoopbackCluster cluster, TestNode node)
    {
        using IRunningProgram alone = cluster.Launcher.Start([
            .. node.Arguments.TakeWhile(argument => argument != "--cluster"),
        ]);
        await cluster.HoldsAsync($"{node.Name} runs alone", node.Http.IsReadyAsync);
        alone.Terminate();
        Assert.Equal(0, await alone.ExitCodeAsync());
    }
}
