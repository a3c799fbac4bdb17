using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Security;
using RaftStore.Services.Auth;
using RaftStore.Services.Issuers;
using RaftStore.Simulation;
using RaftStore.Simulation.Machines;
using static RaftStore.Server.Tests.Security.TestAccounts;

namespace RaftStore.Services.Tests.Issuers;

/// <summary>
/// A platform's token is a login (ADR 56). The issuer ci maps the subjects ada and bob to those users.
/// </summary>
public sealed class JwtTests : IDisposable
{
    private const string Put = "PUT /v1/kv/ada/k";
    private const string Rules = """[{"claims":{"/sub":"ada"},"user":"ada"},{"claims":{"/sub":"bob"},"user":"bob"}]""";

    private readonly FakeIssuer _issuer = new();
    private SimulatedCluster _cluster = null!;
    private TestAccounts _accounts = null!;
    private SimulatedMachine _follower = null!;
    private HttpClient _http = null!;

    public void Dispose() => _issuer.Dispose();

    [Fact]
    public void Token_OfEachAlgorithm_ActsAsItsUserFromItsFirstUse() =>
        Run(async () =>
        {
            foreach (
                string algorithm in new[]
                {
                    "RS256",
                    "RS384",
                    "RS512",
                    "PS256",
                    "PS384",
                    "PS512",
                    "ES256",
                    "ES384",
                    "ES512",
                }
            )
            {
                _issuer.Rotate(algorithm);
                Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, algorithm));
                Assert.Equal(403, await StatusAsync(_http, Sign("bob"), Put, algorithm));
            }

