using System.Net.Sockets;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Disk errors, injected with strace. After one of them the node must stop for good (exit code 4).</summary>
[Trait("Category", "Extended")]
public sealed class DiskFailureTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task Sync_Fails_StopsTheNodeAndLosesNothing()
    {
        Requires.Strace();
        using var cluster = new LoopbackCluster(1);
        TestNode node = cluster.Nodes[0];
        // -D makes strace the child and the server the parent, so that the started process is the server itself. Calls
        // are counted per thread: filling a segment with zeros takes 64 syncs, and after that the log's thread fails in
        // the middle of writes.
        string trace = Path.Combine(cluster.Directory, "trace");
        node.Start([
            "strace",
            "-D",
            "-f",
            "-q",
            "-o",
            trace,
            "-e",
            "trace=fdatasync",
            "-e",
            "inject=fdatasync:error=EIO:when=200+",
        ]);
        await cluster.AllReadyAsync();

        var acknowledged = new List<(string Key, string Value)>();
        while (!node.Process.HasExited && acknowledged.Count < 10_000)
        {
            string value = acknowledged.Count.ToString();
            if ((await node.Http.PutAsync($"k{value}", value)).Outcome == Outcome.Done)
            {
                acknowledged.Add(($"k{value}", value));
            }
        }

        Assert.Equal(4, await node.Process.ExitCodeAsync());
        Assert.Contains("EIO", await File.ReadAllTextAsync(trace));
        string lastLine = node.Process.LastError;
        Assert.Contains("fdatasync", lastLine);
        Assert.Contains(node.DataPath, lastLine);

        node.Start();
        await cluster.AllReadyAsync();
        Assert.NotEmpty(acknowledged);
        foreach ((string key, string value) in acknowledged)
        {
            Assert.Equal(value, (await cluster.GetAsync(node, key)).Value);
        }
    }

    [Fact]
    public async Task Sync_FailsWhileOutputIsBlocked_StillStopsTheNode()
    {
        Requires.Strace();
        using var cluster = new LoopbackCluster(1, "--enable-fault-injection");
        TestNode node = cluster.Nodes[0];

        // The output goes to a process that never reads it. Each change of the faults prints a line, and the pipe holds
        // 64 KiB.
        node.Start([
            "sh",
            "-c",
            "\"$@\" 2>&1 | sleep 90 >/dev/null 2>&1",
            "sh",
            "strace",
            "--seccomp-bpf",
            "-f",
            "-q",
            "-o",
            "/dev/null",
            "-e",
            "trace=fdatasync",
            "-e",
            "inject=fdatasync:error=EIO:when=400+",
        ]);
        await cluster.AllReadyAsync();
        for (int i = 0; i < 1500; i++)
        {
            await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/faults", $$"""{"tickFactor":{{1 + (i % 2)}}}""");
        }

        for (int puts = 0; (await node.Http.PutAsync("k", "v")).Outcome == Outcome.Done; puts++)
        {
            Assert.InRange(puts, 0, 2000);
        }

        await cluster.HoldsAsync(
            "it is gone",
            async () => (await node.Http.PutAsync("k", "v")).Outcome != Outcome.Done && !await IsAliveAsync(node),
            Deadline
        );
    }

    [Fact]
    public async Task Sync_FailsOnTheLeader_TheOthersContinue()
    {
        Requires.Strace();
        using var cluster = new LoopbackCluster(3);
        string trace = Path.Combine(cluster.Directory, "trace");
        TestNode failing = cluster.Nodes[0];
        failing.Start([
            "strace",
            "-D",
            "-f",
            "-q",
            "-o",
            trace,
            "-e",
            "trace=fdatasync",
            "-e",
            "inject=fdatasync:error=EIO:when=200+",
        ]);
        cluster.Nodes[1].Start();
        cluster.Nodes[2].Start();
        await cluster.AllReadyAsync();

        var acknowledged = new List<string>();
        for (int i = 0; i < 10_000 && !failing.Process.HasExited; i++)
        {
            string value = i.ToString();
            if ((await cluster.Nodes[1 + (i % 2)].Http.PutAsync($"k{value}", value)).Outcome == Outcome.Done)
            {
                acknowledged.Add(value);
            }
        }

        Assert.Equal(4, await failing.Process.ExitCodeAsync());
        await cluster.PutAsync(cluster.Nodes[1], "after", "v");
        Assert.NotEmpty(acknowledged);
        foreach (string value in acknowledged)
        {
            Assert.Equal(value, (await cluster.GetAsync(cluster.Nodes[2], $"k{value}")).Value);
        }
    }

    [Fact]
    public async Task Sync_Hangs_NodeStillStops()
    {
        Requires.Strace();
        using var cluster = new LoopbackCluster(1);
        TestNode node = cluster.Nodes[0];
        node.Start([
            "strace",
            "-D",
            "-f",
            "-q",
            "-o",
            "/dev/null",
            "-e",
            "trace=fdatasync",
            "-e",
            "inject=fdatasync:delay_enter=20s:when=200+",
        ]);
        await cluster.AllReadyAsync();
        int written = 0;
        for (; written < 10_000 && (await node.Http.PutAsync($"k{written}", "v")).Outcome == Outcome.Done; written++)
        { }

        // The output ends with strace, which finishes its last delay first.
        node.Process.Signal(Signals.Terminate);
        Assert.Equal(4, await node.Process.ExitCodeAsync(TimeSpan.FromMinutes(3)));
        Assert.Contains("the disk hangs", node.Process.Output);

        node.Start();
        await cluster.AllReadyAsync();
        Assert.Equal("v", (await cluster.GetAsync(node, $"k{written - 1}")).Value);
    }

    private static async Task<bool> IsAliveAsync(TestNode node)
    {
        try
        {
            using HttpClient http = new();
            await http.GetAsync($"{node.ClientAddress}/livez");
            return true;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            return false;
        }
    }
}
