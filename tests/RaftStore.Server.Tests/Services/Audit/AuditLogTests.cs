using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Settings;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Audit;

namespace RaftStore.Services.Tests.Audit;

public sealed class AuditLogTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Path => _directory.PathOf("audit");

    public AuditLogTests() => Requires.Linux("it reads an open log, and uses /dev/full");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Requests_OfBothApis_LeaveALineWithTheirKeysAndNoValue()
    {
        await using (TestServer server = await TestServer.StartReadyAsync(("audit-log", Path)))
        {
            await SendAsync(server, "PUT", "/v1/kv/app/x", "hidden");
            await SendAsync(server, "PUT", "/v1/auth/users/root", """{"password":"hidden","roles":["root"]}""");
            await SendAsync(server, "POST", "/v1/auth/enable", "");
            await SendAsync(server, "GET", "/v1/kv?prefix=app/", null);
            await SendAsync(server, "GET", "/v1/kv?prefix=app/", null, "root", "hidden");
            await SendAsync(
                server,
                "POST",
                "/v1/txn",
                """{"encoding":"utf8","compare":[{"key":"a","target":"exists","op":"=","value":false}],"success":[{"put":{"key":"b","value":"hidden"}}]}""",
                "root",
                "hidden"
            );
            using EtcdCaller etcd = new(server.BaseAddress);
            await etcd.RefusalAsync(EtcdMethods.Put, new PutRequest { Key = "c"u8.ToArray() });
            await etcd.RefusalAsync(
                EtcdMethods.Authenticate,
                new AuthenticateRequest { Name = "ada", Password = "hidden" }
            );
            await SendAsync(server, "PUT", "/v1/auth/users/ada", """{"password":"hers"}""", "root", "hidden");
            await SendAsync(server, "GET", "/v1/kv/c", null, "ada", "hidden");
            await SendAsync(server, "POST", "/v3/kv/range", """{"key":"YQ=="}""", "ada", "hers");
            await etcd.RefusalAsync(
                EtcdMethods.Put,
                new PutRequest { Key = "c"u8.ToArray() },
                new Metadata { { "authorization", Basic("ada", "hers") } }
            );
        }

        JsonNode[] lines = [.. (await File.ReadAllLinesAsync(Path)).Select(line => JsonNode.Parse(line)!)];
        string[] said =
        [
            .. lines.Select(line =>
                string.Join(
                    ' ',
                    line["who"] ?? "nobody",
                    line["action"],
                    line["about"] ?? line["key"] ?? line["prefix"] ?? line["keys"]?.ToJsonString(),
                    line["outcome"],
                    line["revision"]
                )
            ),
        ];
        Assert.Equal(
            [
                "nobody PUT /v1/kv app/x ok 2",
                "nobody PUT /v1/auth/users/root root ok 2",
                "nobody POST /v1/auth/enable  ok 2",
                "nobody GET /v1/kv  unauthenticated ",
                "root GET /v1/kv app/ ok 2",
                """root POST /v1/txn [{"key":"a"},{"key":"b","write":true}] ok 3""",
                "nobody POST /etcdserverpb.KV/Put  unauthenticated ",
                "nobody POST /etcdserverpb.Auth/Authenticate ada unauthenticated ",
                "root PUT /v1/auth/users/ada ada ok 3",
                "nobody GET /v1/kv ada unauthenticated ",
                "ada POST /v3/kv/range a forbidden 3",
                "ada POST /etcdserverpb.KV/Put c forbidden 3",
            ],
            said
        );
        Assert.All(lines, line => Assert.Equal("127.0.0.1", (string?)line["from"]));
        Assert.DoesNotContain("hidden", await File.ReadAllTextAsync(Path));
        Assert.True(
            OperatingSystem.IsWindows()
                || File.GetUnixFileMode(Path) == (UnixFileMode.UserRead | UnixFileMode.UserWrite)
        );
    }

    [Fact]
    public async Task Requests_OfAUserWithoutARole_LeaveShortAndTrueLines()
    {
        await using (TestServer server = await TestServer.StartReadyAsync(("audit-log", Path)))
        {
            await SendAsync(server, "POST", "/v1/locks/secret", """{"owner":"o","ttl":"1h"}""");
            await SendAsync(server, "PUT", "/v1/auth/users/root", """{"password":"hidden","roles":["root"]}""");
            await SendAsync(server, "PUT", "/v1/auth/users/ada", """{"password":"hers"}""");
            await SendAsync(server, "POST", "/v1/auth/enable", "");
            await SendAsync(server, "GET", "/v1/locks", null, "ada", "hers");
            await SendAsync(
                server,
                "POST",
                "/v3/kv/range",
                $$"""{"key":"{{Convert.ToBase64String(new byte[100_000])}}"}""",
                "ada",
                "hers"
            );
            await SendAsync(server, "GET", "/metrics", null, "ada", "a guess");
        }

        string[] lines = await File.ReadAllLinesAsync(Path);
        Assert.Matches("secret/.*\"ok\"", Assert.Single(lines, line => line.Contains("secret")));
        Assert.All(lines, line => Assert.InRange(line.Length, 1, 10_000));
        Assert.Contains(lines, line => line.Contains("GET /metrics") && line.Contains("ada"));
    }

    // Defect: twenty reads, or the read of a range around it, hid a write.
    [Theory]
    [InlineData("success", true)]
    [InlineData("failure", false)]
    public async Task Transaction_WriteBehindManyReads_IsNamed(string branch, bool succeeded)
    {
        string reads = string.Concat(Enumerable.Range(0, 100).Select(i => $$$"""{"get":{"key":"{{{i}}}"}},"""));
        await using (TestServer server = await TestServer.StartReadyAsync(("audit-log", Path)))
        {
            await SendAsync(
                server,
                "POST",
                "/v1/txn",
                $$$"""
                {"encoding":"utf8","compare":[{"key":"a","target":"version","op":"=","value":{{{(
                    succeeded ? 0 : 1
                )}}} }],
                "{{{branch}}}":[{{{reads}}}{"get":{"prefix":"app/"}},{"put":{"key":"app/x","value":"1"}}]}
                """
            );
        }

        JsonNode line = JsonNode.Parse(await File.ReadAllTextAsync(Path))!;
        Assert.Equal(
            "app/x",
            (string?)Assert.Single(line["keys"]!.AsArray(), key => key!["write"] is not null)!["key"]
        );
        Assert.Equal(succeeded, (bool?)line["succeeded"]);
    }

    // Defect: no limit held on routes of administration, and the unauthenticated client's lines pushed all others out
    // of the files in half a minute.
    [Fact]
    public async Task UnauthenticatedClient_FloodsWithLongPaths_IsLimitedAndCounted()
    {
        const int Requests = 1500;
        await using (TestServer server = await TestServer.StartReadyAsync(("audit-log", Path), ("rate-limit", "1")))
        {
            await SendAsync(server, "PUT", "/v1/auth/users/root", """{"password":"his","roles":["root"]}""");
            await SendAsync(server, "POST", "/v1/auth/enable", "");
            for (int i = 0; i < Requests; i++)
            {
                await SendAsync(server, "GET", "/v1/auth/users/" + new string('x', 1000), null);
            }

            await SendAsync(server, "GET", "/v1/status", null, "root", "his");
            await SendAsync(server, "GET", "/v1/status", null, "root", "his");
        }

        JsonNode[] lines = [.. (await File.ReadAllLinesAsync(Path)).Select(line => JsonNode.Parse(line)!)];
        Assert.InRange(lines.Length, 1000, Requests - 1);
        Assert.Equal(Requests + 4, lines.Sum(line => 1 + ((int?)line["skipped"] ?? 0)));
        Assert.All(lines, line => Assert.InRange(line.ToJsonString().Length, 1, 500));
        Assert.Contains(lines, line => (string?)line["outcome"] == "rate-limited");
        Assert.Equal("ok", (string?)lines[^1]["outcome"]);
    }

    [Fact]
    public async Task WrongPassword_DuringAFlood_IsWritten()
    {
        await using (
            AuditLog log = new(
                new AuditSettings(Path, 1 << 20, RefusesWhenFull: false),
                "n1",
                Supervisors.Strict(),
                NullLogger.Instance
            )
        )
        {
            for (int i = 0; i <= 2000; i++)
            {
                log.Write(
                    Line("key") with
                    {
                        Outcome = "unauthenticated",
                        About = i == 2000 ? "admin" : null,
                    },
                    mayBeFlood: true
                );
            }
        }

        Assert.True(NewestHas("admin"));
    }

    [Fact]
    public async Task File_Full_IsRenamedAndTheOldestDeleted()
    {
        await using (
            AuditLog log = new(
                new AuditSettings(Path, 1000, RefusesWhenFull: false),
                "n1",
                Supervisors.Strict(),
                NullLogger.Instance
            )
        )
        {
            for (int i = 0; i < 100; i++)
            {
                log.Write(Line($"key {i}"));
                Eventually.True(() => NewestHas($"\"key {i}\""), "the line is written");
            }
        }

        Assert.Equal(11, Directory.GetFiles(_directory.FullName).Length);
        Assert.Contains("key 99", await File.ReadAllTextAsync(Path));
        Assert.All(Directory.GetFiles(_directory.FullName), file => Assert.InRange(new FileInfo(file).Length, 1, 1000));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Disk_Full_DropsLinesOrRefusesRequests(bool refuses)
    {
        AuditLog log = new(
            new AuditSettings("/dev/full", 1 << 20, refuses),
            "n1",
            Supervisors.Strict(),
            NullLogger.Instance
        );
        log.Write(Line("key"));

        Eventually.True(() => refuses ? log.MustRefuse : log.Dropped == 1, "the log has noticed");
        Assert.Equal(refuses, log.MustRefuse);

        // Defect: with a second line waiting, the node could not be stopped.
        log.Write(Line("next"));
        await log.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(2, log.Dropped);
    }

    private bool NewestHas(string text)
    {
        try
        {
            return File.ReadAllText(Path).Contains(text);
        }
        catch (FileNotFoundException)
        {
            // It is just being renamed.
            return false;
        }
    }

    private static AuditLine Line(string key) =>
        new(
            DateTimeOffset.UnixEpoch,
            "ada",
            "127.0.0.1",
            "PUT /v1/kv",
            About: null,
            [new(KvRange.Only(Encoding.UTF8.GetBytes(key)), IsWrite: true)],
            "ok",
            1
        );

    private static string Basic(string user, string? password) =>
        "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{password}"));

    private static async Task SendAsync(
        TestServer server,
        string method,
        string target,
        string? body,
        string? user = null,
        string? password = null
    )
    {
        using HttpRequestMessage request = new(new HttpMethod(method), new Uri(server.BaseAddress, target));
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, "application/json");
        request.Headers.Authorization = user is null ? null : AuthenticationHeaderValue.Parse(Basic(user, password));
        using HttpResponseMessage response = await server.Client.SendAsync(request);
        Assert.NotEqual(HttpStatusCode.InternalServerError, response.StatusCode);
    }
}