            Assert.Equal(
                "ada",
                (string?)(await _accounts.AsRootAsync("GET /v1/changes?prefix=ada/"))["revisions"]![0]!["author"]
            );
        });

    [Fact]
    public void Token_WithOneFault_IsRefusedWithTheReason() =>
        Run(async () =>
        {
            using FakeIssuer stranger = new();
            long now = _cluster.TimeOfDay.ToUnixTimeSeconds();
            string good = Sign("ada");
            (string Token, string Reason)[] table =
            [
                (Sign("ada", (_, claims) => claims["iss"] = _issuer.Url + "/"), "is not known"),
                (Sign("ada", (_, claims) => claims.Remove("iss")), "is not known"),
                (Sign("ada", (_, claims) => claims["aud"] = "raftstore/"), "its audience"),
                (Sign("ada", (_, claims) => claims["aud"] = new JsonArray("other", 7)), "its audience"),
                (Sign("ada", (_, claims) => claims.Remove("aud")), "its audience"),
                (Sign("ada", (header, _) => header["alg"] = "none"), "its algorithm"),
                (Sign("ada", (header, _) => header["alg"] = "HS256"), "its algorithm"),
                (Sign("ada", (header, _) => header["alg"] = "ES384"), "its signature"),
                (Sign("ada", (header, _) => header["crit"] = new JsonArray("x")), "not a signed JWT"),
                (stranger.Sign("ada", _cluster.TimeOfDay.AddHours(1)), "its signature"),
                (good[..(good.LastIndexOf('.') + 1)], "its signature"),
                (Sign("bob")[..good.LastIndexOf('.')] + good[good.LastIndexOf('.')..], "its signature"),
                (Sign("ada", (_, claims) => claims["exp"] = now - 1), "it expired"),
                (Sign("ada", (_, claims) => claims["exp"] = $"{now + 60}"), "no expiry"),
                (Sign("ada", (_, claims) => claims.Remove("exp")), "no expiry"),
                (Sign("ada", (_, claims) => claims["nbf"] = now + 90), "not valid before"),
                (Sign("ada", (_, claims) => claims["iat"] = now + 90), "not valid before"),
                (Sign("ada", (_, claims) => claims["nbf"] = "soon"), "not a number"),
                (Sign("adam"), "no rule"),
            ];

            foreach ((string token, string reason) in table)
            {
                using HttpRequestMessage request = Request(token, Put, "1");
                using HttpResponseMessage response = await _http.SendAsync(request);
                string body = await response.Content.ReadAsStringAsync();
                Assert.True((int)response.StatusCode == 401 && body.Contains(reason), $"expected '{reason}': {body}");
                Assert.DoesNotContain(token.Split('.')[1], body);
            }

            Assert.Equal(200, await StatusAsync(_http, Sign("ada", (_, claims) => claims["nbf"] = now + 30), Put, "1"));
            Assert.Equal(
                200,
                await StatusAsync(
                    _http,
                    Sign("ada", (_, claims) => claims["aud"] = new JsonArray("other", "raftstore")),
                    Put,
                    "1"
                )
            );
        });

    [Theory]
    [InlineData("/kubernetes.io/namespace", "shop", true)]
    [InlineData("/kubernetes.io/namespace", "sho", false)]
    [InlineData("/kubernetes.io/namespace", "sho*", true)]
    [InlineData("/kubernetes.io", "*", false)]
    [InlineData("/groups", "ops", true)]
    [InlineData("/groups/0", "ops", false)]
    [InlineData("/a~1b", "true", true)]
    [InlineData("/id", "7", true)]
    [InlineData("/nothing", "*", false)]
    [InlineData("/absent", "*", false)]
    public void Rule_WithAPointer_MatchesOnlyThatClaim(string path, string value, bool matches)
    {
        JsonElement claims = JsonElement.Parse(
            """{"kubernetes.io":{"namespace":"shop"},"groups":["dev","ops"],"a/b":true,"id":7,"nothing":null}"""
        );

        Assert.Equal(matches, Jwt.Matches(new Kv.Auth.ClaimPattern(path, value), claims));
    }

    [Theory]
    [InlineData(-86_400_000)]
    [InlineData(86_400_000)]
    public void Times_FollowersClockIsWrong_FollowTheLeader(long errorMs) =>
        Run(async () =>
        {
            _follower.TimeOfDayOffsetMs = errorMs;
            string token = Sign("ada", seconds: 5, change: (_, claims) =>
                claims["iat"] = _cluster.TimeOfDay.ToUnixTimeSeconds()
            );
            Assert.Equal(200, await StatusAsync(_http, token, Put, "1"));

            await _cluster.DelayAsync(TimeSpan.FromSeconds(6));

            Assert.Equal(401, await StatusAsync(_http, token, "GET /v1/kv/ada/k?consistency=stale"));
        });

    [Fact]
    public void Issuer_DownAcrossARestartOfAllNodes_StillLogsIn() =>
        Run(async () =>
        {
            _issuer.IsDown = true;
            foreach (SimulatedMachine node in _cluster.Nodes)
            {
                node.PowerCut();
                node.Start();
            }

            await _cluster.DelayAsync(TimeSpan.FromMinutes(3));

            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
            Assert.Contains("cannot be fetched", Assert.Single(_cluster.Leader!.Services!.IssuerKeys.Failures));
        });

    [Fact]
    public void Key_Withdrawn_EndsItsTokensAndTheirWatches() =>
        Run(async () =>
        {
            string old = Sign("ada");
            using var watch = _cluster
                .Grpc(_follower, old)
                .Open(EtcdMethods.Watch, new WatchRequest { CreateRequest = new() { Key = "ada/k"u8.ToArray() } });
            await watch.ReadAsync();
            _issuer.Rotate();
            _issuer.WithdrawOldKeys();

            await _cluster.DelayAsync(TimeSpan.FromMilliseconds((2 * IssuerKeys.RefreshMs) + 1000));

            Assert.Equal(401, await StatusAsync(_http, old, Put, "1"));
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(watch.ReadAsync)).StatusCode);
            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    // Source: https://github.com/zitadel/zitadel/issues/7714 and https://github.com/zitadel/zitadel/issues/7206.
    [Theory]
    [InlineData("""{"keys":[]}""", 3)]
    [InlineData("""{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}""", 3)]
    [InlineData(null, 1)]
    public void KeySet_OddAndThenTheIssuerIsDown_WithdrawsNoKey(string? odd, int responses) =>
        Run(async () =>
        {
            using FakeIssuer stranger = new();
            await PublishAsync(odd ?? stranger.KeySet, responses);
            _issuer.IsDown = true;

            await _cluster.DelayAsync(TimeSpan.FromMilliseconds(3 * IssuerKeys.RefreshMs));

            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    [Fact]
    public void Key_MissingFromEveryOtherResponse_IsKept() =>
        Run(async () =>
        {
            using FakeIssuer stranger = new();
            await PublishAsync(stranger.KeySet, responses: 1);
            await PublishAsync(_issuer.KeySet, responses: 1);
            await PublishAsync(stranger.KeySet, responses: 1);
            _issuer.IsDown = true;

            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    [Fact]
    public void Key_MissingWhileForgedTokensCauseSearches_IsKept() =>
        Run(async () =>
        {
            using FakeIssuer stranger = new();
            using FakeIssuer forger = new();
            _issuer.OddKeySet = stranger.KeySet;
            for (int i = 0; i < 5; i++)
            {
                Assert.Equal(401, await StatusAsync(_http, forger.Sign("ada", DateTimeOffset.MaxValue), Put, "1"));
            }

            _issuer.IsDown = true;

            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    [Fact]
    public void Rule_PlacedFirst_EndsOnlyTheWatchesOfTokensThatItGivesAnotherUser() =>
        Run(async () =>
        {
            string demoted = Sign("ada", (_, claims) => claims["ref"] = "fork");
            WatchRequest request = new() { CreateRequest = new() { Key = "ada/k"u8.ToArray() } };
            using var ended = _cluster.Grpc(_follower, demoted).Open(EtcdMethods.Watch, request);
            using var kept = _cluster.Grpc(_follower, Sign("ada")).Open(EtcdMethods.Watch, request);
            await ended.ReadAsync();
            await kept.ReadAsync();

            await AddIssuerAsync("""[{"claims":{"/ref":"fork"},"user":"bob"},""" + Rules[1..], FakeIssuer.Audience);
            await _accounts.AsRootAsync(Put, "secret");

            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(ended.ReadAsync)).StatusCode);
            Assert.Single((await kept.ReadAsync())!.Events!);
            Assert.Equal(403, await StatusAsync(_http, demoted, Put, "1"));
        });

    // The nodes' responses from the issuer overtake each other, and an older one must not remove a newer key.
    [Fact]
    public void Keys_RotatedWhileAllNodesFetch_RefuseNoToken() =>
        Run(async () =>
        {
            HttpClient[] nodes = [.. _cluster.Nodes.Select(_cluster.Http)];
            List<Task<int>> puts = [];
            for (int i = 0; i < 40; i++)
            {
                _issuer.Rotate();
                puts.Add(StatusAsync(nodes[i % nodes.Length], Sign("ada"), Put, "1"));
                await _cluster.DelayAsync(TimeSpan.FromMilliseconds(60));
            }

            Assert.All(await Task.WhenAll(puts), status => Assert.Equal(200, status));
        });

    [Fact]
    public void Tokens_WithUnknownKeys_NeitherFloodTheIssuerNorKeepItsNextKeyOut() =>
        Run(async () =>
        {
            using FakeIssuer stranger = new();
            int before = _issuer.Fetches;
            for (int second = 0; second < 3; second++)
            {
                IEnumerable<string> forged = Enumerable
                    .Range(0, 10)
                    .Select(i => stranger.Sign("ada", DateTimeOffset.MaxValue, (head, _) => head["kid"] = $"{i}"));
                Assert.All(await Task.WhenAll(forged.Select(token => StatusAsync(_http, token, Put, "1"))), status =>
                    Assert.Equal(401, status)
                );
            }

            Assert.InRange(_issuer.Fetches - before, 1, 6);
            _issuer.Rotate();
            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    [Fact]
    public void NewKey_IssuerIsDown_IsNotRefusedForGood() =>
        Run(async () =>
        {
            _issuer.Rotate();
            _issuer.IsDown = true;
            Assert.Equal(503, await StatusAsync(_http, Sign("ada"), Put, "1"));

            _issuer.IsDown = false;

            Assert.Equal(200, await StatusAsync(_http, Sign("ada"), Put, "1"));
        });

    [Fact]
    public void MappedUser_CanNeitherGetAPasswordFromItsTokenNorBeDeleted() =>
        Run(async () =>
        {
            Assert.Equal(
                403,
                await StatusAsync(_http, Sign("ada"), "PUT /v1/auth/users/ada", """{"password":"lasting"}""")
            );
            Assert.Equal(409, await StatusAsync(_http, _accounts.Root!, "DELETE /v1/auth/users/ada"));
        });

    [Theory]
    [InlineData("""[{"claims":{"/sub":"job"},"user":"job"},{"claims":{"/sub":"*"},"user":"ada"}]""", "raftstore", 200)]
    [InlineData("""[{"claims":{"/sub":"*"},"user":"ada"},{"claims":{"/sub":"job"},"user":"job"}]""", "raftstore", 409)]
    [InlineData("""[{"claims":{"/sub":"typo"},"user":"job"}]""", "raftstore", 409)]
    [InlineData("""[{"claims":{"/sub":"job"},"user":"job"}]""", "typo", 409)]
    public void Apply_OnlyAdministratorHasAToken_CannotLockItOut(string rules, string audience, int status) =>
        Run(async () =>
        {
            await _accounts.AsRootAsync("PUT /v1/auth/users/job", """{"roles":["root"]}""");
            await AddIssuerAsync("""[{"claims":{"/sub":"job"},"user":"job"}]""", FakeIssuer.Audience);
            await _accounts.AsRootAsync("DELETE /v1/auth/users/root");
            await _accounts.AsRootAsync("DELETE /v1/auth/users/adm");

            Assert.Equal(
                status,
                await StatusAsync(_http, Sign("job"), "POST /v1/auth/access", AccessWith(rules, audience))
            );

            Assert.Equal(200, await StatusAsync(_http, Sign("job"), "GET /v1/auth/users"));
        });

    [Theory]
    [InlineData("""[{"claims":{"/sub":"bob"},"user":"bob"}]""", "raftstore")]
    [InlineData(Rules, "other")]
    public void Put_RuleOrAudienceIsGoneBeforeItReachesTheLeader_IsNotApplied(string rules, string audience) =>
        Run(async () =>
        {
            string token = Sign("ada");
            Assert.Equal(200, await StatusAsync(_http, token, "PUT /v1/kv/ada/early", "1"));
            _cluster.Delay(_follower, _cluster.Leader!, TimeSpan.FromMilliseconds(400));
            Task<int> late = StatusAsync(_http, token, Put, "1");
            await _cluster.DelayAsync(TimeSpan.FromMilliseconds(50));

            await AddIssuerAsync(rules, audience);

            Assert.Equal(401, await late);
            Assert.Equal(1, (int)(await _accounts.AsRootAsync("GET /v1/kv?prefix=ada/"))["count"]!);
        });

    [Fact]
    public void EtcdClient_TokenAsPassword_GetsItBackAsItsToken() =>
        Run(async () =>
        {
            string token = Sign("ada", (_, claims) =>
                claims["groups"] = new JsonArray([.. Enumerable.Range(0, 200).Select(i => (JsonNode)$"group-{i:d30}")])
            );

            AuthenticateResponse login = await _cluster
                .Grpc(_follower)
                .CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = "anything", Password = token });

            Assert.Equal(token, login.Token);
            await _cluster
                .Grpc(_cluster.Leader, login.Token)
                .CallAsync(EtcdMethods.Put, new PutRequest { Key = "ada/k"u8.ToArray() });
        });

    [Fact]
    public void Client_FileIsRenewed_KeepsItsWatchItsLockAndItsPlaceInTheQueue() =>
        Run(async () =>
        {
            using TempDirectory directory = new();
            string path = directory.PathOf("token");
            Renew();
            await using RaftStoreClient client = _cluster.Client(options => options.TokenFile = path);
            await using IAsyncEnumerator<WatchUpdate> watch = client.WatchAsync("ada/k").GetAsyncEnumerator();
            Task<bool> next = watch.MoveNextAsync().AsTask();
            ILockHandle held = await client.Locks.AcquireAsync("ada/job");
            Task<ILockHandle> waiting = client.Locks.AcquireAsync("ada/job");
            for (int i = 0; i < 8; i++)
            {
                await _cluster.DelayAsync(TimeSpan.FromSeconds(15));
                Renew();
            }

            await _accounts.AsRootAsync(Put, "seen");

            Assert.True(await next);
            Assert.False(held.Lost.IsCancellationRequested);
            Assert.False(waiting.IsCompleted, waiting.Exception?.ToString());
            await held.DisposeAsync();
            await (await waiting).DisposeAsync();

            void Renew() => File.WriteAllText(path, Sign("ada", seconds: 20));
        });

    private string Sign(string subject, Action<JsonObject, JsonObject>? change = null, int seconds = 3600) =>
        _issuer.Sign(subject, _cluster.TimeOfDay.AddSeconds(seconds), change);

    /// <summary>Lets the issuer answer the next regular fetches with a key set.</summary>
    private async Task PublishAsync(string keySet, int responses)
    {
        int wanted = _issuer.Fetches + responses;
        _issuer.OddKeySet = keySet;
        while (_issuer.Fetches < wanted)
        {
            await _cluster.DelayAsync(TimeSpan.FromSeconds(1));
        }

        await _cluster.DelayAsync(TimeSpan.FromSeconds(1));
    }

    private Task<JsonObject> AddIssuerAsync(string rules, string audience) =>
        _accounts.AsRootAsync("POST /v1/auth/access", AccessWith(rules, audience));

    private string AccessWith(string rules, string audience) =>
        $$$"""{"access":{"issuers":[{"name":"ci","issuer":"{{{_issuer.Url}}}","audiences":["{{{audience}}}"],"rules":{{{rules}}} }]}}""";

    private void Run(Func<Task> test) =>
        SimulatedCluster.Run(
            nodes: 3,
            flags => flags,
            async cluster =>
            {
                using HttpClient leader = cluster.Http(cluster.Leader);
                _cluster = cluster;
                _accounts = await EnableAsync(leader);
                _follower = cluster.Nodes.First(node => node != cluster.Leader);
                using HttpClient follower = cluster.Http(_follower);
                _http = follower;
                await AddIssuerAsync(Rules, FakeIssuer.Audience);
                await test();
            },
            request => Encoding.UTF8.GetBytes(_issuer.Get(request.Url) ?? throw new IssuerException("it is down"))
        );
}
