using System.Net.Sockets;
using System.Text;
using static RaftStore.Contracts.HealthImpacts;

namespace RaftStore.Cluster.Tests;

/// <summary>A fault shows wherever health is reported, and clears again.</summary>
public sealed class HealthTests
{
    [Fact]
    public async Task LinearizableRead_QuorumIsLost_TakesTheNodeOutOfService()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3);
        cluster.Nodes[1].Kill();
        await cluster.HoldsAsync("the dead member is down", async () =>
            await InProcessKvctl.RunAsync("status", "-o", "json", "--endpoints", cluster.Nodes[0].ClientAddress) is (0, var printed)
            && printed.Contains("\"health\":\"down\""));
        cluster.Nodes[2].Kill();
        await cluster.FailsAsync(cluster.Nodes[0], "linearizable_read", OutOfService);

        cluster.Nodes[1].Start();
        await cluster.PassesAsync(cluster.Nodes[0], "linearizable_read", OutOfService);
    }

    // Source: gardener/etcd-druid, issue 1022.
    [Fact]
    public async Task ClusterId_NodesThatBeganAlone_AreNotReadyTogether()
    {
        using TestCluster cluster = new(Launchers.Any, 3);
        foreach (TestNode node in cluster.Nodes)
        {
            await BootstrapAloneAsync(cluster, node);
            node.Start();
        }

        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.FailsAsync(node, "cluster_id", OutOfService);
        }

        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();
        await cluster.PassesAsync(cluster.Nodes[0], "cluster_id", OutOfService);
    }

    [Fact]
    public async Task PeerAddresses_OneStrayNode_OnlyWarnsOnTheMajority()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3);
        TestNode stray = cluster.Nodes[2];
        stray.Kill();
        stray.DataPath += "-stray";
        await BootstrapAloneAsync(cluster, stray);
        stray.Start();

        await cluster.FailsAsync(stray, "cluster_id", OutOfService);
        await cluster.FailsAsync(cluster.Nodes[0], "peer_addresses", Warning);
        stray.Kill();
        await cluster.PassesAsync(cluster.Nodes[0], "peer_addresses", Warning);
    }

    // Source: bitnami/charts, issue 36480.
    [Fact]
    public async Task Files_DirectoryIsMovedAway_TakesTheNodeOutOfService()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        Directory.Move(node.DataPath, node.DataPath + ".away");
        await cluster.FailsAsync(node, "files", OutOfService);

        Directory.Move(node.DataPath + ".away", node.DataPath);
        await cluster.PassesAsync(node, "files", OutOfService);
    }

    [Fact]
    public async Task AuditLog_DirectoryIsMovedAway_Warns()
    {
        using TempDirectory directory = new();
        string logs = Directory.CreateDirectory(directory.PathOf("logs")).FullName;
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1, "--audit-log", Path.Combine(logs, "audit.log"));
        Directory.Move(logs, logs + ".away");
        await cluster.FailsAsync(cluster.Nodes[0], "audit_log", Warning);

        Directory.CreateDirectory(logs);
        await cluster.PassesAsync(cluster.Nodes[0], "audit_log", Warning);
    }

    [Fact]
    public async Task DiskIo_FollowersLogStalls_IsDegraded()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3, "--enable-fault-injection");
        TestNode follower = await cluster.FollowerAsync();
        await follower.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", """{"stallLogMs":600000}""");
        await cluster.PutAsync(follower, "k", "v");
        await cluster.FailsAsync(follower, "disk_io", Degraded);

        await follower.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults");
        await cluster.PassesAsync(follower, "disk_io", Degraded);
    }

    [Fact]
    public async Task Quota_ClusterIsReadOnly_IsDegraded()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await SetAsync("readOnly=1");
        await cluster.FailsAsync(node, "quota", Degraded);

        await SetAsync("readOnly=0");
        await cluster.PassesAsync(node, "quota", Degraded);

        Task SetAsync(string setting) => cluster.HoldsAsync(
            setting, async () => await InProcessKvctl.RunAsync("settings", "set", setting, "--endpoints", node.ClientAddress) is (0, _));
    }

    [Fact]
    public async Task Backups_TargetIsBlocked_WarnsAndHidesItsPathFromStrangers()
    {
        using TempDirectory directory = new();
        string blocker = directory.PathOf("volume");
        await File.WriteAllTextAsync(blocker, "");
        using TestCluster cluster = await TestCluster.StartSecuredAsync(Launchers.Any, 1, "--backup-to", Path.Combine(blocker, "backups"));
        TestNode node = cluster.Nodes[0];
        await cluster.FailsAsync(node, "backups", Warning);

        Assert.Contains(blocker, (await node.Http.SendJsonAsync(HttpMethod.Get, "/v1/status", null)).Body);
        Assert.DoesNotContain(blocker, (await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null)).Body);
        Assert.Equal(503, (await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz/backups", null)).Status);
        File.Delete(blocker);
        await cluster.PassesAsync(node, "backups", Warning);
    }

    [Fact]
    public async Task Certificates_RenewalWasMissed_WarnsUntilOneOfADayIsInstalled()
    {
        using TestCluster cluster = await TestCluster.StartSecuredAsync(Launchers.Any, 1);
        Install(hoursLeft: 2);
        await cluster.FailsAsync(cluster.Nodes[0], "certificates", Warning);

        Install(hoursLeft: 20);
        await cluster.PassesAsync(cluster.Nodes[0], "certificates", Warning);

        void Install(int hoursLeft)
        {
            DateTimeOffset end = DateTimeOffset.UtcNow.AddHours(hoursLeft);
            (string certificate, string key) = cluster.Certificates!.Issue("node", end.AddDays(-1), end);
            File.WriteAllText(cluster.Certificates.NodeFile, $"{certificate}\n{key}");
        }
    }

    // Source: ansible-collections/ansible-consul, pull request 619. etcd 3.5.30 does not report READY=1 without its peers either.
    [Fact]
    public async Task Systemd_RestartedNodeReachesNoPeer_IsReadyOnlyOnceItHasRejoined()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3);
        cluster.Nodes.ToList().ForEach(node => node.Kill());
        using Socket manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(Path.Combine(cluster.Directory, "notify")));

        cluster.Nodes[0].Start(["env", $"NOTIFY_SOCKET={manager.LocalEndPoint}"]);

        Assert.StartsWith("STATUS=linearizable_read: The node has no leader", await ReceiveAsync());
        await cluster.FailsAsync(cluster.Nodes[0], "linearizable_read", OutOfService);
        while (manager.Available > 0)
        {
            Assert.StartsWith("STATUS=", await ReceiveAsync());
        }

        cluster.Nodes[1].Start();
        await cluster.HoldsAsync("the node is ready", async () => await ReceiveAsync() == "READY=1");

        async Task<string> ReceiveAsync()
        {
            byte[] state = new byte[1000];
            int length = await manager.ReceiveAsync(state).WaitAsync(Eventually.Deadline);
            return Encoding.UTF8.GetString(state, 0, length);
        }
    }

    // Source: k0sproject/k0s, issue 7202.
    [Fact]
    public async Task JoinToken_FileComesLateAndGoes_IsNeededOnlyForTheJoin()
    {
        using TempDirectory directory = new();
        string token = directory.PathOf("token");
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1, "--join-token-file", token);
        using TestNode joiner = new(cluster, "n2") { Joins = cluster.Nodes[0].ClientAddress };
        joiner.Start();
        await joiner.Server.PrintsAsync("--join-token-file cannot be read");

        await File.WriteAllTextAsync(token, "ignored-without-users");
        await cluster.HoldsAsync("it has joined", joiner.Http.IsReadyAsync);
        File.Delete(token);
        joiner.Kill();
        joiner.Start();

        await cluster.HoldsAsync("it is back", joiner.Http.IsReadyAsync);
    }

    /// <summary>Runs a node once without <c>--cluster</c>, so that its directory holds a cluster of its own.</summary>
    private static async Task BootstrapAloneAsync(TestCluster cluster, TestNode node)
    {
        using IRunningProgram alone = cluster.Launcher.Start([.. node.Arguments.TakeWhile(argument => argument != "--cluster")]);
        await cluster.HoldsAsync($"{node.Name} runs alone", node.Http.IsReadyAsync);
        alone.Terminate();
        Assert.Equal(0, await alone.ExitCodeAsync());
    }
}
