using System.Text.Json;
using System.Text.RegularExpressions;
using RaftStore.Kv;

namespace RaftStore.Integration.Upgrade;

/// <summary>
/// This build and its successor, in one cluster. The successor is this checkout with <c>next-version.patch</c>: it has
/// one more rules version, which refuses puts below <c>retired/</c>. <c>NEXT_RAFTSTORE</c> names its
/// <c>raftstore.dll</c>.
/// </summary>
public sealed class UpgradeTests(ITestOutputHelper output) : IDisposable
{
    private const long OldRules = (long)RulesVersion.Latest;
    private const long NewRules = OldRules + 1;

    private static readonly string Old = ServerProgram.DllPath;
    private static readonly string New = Environment.GetEnvironmentVariable("NEXT_RAFTSTORE") ?? "";

    // Frequent snapshots and no retained log make each build load the other's snapshots.
    private readonly LoopbackCluster _cluster = new(3, "--snapshot-log-size", "256KiB", "--log-retention-size", "0");

    private IReadOnlyList<TestNode> Nodes => _cluster.Nodes;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task RollingUpgrade_BackAndForthUnderCheck_IsLinearizable()
    {
        await StartAsync(Old, Old, Old);
        using ServerProcess check = ServerProcess.StartProgram([
            .. Programs.Kvctl,
            "check",
            "--duration",
            "1h",
            "--rate",
            "600",
            "--clients",
            "16",
            "-o",
            "json",
            "--report",
            Path.Combine(_cluster.Directory, "report.html"),
            "--endpoints",
            Endpoints(Nodes),
        ]);
        await WritesContinueAsync();

        await RollAsync(New);
        string status = await KvctlAsync(0, Nodes, "status");
        Assert.Contains("The upgrade is not finalized", status);
        await RollAsync(Old);
        await RollAsync(New);
        Assert.Equal(OldRules, await RulesAsync(await _cluster.LeaderAsync()));
        output.WriteLine(await KvctlAsync(0, [(await _cluster.FollowersAsync())[0]], "upgrade", "finalize"));
        await WritesContinueAsync();
        Assert.All(await Task.WhenAll(Nodes.Select(RulesAsync)), rules => Assert.Equal(NewRules, rules));

        check.Signal(Signals.Terminate);
        await check.ExitCodeAsync();
        string result = check.Output.Split('\n').Single(line => line.StartsWith('{'));
        JsonElement summary = JsonSerializer.Deserialize<JsonElement>(result);
        output.WriteLine(
            $"{result}\nThe longest time without an acknowledged write: {summary.GetProperty("longestWithoutWriteMs")} ms"
        );
        Assert.True(summary.Text("verdict") == "linearizable", check.Output);
    }

    [Fact]
    public async Task Lease_RenewedThroughUpgradeAndFinalizing_LivesUntilItIsAbandoned()
    {
        await StartAsync(Old, Old, Old);
        await GrantAsync(id: 1, "1h");
        foreach (TestNode node in Nodes)
        {
            await RestartAsync(node, New);
            await RenewEverywhereAsync(id: 1);
            await LeadAsync(node);
            await RenewEverywhereAsync(id: 1);
        }

        // The lease is renewed in the leader's memory. It must survive the change of rules, and the next leader
        // inherits it.
        await KvctlAsync(0, Nodes, "upgrade", "finalize");
        await RenewEverywhereAsync(id: 1);
        await RestartAsync(await _cluster.LeaderAsync(), New);
        await RenewEverywhereAsync(id: 1);

        // On a stalled machine, this lease may end before its renewal.
        await GrantAsync(id: 2, "2s");
        await Nodes[0].Http.SendJsonAsync(HttpMethod.Post, "/v1/leases/2/keepalive", "{}");
        await HoldsAsync("the abandoned lease ends", async () =>
            (await Nodes[0].Http.SendJsonAsync(HttpMethod.Get, "/v1/leases/2", json: null)).Status == 404
        );
        await RenewEverywhereAsync(id: 1);
        await StatesAgreeAsync();
    }

    [Fact]
    public async Task MixedCluster_BeforeFinalizing_NothingStopsTheOlderBuild()
    {
        // If the newer build led first, the cluster would start with rules that the older one lacks.
        await StartAsync(Old, Old, Old);
        (TestNode newer, TestNode older) = (Nodes[0], Nodes[1]);
        await RestartAsync(newer, New);
        foreach ((TestNode leader, TestNode entry) in new[] { (newer, newer), (newer, older), (older, newer) })
        {
            await LeadAsync(leader);
            await SendVariousAsync(entry);
        }

        string status = await KvctlAsync(0, Nodes, "status");
        output.WriteLine(status);
        Assert.Contains("The members run different versions", status);
        Assert.Contains("n2 supports only version", await KvctlAsync(3, [newer], "upgrade", "finalize"));

        // Each build joins the other through a snapshot.
        await DropOldestLogAsync();
        TestNode joined = await JoinThroughSnapshotAsync("n4", New, leader: older);
        await JoinThroughSnapshotAsync("n5", Old, leader: newer);
        await StatesAgreeAsync();

        // The older build opens directories that the newer one wrote to, or created by joining.
        await RestartAsync(newer, Old);
        await RestartAsync(joined, Old);
        await StatesAgreeAsync();
    }

