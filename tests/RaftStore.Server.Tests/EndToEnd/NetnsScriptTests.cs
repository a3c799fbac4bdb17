using System.Diagnostics;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary>The cluster in network namespaces, cut by the kernel's packet filter; needs root, ip and nft.</summary>
[Trait("Category", "Extended")]
public sealed class NetnsScriptTests : IAsyncLifetime
{
    private static int _clusters;

    private readonly string _directory = Path.Combine(Path.GetTempPath(), $"raftstore-netns-{Guid.NewGuid():n}");
    private readonly string _prefix = $"rs{Environment.ProcessId}x{Interlocked.Increment(ref _clusters)}";

    [Fact]
    public async Task Leader_BehindAPacketFilter_IsReplaced()
    {
        Requires.NetworkNamespaces();
        await ExpectAsync(0, "up");
        await ExpectAsync(0, "kvctl", "put", "greeting", "hello");
        string leader = LeaderIn(await ReadStatusAsync("kvctl", "status", "-o", "json"));

        await ExpectAsync(0, "isolate", leader);
        await UntilAsync(
            async () => await RunAsync("kvctl", "put", "greeting", "cut") is { Code: 0 },
            "the others continue"
        );
        Assert.NotEqual(leader, LeaderIn(await ReadStatusAsync("kvctl", "status", "-o", "json")));
        Assert.Contains("drop", await ReadStatusAsync("status"));
        await ExpectAsync(0, "heal");

        await ExpectAsync(0, "oneway", "1", "2");
        await ExpectAsync(0, "heal");
        await ExpectAsync(0, "partition", "1,2", "3");
        await UntilAsync(
            async () => await RunAsync("kvctl", "get", "greeting") is { Code: 0, Output: "cut" },
            "two of three continue"
        );
        await ExpectAsync(0, "heal");
        await ExpectAsync(2, "partition", "1", "1,2");
        await ExpectAsync(2, "partition", ",", "3");
        await ExpectAsync(2, "isolate", "4");
        await ExpectAsync(0, "wipe");

        Assert.False(Directory.Exists(_directory), "wipe left something behind");
        Assert.DoesNotContain(_prefix, (await RunProgramAsync("ip", ["netns", "list"])).Output);
    }

    [Fact]
    public async Task Nodes_KilledPausedOrLosingPackets_ComeBack()
    {
        Requires.NetworkNamespaces();
        await ExpectAsync(0, "up");
        await ExpectAsync(0, "kvctl", "put", "greeting", "hello");

        await ExpectAsync(0, "loss", "90");
        await ExpectAsync(0, "loss", "10");
        string status = await ReadStatusAsync("status");
        Assert.Contains("< 10 drop", status);
        Assert.DoesNotContain("< 90 drop", status);
        await UntilAsync(
            async () => await RunAsync("kvctl", "put", "greeting", "lossy") is { Code: 0 },
            "writes continue although one packet in ten is lost"
        );
        await ExpectAsync(0, "heal");

        // A frozen node accepts connections but never responds, and a write without a response is not repeated, so ask
        // another node.
        string leader = LeaderIn(await ReadStatusAsync("kvctl", "status", "-o", "json"));
        string other = leader == "n1" ? "http://10.213.0.2:7400" : "http://10.213.0.1:7400";
        await ExpectAsync(0, "pause", leader);
        await UntilAsync(
            async () => await RunAsync("kvctl", "--endpoints", other, "put", "greeting", "paused") is { Code: 0 },
            "the others continue without the paused node"
        );
        foreach (string node in new[] { "1", "2", "3" })
        {
            await ExpectAsync(0, "resume", node);
        }

        await ExpectAsync(0, "kill", "2");
        await UntilAsync(
            async () => await RunAsync("kvctl", "put", "greeting", "killed") is { Code: 0 },
            "the others continue without the killed node"
        );
        await ExpectAsync(0, "start", "2");
        await UntilAsync(
            async () => await RunAsync("kvctl", "get", "greeting") is { Code: 0, Output: "killed" },
            "what was written is read again"
        );
        await UntilAsync(
            async () => await RunAsync("isolate", "leader") is { Code: 0 },
            "the leader is found by that word"
        );
        await ExpectAsync(0, "wipe");
    }

    // Defect: a cluster that had been stopped used the networks of another with the same names, and removed them.
    [Fact]
    public async Task Networks_OfAnotherCluster_AreLeftAlone()
    {
        Requires.NetworkNamespaces();
        Directory.CreateDirectory(_directory);
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), "3\n");
        string hub = $"{_prefix}-hub";
        Assert.Equal(0, (await RunProgramAsync("ip", ["netns", "add", hub])).Code);
        try
        {
            Assert.Contains("set NETNS to a different name", await ExpectAsync(2, "up"));
            await ExpectAsync(2, "isolate", "1");
            await ExpectAsync(0, "wipe");
            Assert.Contains(hub, (await RunProgramAsync("ip", ["netns", "list"])).Output);
        }
        finally
        {
            await RunProgramAsync("ip", ["netns", "delete", hub]);
        }
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (Directory.Exists(_directory))
        {
            await RunAsync("wipe");
        }
    }

    private static string LeaderIn(string status) => JsonElement.Parse(status).Text("leader") ?? "";

    private static async Task UntilAsync(Func<Task<bool>> condition, string expectation)
    {
        for (int attempt = 0; attempt < 30; attempt++)
        {
            if (await condition())
            {
                return;
            }
        }

        Assert.Fail($"Not in 30 attempts: {expectation}");
    }

    /// <summary>Retries, because a status command fails during an election, or if the leader responds late.</summary>
    private async Task<string> ReadStatusAsync(params string[] arguments)
    {
        (int Code, string Output) status = (0, "");
        await UntilAsync(async () => (status = await RunAsync(arguments)).Code == 0, "the status shows a leader");
        return status.Output;
    }

    private async Task<string> ExpectAsync(int expected, params string[] arguments)
    {
        (int code, string output) = await RunAsync(arguments);
        Assert.True(code == expected, $"netns-cluster.sh {string.Join(' ', arguments)} ended with {code}:\n{output}");
        return output;
    }

    private Task<(int Code, string Output)> RunAsync(params string[] arguments) =>
        RunProgramAsync(
            "bash",
            [Path.Combine(ServerProgram.RepositoryRoot, "scripts", "netns-cluster.sh"), .. arguments]
        );

    private async Task<(int Code, string Output)> RunProgramAsync(string program, string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            Environment = { ["DATA_DIR"] = _directory, ["NETNS"] = _prefix },
        };
        ProgramResult ran = await ProgramResult.RunAsync(start);
        return (ran.Code, ran.Code == 0 ? ran.Output : ran.Printed);
    }
}
