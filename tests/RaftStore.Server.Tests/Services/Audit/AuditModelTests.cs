using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Audit;

/// <summary>
/// Makes random calls over HTTP, gRPC and etcd's gateway. A model predicts each line of the audit log, without looking
/// at the responses.
/// </summary>
public sealed class AuditModelTests : IAsyncLifetime
{
    private const string Forbidden = "forbidden";

    private static readonly string[] Tenants = ["ada", "bob"];

    private readonly TempDirectory _directory = new();
    private readonly Dictionary<string, string> _tokens = [];
    private readonly Dictionary<string, SortedSet<string>> _roles = Tenants.ToDictionary(
        user => user,
        user => new SortedSet<string> { user }
    );
    private readonly HashSet<long> _leases = [];

    /// <summary>For each revision, its keys with their leases.</summary>
    private readonly List<SortedDictionary<string, long>> _history =
    [
        [],
        [],
    ];
    private readonly Random _random = new(1);
    private TestServer _server = null!;
    private TestAccounts _accounts = null!;
    private EtcdCaller _etcd = null!;
    private StreamReader _log = null!;
    private string _unread = "";
    private string _user = "root";
    private Protocol _protocol;

    private enum Protocol
    {
        Http,
        Grpc,
        Gateway,
    }

    private int Revision => _history.Count - 1;

    private Metadata Token => [new("token", _tokens[_user])];

    private string NoLease => _protocol == Protocol.Http ? "lease-not-found" : "etcdserver: requested lease not found";

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync(("audit-log", _directory.PathOf("audit")));
        _etcd = new EtcdCaller(_server.BaseAddress);
        _log = new StreamReader(
            new FileStream(_directory.PathOf("audit"), FileMode.Open, FileAccess.Read, FileShare.ReadWrite)
        );
        _accounts = await TestAccounts.EnableAsync(_server.Client);
        _tokens["ada"] = await _accounts.LogInAsync("ada");
        _tokens["bob"] = await _accounts.LogInAsync("bob");
        _tokens["root"] = await _accounts.LogInAsync("root");
        await SkipLinesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _log.Dispose();
        _etcd.Dispose();
        await _server.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task RandomCalls_OnBothApis_LeaveTheLinesOfTheModel()
    {
        Func<string, long, Task<JsonObject>>[] calls =
        [
            PutAsync,
            PutAsync,
            PutAsync,
            GetAsync,
            DeleteAsync,
            GrantAsync,
            GrantAsync,
            RenewAsync,
            RevokeAsync,
            ToggleRoleAsync,
        ];
        HashSet<string> seen = [];
        for (int step = 0; step < 500; step++)
        {
            _user = Tenants[_random.Next(2)];
            _protocol = (Protocol)_random.Next(3);
            var call = calls[_random.Next(calls.Length)];

            JsonObject expected = await call($"{Tenants[_random.Next(2)]}/{_random.Next(3)}", _random.Next(1, 3));

            await AssertLineAsync(expected);
            seen.Add($"{call.Method.Name} {expected["outcome"]}");
        }

        Assert.Superset(
            new HashSet<string>
            {
                "RenewAsync ok",
                "RenewAsync forbidden",
                "RevokeAsync ok",
                "RevokeAsync forbidden",
                "GetAsync ok",
            },
            seen
        );
    }

    [Fact]
    public async Task Revoke_LeaseWithManyKeys_HasTheirCommonPrefix()
    {
        await GrantAsync("", lease: 1);
        for (int i = 0; i < 17; i++)
        {
            await SendAsync($"PUT /v1/kv/ada/{i}?lease=1", "");
        }

        await SkipLinesAsync();

        await SendAsync("DELETE /v1/leases/1");

        await AssertLineAsync("""{"lease":"1","prefix":"ada/","write":true,"outcome":"ok","revision":19}""");
    }

    [Fact]
    public async Task AccessFile_SeveralUsers_HasALineForEach()
    {
        await SendAsync(
            "POST /v1/auth/access",
            """{"access":{"users":[{"name":"u1","roles":["ada"]},{"name":"u2","roles":["root"]}]}}"""
        );

        await AssertLineAsync("""{"about":"u1","kind":"user","granted":["ada"],"outcome":"ok","revision":1}""");
        await AssertLineAsync("""{"about":"u2","kind":"user","granted":["root"],"outcome":"ok","revision":1}""");
    }

