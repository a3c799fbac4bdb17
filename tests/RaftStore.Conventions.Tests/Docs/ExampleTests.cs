using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftStore.TestKit.Processes;

namespace RaftStore.Conventions.Tests.Docs;

/// <summary>The examples in Python, Go and JavaScript work with TLS and a restricted token.</summary>
public sealed class ExampleTests
{
    [Theory]
    [Trait("Category", "Extended")]
    [InlineData("python3")]
    [InlineData("go")]
    [InlineData("node")]
    public async Task Examples_SecuredCluster_DoWhatThePagesSay(string tool)
    {
        Requires.Programs(tool);
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(1);
        NodeClient http = cluster.Nodes[0].Http;
        await SendAsync(
            http,
            HttpMethod.Put,
            "/v1/auth/roles/demo",
            """{"permissions":[{"prefix":"demo","access":"readwrite"}]}"""
        );
        JsonElement token = await SendAsync(
            http,
            HttpMethod.Post,
            "/v1/auth/tokens",
            """{"name":"demo","roles":["demo"]}"""
        );

        // Nobody listens at the first address, so the examples must fail over.
        string[] environment =
        [
            "env",
            $"KVCTL_ENDPOINTS=https://127.0.0.1:1,{http.Address}",
            $"KVCTL_TOKEN={token.Text("token")}",
            $"SSL_CERT_FILE={cluster.Certificates!.CaFile}",
            $"NODE_EXTRA_CA_CERTS={cluster.Certificates.CaFile}",
        ];
        string[] lockCommand = [.. environment, .. await CommandAsync(tool, "lock", cluster.Directory)];

        using ServerProcess keys = ServerProcess.StartProgram([
            .. environment,
            .. await CommandAsync(tool, "keys", cluster.Directory),
        ]);
        await ExitsAsync(keys, 0, "get: blue\nswap to green: done\nswap to red: refused\nwatch: put demo/color green");

        // Twelve steps take longer than the TTL, so both the holder and the waiter must renew their leases.
        using ServerProcess holder = ServerProcess.StartProgram([.. lockCommand, "1000"]);
        await holder.PrintsAsync("got the lock");
        using ServerProcess waiter = ServerProcess.StartProgram([.. lockCommand, "1"]);
        await holder.PrintsAsync("step 12");
        Assert.DoesNotContain("got the lock", waiter.Output);

        JsonElement held = (await http.JsonAsync("/v1/locks/demo-job"))!.Value;
        JsonElement revoked = await SendAsync(http, HttpMethod.Delete, $"/v1/leases/{held.Text("lease")}", null);
        await ExitsAsync(holder, 1, "lost the lock");
        await ExitsAsync(waiter, 0, "step 1\nreleased the lock");

        // Only the new holder has written since, and it has released the lock.
        JsonElement later = (
            await http.JsonAsync($"/v1/changes?key=demo-progress&since={revoked.GetProperty("revision").GetRawText()}")
        )!.Value;
        Assert.Equal(1, later.GetProperty("revisions").GetArrayLength());
        Assert.Equal(0, (await http.JsonAsync("/v1/locks"))!.Value.GetProperty("locks").GetArrayLength());
    }

    [Theory]
    [Trait("Category", "Extended")]
    [InlineData("python3")]
    [InlineData("node")]
    public async Task Follow_OutageAndCompaction_EndsWithTheStoresKeys(string tool)
    {
        Requires.Programs(tool);
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "app/a", "1");
        using ServerProcess follower = ServerProcess.StartProgram([
            "env",
            $"KVCTL_ENDPOINTS={node.ClientAddress}",
            .. await CommandAsync(tool, "keys", cluster.Directory),
            "app/",
        ]);
        await follower.PrintsAsync("keys: app/a=1");

        // This outage is longer than the retries of one request.
        node.Kill();
        await FailRequestsAsync(node.ClientPort, count: 12);
        node.Start();
        await cluster.AllReadyAsync();
        await cluster.PutAsync(node, "app/b", "2");
        await follower.PrintsAsync("keys: app/a=1 app/b=2");

