using RaftStore.Cluster.Settings;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Tests.Issuers;

public sealed class IssuerTransportTests
{
    [Fact]
    public async Task Send_IssuerRefusesTheCode_ShowsItsDescriptionOnOneLine()
    {
        const string Description =
            "AADSTS9002327: Tokens issued for the 'Single-Page Application' client-type may only be redeemed via cross-origin requests.";
        using ScriptedServer issuer = new(_ =>
            Reply.Json(400, $$"""{"error":"invalid_request","error_description":"{{Description}}\r\nTrace ID: 1"}""")
        );
        IssuerRequest request = new(
            issuer.Endpoint.ToString(),
            "",
            Form: new Dictionary<string, string> { ["code"] = "c" }
        );

        IssuerException refusal = await Assert.ThrowsAsync<IssuerException>(() =>
            new HttpIssuerTransport(new ServerSettings()).SendAsync(request)
        );

        Assert.EndsWith($"'invalid_request': '{Description}??Trace ID: 1'", refusal.Message);
    }
}
