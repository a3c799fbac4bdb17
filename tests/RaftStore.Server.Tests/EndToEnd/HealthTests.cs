using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.Contracts.HealthImpacts;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A fault shows wherever health is reported, and clears again.</summary>
public sealed class HealthTests
{
    public static TheoryData<string, string> Checks => [.. HealthFaults.Checks];

    [Theory]
    [MemberData(nameof(Checks))]
    public Task Check_FaultComesAndGoes_ShowsInEveryView(string check, string impact) =>
        new HealthFaults(Launchers.Any, new HealthViews(check, impact, InProcessKvctl.RunAsync)).RunAsync(check);

    [Fact]
    public async Task Checks_All_HaveAFault()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);

        (_, string probe) = await cluster.Nodes[0].Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null);

        // Only a bug makes a job fail, so JobFailureTests has that fault. MachineReplacementTests has the spare's.
        List<string> checks = [.. HealthFaults.Checks.Select(row => row.Check), "jobs"];
        checks.Insert(checks.IndexOf("disk_io"), "spare");
        Assert.Equal(string.Concat(checks.Select(check => $"[+]{check} ok\n")) + "ok\n", probe);
    }

    [Fact]
    public async Task Status_MemberIsDead_ShowsItAsDown()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);

        cluster.Nodes[1].Kill();

        await cluster.HoldsAsync("the dead member is down", async () =>
            await InProcessKvctl.RunAsync("status", "-o", "json", "--endpoints", cluster.Nodes[0].ClientAddress)
                is (0, var printed)
            && printed.Contains("\"health\":\"down\"")
        );
    }

    [Fact]
    public async Task ClusterId_NodeThatBeganAloneIsToldToJoin_IsOutOfServiceEverywhere()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using LoopbackCluster other = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        await other.PutAsync(other.Nodes[0], "earlier", "kept");
        Assert.Equal(0, await other.Nodes[0].StopAsync());
        using TestNode joiner = new(other, "n1") { Joins = cluster.Nodes[0].ClientAddress };

        joiner.Start();

        await new HealthViews("cluster_id", OutOfService, InProcessKvctl.RunAsync).FailAsync(other, joiner);
        Assert.Equal(4, (await InProcessKvctl.RunAsync("status", "--endpoints", joiner.ClientAddress)).Code);
        using EtcdCaller etcd = new(joiner.ClientUrl);
        Assert.Equal(
            ServingStatus.NotServing,
            (await etcd.CallAsync(EtcdMethods.HealthCheck, new HealthCheckRequest())).Status
        );

        // Defect: etcd's clients ask no health check, and their writes ended up in the wrong cluster.
        Task put = etcd.CallAsync(EtcdMethods.Put, new PutRequest { Key = "later"u8.ToArray() });
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => put)).StatusCode);
        Assert.Equal(Outcome.NotApplied, (await joiner.Http.PutAsync("later", "v")).Outcome);
        Assert.Equal(Outcome.NotApplied, (await joiner.Http.GetAsync("earlier")).Outcome);
        string[] stale = ["--consistency", "stale", "--endpoints", joiner.ClientAddress];
        Assert.Contains("kept", (await InProcessKvctl.RunAsync(["export", "--format", "json", .. stale])).Item2);
    }

    // Defect: after a pause, the node forgot that it was outnumbered, and acknowledged the writes that had waited.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task ClusterId_StrayNodeWasFrozen_StillRefusesWrites()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        using LoopbackCluster other = await LoopbackCluster.StartAsync(1);
        Assert.Equal(0, await other.Nodes[0].StopAsync());
        using TestNode stray = new(other, "n1") { Joins = cluster.Nodes[0].ClientAddress };
        stray.Start();
        await stray.Server.PrintsAsync("where this node expects a peer");

        // A cold request on a new connection would arrive only after the node has asked its peers again.
        using HttpClient http = new();
        Uri key = new(stray.ClientUrl, "/v1/kv/k");
        Assert.Equal(503, (int)(await http.PutAsync(key, content: null)).StatusCode);

        stray.Pause();
        await Eventually.PassAsync(TimeSpan.FromSeconds(8));
        Task<HttpResponseMessage> put = http.PutAsync(key, content: null);
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(200));
        stray.Resume();

        Assert.Equal(503, (int)(await put).StatusCode);
    }

    // Defect: a healthy cluster refused all requests once another cluster had taken the addresses in its old flags.
    [Fact]
    public async Task ClusterId_OldFlagsNameAnotherCluster_VoterOfThreeStillWrites()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        using LoopbackCluster other = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode voter = cluster.Nodes[0];
        Assert.Equal(0, await voter.StopAsync());
        voter.Joins = string.Join(',', other.Nodes.Select(node => node.ClientAddress));

        voter.Start();
        await voter.Server.PrintsAsync("where this node expects a peer");
        await cluster.HoldsAsync("the voter is outnumbered", async () =>
        {
            (_, string probe) = await voter.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null);
            return probe.Contains("[-]cluster_id");
        });

        await cluster.PutAsync(voter, "k", "v");
        Assert.Equal("v", (await cluster.GetAsync(cluster.Nodes[1], "k")).Value);
    }

    [Fact]
    public async Task AuditLog_UnusableFromTheStart_RefusesRequestsButNotTheDiagnosis()
    {
        using TempDirectory directory = new();
        string[] flags = ["--audit-log", directory.PathOf("logs", "audit.log"), "--audit-log-full", "refuse"];
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, flags);
        HealthViews views = new("audit_log", Warning, InProcessKvctl.RunAsync);

        await views.FailAsync(cluster, cluster.Nodes[0]);
        Assert.Equal(Outcome.NotApplied, (await cluster.Nodes[0].Http.PutAsync("k", "v")).Outcome);
        Assert.Equal(Outcome.NotApplied, (await cluster.Nodes[0].Http.GetAsync("k")).Outcome);

        Directory.CreateDirectory(directory.PathOf("logs"));
        await views.PassAsync(cluster, cluster.Nodes[0]);
    }

    // Source: ansible-collections/ansible-consul, pull request 619. etcd 3.5.30 does not report READY=1 without its
    // peers either.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task Systemd_RestartedNodeReachesNoPeer_IsReadyOnlyOnceItHasRejoined()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        cluster.Nodes.ToList().ForEach(node => node.Kill());
        using Socket manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(Path.Combine(cluster.Directory, "notify")));

        cluster.Nodes[0].Start(["env", $"NOTIFY_SOCKET={manager.LocalEndPoint}"]);

        // Until it has noticed that it is alone, it refuses stale reads too.
        string status;
        do
        {
            status = await ReceiveAsync();
        } while (status.StartsWith("STATUS=serializable_read"));
        Assert.StartsWith("STATUS=linearizable_read: The node has no leader", status);
        await new HealthViews("linearizable_read", OutOfService, InProcessKvctl.RunAsync).FailAsync(
            cluster,
            cluster.Nodes[0]
        );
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
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--join-token-file", token);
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
}
