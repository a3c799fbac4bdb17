using System.Text;
using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Bench;

/// <summary>The load generator against an HTTP server, over real sockets.</summary>
public sealed class BenchCommandTests
{
    private const string Written = """{"revision":7,"version":1}""";
    private const string Led = """{"clusterId":"c","leader":"n1","term":1,"commitIndex":1,"members":[]}""";

    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public async Task Bench_Put_CountsEveryResponseAndWritesAKeyOnce(int clients)
    {
        using var server = new ScriptedServer(Reply.Json(200, Written)) { Cluster = Led };

        JsonElement json = await RunAsync(0, server, "put", "--clients", $"{clients}", "--value-size", "33");

        JsonElement run = Assert.Single(json.Items("runs"));
        ScriptedRequest[] puts = [.. server.Requests.Where(request => request.Method == "PUT")];
        Assert.InRange(run.Number("operations"), 1, puts.Length);
        Assert.Equal(puts.Length, puts.Select(request => request.Target).Distinct().Count());
        Assert.All(puts, request => Assert.Equal(33, request.Body.Length));
        Assert.Empty(run.GetProperty("errors").EnumerateObject());
        Assert.True(run.GetProperty("latencyMs").GetProperty("p50").GetDouble() > 0);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public async Task Bench_Get_WritesTheKeysFirstAndReadsOnlyThose(int clients)
    {
        using var server = new ScriptedServer(request =>
            request.Method == "PUT" ? Reply.Json(200, Written) : Reply.Value("v", 3)
        )
        {
            Cluster = Led,
        };

        JsonElement json = await RunAsync(0, server, "get", "--clients", $"{clients}", "--keys", "20");

        var written = server
            .Requests.Where(request => request.Method == "PUT")
            .Select(request => request.Target)
            .ToHashSet();
        Assert.Equal(20, written.Count);
        Assert.All(
            server.Requests.Where(request => request.Method == "GET" && request.Target != "/v1/status"),
            request => Assert.Contains(request.Target, written)
        );
        Assert.Empty(json.GetProperty("runs")[0].GetProperty("errors").EnumerateObject());
    }

    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public async Task Bench_Errors_AreCountedByStatusAndOutcome(int clients)
    {
        using var server = new ScriptedServer(
            (_, before) =>
                (before % 4) switch
                {
                    0 => Reply.Problem(503, "no-leader", "not-applied"),
                    1 => Reply.Problem(504, "timed-out", "unknown"),
                    2 => Reply.Close,
                    _ => Reply.Json(200, Written),
                }
        )
        {
            Cluster = Led,
        };

        JsonElement json = await RunAsync(0, server, "put", "--clients", $"{clients}");

        JsonElement errors = json.GetProperty("runs")[0].GetProperty("errors");
        Assert.Equal(
            ["503 not-applied", "504 unknown", "connection closed"],
            errors.EnumerateObject().Select(error => error.Name)
        );
        Assert.All(errors.EnumerateObject(), error => Assert.True(error.Value.GetInt64() > 0));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public async Task Bench_NothingSucceeds_ExitsWith4(int clients)
    {
        using var server = new ScriptedServer(request =>
            request.Target == "/v1/status" ? Reply.Json(200, "{}") : Reply.Empty(500)
        )
        {
            Cluster = Led,
        };

        JsonElement json = await RunAsync(4, server, "put", "--clients", $"{clients}");

        Assert.Equal(0, json.GetProperty("runs")[0].Number("operations"));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(8)]
    public Task Bench_NodeStops_UsesTheOther(int clients) =>
        ShortRuns.RepeatAsync(async time =>
        {
            using var stays = new ScriptedServer(Reply.Json(200, Written)) { Cluster = Led };
            ScriptedServer? goes = null;
            goes = new ScriptedServer(
                (_, before) =>
                {
                    if (before > 20)
                    {
                        goes!.Dispose();
                        return Reply.Close;
                    }

                    return Reply.Json(200, Written);
                }
            )
            {
                Cluster = Led,
            };

            using ScriptedServer owned = goes;

            Shell.Ran ran = await Shell.RunAsync(
                [goes.Endpoint, stays.Endpoint],
                "bench",
                "put",
                "--clients",
                $"{clients}",
                "--duration",
                ShortRuns.Text(time),
                "--warmup",
                "0s",
                "-o",
                "json"
            );
            if (goes.Requests.Count <= 21 || stays.Connections <= clients / 2)
            {
                // The clients have not moved yet. If they never do, the test fails.
                return false;
            }

            Assert.Equal(0, ran.Code);
            return true;
        });

    [Theory]
    [InlineData(2)]
    [InlineData(6)]
    public async Task Bench_ValueLargerThanTheSocketsBuffers_ArrivesWhole(int keys)
    {
        using var server = new ScriptedServer(request =>
            request.Method == "PUT" ? Reply.Json(200, Written) : Reply.Value("v", 3)
        )
        {
            Cluster = Led,
        };

        // On a busy machine no read may succeed within the time that is measured: the values were written before it.
        await Shell.RunAsync(
            server,
            [
                "bench",
                "get",
                "--clients",
                "1",
                "--keys",
                $"{keys}",
                "--value-size",
                "8000000",
                "--duration",
                "10ms",
                "--warmup",
                "0s",
            ]
        );

        Assert.All(server.Requests.Where(request => request.Method == "PUT"), request =>
            Assert.Equal(8_000_000, request.Body.Length)
        );
        Assert.Equal(
            keys,
            server
                .Requests.Where(request => request.Method == "PUT")
                .Select(request => request.Target)
                .Distinct()
                .Count()
        );
    }

    [Theory]
    [InlineData("put", "raftstore", "PUT", "/v1/kv/bench/000000000000000000", 256)]
    [InlineData("get", "raftstore", "GET", "/v1/kv/bench/000000000000000000", 0)]
    [InlineData("stale", "raftstore", "GET", "/v1/kv/bench/000000000000000000?consistency=stale", 0)]
    [InlineData("put", "null", "PUT", "/", 256)]
    [InlineData("get", "null", "GET", "/", 0)]
    public async Task Bench_Workload_SendsItsRequest(
        string workload,
        string target,
        string method,
        string path,
        int bodyBytes
    )
    {
        using var server = new ScriptedServer(Reply.Json(200, Written)) { Cluster = Led };

        await RunAsync(0, server, workload, "--target", target, "--clients", "1", "--keys", "1", "--skip-preload");

        ScriptedRequest last = server.Requests[^1];
        Assert.Equal(
            (method, path, bodyBytes, server.Endpoint.Authority),
            (last.Method, last.Target, last.Body.Length, last.Headers["Host"])
        );
    }

    [Theory]
    [InlineData("SSH-2.0-OpenSSH_9.2\r\n\r\n", 0, "malformed response")]
    [InlineData("HTTP/1.1 200 OK\r\nX: ", 100_000, "malformed response")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n", 10, "connection closed")]
    [InlineData("HTTP/1.1 500 Error\r\nContent-Length: 99999999999\r\n\r\n", 2000, "500")]
    public async Task Bench_HostileResponse_IsCountedAsAnError(string start, int padding, string label)
    {
        Reply reply = Reply.Close with { Bytes = Encoding.ASCII.GetBytes(start + new string('x', padding)) };
        using var server = new ScriptedServer(_ => reply);

        JsonElement json = await RunAsync(4, server, "put", "--target", "null", "--clients", "1");

        Assert.Contains(
            label,
            json.GetProperty("runs")[0].GetProperty("errors").EnumerateObject().Select(error => error.Name)
        );
    }

    [Fact]
    public async Task Bench_Mixed_ReportsReadsAndWritesApart()
    {
        using var server = new ScriptedServer(request =>
            request.Method == "PUT" ? Reply.Json(200, Written) : Reply.Value("v", 3)
        )
        {
            Cluster = Led,
        };

        JsonElement run = (await RunAsync(0, server, "mixed", "--keys", "5", "--clients", "1")).GetProperty("runs")[0];

        Assert.True(run.GetProperty("readLatencyMs").GetProperty("p50").GetDouble() > 0);
        Assert.True(run.GetProperty("writeLatencyMs").GetProperty("p50").GetDouble() > 0);
    }

    [Fact]
    public async Task Bench_OwnPid_CountsItsTime()
    {
        string table = await TableAsync(isTerminal: false);

        Assert.Contains("servers µs/op", table);
        Assert.DoesNotContain("?", table);
    }

    [Fact]
    public async Task Bench_NarrowTerminal_FitsIn80Columns()
    {
        string table = await TableAsync(isTerminal: true);

        Assert.Contains("servers µs/op", table);
        Assert.All(table.Split('\n'), line => Assert.InRange(line.Length, 0, 80));
    }

    [Fact]
    public async Task Bench_NoNodeResponds_ExitsWith4()
    {
        Shell.Ran ran = await Shell.RunAsync([ScriptedServer.RefusingEndpoint()], "bench", "put");

        ran.AssertExit(4, "");
        Assert.Contains("no endpoint accepts a connection", ran.Error);
    }

    [Fact]
    public async Task Bench_PreloadKeepsFailing_ExitsWith4()
    {
        using var server = new ScriptedServer(Reply.Empty(500)) { Cluster = Led };

        Shell.Ran ran = await Shell.RunAsync(
            server,
            "bench",
            "get",
            "--keys",
            "3",
            "--clients",
            "1",
            "--timeout",
            "10s"
        );

        ran.AssertReports(4, "could not be written");
    }

    [Theory]
    [InlineData("sprint")]
    [InlineData("put --clients 0")]
    [InlineData("put --clients 1,x")]
    [InlineData("put --duration 10")]
    [InlineData("put --value-size -1")]
    [InlineData("put --value-size 16777217")]
    [InlineData("get --keys 0")]
    [InlineData("mixed --reads 101")]
    [InlineData("put --target consul")]
    [InlineData("put --pids 0")]
    [InlineData("put --pids 2147483647")]
    [InlineData("put --threads 0")]
    public async Task Bench_InvalidOption_ExitsWith2(string line)
    {
        Shell.Ran ran = await Shell.RunAsync(["bench", .. line.Split(' ')]);

        ran.AssertExit(2, "");
    }

    private static Task<JsonElement> RunAsync(int code, ScriptedServer server, params string[] args) =>
        ShortRuns.BenchAsync(code, server.Endpoint, args);

    /// <summary>The table of a run in which a request succeeded, with the CPU time of this process.</summary>
    private static async Task<string> TableAsync(bool isTerminal)
    {
        using var server = new ScriptedServer(Reply.Empty(200)) { Cluster = Led };
        Shell.Ran ran = null!;
        await ShortRuns.RepeatAsync(async time =>
        {
            ran = await Shell.RunAsync(
                [
                    "bench",
                    "put",
                    "--target",
                    "null",
                    "--clients",
                    "1",
                    "--duration",
                    ShortRuns.Text(time),
                    "--warmup",
                    "0s",
                    "--endpoints",
                    server.Endpoint.ToString(),
                    "--pids",
                    $"{Environment.ProcessId}",
                ],
                [],
                isTerminal,
                _ => null
            );
            return !ran.Error.Contains("no request succeeded");
        });
        Assert.Equal(0, ran.Code);
        return ran.Text;
    }
}
