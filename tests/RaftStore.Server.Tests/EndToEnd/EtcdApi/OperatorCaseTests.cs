using System.Net;
using System.Net.Sockets;
using System.Text;
using Grpc.Core;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// What service managers, probes and StatefulSets do to a node. <c>scripts/integration.sh</c> repeats much of it with
/// the real programs.
/// </summary>
public sealed class OperatorCaseTests
{
    // etcd's Go client repeats a write only if no server has seen it.
    [Fact]
    public async Task Restart_OfTheLeaderUnderWrites_NoCallThatReachesItFails()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode node = await cluster.LeaderAsync();
        using EtcdCaller etcd = new(node.ClientUrl);
        int written = 0;
        bool isDone = false;
        Task writing = Concurrently.RunAsync(4, _ => cluster.HoldsAsync("the restart is over", async () =>
            {
                try
                {
                    await etcd.PutAsync("k", "v");
                    Interlocked.Increment(ref written);
                }
                catch (RpcException e)
                    when (e.Status.DebugException?.GetBaseException()
                            is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                    )
                {
                    // That client would use another node.
                }

                return Volatile.Read(ref isDone);
            }));
        await cluster.HoldsAsync("it is written to", () => Task.FromResult(written > 20));

        Assert.Equal(0, await node.StopAsync());
        int before = written;
        node.Start();
        await cluster.HoldsAsync("it is written to again", () =>
            Task.FromResult(written > before + 20 || writing.IsCompleted)
        );
        Volatile.Write(ref isDone, true);

        await writing;
    }

    // As the units of etcd and Consul expect: Type=notify, and ExecReload with SIGHUP.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task Systemd_IsToldWhenTheNodeServes_AndItsReloadEndsNothing()
    {
        using LoopbackCluster cluster = new(1);
        TestNode node = cluster.Nodes[0];
        using Socket manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(Path.Combine(cluster.Directory, "notify")));
        byte[] state = new byte[1000];

        node.Start(["env", $"NOTIFY_SOCKET={manager.LocalEndPoint}"]);

        await ReceivesAsync("READY=1");
        node.Process.Signal(Signals.Hangup);
        await cluster.PutAsync(node, "k", "v");
        Assert.Equal(0, await node.StopAsync());
        await ReceivesAsync("STOPPING=1");

        Task ReceivesAsync(string expected) =>
            cluster.HoldsAsync(expected, async () =>
                Encoding.ASCII.GetString(state, 0, await manager.ReceiveAsync(state).WaitAsync(Eventually.Deadline))
                == expected
            );
    }

    // As --listen-metrics-urls in the pod that kubeadm 1.34.3 writes for etcd.
    [Fact]
    public async Task MetricsAddress_ServesProbesWithoutALogin_AndNoKeys()
    {
        string address = $"http://127.0.0.1:{Ports.Next()}";
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--metrics-listen", address);
        NodeClient node = cluster.Nodes[0].Http;
        await node.SendJsonAsync(HttpMethod.Put, "/v1/auth/users/root", """{"password":"secret","roles":["root"]}""");
        Assert.Equal(200, (await node.SendJsonAsync(HttpMethod.Post, "/v1/auth/enable", "{}")).Status);
        using NodeClient probe = new(address);

        foreach (
            string path in new[] { "/livez", "/readyz", "/health", "/metrics", "/v1/kv", "/v1/status", "/v3/kv/range" }
        )
        {
            Assert.Equal(
                (path, path.StartsWith("/v") ? 404 : 200),
                (path, (await probe.SendJsonAsync(HttpMethod.Get, path, null)).Status)
            );
        }
    }

    [Fact]
    public async Task Connections_LeakedByOneClient_AreEvictedForOthers()
    {
        Requires.Linux("it connects from 127.0.0.9");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--connection-limit", "20");
        TestNode node = cluster.Nodes[0];
        List<TcpClient> leaked =
        [
            .. Enumerable.Range(0, 30).Select(_ => new TcpClient(new IPEndPoint(IPAddress.Parse("127.0.0.9"), 0))),
        ];
        foreach (TcpClient client in leaked)
        {
            await client.ConnectAsync(IPAddress.Loopback, node.ClientPort);
            await client.GetStream().WriteAsync("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        }

        await cluster.HoldsAsync("the log names the client", () => Task.FromResult(node.Output.Contains("127.0.0.9")));
        using NodeClient other = new(node.ClientAddress);

        Assert.Matches(
            "raftstore_client_connections_closed_total [1-9]",
            (await other.SendJsonAsync(HttpMethod.Get, "/metrics", null)).Body
        );
        Assert.Contains("--connection-limit", node.Output);
        leaked.ForEach(client => client.Dispose());
    }

    [Fact]
    public async Task InitialMember_LostItsVolume_JoinsWithTheSameCommandOnceReplaced()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode lost = cluster.Nodes[2];
        await cluster.PutAsync(lost, "k", "v");
        lost.Kill();
        Directory.Delete(lost.DataPath, recursive: true);
        lost.Start();
        Assert.Equal(3, await lost.Server.ExitCodeAsync());
        await cluster.AllReadyAsync();

        (int code, string output) = await InProcessKvctl.RunAsync(
            "member",
            "replace",
            "n3",
            "--peer",
            lost.PeerAddress,
            "--endpoints",
            cluster.Nodes[0].ClientAddress
        );
        Assert.True(code == 0, output);
        lost.Start();

        await cluster.HoldsAsync("it has a vote", async () =>
            await cluster.RoleOfAsync("n3") == "voter" && await lost.Http.IsReadyAsync()
        );
        using EtcdCaller etcd = new(lost.ClientUrl);
        Assert.Equal("v", Text((await etcd.ListAsync("k")).Kvs![0].Value));
    }

    [Fact]
    public async Task PeerListen_OnEveryIPv6Address_TakesIPv4Too()
    {
        using LoopbackCluster cluster = new(Launchers.Any, 2);
        string initialMembers = string.Join(
            ',',
            cluster.Nodes.Select(node => $"{node.Name}=localhost:{node.PeerPort}")
        );
        IRunningProgram Start(TestNode node, string host) =>
            Launchers.Any.Start([
                "--name",
                node.Name,
                "--data",
                node.DataPath,
                "--listen",
                node.ClientAddress,
                "--cluster",
                initialMembers,
                "--insecure",
                "--peer-listen",
                $"{host}:{node.PeerPort}",
                "--peer-advertise",
                $"localhost:{node.PeerPort}",
            ]);

        using IRunningProgram first = Start(cluster.Nodes[0], Socket.OSSupportsIPv6 ? "[::]" : "0.0.0.0"),
            second = Start(cluster.Nodes[1], "127.0.0.1");

        await Eventually.HoldsAsync("they form", cluster.Nodes[0].Http.IsReadyAsync, () =>
            first.Output + second.Output
        );
        using TcpClient overIPv4 = new("127.0.0.1", cluster.Nodes[0].PeerPort);
    }
}