    [Fact]
    public async Task DirectoriesAndBackup_OfTheOlderBuild_OpenWithTheSameKeysAndRevisions()
    {
        await StartAsync(Old, Old, Old);
        await SendVariousAsync(Nodes[0]);
        string keys = await KeysAsync(Nodes[0]);
        string backup = Path.Combine(_cluster.Directory, "backup.snap");
        await KvctlAsync(0, Nodes, "snapshot", "save", backup);
        await Task.WhenAll(Nodes.Select(node => node.StopAsync()));

        await StartAsync(New, New, New);
        Assert.All(await Task.WhenAll(Nodes.Select(KeysAsync)), found => Assert.Equal(keys, found));

        using LoopbackCluster restored = new(1);
        TestNode only = restored.Nodes[0];
        (int code, string printed) = await ServerProcess.KvctlAsync(
            "snapshot",
            "restore",
            backup,
            "--data",
            only.DataPath,
            "--name",
            only.Name,
            "--peer",
            only.PeerAddress
        );
        Assert.True(code == 0, printed);
        only.Start();
        await restored.AllReadyAsync();
        Assert.Equal(keys, await KeysAsync(only));
    }

    [Fact]
    public async Task NewRules_AfterFinalizing_ApplyOnlyToLaterEntries()
    {
        await StartAsync(Old, Old, Old);
        await _cluster.PutAsync(Nodes[0], "retired/old-build", "value");
        foreach (TestNode node in Nodes)
        {
            await RestartAsync(node, New);
        }

        await _cluster.PutAsync(Nodes[0], "retired/new-build", "value");
        await KvctlAsync(0, Nodes, "upgrade", "finalize");
        (int status, string body) = await Nodes[0]
            .Http.SendJsonAsync(HttpMethod.Put, "/v1/kv/retired/new-rules", "value");
        Assert.True(status == 403, body);

        // The node has no snapshot, so it replays both puts with the build whose newest rules refuse them.
        await RestartAsync(Nodes[2], New);
        Assert.Equal("value", (await _cluster.GetAsync(Nodes[2], "retired/old-build")).Value);
        Assert.Equal("value", (await _cluster.GetAsync(Nodes[2], "retired/new-build")).Value);
        await StatesAgreeAsync();
    }

    [Fact]
    public async Task OlderBuild_AfterFinalizing_IsRefusedAndHarmsNothing()
    {
        await StartAsync(Old, Old, Old);
        await _cluster.PutAsync(Nodes[0], "kept", "value");
        foreach (TestNode node in Nodes)
        {
            await RestartAsync(node, New);
        }

        await KvctlAsync(0, Nodes, "upgrade", "finalize");
        await _cluster.PutAsync(Nodes[2], "after", "value");
        Assert.Equal(0, await Nodes[2].StopAsync());
        Nodes[2].DllPath = Old;
        Nodes[2].Start();
        Assert.Matches("Use a newer version|This build is too old", await RefusalAsync(Nodes[2]));

        using TestNode joining = new(_cluster, "n4") { Joins = Nodes[0].ClientAddress, DllPath = Old };
        joining.Start();
        Assert.Contains("The build of n4 is too old", await RefusalAsync(joining));

        Nodes[2].DllPath = New;
        Nodes[2].Start();
        Assert.Equal("value", (await _cluster.GetAsync(Nodes[2], "kept")).Value);
        await StatesAgreeAsync();
    }

    private static string Endpoints(IEnumerable<TestNode> nodes) =>
        string.Join(',', nodes.Select(node => node.ClientAddress));

    private static Task<long> RulesAsync(TestNode node) => LoopbackCluster.StatusNumberAsync(node, "rulesVersion");

    /// <summary>The keys that the transactions wrote, with their values and revisions.</summary>
    private static async Task<string> KeysAsync(TestNode node) =>
        (await node.Http.JsonAsync("/v1/kv?prefix=t/"))!.Value.GetProperty("items").GetRawText();

    private static async Task<string> KvctlAsync(
        int expectedCode,
        IEnumerable<TestNode> nodes,
        params string[] arguments
    )
    {
        (int code, string printed) = await ServerProcess.KvctlAsync([.. arguments, "--endpoints", Endpoints(nodes)]);
        Assert.True(code == expectedCode, $"kvctl {arguments[0]} exited with {code}:\n{printed}");
        return printed;
    }