    [Theory]
    [InlineData(2, """ "keys":[{"key":"ada/1","write":true},{"key":"ada/2","write":true}]""")]
    [InlineData(17, """ "prefix":"ada/","write":true""")]
    public async Task Undo_SeveralKeys_HasThemOrTheirCommonPrefix(int count, string keys)
    {
        string puts = string.Join(
            ',',
            Enumerable.Range(1, count).Select(i => $$$"""{"put":{"key":"ada/{{{i}}}","value":""}}""")
        );
        await SendAsync("POST /v1/txn", $$"""{"encoding":"utf8","success":[{{puts}}]}""");
        await SkipLinesAsync();

        await SendAsync("POST /v1/revert", """{"undo":2}""");

        await AssertLineAsync($$"""{"about":"undo 2",{{keys}},"outcome":"ok","since":1,"revision":3}""");
    }

    [Fact]
    public async Task Role_Changed_HasThePermissionsThatDiffer()
    {
        await SendAsync("PUT /v1/auth/roles/ada", """{"admin":["auth"]}""");

        await AssertLineAsync(
            """{"about":"ada","kind":"role","granted":[{"admin":"auth"}],"revoked":[{"prefix":"ada/","access":"readwrite"}],"outcome":"ok","revision":1}"""
        );
    }

    [Theory]
    [InlineData(
        "PUT /v1/auth/users/ada",
        """{"password":"another one"}""",
        """{"about":"ada","kind":"user","newPassword":true,"outcome":"ok","revision":1}"""
    )]
    [InlineData(
        "POST /v3/auth/user/grant",
        """{"user":"ada","role":"no"}""",
        """{"about":"ada, role no","outcome":"etcdserver: role name not found","revision":1}"""
    )]
    [InlineData("GET /v1/kv/k?revision=9", null, """{"key":"k","outcome":"future-revision"}""")]
    [InlineData("GET /v1/kv?prefix=k&revision=9", null, """{"prefix":"k","outcome":"future-revision"}""")]
    [InlineData(
        "POST /v3/kv/range",
        """{"key":"aw==","revision":9}""",
        """{"key":"k","outcome":"etcdserver: mvcc: required revision is a future revision"}"""
    )]
    [InlineData(
        "POST /v3/kv/txn",
        """{"success":[{"request_txn":{"success":[{"request_put":{"key":"aw==","lease":7}}]}}]}""",
        """{"key":"k","write":true,"lease":"7","outcome":"etcdserver: requested lease not found","revision":1}"""
    )]
    public async Task Call_OutsideTheModel_NamesWhatItConcerns(string request, string? body, string line)
    {
        await SendAsync(request, body);

        await AssertLineAsync(line);
    }

    [Fact]
    public async Task ReadsOfThePast_OfOtherKinds_HaveTheirRevisions()
    {
        for (int i = 0; i < 4; i++)
        {
            await SendAsync("PUT /v1/kv/k", "");
        }

        await SendAsync("POST /v1/compact", """{"revision":3}""");
        await SkipLinesAsync();

        await SendAsync("GET /v1/diff?prefix=k&from=3&to=4");
        await AssertLineAsync("""{"prefix":"k","outcome":"ok","since":3,"revision":4}""");
        await SendAsync("POST /v3/kv/txn", """{"success":[{"request_range":{"key":"aw==","revision":3}}]}""");
        await AssertLineAsync(
            """{"keys":[{"key":"k"},{"key":"k","at":3}],"outcome":"ok","succeeded":true,"revision":5}"""
        );
        await SendAsync("GET /v1/watch?key=k&from_revision=2");
        await AssertLineAsync("""{"key":"k","outcome":"compacted","revision":1}""");
    }

