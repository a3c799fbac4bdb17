using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Client;

namespace RaftStore.EndToEnd.Tests;

/// <summary><c>scripts/cluster.sh</c> after a start that failed or was interrupted.</summary>
[Trait("Category", "Processes")]
public sealed class ScriptFailureTests : IAsyncLifetime
{
    private readonly string _directory = Path.Combine(Path.GetTempPath(), $"raftstore-script-{Guid.NewGuid():n}");
    private readonly int _basePort = Ports.NextBase();
    private int? _usedPort;
    private string? _server;

    // Defect: any node that responded on the port was mistaken for this cluster's, and "up" showed the other cluster's
    // status as its own.
    [Theory]
    [InlineData(1)]
    [InlineData(103)]
    public async Task Up_SomethingRespondsOnAPort_IsRefusedBeforeAnythingStarts(int distance)
    {
        using var other = new TcpListener(IPAddress.Loopback, _basePort + distance);
        other.Start();
        (int code, string output) = await RunAsync(_basePort, "up");

        Assert.True(code == 1, output);
        Assert.StartsWith($"Port {_basePort + distance} is in use", output);
        Assert.Contains($"BASE_PORT={_basePort + 200} ", output);
        Assert.False(Directory.Exists(_directory), output);
    }

    // Defect: with this cluster stopped, the request went to the cluster that had its ports.
    [Theory]
    [InlineData("remove", "1")]
    [InlineData("isolate", "1")]
    [InlineData("heal")]
    [InlineData("status")]
    [InlineData("add")]
    public async Task Verb_OnlyAnotherClusterRuns_DoesNotReachIt(params string[] arguments)
    {
        Directory.CreateDirectory(_directory);
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), $"3 {_basePort} 3\n");
        using var other = new TcpListener(IPAddress.Loopback, _basePort + 1);
        other.Start();
        (int code, string output) = await RunAsync(_basePort, arguments);

        Assert.True(code == 1, output);
        Assert.Contains("No node of this cluster runs", output);
        Assert.False(other.Pending(), output);
    }

    [Fact]
    public async Task Up_PortTakenMeanwhile_StopsEveryNodeAndWorksWithAnotherBasePort()
    {
        // It does not listen, so the port seems free until the node wants it. With ProtocolType.Tcp, .NET would let
        // others share the port.
        using (var taken = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Unspecified))
        {
            taken.Bind(new IPEndPoint(IPAddress.Loopback, _basePort + 1));
            (int code, string output) = await RunAsync(_basePort, "up");

            Assert.True(code == 1, output);
            Assert.Contains("n1 did not start", output);
            Assert.Contains("Stopping the nodes", output);
            Assert.False(File.Exists(Path.Combine(_directory, "run", "n2.pid")), output);
        }

        _usedPort = Ports.NextBase();
        (int secondCode, string second) = await RunAsync(_usedPort.Value, "up");
        Assert.True(secondCode == 0, second);

        // This cluster has data now, so the script refuses another base port, and says what to do.
        (int thirdCode, string third) = await RunAsync(_basePort, "up");
        Assert.True(thirdCode == 2 && third.Contains("cluster.sh wipe"), third);

        // A stopped node has no faults to heal.
        Assert.Equal(0, (await RunAsync(_usedPort.Value, "kill", "3")).Code);
        Assert.Equal((0, "n1, n2: healed\n"), await RunAsync(_usedPort.Value, "heal"));
    }

    [Fact]
    public async Task Up_StoppedNodeWasRemoved_GoesOnWithoutIt()
    {
        Assert.Equal(0, (await RunAsync(_basePort, "up")).Code);
        Assert.Equal(0, (await RunAsync(_basePort, "stop", "1")).Code);
        using (RaftStoreClient client = new($"http://127.0.0.1:{_basePort + 2}"))
        {
            await client.Members.RemoveAsync("n1");
        }

        (int code, string output) = await RunAsync(_basePort, "up");

        Assert.True(code == 0, output);
        Assert.Contains("n1 was removed from the cluster, so it stays out.", output);
        Assert.Contains($"Dashboard: http://127.0.0.1:{_basePort + 2}/ui/", output);
    }

    [Fact]
    public async Task Up_Interrupted_StopsTheNodesThatItStarted()
    {
        // Three of five initial members never form a cluster, so the script is still waiting for them when it is
        // interrupted.
        Directory.CreateDirectory(_directory);
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), $"3 {_basePort} 5\n");
        using Process process = Start(_basePort, ["up"]);
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string pidFile = Path.Combine(_directory, "run", "n3.pid");
        await Eventually.HoldsAsync("the third node was started", () => File.Exists(pidFile) || process.HasExited);
        Signals.Send(process.Id, Signals.Interrupt);
        await process.WaitForExitAsync();

        string said = await errors;
        Assert.True(process.ExitCode == 130, $"{process.ExitCode}: {said}");
        Assert.Contains("Stopped. Start again with", said);
        Assert.False(File.Exists(pidFile), said);
    }

    // Defect: if the terminal closed right after "start", as with ssh -t, the node ended with it.
    [Fact]
    public async Task Start_TerminalClosesAtOnce_NodeKeepsRunning()
    {
        Directory.CreateDirectory(_directory);
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), $"3 {_basePort} 5\n");
        (int code, string output) = await RunAsync(_basePort, "start", "1");
        Assert.True(code == 0, output);

        // The mask of ignored signals, in which the lowest bit is SIGHUP (man 5 proc).
        string pid = (await File.ReadAllTextAsync(Path.Combine(_directory, "run", "n1.pid"))).Split(' ')[0];
        string status = await File.ReadAllTextAsync($"/proc/{pid}/status");
        string mask = status.Split('\n').Single(line => line.StartsWith("SigIgn:"))["SigIgn:".Length..];
        Assert.Equal(1, Convert.ToInt64(mask.Trim(), 16) & 1);
    }

    [Theory]
    [InlineData("exit 1", true, 1, "n1.log")]
    [InlineData("sleep 1; echo the log is damaged", true, 1, "n1.log")]
    [InlineData("exit 1", false, 1, "n1 has lost its data")]
    [InlineData(null, true, 2, "set RAFTSTORE")]
    public async Task Start_NodeCannotRun_FailsAndSaysWhy(
        string? server,
        bool hasData,
        int expectedCode,
        string expected
    )
    {
        Directory.CreateDirectory(Path.Combine(_directory, "run"));
        Directory.CreateDirectory(Path.Combine(_directory, hasData ? "n1" : "n2"));
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), $"3 {_basePort} 3\n");
        await File.WriteAllTextAsync(Path.Combine(_directory, "run", "formed"), "");
        _server = Path.Combine(_directory, "run", "server");
        if (server is not null)
        {
            await File.WriteAllTextAsync(_server, $"#!/bin/sh\n{server}\n");
            File.SetUnixFileMode(_server, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }

        (int code, string output) = await RunAsync(_basePort, "start", "1");

        Assert.True(code == expectedCode && output.Contains(expected), $"{code}: {output}");
    }

    [Fact]
    public async Task Up_BadTimeout_IsRefusedBeforeAnythingChanges()
    {
        using Process process = Start(_basePort, ["up"], timeout: "soon");
        string said = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();

        Assert.Contains("KVCTL_TIMEOUT", said);
        Assert.Equal((2, false), (process.ExitCode, Directory.Exists(_directory)));
    }

    [Fact]
    public async Task Up_DataDirIsAFile_SaysSo()
    {
        await File.WriteAllTextAsync(_directory, "");
        try
        {
            (int code, string output) = await RunAsync(_basePort, "up");

            Assert.Equal(2, code);
            Assert.Contains($"DATA_DIR={_directory} is not a directory", output);
        }
        finally
        {
            File.Delete(_directory);
        }
    }

    [Fact]
    public async Task Up_DataDirCannotBeCreated_SaysSo()
    {
        using Process process = Start(_basePort, ["up"], directory: "/proc/raftstore");
        string said = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();

        // The script may first say that it waits for another test's build.
        Assert.EndsWith("Cannot write to /proc/raftstore: set DATA_DIR to another directory.\n", said);
        Assert.Equal(2, process.ExitCode);
    }

    [Fact]
    public async Task Kill_NodeOfAnotherCluster_IsRefused()
    {
        Directory.CreateDirectory(_directory);
        await File.WriteAllTextAsync(Path.Combine(_directory, "cluster.conf"), $"3 {_basePort} 3\n");
        using Process process = Start(_basePort, ["kill", "n1"], "127.0.0.1:7401");
        string said = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();

        Assert.Equal(2, process.ExitCode);
        Assert.Contains($"n1 at 127.0.0.1:7401 is not in {_directory}: set DATA_DIR", said);
    }

    // Defect: "heal 1" healed everything, as if the 1 were not there.
    [Theory]
    [InlineData("heal", "1")]
    [InlineData("down", "now")]
    [InlineData("status", "1")]
    [InlineData("wipe", "all")]
    [InlineData("add", "4")]
    [InlineData("kill", "1", "2")]
    [InlineData("logs", "1", "-f", "2")]
    public async Task Verb_TooManyArguments_IsRefused(params string[] arguments)
    {
        (int code, string output) = await RunAsync(_basePort, arguments);

        Assert.Equal(2, code);
        Assert.StartsWith($"{arguments[0]} takes ", output);
        Assert.Contains($"'{arguments[^1]}'", output);
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await RunAsync(_usedPort ?? _basePort, "wipe");

    private async Task<(int Code, string Output)> RunAsync(int basePort, params string[] arguments)
    {
        using Process process = Start(basePort, arguments);
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, output + await errors);
    }

    private Process Start(
        int basePort,
        string[] arguments,
        string? nodeAddress = null,
        string? directory = null,
        string timeout = "2m"
    )
    {
        string script = Path.Combine(ServerProgram.RepositoryRoot, "scripts", "cluster.sh");

        // Tests that run in the background of a shell inherit that Ctrl-C is ignored.
        var start = new ProcessStartInfo("env", ["--default-signal=INT", "bash", script, .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["DATA_DIR"] = directory ?? _directory,
                ["BASE_PORT"] = basePort.ToString(),
                ["RAFTSTORE_NODE_ADDRESS"] = nodeAddress,
                ["RAFTSTORE"] = _server,
                ["KVCTL_TIMEOUT"] = timeout,
            },
        };
        return Process.Start(start)!;
    }
}