    /// <summary>
    /// Sends many kinds of request, and one that the new rules would refuse. Any response will do, as long as no node
    /// stops.
    /// </summary>
    private async Task SendVariousAsync(TestNode node)
    {
        string longKey = new('k', 5000);
        string puts = string.Join(
            ',',
            Enumerable.Range(0, 100).Select(i => $$$"""{"put":{"key":"t/{{{i}}}","value":"v"}}""")
        );
        (HttpMethod Method, string Path, string Body)[] requests =
        [
            (HttpMethod.Post, "/v3/kv/compaction", "{}"),
            (HttpMethod.Put, $"/v1/kv/{longKey}", "v"),
            (HttpMethod.Delete, $"/v1/kv/{longKey}?prev=true", ""),
            (HttpMethod.Delete, $"/v1/kv?prefix={longKey}", ""),
            (HttpMethod.Post, "/v1/txn", $$$"""{"encoding":"utf8","success":[{"get":{"prefix":"{{{longKey}}}"}}]}"""),
            (
                HttpMethod.Post,
                "/v1/txn",
                $$$"""{"encoding":"utf8","success":[{{{puts}}},{"get":{"prefix":"t/"}},{"delete":{"prefix":"u/","prev":true}}]}"""
            ),
            (
                HttpMethod.Post,
                "/v3/kv/txn",
                """{"success":[{"request_delete_range":{"key":"eg==","range_end":"AA=="}},{"request_put":{"key":"eg=="}}]}"""
            ),
            (HttpMethod.Post, "/v3/kv/put", """{"key":"dC8x","ignore_value":true}"""),
            (HttpMethod.Put, "/v1/kv/large", new string('v', 1_400_000)),
            (HttpMethod.Put, "/v1/kv/short?ttl=1s", "v"),
            (HttpMethod.Post, "/v1/revert?prefix=u/", """{"to":"0s"}"""),
            (HttpMethod.Post, "/v1/revision/bump", """{"above":5}"""),
            (HttpMethod.Patch, "/v1/cluster/settings", """{"keyBytesMax":65536}"""),
            (HttpMethod.Patch, "/v1/cluster/settings", """{"quotaBytes":0,"historyAge":"none"}"""),
            (HttpMethod.Patch, "/v1/cluster/settings", """{"clientLeasesMax":1000,"historyPercent":30}"""),
            (HttpMethod.Put, "/v1/quotas?prefix=quota/", """{"maxBytes":1024}"""),
            (HttpMethod.Post, "/v3/auth/role/add", """{"name":"system:node 1"}"""),
            (HttpMethod.Put, "/v1/auth/roles/long", $$"""{"permissions":[{"prefix":"{{longKey}}","access":"read"}]}"""),
            (
                HttpMethod.Put,
                "/v1/auth/roles/app",
                """{"permissions":[{"prefix":"app/","access":"readwrite"}],"admin":["metrics"]}"""
            ),
            (HttpMethod.Put, "/v1/auth/users/ada", """{"password":"secret"}"""),
            (HttpMethod.Post, "/v1/auth/login", """{"user":"ada","password":"secret"}"""),
            (HttpMethod.Post, "/v1/auth/tokens", """{"name":"machine","ttl":"1h"}"""),
        ];
        await _cluster.PutAsync(node, "t/1", "v");
        await _cluster.PutAsync(node, "retired/1", "v");
        (int Status, string Body)[] responses = await Task.WhenAll(
            requests.Select(one => node.Http.SendJsonAsync(one.Method, one.Path, one.Body))
        );
        output.WriteLine($"Through {node.Name}: {string.Join(' ', responses.Select(response => response.Status))}");

        // These statuses mean that a node failed, or that a peer refused a frame and the response was lost.
        Assert.DoesNotContain(responses, response => response.Status is 500 or 504);
        await StatesAgreeAsync();
    }

    // After a timeout, the retry may find that the lease exists.
    private Task GrantAsync(long id, string ttl) =>
        HoldsAsync($"lease {id} is granted", async () =>
            (
                await Nodes[0]
                    .Http.SendJsonAsync(HttpMethod.Post, "/v1/leases", $$"""{"id":"{{id}}","ttl":"{{ttl}}"}""")
            ).Status
                is 200
                    or 201
                    or 409
        );

    /// <summary>Renews a lease through every node. It retries only while a node is unavailable.</summary>
    private async Task RenewEverywhereAsync(long id)
    {
        foreach (TestNode node in Nodes)
        {
            await HoldsAsync($"{node.Name} renews lease {id}", async () =>
            {
                (int status, string body) = await node.Http.SendJsonAsync(
                    HttpMethod.Post,
                    $"/v1/leases/{id}/keepalive",
                    "{}"
                );
                Assert.True(status is 200 or 503 or 504, body);
                return status == 200;
            });
        }
    }