        follower.Signal(Signals.Stop);
        node.Kill();
        node.Start();
        await cluster.AllReadyAsync();
        await node.Http.DeleteAsync("app/a");
        await cluster.PutAsync(node, "app/c", "3");
        long revision = await LoopbackCluster.StatusNumberAsync(node, "revision");
        await SendAsync(node.Http, HttpMethod.Post, "/v1/compact", $$"""{"revision":{{revision}}}""");
        follower.Signal(Signals.Continue);
        await follower.PrintsAsync("keys: app/b=2 app/c=3");

        await node.Http.DeleteAsync("app/b");
        await follower.PrintsAsync("keys: app/c=3");

        // A new cluster at the same address begins with lower revisions.
        node.Kill();
        node.DataPath += "-new";
        node.Start();
        await cluster.PutAsync(node, "app/d", "4");
        await follower.PrintsAsync("keys: app/d=4");
    }

    [Theory]
    [Trait("Category", "Extended")]
    [InlineData("python3")]
    [InlineData("node")]
    public async Task Follow_ItsNodeIsCutOff_ContinuesOnAnother(string tool)
    {
        Requires.Programs(tool);
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--enable-fault-injection");
        await cluster.PutAsync(cluster.Nodes[0], "app/a", "1");
        using ServerProcess follower = ServerProcess.StartProgram([
            "env",
            $"KVCTL_ENDPOINTS={string.Join(',', cluster.Nodes.Select(node => node.ClientAddress))}",
            .. await CommandAsync(tool, "keys", cluster.Directory),
            "app/",
        ]);
        await follower.PrintsAsync("keys: app/a=1");

        await SendAsync(
            cluster.Nodes[0].Http,
            HttpMethod.Post,
            "/v1/faults",
            """{"to":["n2","n3"],"from":["n2","n3"],"drop":true}"""
        );
        await cluster.PutAsync(cluster.Nodes[1], "app/a", "2");

        await follower.PrintsAsync("keys: app/a=2");
    }

    /// <summary>
    /// The command that runs an example. Go's are built first, because killing <c>go run</c> would leave its child
    /// running.
    /// </summary>
    private static async Task<string[]> CommandAsync(string tool, string example, string directory)
    {
        string samples = Path.Combine(Repository.Root, "samples");
        if (tool != "go")
        {
            return [tool, Path.Combine(samples, tool == "node" ? $"javascript/{example}.mjs" : $"python/{example}.py")];
        }

        string program = Path.Combine(directory, example);
        using ServerProcess build = ServerProcess.StartProgram([
            "env",
            "-C",
            Path.Combine(samples, "go"),
            "go",
            "build",
            "-buildvcs=false",
            "-o",
            program,
            $"./{example}",
        ]);
        Assert.True(await build.ExitCodeAsync(TimeSpan.FromMinutes(10)) == 0, build.Output);
        return [program];
    }

    /// <summary>Drops every other connection, and answers the rest with a proxy's error page.</summary>
    private static async Task FailRequestsAsync(int port, int count)
    {
        using TcpListener listener = new(IPAddress.Loopback, port);
        listener.Start();
        for (int i = 0; i < count; i++)
        {
            using Socket connection = await listener.AcceptSocketAsync().WaitAsync(TimeSpan.FromMinutes(2));
            if (i % 2 == 0 && await connection.ReceiveAsync(new byte[4096]) > 0)
            {
                await connection.SendAsync(
                    "HTTP/1.1 502 Bad Gateway\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<h1>502</h1>"u8.ToArray()
                );
            }
        }
    }

    private static async Task<JsonElement> SendAsync(NodeClient http, HttpMethod method, string path, string? json)
    {
        (int status, string body) = await http.SendJsonAsync(method, path, json);
        Assert.True(status is 200 or 201, $"{path}: {status} {body}");
        return JsonSerializer.Deserialize<JsonElement>(body);
    }

    private static async Task ExitsAsync(ServerProcess program, int code, string text)
    {
        Assert.True(await program.ExitCodeAsync() == code, program.Output);
        Assert.Contains(text, program.Output);
    }
}
