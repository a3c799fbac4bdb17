using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json;
using RaftStore.Testing;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Processes with <c>--discover</c>, TLS and users, whose machines are replaced without any <c>kvctl member</c>
/// command. If new nodes only added voters, three healthy nodes would end as three of six voters, without a leader
/// (hashicorp/consul issue 3472).
/// </summary>
[Trait("Category", "Extended")]
public sealed class MachineReplacementTests : IDisposable
{
    private readonly DnsResponder _dns = new();
    private readonly RaftStoreTestCertificates _certificates = new();
    private readonly LoopbackCluster _cluster = new(size: 0);
    private readonly int _peerPort = Ports.Next();
    private readonly List<DiscoveringNode> _started = [];

    /// <summary>
    /// The running nodes, oldest first. The array is replaced as a whole, because the writer reads it.
    /// </summary>
    private volatile DiscoveringNode[] _running = [];

    private string _deadMemberTimeout = "5s";

    /// <summary>
    /// The recipe of <c>docs/add-and-replace-nodes.md</c>: the only gate is <c>/readyz</c>, and the only command is SIGTERM
    /// (https://github.com/hashicorp/vault/issues/18004). A plus starts a machine in a zone, and a minus stops the
    /// old ones in its zones together. The grace period never ends, so every vote is handed over.
    /// </summary>
    [Theory]
    [InlineData("+a -a +b -b +c -c")]
    [InlineData("+c -a +a -b +b -c")]
    [InlineData("-a +a -b +b -c +c")]
    [InlineData("+a +b +c -a -b -c")]
    [InlineData("+a +b +c -abc")]
    public async Task RollingUpdate_InAnyOrder_LosesNothingAndEndsWithOneVoterInEachZone(string steps)
    {
        _deadMemberTimeout = "1h";
        Dictionary<char, DiscoveringNode> old = "abc".ToDictionary(zone => zone, StartIn);
        await HasOnlyRunningVotersAsync();
        await EnableUsersAsync(hosts: 6);

        await KeepsWritesAsync(async () =>
        {
            foreach (string step in steps.Split(' '))
            {
                if (step[0] == '+')
                {
                    DiscoveringNode node = StartIn(step[1]);
                    await HoldsAsync($"{node.Name} is ready", async () => await node.Http.IsReadyAsync());
                    continue;
                }

                DiscoveringNode[] stopping = [.. step[1..].Select(zone => old[zone])];
                _running = [.. _running.Except(stopping)];
                await Task.WhenAll(stopping.Select(node => StopAsync(node, isKilled: false)));
            }
        });

        await HasOnlyRunningVotersAsync(ignoresSpares: true);

        DiscoveringNode StartIn(char zone) =>
            Start($"n{_started.Count + 1}", host: _started.Count + 1, size: 3, "--zone", $"{zone}");
    }

    // Defect: the spare was ready, so the next stop ended the quorum.
    [Fact]
    public async Task Spare_TooSmallForAStoppedVotersPlace_IsNotReady()
    {
        DiscoveringNode[] nodes = [.. Enumerable.Range(1, 3).Select(host => Start($"n{host}", host, size: 3))];
        await HasOnlyRunningVotersAsync();
        for (int key = 0; key < 50; key++)
        {
            string value = Convert.ToBase64String(RandomNumberGenerator.GetBytes(400_000));
            await HoldsAsync("a put", async () =>
                (await nodes[0].Http.PutAsync($"{key}", value)).Outcome == Outcome.Done
            );
        }

        DiscoveringNode small = Start("n4", host: 4, size: 3, "--max-memory", "128MiB");
        await HoldsAsync("the spare is ready", small.Http.IsReadyAsync);

        await StopAsync(nodes[2], isKilled: false);

        Assert.Contains("No spare has taken this node's vote", nodes[2].Output);
        await HoldsAsync("the spare is not ready", async () => !await small.Http.IsReadyAsync());
    }