    /// <summary>Waits for a condition, but fails at once if a node has stopped.</summary>
    private Task HoldsAsync(string what, Func<Task<bool>> condition) => _cluster.HoldsAsync(what, () =>
        {
            Assert.All(Nodes, node => Assert.True(node.IsRunning, node.Output));
            return condition();
        });

    private Task AllReadyAsync() =>
        HoldsAsync("every node is ready", async () =>
            !(await Task.WhenAll(Nodes.Select(node => node.Http.IsReadyAsync()))).Contains(false)
        );

    private async Task StartAsync(params string[] builds)
    {
        Assert.SkipUnless(
            File.Exists(New),
            "NEXT_RAFTSTORE names no build of the next version. scripts/integration.sh Upgrade makes one."
        );
        foreach ((TestNode node, string build) in Nodes.Zip(builds))
        {
            node.DllPath = build;
            node.Start();
        }

        await AllReadyAsync();
        await HoldsAsync("the log has named its rules", async () => await RulesAsync(Nodes[^1]) == OldRules);
    }

    /// <summary>
    /// Restarts every node with a build. While the versions are mixed, each of them leads. The last node is restarted
    /// as the leader.
    /// </summary>
    private async Task RollAsync(string build)
    {
        foreach (TestNode node in Nodes)
        {
            await RestartAsync(node, build);
            await WritesContinueAsync();
            await LeadAsync(node == Nodes[1] ? Nodes[2] : node);
            await WritesContinueAsync();
        }
    }

    private async Task RestartAsync(TestNode node, string build)
    {
        Assert.Equal(0, await node.StopAsync());
        node.DllPath = build;
        node.Start();
        await AllReadyAsync();
    }

    private Task LeadAsync(TestNode node) =>
        HoldsAsync($"{node.Name} leads", async () =>
            (
                await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/transfer", $$"""{"to":"{{node.Name}}"}""")
            ).Status == 200
        );

    private async Task WritesContinueAsync()
    {
        long target = await LoopbackCluster.StatusNumberAsync(await _cluster.LeaderAsync(), "revision") + 200;
        await HoldsAsync("every node applies more writes", async () =>
            (await Task.WhenAll(Nodes.Select(node => LoopbackCluster.StatusNumberAsync(node, "revision")))).Min()
            >= target
        );
    }

    /// <summary>
    /// Writes more than a log segment and the log's cache hold (64 MiB each), and then until every node has taken a
    /// snapshot.
    /// </summary>
    private async Task DropOldestLogAsync()
    {
        for (int i = 0; i < 70; i++)
        {
            await FillAsync();
        }

        long index = await LoopbackCluster.StatusNumberAsync(Nodes[0], "appliedIndex");
        await HoldsAsync("every node has a newer snapshot", async () =>
        {
            await FillAsync();
            return (
                    await Task.WhenAll(Nodes.Select(node => LoopbackCluster.StatusNumberAsync(node, "snapshotIndex")))
                ).Min() > index;
        });

        // Compacting keeps the snapshots small.
        async Task FillAsync()
        {
            long revision = (await _cluster.PutAsync(Nodes[0], "filler", new string('f', 1_000_000))).Revision;
            await Nodes[0].Http.SendJsonAsync(HttpMethod.Post, "/v1/compact", $$"""{"revision":{{revision}}}""");
        }
    }

    private async Task<TestNode> JoinThroughSnapshotAsync(string name, string build, TestNode leader)
    {
        await LeadAsync(leader);
        TestNode node = await _cluster.JoinAsync(name, dllPath: build);
        Assert.Matches(
            new Regex("^raftstore_snapshots_installed_total.* [1-9]", RegexOptions.Multiline),
            (await node.Http.SendJsonAsync(HttpMethod.Get, "/metrics", json: null)).Body
        );
        return node;
    }

    /// <summary>Waits until every node has the same state hash at the same entry.</summary>
    private Task StatesAgreeAsync() => HoldsAsync("all nodes have the same state", async () =>
        {
            long index = await LoopbackCluster.StatusNumberAsync(Nodes[0], "appliedIndex");
            JsonElement?[] statuses = await Task.WhenAll(
                Nodes.Select(node => node.Http.JsonAsync($"/v1/status?at={index}"))
            );
            return statuses.Select(status => status?.GetProperty("stateHash").GetRawText()).Distinct().ToArray()
                is [not null];
        });

    /// <summary>Waits until a node exits with an error, and returns its last line.</summary>
    private async Task<string> RefusalAsync(TestNode node)
    {
        int code = await node.Process.ExitCodeAsync();
        string line = node.Process.LastError;
        output.WriteLine($"The older build exits with {code}: {line}");
        Assert.Equal(3, code);
        return line;
    }
}
