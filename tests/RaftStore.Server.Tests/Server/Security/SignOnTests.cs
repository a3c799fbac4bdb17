using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Services.Issuers;
using RaftStore.Simulation;
using static RaftStore.Server.Tests.Security.TestAccounts;

namespace RaftStore.Server.Tests.Security;

/// <summary>The node's part of single sign-on (ADR 56). The suite Issuers runs the whole flow in a browser.</summary>
public sealed class SignOnTests : IDisposable
{
    private const string Put = "PUT /v1/kv/ada/k";

    private readonly FakeIssuer _issuer = new();
    private SimulatedCluster _cluster = null!;
    private TestAccounts _accounts = null!;
    private HttpClient _http = null!;
    private string _idToken = "";

    public void Dispose() => _issuer.Dispose();

    [Fact]
    public void Person_InAGroup_GetsItsRoleAndIsTheAuthor() =>
        Run(async () =>
        {
            JsonObject login = await SignOnAsync("1", "Ada Example", "shop");

            Assert.Equal(200, await StatusAsync(_http, (string)login["token"]!, Put, "1"));
            Assert.Equal(403, await StatusAsync(_http, (string)login["token"]!, "PUT /v1/kv/bob/k", "1"));
            Assert.Equal(
                "Ada Example (sso)",
                (string?)(await _accounts.AsRootAsync("GET /v1/changes?prefix=ada/"))["revisions"]![0]!["author"]
            );
            Assert.Equal("Ada Example (sso 2)", (string?)(await SignOnAsync("2", "Ada Example", "shop"))["name"]);
            Assert.Equal("Ada Example (sso)", (string?)(await SignOnAsync("1", "Renamed", "shop"))["name"]);
        });

    [Fact]
    public void Person_LeavesTheGroup_LosesEarlierLogins() =>
        Run(async () =>
        {
            string earlier = (string)(await SignOnAsync("1", "Ada", "shop"))["token"]!;

            Assert.Equal(403, (int?)(await SignOnAsync("1", "Ada", "other"))["status"]);

            Assert.Equal(401, await StatusAsync(_http, earlier, Put, "1"));
        });

    [Fact]
    public void Person_IssuerWithholdsTheGroups_IsToldSoAndKeepsEarlierLogins() =>
        Run(async () =>
        {
            string earlier = (string)(await SignOnAsync("1", "Ada", "shop"))["token"]!;

            JsonObject refusal = await SignOnAsync("1", "Ada", "shop", claims =>
            {
                claims.Remove("groups");
                claims["_claim_names"] = new JsonObject { ["groups"] = "src1" };
            });

            Assert.Contains("left out your claim 'groups'", (string?)refusal["detail"]);
            Assert.Equal(200, await StatusAsync(_http, earlier, Put, "1"));
        });

    [Fact]
    public void Person_LogsOut_KeepsOnlyOtherLogins() =>
        Run(async () =>
        {
            string ended = (string)(await SignOnAsync("1", "Ada", "shop"))["token"]!;
            string other = (string)(await SignOnAsync("1", "Ada", "shop"))["token"]!;

            Assert.Equal(200, await StatusAsync(_http, ended, "POST /v1/auth/logout"));

            Assert.Equal(401, await StatusAsync(_http, ended, Put, "1"));
            Assert.Equal(200, await StatusAsync(_http, other, Put, "1"));
        });

    [Fact]
    public void Issuer_Deleted_EndsItsPeoplesLogins() =>
        Run(async () =>
        {
            string token = (string)(await SignOnAsync("1", "Ada", "shop"))["token"]!;

            await _accounts.AsRootAsync("DELETE /v1/auth/issuers/sso");

            Assert.Equal(401, await StatusAsync(_http, token, Put, "1"));
        });

    [Theory]
    [InlineData("nonce")]
    [InlineData("aud")]
    [InlineData("azp")]
    [InlineData("iss")]
    public void IdToken_OfAnotherSignOn_IsRefused(string claim) =>
        Run(async () =>
            Assert.Equal(
                401,
                (int?)(await SignOnAsync("1", "Ada", "shop", claims => claims[claim] = "other"))["status"]
            )
        );

    [Fact]
    public void IdToken_AsBearerToken_IsRefused() =>
        Run(async () =>
        {
            await SignOnAsync("1", "Ada", "shop");

            Assert.Equal(401, await StatusAsync(_http, _idToken, Put, "1"));
        });

    private async Task<JsonObject> SignOnAsync(
        string subject,
        string name,
        string group,
        Action<JsonObject>? change = null
    )
    {
        JsonObject request = new() { ["issuer"] = "sso", ["redirectUri"] = "https://node.example/ui/" };
        JsonObject start = await PostAsync("start", request);
        _idToken = _issuer.Sign(subject, _cluster.TimeOfDay.AddMinutes(5), (_, claims) =>
        {
            claims["aud"] = "dashboard";
            claims["nonce"] = (string?)start["nonce"];
            claims["name"] = name;
            claims["groups"] = new JsonArray("staff", group);
            change?.Invoke(claims);
        });
        request["nonce"] = (string?)start["nonce"];
        request["verifier"] = (string?)start["verifier"];
        request["code"] = "code";
        return await PostAsync("finish", request);
    }

    private async Task<JsonObject> PostAsync(string step, JsonObject body)
    {
        using HttpRequestMessage request = Request(token: null, $"POST /v1/auth/sign-on/{step}", body.ToJsonString());
        return await _http.SendAsync(request).JsonAsync();
    }

    private void Run(Func<Task> test) =>
        SimulatedCluster.Run(
            nodes: 3,
            flags => flags,
            async cluster =>
            {
                using HttpClient follower = cluster.Http(cluster.Nodes.First(node => node != cluster.Leader));
                _cluster = cluster;
                _http = follower;
                _accounts = await EnableAsync(follower);
                await _accounts.AsRootAsync(
                    "POST /v1/auth/access",
                    $$$"""
                    {"access":{"issuers":[{"name":"sso","issuer":"{{{_issuer.Url}}}","clientId":"dashboard",
                      "rules":[{"claims":{"/groups":"shop"},"roles":["ada"]}]}]}}
                    """
                );
                await test();
            },
            Respond
        );

    private byte[] Respond(IssuerRequest request) =>
        Encoding.UTF8.GetBytes(request.Form is null ? _issuer.Get(request.Url)! : $$"""{"id_token":"{{_idToken}}"}""");
}