    // https://github.com/hashicorp/consul/issues/8118
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Node_ReturnsAfterItsRemoval_JoinsAgainUnlessAnOperatorRemovedIt(bool knowsNobody)
    {
        DiscoveringNode[] nodes = [.. Enumerable.Range(1, 3).Select(host => Start($"n{host}", host, size: 3))];
        await HasOnlyRunningVotersAsync();
        await EnableUsersAsync(hosts: 6);
        DiscoveringNode slow = nodes[0];
        foreach (DiscoveringNode old in knowsNobody ? nodes : [slow])
        {
            _running = [.. _running.Except([old])];
            await StopAsync(old, isKilled: false);
            Start($"n{_started.Count + 1}", host: _started.Count + 1, size: 3);
            await HasOnlyRunningVotersAsync(ignoresSpares: true);
        }

        await HasOnlyRunningVotersAsync();

        slow.Start();

        await WaitsAsync(slow.Name);
        Assert.True(File.Exists(Path.Combine(slow.DataPath, "before-rejoin", "identity.json")));
        await StopAsync(slow, isKilled: true);
        await SendAsync(HttpMethod.Delete, $"/v1/cluster/members/{slow.Name}", json: null);
        slow.Start();
        Assert.Equal(0, await slow.Server.ExitCodeAsync());
        Assert.Contains("was removed from its cluster", slow.Output);
        Assert.True(File.Exists(Path.Combine(slow.DataPath, "removed")));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public async Task EveryMachine_ReplacedTwiceUnderWrites_LosesNothingAndKeepsTheNumberOfVoters(int size)
    {
        for (int host = 1; host <= size; host++)
        {
            Start($"n{host}", host, size);
        }

        await HasOnlyRunningVotersAsync();
        await EnableUsersAsync(hosts: 3 * size);
        await KeepsWritesAsync(async () =>
        {
            for (int host = size + 1; host <= 3 * size; host++)
            {
                await ReplaceOldestAsync(host, size);
            }
        });

        await HasOnlyRunningVotersAsync();
        Assert.Equal(size, (await _running[0].Http.JsonAsync("/v1/cluster/settings"))?.Number("voters"));
    }

    public void Dispose()
    {
        _started.ForEach(node => node.Dispose());
        _cluster.Dispose();
        _certificates.Dispose();
        _dns.Dispose();
    }

    /// <summary>Writes during the replacements, and reads every acknowledged write afterwards.</summary>
    private async Task KeepsWritesAsync(Func<Task> replace)
    {
        using CancellationTokenSource stop = new();
        Task<List<string>> writing = WriteAsync(stop.Token);
        try
        {
            await replace();
        }
        finally
        {
            await stop.CancelAsync();
        }

        List<string> acknowledged = await writing;
        Assert.NotEmpty(acknowledged);
        foreach (string key in acknowledged)
        {
            NodeResponse? read = null;
            await HoldsAsync($"{key} is read", async () =>
                (read = await _running[0].Http.GetAsync(key)).Outcome == Outcome.Done
            );
            Assert.Equal(key, read!.Value);
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{acknowledged.Count} acknowledged writes survived");
    }

    // The new node takes turns to start first, to start later, to have the old one's name, and to have its address.
    private async Task ReplaceOldestAsync(int host, int size)
    {
        DiscoveringNode old = _running[0];
        int turn = (host - size - 1) % 4;
        if (turn == 0)
        {
            await WaitsAsync(Start($"n{host}", host, size).Name);
        }

        _running = _running[1..];
        await StopAsync(old, isKilled: host % 3 != 0);
        if (turn != 0)
        {
            Start(turn == 2 ? old.Name : $"n{host}", turn == 3 ? int.Parse(old.Host.Split('.')[^1]) : host, size);
        }

        await HasOnlyRunningVotersAsync(ignoresSpares: true);
    }

    private Task WaitsAsync(string spare) =>
        HoldsAsync($"{spare} waits", async () =>
            (await MembersAsync()).Any(member => member.Text("name") == spare && IsWaiting(member))
        );

    // The field is absent while the node cannot reach a leader.
    private static bool IsWaiting(JsonElement member) =>
        member.TryGetProperty("waitsFor", out JsonElement reason) && reason.ValueEquals("vacancy");

    private static async Task StopAsync(DiscoveringNode node, bool isKilled)
    {
        if (isKilled)
        {
            node.Server.Kill();
            return;
        }

        node.Server.Terminate();
        Assert.Equal(0, await node.Server.ExitCodeAsync());
    }

    private DiscoveringNode Start(string name, int host, int size, params string[] flags)
    {
        DiscoveringNode node = new(
            _cluster,
            name,
            host,
            _peerPort,
            _dns,
            size,
            directory: $"machine-{_started.Count}",
            _certificates
        );
        _started.Add(node);
        _running = [.. _running, node];
        _dns.Show(DiscoveringNode.DnsName, [.. _started.Select(one => one.Host).Distinct()]);
        node.Flags = ["--dead-member-timeout", _deadMemberTimeout, .. flags];
        node.Start();
        return node;
    }

    private async Task EnableUsersAsync(int hosts)
    {
        await SendAsync(HttpMethod.Put, "/v1/auth/roles/members", """{"admin":["members"]}""");
        for (int host = 1; host <= hosts; host++)
        {
            await SendAsync(HttpMethod.Put, $"/v1/auth/users/127.0.0.{host}", """{"roles":["members"]}""");
        }

        await SendAsync(HttpMethod.Put, "/v1/auth/users/root", """{"password":"secret","roles":["root"]}""");
        await SendAsync(HttpMethod.Post, "/v1/auth/enable", json: null);
    }

    private Task SendAsync(HttpMethod method, string path, string? json) =>
        HoldsAsync($"{path} succeeds", async () =>
            await _running[0].Http.SendJsonAsync(method, path, json) is (200, _)
        );

    /// <returns>The keys whose puts were acknowledged.</returns>
    private async Task<List<string>> WriteAsync(CancellationToken stop)
    {
        List<string> acknowledged = [];
        Stopwatch pause = Stopwatch.StartNew();
        long longestPauseMs = 0;
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(20));
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            DiscoveringNode[] nodes = _running;
            string key = $"key-{number}";
            NodeResponse response = await nodes[number % nodes.Length].Http.PutAsync(key, key);
            if (response.Outcome == Outcome.Done)
            {
                acknowledged.Add(key);
                longestPauseMs = Math.Max(longestPauseMs, pause.ElapsedMilliseconds);
                pause.Restart();
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"writes paused for at most {longestPauseMs} ms");
        return acknowledged;
    }

    private Task HasOnlyRunningVotersAsync(bool ignoresSpares = false) =>
        HoldsAsync("the members are the running nodes, and all are healthy voters", async () =>
        {
            JsonElement[] members =
            [
                .. (await MembersAsync()).Where(member => !ignoresSpares || member.Text("role") == "voter"),
            ];
            return members.All(member => member.Text("role") == "voter" && member.GetProperty("healthy").GetBoolean())
                && members
                    .Select(member => member.Text("client"))
                    .Order()
                    .SequenceEqual(_running.Select(node => node.Http.Address).Order());
        });

    private async Task<JsonElement[]> MembersAsync() =>
        await _running[0].Http.JsonAsync("/v1/cluster") is { } view ? [.. view.Items("members")] : [];

    private Task HoldsAsync(string what, Func<Task<bool>> condition) =>
        Eventually.HoldsAsync(what, condition, () =>
            string.Join("\n\n", _running.Select(node => $"--- {node.Name}\n{node.Output}"))
        );
}
