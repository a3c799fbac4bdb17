using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Security;

/// <summary>
/// Users, roles, tokens and logins. <see cref="PermissionTests"/> tests who gets through to what. The tests
/// share a node, and each has users of its own.
/// </summary>
public sealed class AuthApiTests(AuthApiTests.Node node) : IClassFixture<AuthApiTests.Node>, IAsyncLifetime
{
    private const string Root = "Basic root:secret";

    private readonly string _ada = $"ada-{Guid.NewGuid():N}";

    private TestServer Server => node.Server!;

    public async ValueTask InitializeAsync() =>
        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"password":"hers","roles":["app"]}""", Root);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task Login_RightPassword_GivesATokenUntilThePasswordChanges()
    {
        string token =
            "Bearer "
            + (string)
                (await DoneAsync("POST", "/v1/auth/login", $$"""{"user":"{{_ada}}","password":"hers"}"""))["token"]!;
        Assert.Equal(200, await AskAsync("PUT", "/v1/kv/app/x", "1", token));
        Assert.Equal(403, await AskAsync("PUT", "/v1/kv/other", "1", token));

        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"roles":[]}""", Root);
        Assert.Equal(403, await AskAsync("PUT", "/v1/kv/app/x", "1", token));
        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"password":"new"}""", Root);
        Assert.Equal(401, await AskAsync("PUT", "/v1/kv/app/x", "1", token));
        Assert.Equal(403, await AskAsync("GET", "/v1/kv/app/x", null, $"Basic {_ada}:new"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)] // Defect: the remembered password got through, so guessing could go on at full speed.
    public async Task Login_TenWrongPasswords_HasToWait(bool hasLoggedIn)
    {
        if (hasLoggedIn)
        {
            await DoneAsync("POST", "/v1/auth/login", $$"""{"user":"{{_ada}}","password":"hers"}""");
        }

        for (int i = 0; i < 10; i++)
        {
            Assert.Equal(401, await AskAsync("POST", "/v1/auth/login", $$"""{"user":"{{_ada}}","password":"{{i}}"}"""));
        }

        Assert.Equal(429, await AskAsync("POST", "/v1/auth/login", $$"""{"user":"{{_ada}}","password":"hers"}"""));
        Assert.Equal(200, await AskAsync("POST", "/v1/auth/login", """{"user":"root","password":"secret"}"""));
        Assert.Equal(401, await AskAsync("POST", "/v1/auth/login", """{"user":"nobody","password":"hers"}"""));
    }

    [Theory]
    [InlineData("/v3/lease/keepalive")]
    [InlineData("/v3/election/observe")]
    public async Task GatewayStream_WithoutAToken_GetsTheErrorAsAnObject(string path)
    {
        using HttpResponseMessage response = await SendAsync("POST", path, "{}", credentials: null);

        Assert.Equal("etcdserver: user name is empty", (string?)(await response.JsonAsync())["error"]!["message"]);
    }

    [Fact]
    public async Task Token_OfAMachine_IsShownOnceAndCanBeTakenBack()
    {
        JsonNode made = await DoneAsync(
            "POST",
            "/v1/auth/tokens",
            """{"name":"ci","roles":["app"],"ttl":"1h"}""",
            Root
        );
        string token = "Bearer " + (string)made["token"]!;
        Assert.Equal(200, await AskAsync("PUT", "/v1/kv/app/x", "1", token));
        Assert.Equal(409, await AskAsync("POST", "/v1/auth/tokens", """{"name":"ci","roles":[]}""", Root));

        JsonNode listed = Assert.Single((await DoneAsync("GET", "/v1/auth/tokens", null, Root))["tokens"]!.AsArray())!;
        Assert.Equal(
            ("ci", (string?)made["expires"], null),
            ((string?)listed["name"], (string?)listed["expires"], listed["token"])
        );
        await DoneAsync("DELETE", "/v1/auth/tokens/ci", null, Root);
        Assert.Equal(401, await AskAsync("PUT", "/v1/kv/app/x", "1", token));
        Assert.Equal(404, await AskAsync("DELETE", "/v1/auth/tokens/ci", null, Root));
    }

    [Theory]
    [InlineData("DELETE", "/v1/auth/users/root", null, 409)]
    [InlineData("PUT", "/v1/auth/users/root", """{"roles":["app"]}""", 409)]
    [InlineData("PUT", "/v1/auth/users/x", """{"roles":["nosuch"]}""", 404)]
    [InlineData("PUT", "/v1/auth/users/x%20y", "{}", 400)]
    [InlineData("PUT", "/v1/auth/users/x", """{"password":""}""", 400)]
    [InlineData("PUT", "/v1/auth/users/x", """{"passwort":"x"}""", 400)]
    [InlineData("PUT", "/v1/auth/roles/root", "{}", 409)]
    [InlineData("PUT", "/v1/auth/roles/x", """{"permissions":[{"access":"read"}]}""", 400)]
    [InlineData("PUT", "/v1/auth/roles/x", """{"permissions":[{"key":"a","prefix":"b","access":"read"}]}""", 400)]
    [InlineData("PUT", "/v1/auth/roles/x", """{"permissions":[{"key":"a","access":"execute"}]}""", 400)]
    [InlineData("PUT", "/v1/auth/roles/x", """{"admin":["all"]}""", 400)]
    [InlineData("POST", "/v1/auth/tokens", """{"roles":[]}""", 400)]
    [InlineData("POST", "/v1/auth/tokens", """{"name":"x","ttl":"soon"}""", 400)]
    [InlineData("DELETE", "/v1/auth/roles/nosuch", null, 404)]
    [InlineData("GET", "/v1/auth/users/nosuch", null, 404)]
    [InlineData("POST", "/v1/auth/enable", null, 200)]
    [InlineData("POST", "/v3/auth/role/grant", """{"name":"app","perm":{"permType":7,"key":"YQ=="}}""", 400)]
    public async Task Change_ThatCannotBe_IsRefused(string method, string target, string? body, int status) =>
        Assert.Equal(status, await AskAsync(method, target, body, Root));

    [Theory]
    [InlineData("If-None-Match", "root", 412)]
    [InlineData("If-Match", "nosuch", 404)]
    [InlineData("If-Match", "root", 200)]
    public async Task User_ThatMustOrMustNotExist_IsOnlyThenChanged(string header, string user, int status)
    {
        using HttpRequestMessage request = Request("PUT", $"/v1/auth/users/{user}", """{"roles":["root"]}""", Root);
        request.Headers.TryAddWithoutValidation(header, "*");

        using HttpResponseMessage response = await Server.Client.SendAsync(request);

        Assert.Equal(status, (int)response.StatusCode);
        Assert.Equal(user == "root" ? 200 : 404, await AskAsync("GET", $"/v1/auth/users/{user}", null, Root));
    }

    // Defect: only a name that existed, or that the HTTP API would create, got as far as the error of the body.
    [Theory]
    [InlineData("root")]
    [InlineData("x%20y")]
    public async Task PutUser_InvalidBodyOfAnOrdinaryUser_GetsTheSameErrorForEveryName(string name) =>
        Assert.Equal(400, await AskAsync("PUT", $"/v1/auth/users/{name}", "{", $"Basic {_ada}:hers"));

    [Fact]
    public async Task Password_OfTheCaller_CanBeChangedButNothingElse()
    {
        string ada = $"Basic {_ada}:hers";

        Assert.Equal(403, await AskAsync("PUT", "/v1/auth/users/root", """{"password":"mine"}""", ada));
        Assert.Equal(
            403,
            await AskAsync("PUT", $"/v1/auth/users/{_ada}", """{"password":"new","roles":["root"]}""", ada)
        );
        Assert.Equal(403, await AskAsync("DELETE", $"/v1/auth/users/{_ada}", null, ada));
        Assert.Equal(200, await AskAsync("PUT", $"/v1/auth/users/{_ada}", """{"password":"new"}""", ada));

        Assert.Equal(401, await AskAsync("PUT", "/v1/kv/app/x", "1", ada));
        Assert.Equal(200, await AskAsync("PUT", "/v1/kv/app/x", "1", $"Basic {_ada}:new"));
    }

    [Fact]
    public async Task Password_OfTheCallerChangedAgainAndAgain_IsRefusedUnlikeAnAdministratorsChange()
    {
        const string Same = """{"password":"hers"}""";

        await Eventually.HoldsAsync("a change is refused", async () =>
            await AskAsync("PUT", $"/v1/auth/users/{_ada}", Same, $"Basic {_ada}:hers") == 429
        );

        Assert.Equal(200, await AskAsync("PUT", $"/v1/auth/users/{_ada}", Same, Root));
    }

    // Defect: giving the lock back deleted the key, although ending the lease was refused.
    [Fact]
    public async Task Lock_WithAKeyOfSomebodyElseOnItsLease_CannotBeGivenBack()
    {
        JsonNode held = await DoneAsync("POST", $"/v1/locks/app/{_ada}", """{"ttl":"60s"}""", Root);
        Assert.Equal(200, await AskAsync("PUT", $"/v1/kv/other/{_ada}?lease={(string)held["lease"]!}", "1", Root));

        Assert.Equal(
            403,
            await AskAsync("DELETE", $"/v1/locks/app/{_ada}?token={(long)held["token"]!}", null, $"Basic {_ada}:hers")
        );

        Assert.Equal(200, await AskAsync("GET", $"/v1/kv/other/{_ada}", null, Root));
    }

    [Fact]
    public async Task Lease_OfSomebodyElse_CannotBeEnded()
    {
        string hers = await LeaseAsync($"Basic {_ada}:hers");
        string roots = await LeaseAsync(Root);
        foreach (string lease in new[] { hers, roots })
        {
            Assert.Equal(200, await AskAsync("PUT", $"/v1/kv/other/{lease}?lease={lease}", "1", Root));
        }

        // She could not renew her lease any more, so her key would be lost on it.
        Assert.Equal(403, await AskAsync("PUT", $"/v1/kv/app/doomed?lease={hers}", "1", $"Basic {_ada}:hers"));
        Assert.Equal(403, await AskAsync("DELETE", $"/v1/leases/{roots}", null, $"Basic {_ada}:hers"));

        // Defect: whoever had made a lease could always end it, and so delete the keys of others.
        Assert.Equal(403, await AskAsync("DELETE", $"/v1/leases/{hers}", null, $"Basic {_ada}:hers"));
        Assert.Equal(200, await AskAsync("DELETE", $"/v1/kv/other/{hers}", null, Root));
        Assert.Equal(200, await AskAsync("DELETE", $"/v1/leases/{hers}", null, $"Basic {_ada}:hers"));

        async Task<string> LeaseAsync(string credentials) =>
            (string)(await DoneAsync("POST", "/v1/leases", """{"ttl":"60s"}""", credentials))["id"]!;
    }

    [Theory]
    [InlineData("locks/other/held", null)]
    [InlineData("sessions", null)]
    [InlineData("leases", "other/held")]
    public async Task Lease_OfSomebodyElse_CannotBeRenewed(string made, string? key)
    {
        string renewal = await HoldAsync(made, key, Root);

        Assert.Equal(403, await AskAsync("POST", renewal, null, $"Basic {_ada}:hers"));
        Assert.Equal(200, await AskAsync("POST", renewal, null, Root));
    }

    [Theory]
    [InlineData("locks/app/lost", null)]
    [InlineData("leases", "app/lost")]
    public async Task Lease_OfSomebodyWhoLosesTheRight_CannotBeRenewed(string made, string? key)
    {
        string renewal = await HoldAsync(made, key, $"Basic {_ada}:hers");
        Assert.Equal(200, await AskAsync("POST", renewal, null, $"Basic {_ada}:hers"));

        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"roles":[]}""", Root);

        Assert.Equal(403, await AskAsync("POST", renewal, null, $"Basic {_ada}:hers"));
    }

    // Defect: the refusal ended the stream, and the client's other leases ran out.
    [Fact]
    public async Task KeepAlive_OneLeaseIsForbidden_RenewsTheOthers()
    {
        string[] renewals =
        [
            await HoldAsync("leases", "other/kept", Root),
            await HoldAsync("leases", "app/kept", Root),
        ];
        using EtcdCaller etcd = new(Server.BaseAddress);
        using var stream = etcd.Open(
            EtcdMethods.LeaseKeepAlive,
            new Metadata { { "authorization", Header($"Basic {_ada}:hers").ToString() } }
        );

        foreach (string renewal in renewals)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = long.Parse(renewal.Split('/')[3]) });
        }

        Assert.Equal((0, 600), ((await stream.NextAsync()).Ttl, (await stream.NextAsync()).Ttl));
    }

    [Fact]
    public async Task Lock_OfSomebodyWhoLosesTheRight_GoesToTheNext()
    {
        string name = $"app-{_ada}";
        await DoneAsync(
            "PUT",
            $"/v1/auth/roles/{name}",
            $$"""{"permissions":[{"prefix":"{{name}}","access":"readwrite"}]}""",
            Root
        );
        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", $$"""{"roles":["{{name}}"]}""", Root);
        string held = (string)(await DoneAsync("POST", $"/v1/locks/{name}", "{}", Root))["token"]!.ToString();
        Task<int> waiting = AskAsync("POST", $"/v1/locks/{name}", """{"wait":"60s"}""", $"Basic {_ada}:hers");
        await Eventually.HoldsAsync("she waits", async () =>
            (int)(await DoneAsync("GET", $"/v1/locks/{name}", null, Root))["waiting"]! == 1
        );

        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"roles":[]}""", Root);
        await DoneAsync("DELETE", $"/v1/locks/{name}?token={held}", null, Root);

        Assert.Equal(403, await waiting);
        Assert.Equal(200, await AskAsync("POST", $"/v1/locks/{name}", """{"wait":"0s"}""", Root));
    }

    [Fact]
    public async Task Role_EveryKindOfKeys_ComesBackAsItWas()
    {
        const string Role = """
            {"permissions":[{"key":"a","access":"read"},{"prefix":"","access":"write"},
            {"start":"b","end":"d","access":"readwrite"},{"prefix64":"_w","access":"read"}],"admin":["members","faults"]}
            """;
        await DoneAsync("PUT", "/v1/auth/roles/x", Role, Root);

        JsonObject shown = (await DoneAsync("GET", "/v1/auth/roles/x", null, Root)).AsObject();
        shown.Remove("name");
        Assert.Equal(Role.ReplaceLineEndings(""), shown.ToJsonString());
        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"roles":["app","x"]}""", Root);
        await DoneAsync("DELETE", "/v1/auth/roles/x", null, Root);
        Assert.Equal(
            """["app"]""",
            (await DoneAsync("GET", $"/v1/auth/users/{_ada}", null, Root))["roles"]!.ToJsonString()
        );
    }

    [Fact]
    public async Task Watch_OfSomebodyWhoLosesTheRight_Ends()
    {
        using HttpRequestMessage request = new(HttpMethod.Get, new Uri(Server.BaseAddress, "/v1/watch?prefix=app/"));
        request.Headers.Authorization = Header($"Basic {_ada}:hers");
        using HttpResponseMessage watch = await Server.Client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead
        );
        using StreamReader lines = new(await watch.Content.ReadAsStreamAsync());
        using EtcdCaller etcd = new(Server.BaseAddress);
        string token = (
            await etcd.CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = _ada, Password = "hers" })
        ).Token!;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(
            EtcdMethods.Watch,
            new Metadata { { "token", token } }
        );
        await stream.CreateAsync(new WatchCreateRequest { Key = "app/x"u8.ToArray() });
        await stream.NextAsync();
        await stream.CreateAsync(new WatchCreateRequest { Key = "other"u8.ToArray() });
        Assert.Equal(
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
            (await stream.NextAsync()).CancelReason
        );

        // Both watches must deliver this change first, because they send nothing after the permission has ended.
        await DoneAsync("PUT", "/v1/kv/app/x", "seen", Root);
        Assert.Single((await stream.NextAsync()).Events!);
        string? line = "";
        while (!line.Contains(Convert.ToBase64String("seen"u8), StringComparison.Ordinal))
        {
            line = await lines.ReadLineAsync();
            Assert.NotNull(line);
        }

        await DoneAsync("PUT", $"/v1/auth/users/{_ada}", """{"roles":[]}""", Root);
        await DoneAsync("PUT", "/v1/kv/app/x", "unseen", Root);

        Assert.Equal(
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
            (await stream.NextAsync()).CancelReason
        );
        string read = await lines.ReadToEndAsync();
        Assert.DoesNotContain(Convert.ToBase64String("unseen"u8), read);
    }

    [Fact]
    public async Task Session_OfSomebodyElse_CanOnlyBeEndedByRoot()
    {
        string ada = $"Basic {_ada}:hers";
        string ofRoot = (string)(await DoneAsync("POST", "/v1/sessions", null, Root))["id"]!;
        string ofAda = (string)(await DoneAsync("POST", "/v1/sessions", null, ada))["id"]!;

        Assert.Equal(403, await AskAsync("DELETE", $"/v1/leases/{ofRoot}", null, ada));
        Assert.Equal(403, await AskAsync("PUT", $"/v1/kv/app/x?lease={ofRoot}", "1", ada));
        Assert.Equal(200, await AskAsync("DELETE", $"/v1/leases/{ofAda}", null, Root));
    }

    [Fact]
    public async Task Status_WithoutTheRightMetrics_CountsNoKeys()
    {
        await DoneAsync("PUT", "/v1/kv/other", "1", Root);
        using EtcdCaller unauthenticated = new(Server.BaseAddress);

        JsonNode status = await DoneAsync("GET", "/v1/status", null, $"Basic {_ada}:hers");

        Assert.Null(status["keys"] ?? status["bytes"] ?? status["quota"]!["usedBytes"]);
        Assert.NotNull((await DoneAsync("GET", "/v1/status", null, Root))["keys"]);
        Assert.Equal(1 << 20, (await unauthenticated.CallAsync(EtcdMethods.Status, new EmptyRequest())).DbSize);
    }

    /// <summary>Makes a header from a scheme and what follows it; a name and password are encoded.</summary>
    private static AuthenticationHeaderValue Header(string credentials)
    {
        string[] parts = credentials.Split(' ');
        return new AuthenticationHeaderValue(
            parts[0],
            parts[0] == "Basic" ? Convert.ToBase64String(Encoding.UTF8.GetBytes(parts[1])) : parts[1]
        );
    }

    /// <summary>Makes something with a lease, and returns the target that renews it.</summary>
    private async Task<string> HoldAsync(string made, string? key, string credentials)
    {
        JsonNode held = await DoneAsync(
            "POST",
            $"/v1/{made}",
            made == "sessions" ? null : """{"ttl":"10m"}""",
            credentials
        );
        string lease = (string)(held["lease"] ?? held["id"])!;
        if (key is not null)
        {
            await DoneAsync("PUT", $"/v1/kv/{key}?lease={lease}", "1", credentials);
        }

        return $"/v1/leases/{lease}/keepalive";
    }

    private async Task<int> AskAsync(string method, string target, string? body, string? credentials = null)
    {
        using HttpResponseMessage response = await SendAsync(method, target, body, credentials);
        return (int)response.StatusCode;
    }

    private async Task<JsonNode> DoneAsync(string method, string target, string? body, string? credentials = null)
    {
        using HttpResponseMessage response = await SendAsync(method, target, body, credentials);
        string said = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{method} {target}: {said}");
        return JsonNode.Parse(said)!;
    }

    private async Task<HttpResponseMessage> SendAsync(string method, string target, string? body, string? credentials)
    {
        using HttpRequestMessage request = Request(method, target, body, credentials);
        return await Server.Client.SendAsync(request);
    }

    private HttpRequestMessage Request(string method, string target, string? body, string? credentials)
    {
        HttpRequestMessage request = new(new HttpMethod(method), new Uri(Server.BaseAddress, target));
        request.Headers.Authorization = credentials is null ? null : Header(credentials);
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, "application/json");
        return request;
    }

    /// <summary>A node that checks permissions, with a user 'root' and a role 'app'.</summary>
    public sealed class Node : IAsyncLifetime
    {
        internal TestServer? Server { get; private set; }

        public async ValueTask InitializeAsync()
        {
            Server = await TestServer.StartReadyAsync();
            foreach (
                (string target, string body) in new[]
                {
                    ("/v1/auth/users/root", """{"password":"secret","roles":["root"]}"""),
                    ("/v1/auth/roles/app", """{"permissions":[{"prefix":"app/","access":"readwrite"}]}"""),
                }
            )
            {
                using StringContent content = new(body, Encoding.UTF8, "application/json");
                (await Server.Client.PutAsync(target, content)).EnsureSuccessStatusCode();
            }

            (await Server.Client.PostAsync("/v1/auth/enable", null)).EnsureSuccessStatusCode();
        }

        public async ValueTask DisposeAsync() => await Server!.DisposeAsync();
    }
}