    [Fact]
    public async Task LockWaits_RefusedOrAbandoned_NameTheirLock()
    {
        await GrantAsync("", lease: 1);
        await SendAsync("POST /v1/locks/ada/job", """{"ttl":"1h"}""");
        using (var waiting = _etcd.Open(EtcdMethods.Lock, Token))
        {
            await waiting.RequestStream.WriteAsync(new LockRequest { Name = Bytes("ada/job"), Lease = 1 });
            await waiting.RequestStream.CompleteAsync();
            await Eventually.HoldsAsync("it waits", async () =>
                (int?)(await _accounts.AsRootAsync("GET /v1/locks/ada/job"))["waiting"] == 1
            );
            await SkipLinesAsync();
        }

        await AssertLineAsync("""{"lease":"1","prefix":"ada/job/","write":true,"outcome":"cancelled","revision":3}""");
        _user = "bob";
        await SendAsync("GET /v1/locks/ada/job?lease=1");
        await AssertLineAsync("""{"lease":"1","prefix":"ada/job/","write":true,"outcome":"forbidden","revision":4}""");
    }

    private async Task<JsonObject> PutAsync(string key, long lease)
    {
        await CallAsync(
            $"PUT /v1/kv/{key}?lease={lease}",
            "",
            EtcdMethods.Put,
            new PutRequest { Key = Bytes(key), Lease = lease }
        );
        string outcome = May(key) ? OutcomeFor(lease, NoLease) : Forbidden;
        if (outcome == "ok")
        {
            _history.Add(new(_history[^1]) { [key] = lease });
        }

        return new()
        {
            ["lease"] = $"{lease}",
            ["key"] = key,
            ["write"] = true,
            ["outcome"] = outcome,
            ["revision"] = Revision,
        };
    }

    private async Task<JsonObject> GetAsync(string key, long lease)
    {
        int at = _random.Next(1, Revision + 1);
        await CallAsync(
            $"GET /v1/kv/{key}?at={at}",
            null,
            EtcdMethods.Range,
            new RangeRequest { Key = Bytes(key), Revision = at }
        );
        string outcome = _protocol == Protocol.Http && !_history[at].ContainsKey(key) ? "key-not-found" : "ok";
        return new()
        {
            ["key"] = key,
            ["outcome"] = May(key) ? outcome : Forbidden,
            ["revision"] = at,
        };
    }

