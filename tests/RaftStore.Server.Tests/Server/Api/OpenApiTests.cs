using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Api;

public sealed partial class OpenApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Document_EveryEndpointOfV1_HasASummaryParametersAndResponses()
    {
        JsonNode paths = (await DocumentAsync())["paths"]!;
        MappedRoute[] routes = [.. MappedRoute.Of(node.Server).Where(route => route.Path.StartsWith("/v1/"))];

        Assert.Equal(routes.DistinctBy(route => route.Path).Count(), paths.AsObject().Count);
        Assert.All(routes.SelectMany(route => route.Methods, (route, method) => (route.Path, method)), endpoint =>
        {
            string path = endpoint.Path.Replace("**", "");
            JsonNode operation = Assert.IsType<JsonObject>(paths[path]?[endpoint.method.ToLowerInvariant()]);
            Assert.NotEmpty((string?)operation["summary"] ?? "");
            Assert.Matches("^[a-z]+([A-Z][a-z]+)+$", (string?)operation["operationId"]);
            Assert.Equal(
                Placeholder().Matches(path).Select(match => match.Groups[1].Value),
                (operation["parameters"]?.AsArray() ?? [])
                    .Where(one => (string?)one!["in"] == "path")
                    .Select(one => (string?)one!["name"])
            );
            if (endpoint.method != "HEAD")
            {
                Assert.NotEmpty(operation["responses"]!["200"]!["content"]!.AsObject());
                Assert.Equal(
                    "#/components/schemas/ProblemResponse",
                    SchemaOf(operation["responses"]!["default"], "application/problem+json")
                );
            }
        });
    }

    [Fact]
    public async Task Document_Bodies_AreTheContractsAndEveryReferenceResolves()
    {
        JsonNode document = await DocumentAsync();
        JsonNode grant = document["paths"]!["/v1/leases"]!["post"]!;
        JsonObject schemas = document["components"]!["schemas"]!.AsObject();

        Assert.Equal("#/components/schemas/GrantLeaseRequest", SchemaOf(grant["requestBody"], "application/json"));
        Assert.Equal("#/components/schemas/LeaseInfo", SchemaOf(grant["responses"]!["200"], "application/json"));
        Assert.Equal("integer", (string?)schemas["PutKeyResponse"]!["properties"]!["revision"]!["type"]);
        Assert.All(Reference().Matches(document.ToJsonString()), match =>
            Assert.True(schemas.ContainsKey(match.Groups[1].Value), match.Value)
        );
    }

    [Fact]
    public async Task Document_EveryQueryParameterOfAGet_IsKnownToItsHandler()
    {
        foreach ((string path, JsonNode? operations) in (await DocumentAsync())["paths"]!.AsObject())
        {
            foreach (
                JsonNode? parameter in (operations!["get"]?["parameters"]?.AsArray() ?? []).Where(one =>
                    (string?)one!["in"] == "query"
                )
            )
            {
                Uri target = new(node.BaseAddress, $"{Placeholder().Replace(path, "1")}?{parameter!["name"]}=%21");
                using HttpResponseMessage response = await node.Client.GetAsync(
                    target,
                    HttpCompletionOption.ResponseHeadersRead
                );
                string error = response.IsSuccessStatusCode ? "" : await response.Content.ReadAsStringAsync();
                Assert.False(error.Contains("is not a parameter"), $"{target}: {error}");
            }
        }
    }

    [Fact]
    public async Task Document_Parameters_StateTheirLimitsAndChoices()
    {
        Dictionary<string, JsonNode> schemas = (await DocumentAsync())["paths"]!["/v1/kv"]!["get"]!["parameters"]!
            .AsArray()
            .ToDictionary(one => (string)one!["name"]!, one => one!["schema"]!);

        Assert.Equal((1, 1000), ((int)schemas["limit"]["minimum"]!, (int)schemas["limit"]["maximum"]!));
        Assert.Equal("""["linearizable","stale"]""", schemas["consistency"]["enum"]!.ToJsonString());
        Assert.Contains("key64", schemas);
    }

    private static string? SchemaOf(JsonNode? body, string mediaType) =>
        (string?)body?["content"]?[mediaType]?["schema"]?["$ref"];

    [GeneratedRegex("{(.*?)}")]
    private static partial Regex Placeholder();

    [GeneratedRegex("\"\\$ref\":\"(?:#/components/schemas/)?(.*?)\"")]
    private static partial Regex Reference();

    private async Task<JsonNode> DocumentAsync() => JsonNode.Parse(await node.Client.GetStringAsync("/openapi.json"))!;
}
