using System.Diagnostics;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A newcomer's first five minutes, as in the README, with separate ports and a separate directory.</summary>
[Trait("Category", "Processes")]
public sealed class ScriptTests : IAsyncLifetime
{
    private readonly string _directory = Path.Combine(Path.GetTempPath(), $"raftstore-script-{Guid.NewGuid():n}");
    private readonly int _basePort = Ports.NextBase();

    [Fact]
    public async Task Readme_FollowedStepByStep_Works()
    {
        (int code, string output) = await RunAsync("cluster.sh", "up");
        Assert.True(code == 0, output);
        Assert.All(["n1", "n2", "n3", "leader", "Three things to try"], word => Assert.Contains(word, output));

        await PutInTheEndAsync("greeting", "hello");
        Assert.Equal("hello", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());
        await ExpectAsync(0, "cluster.sh", "kill", "leader");
        Assert.Equal("hello", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());
        await PutInTheEndAsync("greeting", "again");

        (_, string status) = await RunAsync("cluster.sh", "status");
        string killed = status.Split('\n').Single(line => line.Contains("stopped")).Split(' ')[0];
        await ExpectAsync(0, "cluster.sh", "start", killed);
        Assert.Contains($"{killed} was not paused", await ExpectAsync(0, "cluster.sh", "resume", killed));
        await ExpectAsync(0, "cluster.sh", "pause", "leader");
        Assert.Equal("again", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());

        // Run it again: running nodes are left alone, paused ones continue.
        await ExpectAsync(0, "cluster.sh", "up");
        await AreHealthyAsync(3);

        // Cut the network for real: the leader is alone, and the others continue without it.
        await ExpectAsync(0, "cluster.sh", "isolate", "leader");
        await PutInTheEndAsync("greeting", "cut");
        Assert.Contains("lost", await ExpectAsync(0, "kvctl", "chaos", "status"));
        await ExpectAsync(0, "cluster.sh", "heal");
        await ExpectAsync(0, "cluster.sh", "partition", "1,2", "3");
        Assert.Equal("cut", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());
        await ExpectAsync(0, "cluster.sh", "heal");
        await ExpectAsync(2, "cluster.sh", "partition", "1,2");
        await PutInTheEndAsync("greeting", "again");
        await ExpectAsync(2, "cluster.sh", "kill", "4");
        await ExpectAsync(0, "cluster.sh", "down");
        Assert.Contains("stopped", await RunAsync("cluster.sh", "status") is var down ? down.Output : string.Empty);

        await ExpectAsync(0, "cluster.sh", "up");
        Assert.Equal("again", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());
        await ExpectAsync(0, "cluster.sh", "wipe");
        Assert.False(Directory.Exists(_directory), "wipe left something behind");
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Cluster_GrowsToFiveLosesADiskAndShrinks_KeepsItsKeys()
    {
        await ExpectAsync(0, "cluster.sh", "up");
        await PutInTheEndAsync("greeting", "again");

        await ExpectAsync(0, "cluster.sh", "up", "5");
        await AreHealthyAsync(5);
        await ExpectAsync(0, "cluster.sh", "kill", "1");
        Directory.Delete(Path.Combine(_directory, "n1"), recursive: true);
        Assert.Contains("cluster.sh replace 1", await ExpectAsync(1, "cluster.sh", "start", "1"));
        await ExpectAsync(0, "cluster.sh", "replace", "1");
        await AreHealthyAsync(5);
        await ExpectAsync(0, "cluster.sh", "remove", "leader");
        await AreHealthyAsync(4);
        await ExpectAsync(2, "cluster.sh", "up", "3");
        Assert.Equal("again", (await ExpectAsync(0, "kvctl", "get", "greeting")).Trim());
        await ExpectAsync(0, "cluster.sh", "wipe");
        Assert.False(Directory.Exists(_directory), "wipe left something behind");
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task ClusterOfFive_TwoLeadersStoppedInARow_HasThreeHealthyNodes()
    {
        await ExpectAsync(0, "cluster.sh", "up", "5");
        await AreHealthyAsync(5);

        // For an election timeout, the followers still report the paused leader.
        await ExpectAsync(0, "cluster.sh", "pause", "leader");
        await ExpectAsync(0, "cluster.sh", "kill", "leader");
        await ExpectAsync(2, "cluster.sh", "resume", "leader");
        await AreHealthyAsync(3);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await RunAsync("cluster.sh", "wipe");

    /// <summary>
    /// Waits until the status shows that many healthy nodes. On a busy machine, a node may respond too late at any
    /// moment, and then it does not count as healthy for a while.
    /// </summary>
    private async Task AreHealthyAsync(int count)
    {
        string status = "";
        await Eventually.HoldsAsync(
            $"{count} nodes are healthy",
            async () =>
            {
                (_, status) = await RunAsync("cluster.sh", "status");
                return status.Split('\n').Count(line => line.Contains(" healthy")) == count;
            },
            () => status
        );
    }

    /// <summary>
    /// Repeats a put that meets a leader change. A leader that is cut off, or stalls, accepts writes whose outcome is
    /// unknown.
    /// </summary>
    private async Task PutInTheEndAsync(string key, string value)
    {
        int code;
        string output;
        int attempts = 0;
        do
        {
            (code, output) = await RunAsync("kvctl", "put", key, value);
        } while (code is 4 or 5 && ++attempts < 20);
        Assert.True(code == 0, output);
    }

    private async Task<string> ExpectAsync(int expected, string script, params string[] arguments)
    {
        (int code, string output) = await RunAsync(script, arguments);
        Assert.True(code == expected, $"{script} {string.Join(' ', arguments)} ended with {code}:\n{output}");
        return output;
    }

    private async Task<(int Code, string Output)> RunAsync(string script, params string[] arguments)
    {
        var start = new ProcessStartInfo(
            "bash",
            [Path.Combine(ServerProgram.RepositoryRoot, "scripts", script), .. arguments]
        )
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["DATA_DIR"] = _directory,
                ["KVCTL_TIMEOUT"] = "40s",

                // A reader of the README gets the build that the scripts make.
                ["RAFTSTORE"] = null,
                ["RAFTSTORE_REQUEST_TIMEOUT"] = "14s",

                // As kvctl check does. Defect: the restarted node refused to run with it.
                ["RAFTSTORE_NODE_ADDRESS"] = arguments is ["start", ['n', char number]]
                    ? $"127.0.0.1:{_basePort + number - '0'}"
                    : null,
                ["BASE_PORT"] = _basePort.ToString(),
                ["KVCTL_ENDPOINTS"] = string.Join(
                    ',',
                    Enumerable.Range(1, 5).Select(node => $"http://127.0.0.1:{_basePort + node}")
                ),
            },
        };
        using Process process = Process.Start(start)!;
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, script == "kvctl" && process.ExitCode == 0 ? output : output + await errors);
    }
}
