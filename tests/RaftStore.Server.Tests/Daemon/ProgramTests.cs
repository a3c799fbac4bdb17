using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Daemon.Tests;

public sealed class ProgramTests : IDisposable
{
    private static readonly string[] Server = [ServerProgram.DotnetPath, ServerProgram.DllPath];

    /// <summary>The server would refuse this variable of the tests as an unknown setting.</summary>
    private static readonly string[] Unset = ["-u", "RAFTSTORE_UPDATE_REFERENCE"];

    private readonly TempDirectory _directory = new();
    private readonly int _port = Ports.Next();

    private string Data => _directory.PathOf("data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Start_BadSetting_Exits2WithOneLineAndWritesNothing()
    {
        (int exitCode, string errors) = await RunAsync("--data", Data, "--heartbeat-interval", "soon");

        Assert.Equal(2, exitCode);
        Assert.Equal(
            "raftstore: --heartbeat-interval 'soon' is not a duration: write a whole number with ms, s, m or h, such as 100ms.",
            errors.TrimEnd()
        );
        Assert.False(Directory.Exists(Data));
    }

    [Theory]
    [Trait("Category", "Processes")]
    [InlineData("--environment")]
    [InlineData("--contentRoot")]
    [InlineData("--urls")]
    public async Task Start_FrameworkSetting_Exits2NamingIt(string flag)
    {
        (int exitCode, string errors) = await RunAsync("--data", Data, flag, "x");

        Assert.Equal(
            (2, $"raftstore: '{flag}' is not a setting. raftstore --help lists them."),
            (exitCode, errors.TrimEnd())
        );
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_ClientPortInUse_Exits2AndLeavesNoData()
    {
        using TcpListener taken = Ports.Listen();
        int port = ((IPEndPoint)taken.LocalEndpoint).Port;

        (int exitCode, string errors) = await RunAsync(
            "--data",
            Data,
            "--listen",
            $"http://127.0.0.1:{port}",
            "--peer-listen",
            "127.0.0.1:0"
        );

        Assert.Equal(2, exitCode);
        Assert.Contains($"127.0.0.1:{port}", Assert.Single(errors.TrimEnd().Split('\n')));
        Assert.False(Directory.Exists(Data));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_JsonLogAndPortInUse_WritesOnlyJsonUpToTheFatalError()
    {
        using TcpListener taken = Ports.Listen();

        ProgramResult ran = await RunToEndAsync(
            "--data",
            Data,
            "--listen",
            $"http://{taken.LocalEndpoint}",
            "--log-format",
            "json"
        );

        Assert.Equal(2, ran.Code);
        JsonNode[] lines = [.. ran.Printed.TrimEnd().Split('\n').Select(line => JsonNode.Parse(line)!)];
        Assert.All(lines, line => Assert.Matches(@"^\d{4}-\d\d-\d\dT[\d:.]{12}Z$", (string?)line["Timestamp"]));
        Assert.Equal((1000, Data), ((int)lines[0]["EventId"]!, (string?)lines[0]["State"]!["DataPath"]));
        Assert.Equal("Critical", (string?)lines[^1]["LogLevel"]);
        Assert.Contains($"{taken.LocalEndpoint}", (string?)lines[^1]["Message"]);
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_AddressOfAnotherMachine_WaitsUntilItIsStoppedAndLeavesNoData()
    {
        using ServerProcess node = ServerProcess.Start([
            "--data",
            Data,
            "--listen",
            "http://192.0.2.1:7400",
            "--insecure",
            "--peer-listen",
            "127.0.0.1:0",
        ]);

        await node.PrintsAsync("Waiting for the address 192.0.2.1 (--listen)");
        node.Terminate();

        Assert.Equal(0, await node.ExitCodeAsync());
        Assert.False(Directory.Exists(Data));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_PeerPortInUse_Exits2()
    {
        using TcpListener taken = Ports.Listen();
        int port = ((IPEndPoint)taken.LocalEndpoint).Port;

        (int exitCode, string errors) = await RunAsync(
            "--data",
            Data,
            "--listen",
            "http://127.0.0.1:0",
            "--peer-listen",
            $"127.0.0.1:{port}"
        );

        Assert.Equal(2, exitCode);
        Assert.Contains($"127.0.0.1:{port}", Assert.Single(errors.TrimEnd().Split('\n')));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_ForeignDirectory_Exits3NamingIt()
    {
        Directory.CreateDirectory(Data);
        await File.WriteAllTextAsync(Path.Combine(Data, "holiday.jpg"), "not ours");

        (int exitCode, string errors) = await RunAsync(
            "--data",
            Data,
            "--listen",
            "http://127.0.0.1:0",
            "--peer-listen",
            "127.0.0.1:0"
        );

        Assert.Equal(3, exitCode);
        Assert.Contains(Data, Assert.Single(errors.TrimEnd().Split('\n')));
        Assert.Equal(["holiday.jpg"], Directory.GetFileSystemEntries(Data).Select(Path.GetFileName));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Start_DirectoryInUse_Exits3()
    {
        using ServerProcess first = await StartReadyAsync();

        (int exitCode, string errors) = await RunAsync(
            "--data",
            Data,
            "--listen",
            "http://127.0.0.1:0",
            "--peer-listen",
            "127.0.0.1:0"
        );

        Assert.Equal(3, exitCode);
        Assert.Single(errors.TrimEnd().Split('\n'));
        first.Terminate();
        Assert.Equal(0, await first.ExitCodeAsync());
    }

    [Fact]
    public async Task Terminate_WithAWriteInFlight_FinishesItAndExits0()
    {
        using ServerProcess process = await StartReadyAsync();
        using TcpClient client = await BeginWriteAsync(process);

        process.Terminate();
        await process.PrintsAsync("Stopping");
        await client.GetStream().WriteAsync("lf"u8.ToArray());
        MemoryStream received = new();
        await client.GetStream().CopyToAsync(received);

        Assert.Equal(200, RawHttp.Parse(received.ToArray()).Status);
        Assert.Equal(0, await process.ExitCodeAsync());
        using ServerProcess again = await StartReadyAsync();
        using HttpClient reader = new();
        Assert.Equal("half", await reader.GetStringAsync($"http://127.0.0.1:{_port}/v1/kv/inflight"));
        again.Terminate();
        Assert.Equal(0, await again.ExitCodeAsync());
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Request_RunsOutOfMemory_Exits5()
    {
        // The budget is far above the heap's limit, so it admits a body whose buffer does not fit.
        using ServerProcess process = await StartReadyAsync($"DOTNET_GCHeapHardLimit={32 << 20:x}");
        using HttpClient client = new() { BaseAddress = new Uri($"http://127.0.0.1:{_port}") };
        using StringContent larger = new("""{"valueBytesMax":16777216}""", Encoding.UTF8, "application/json");
        await Eventually.HoldsAsync("the limit is raised", async () =>
            (await client.PatchAsync("/v1/cluster/settings", larger)).IsSuccessStatusCode
        );

        await Assert.ThrowsAsync<HttpRequestException>(() =>
            client.PutAsync("/v1/kv/k", new ByteArrayContent(new byte[16 << 20]))
        );

        Assert.Equal(5, await process.ExitCodeAsync());
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Terminate_Twice_ExitsAtOnce()
    {
        using ServerProcess process = await StartReadyAsync();
        using TcpClient client = await BeginWriteAsync(process);

        process.Terminate();
        await process.PrintsAsync("Stopping");
        process.Terminate();

        Assert.Equal(143, await process.ExitCodeAsync());
    }

    private static Task<ProgramResult> RunToEndAsync(params string[] arguments) =>
        ProgramResult.RunAsync("env", [.. Unset, .. Server, .. arguments]);

    /// <summary>Runs the server until it refuses to start. No refusal prints a stack trace.</summary>
    private static async Task<(int ExitCode, string Errors)> RunAsync(params string[] arguments)
    {
        ProgramResult ran = await RunToEndAsync(arguments);
        Assert.DoesNotContain("   at ", ran.Printed);
        return (ran.Code, ran.Errors);
    }

    /// <summary>Sends a write without the end of its body.</summary>
    private async Task<TcpClient> BeginWriteAsync(ServerProcess process)
    {
        TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, _port);
        await client
            .GetStream()
            .WriteAsync(
                "PUT /v1/kv/inflight HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n"u8.ToArray()
            );

        // The interim response proves that the server has accepted the request and is reading its body.
        byte[] interim = new byte[25];
        await client.GetStream().ReadExactlyAsync(interim);
        Assert.StartsWith("HTTP/1.1 100", Encoding.ASCII.GetString(interim));
        await client.GetStream().WriteAsync("ha"u8.ToArray());
        Assert.DoesNotContain("Stopping", process.Output);
        return client;
    }

    /// <param name="variables">Environment variables, as <c>NAME=value</c>.</param>
    private async Task<ServerProcess> StartReadyAsync(params string[] variables)
    {
        string address = $"http://127.0.0.1:{_port}";
        ServerProcess process = ServerProcess.StartProgram([
            "env",
            .. Unset,
            .. variables,
            .. Server,
            "--data",
            Data,
            "--listen",
            address,
            "--peer-listen",
            "127.0.0.1:0",
            "--heartbeat-interval",
            "15ms",
            "--election-timeout-min",
            "150ms",
            "--max-memory",
            "1GiB",
        ]);
        using NodeClient client = new(address);
        await Eventually.HoldsAsync("the process is ready", client.IsReadyAsync, () => process.Output);
        return process;
    }
}