    private async Task<JsonObject> DeleteAsync(string key, long lease)
    {
        await CallAsync(
            $"DELETE /v1/kv/{key}",
            null,
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = Bytes(key) }
        );
        Delete(May(key) ? [key] : []);
        return new()
        {
            ["key"] = key,
            ["write"] = true,
            ["outcome"] = May(key) ? "ok" : Forbidden,
            ["revision"] = Revision,
        };
    }

    private async Task<JsonObject> GrantAsync(string key, long lease)
    {
        await CallAsync(
            "POST /v1/leases",
            $$"""{"id":"{{lease}}","ttl":"1h"}""",
            EtcdMethods.LeaseGrant,
            new LeaseGrantRequest { Id = lease, Ttl = 3600 }
        );
        string exists = _protocol == Protocol.Http ? "lease-exists" : "etcdserver: lease already exists";
        return new()
        {
            ["lease"] = $"{lease}",
            ["outcome"] = _leases.Add(lease) ? "ok" : exists,
            ["revision"] = Revision,
        };
    }

    private async Task<JsonObject> RenewAsync(string key, long lease)
    {
        await CallAsync(
            $"POST /v1/leases/{lease}/keepalive",
            null,
            EtcdMethods.LeaseKeepAlive,
            new LeaseKeepAliveRequest { Id = lease }
        );
        return new() { ["lease"] = $"{lease}", ["outcome"] = OutcomeFor(lease, "lease-not-found") };
    }

    private async Task<JsonObject> RevokeAsync(string key, long lease)
    {
        await CallAsync(
            $"DELETE /v1/leases/{lease}",
            null,
            EtcdMethods.LeaseRevoke,
            new LeaseRevokeRequest { Id = lease }
        );
        string outcome = OutcomeFor(lease, NoLease);
        string[] deleted = outcome == "ok" && _leases.Remove(lease) ? KeysOf(lease) : [];
        Delete(deleted);
        JsonObject[] keys = [.. deleted.Select(one => new JsonObject { ["key"] = one, ["write"] = true })];
        JsonObject line = keys.Length > 1 ? new() { ["keys"] = new JsonArray(keys) } : keys.SingleOrDefault([]);
        line["lease"] = $"{lease}";
        line["outcome"] = outcome;
        line["revision"] = Revision;
        return line;
    }

    private async Task<JsonObject> ToggleRoleAsync(string key, long lease)
    {
        string tenant = _user;
        string role = key.Split('/')[0];
        _user = "root";
        _roles[tenant].SymmetricExceptWith([role]);
        bool isGranted = _roles[tenant].Contains(role);
        string line = $"PUT /v1/auth/users/{tenant}";
        string body = $$"""{"roles":[{{string.Join(',', _roles[tenant].Select(name => $"\"{name}\""))}}]}""";
        if (isGranted)
        {
            await CallAsync(
                line,
                body,
                EtcdMethods.UserGrantRole,
                new UserGrantRoleRequest { User = tenant, Role = role }
            );
        }
        else
        {
            await CallAsync(
                line,
                body,
                EtcdMethods.UserRevokeRole,
                new UserRevokeRoleRequest { Name = tenant, Role = role }
            );
        }

        string field = isGranted ? "granted" : "revoked";
        return new()
        {
            ["about"] = tenant,
            ["kind"] = "user",
            [field] = new JsonArray(role),
            ["outcome"] = "ok",
            ["revision"] = Revision,
        };
    }

    private bool May(string key) => _roles[_user].Contains(key.Split('/')[0]);

    private string[] KeysOf(long lease) =>
        [.. _history[^1].Where(item => item.Value == lease).Select(item => item.Key)];

    private string OutcomeFor(long lease, string ifMissing)
    {
        if (!_leases.Contains(lease))
        {
            return ifMissing;
        }

        return KeysOf(lease).All(May) ? "ok" : Forbidden;
    }

    private void Delete(string[] keys)
    {
        if (keys.Any(_history[^1].ContainsKey))
        {
            _history.Add(new(_history[^1].ExceptBy(keys, item => item.Key).ToDictionary()));
        }
    }

    /// <summary>Sends either the HTTP request or etcd's, and ignores the response.</summary>
    private async Task CallAsync<TRequest, TResponse>(
        string line,
        string? body,
        Method<TRequest, TResponse> method,
        TRequest request
    )
        where TRequest : class
        where TResponse : class
    {
        if (_protocol == Protocol.Http)
        {
            await SendAsync(line, body);
        }
        else if (_protocol == Protocol.Gateway)
        {
            ArrayBufferWriter<byte> json = new();
            EtcdJson.Write(json, request);
            string path = MappedRoute
                .Of(_server)
                .First(route => route.Etcd?.Method.FullName == method.FullName)
                .Etcd!.JsonPaths[0];
            await SendAsync($"POST /v3{path}", Encoding.UTF8.GetString(json.WrittenSpan));
        }
        else if (method.Type == MethodType.Unary)
        {
            await Record.ExceptionAsync(() => _etcd.CallAsync(method, request, Token));
        }
        else
        {
            // Like etcdctl, this resets the stream after its first response.
            using var stream = _etcd.Open(method, Token);
            await stream.RequestStream.WriteAsync(request);
            await stream.NextAsync();
        }
    }

    private Task<int> SendAsync(string line, string? body = null) =>
        TestAccounts.StatusAsync(_server.Client, _tokens[_user], line, body);

    private Task AssertLineAsync(string expected) => AssertLineAsync(JsonNode.Parse(expected)!.AsObject());

    private async Task AssertLineAsync(JsonObject expected)
    {
        JsonObject line = await NextLineAsync();
        expected["who"] = _user;
        foreach (string field in new[] { "time", "node", "from", "action" })
        {
            expected[field] = (string?)line[field];
        }

        Assert.True(
            JsonNode.DeepEquals(expected, line),
            $"expected {expected.ToJsonString()}\nbut found {line.ToJsonString()}"
        );
    }

    /// <summary>
    /// Skips the lines of all requests so far. A connection's next request begins after the line of its last one.
    /// </summary>
    private async Task SkipLinesAsync()
    {
        await SendAsync("GET /v1/events");
        while ((string?)(await NextLineAsync())["action"] != "GET /v1/events") { }
    }

    private async Task<JsonObject> NextLineAsync()
    {
        await Eventually.HoldsAsync("a line is written", async () =>
        {
            _unread += await _log.ReadToEndAsync();
            return _unread.Contains('\n');
        });
        string[] parts = _unread.Split('\n', 2);
        _unread = parts[1];
        return JsonNode.Parse(parts[0])!.AsObject();
    }
}
