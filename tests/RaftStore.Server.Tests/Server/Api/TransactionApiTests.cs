using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>POST /v1/txn</c>.</summary>
public sealed class TransactionApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Operations_InOneTransaction_ShareARevisionAndSeeEarlierWrites()
    {
        string key = OneNode.Key();
        long before = await node.PutAsync(key + "/a", "old");

        JsonObject response = await TransactAsync(
            $$$"""
            {"encoding":"utf8","success":[
              {"put":{"key":"{{{key}}}/b","value":"1"}},
              {"put":{"key":"{{{key}}}/a","value":"2","prev":true}},
              {"get":{"prefix":"{{{key}}}/"}},
              {"get":{"start":"{{{key}}}/a","end":"{{{key}}}/z","limit":1}},
              {"delete":{"key":"{{{key}}}/missing"}}]}
            """
        );

        Assert.Equal((true, before + 1), ((bool)response["succeeded"]!, (long)response["revision"]!));
        JsonArray responses = response["responses"]!.AsArray();
        Assert.Equal("""{"put":{"version":1}}""", responses[0]!.ToJsonString());
        Assert.Equal(
            (2, "old"),
            ((int)responses[1]!["put"]!["version"]!, (string?)responses[1]!["put"]!["prev"]!["value"])
        );
        Assert.Equal(["2", "1"], ValuesOf(responses[2]!["get"]!["items"]!));
        Assert.All(responses[2]!["get"]!["items"]!.AsArray(), item =>
            Assert.Equal(before + 1, (long)item!["modRevision"]!)
        );
        Assert.Null(responses[2]!["get"]!["more"]);
        Assert.Equal(
            (1, true),
            (responses[3]!["get"]!["items"]!.AsArray().Count, (bool)responses[3]!["get"]!["more"]!)
        );
        Assert.Equal("""{"delete":{"deleted":0}}""", responses[4]!.ToJsonString());
        Assert.Equal("1", await node.Client.GetStringAsync($"/v1/kv/{key}/b"));
    }

    [Theory]
    [InlineData(1, 0, "")]
    [InlineData(128, 10, "")]
    [InlineData(128, 8192, "")]
    [InlineData(3, 8193, "")]
    [InlineData(129, 10, "")]
    [InlineData(2, 10, "=")]
    [InlineData(2, 10, "\n")]
    public async Task Gets_OnTheFastPath_RespondLikeTheGeneralPath(int count, int valueBytes, string damage)
    {
        string key = OneNode.Key();
        await node.PutAsync($"{key}/0", new string('v', valueBytes));
        await node.PutAsync($"{key}/1?ttl=1h", "leased");
        IEnumerable<string> keys = Enumerable
            .Range(0, count)
            .Select(i => Convert.ToBase64String(Encoding.UTF8.GetBytes($"{key}/{i % 3}")) + damage);
        string body =
            $$$"""{"success":[{{{string.Join(',', keys.Select(one => "{\"get\":{\"key\":\"" + one + "\"}}"))}}}]}""";

        // White space after the document keeps a request off the fast path.
        Assert.Equal(await SendAsync(body + " "), await SendAsync(body));

        async Task<(HttpStatusCode, string)> SendAsync(string json)
        {
            using StringContent content = new(json, Encoding.UTF8, "application/json");
            using HttpResponseMessage response = await node.Client.PostAsync("/v1/txn", content);
            return (
                response.StatusCode,
                Regex.Replace(await response.Content.ReadAsStringAsync(), "\"revision\":[0-9]+", "")
            );
        }
    }

    [Fact]
    public async Task Comparisons_DecideWhichBranchIsCarriedOut()
    {
        string key = OneNode.Key();
        long revision = await node.PutAsync(key, "here");
        (string Compare, bool Holds)[] cases =
        [
            ("""  "target":"value","op":"=","value":"here"  """, true),
            ("""  "target":"value","op":"<","value":"here"  """, false),
            ("""  "target":"version","op":"=","value":1  """, true),
            ("""  "target":"version","op":">","value":1  """, false),
            ($""" "target":"modRevision","op":"=","value":{revision} """, true),
            ($""" "target":"createRevision","op":"!=","value":{revision} """, false),
            ("""  "target":"exists","op":"=","value":true  """, true),
            ("""  "target":"exists","op":"=","value":false  """, false),
        ];

        foreach ((string compare, bool holds) in cases)
        {
            JsonObject response = await TransactAsync(
                $$$"""
                {"encoding":"utf8","compare":[{"key":"{{{key}}}",{{{compare}}}}],
                 "success":[{"put":{"key":"{{{key}}}/branch","value":"success"}}],"failure":[{"put":{"key":"{{{key}}}/branch","value":"failure"}}]}
                """
            );

            Assert.True(holds == (bool)response["succeeded"]!, compare);
            Assert.Equal(holds ? "success" : "failure", await node.Client.GetStringAsync($"/v1/kv/{key}/branch"));
        }
    }

    [Theory]
    [InlineData("""  "target":"version","op":"=","value":1  """, true)]
    [InlineData("""  "target":"value","op":"=","value":"1"  """, false)]
    [InlineData("""  "target":"modRevision","op":">","value":999999999  """, false)]
    public async Task Comparison_OfAPrefix_MustHoldForEveryKey(string compare, bool holds)
    {
        string key = OneNode.Key() + holds + compare.Length;
        await node.PutAsync(key + "/a", "1");
        await node.PutAsync(key + "/b", "2");

        Assert.Equal(
            holds,
            (bool)
                (await TransactAsync($$$"""{"encoding":"utf8","compare":[{"prefix":"{{{key}}}/",{{{compare}}}}]}"""))[
                    "succeeded"
                ]!
        );
        Assert.True(
            (bool)
                (
                    await TransactAsync(
                        $$$"""
                        {"encoding":"utf8","compare":[{"start":"{{{key}}}/x","end":"{{{key}}}/y","target":"exists","op":"=","value":false}]}
                        """
                    )
                )["succeeded"]!
        );
    }

    [Fact]
    public async Task Nested_ComparesTheStateBeforeTheWholeTransaction()
    {
        string key = OneNode.Key();
        string isMissing = $$$"""{"key":"{{{key}}}","target":"exists","op":"=","value":false}""";

        JsonObject response = await TransactAsync(
            $$$"""
            {"encoding":"utf8","success":[{"put":{"key":"{{{key}}}","value":"1"}},
              {"txn":{"compare":[{{{isMissing}}}],"success":[{"put":{"key":"{{{key}}}/in","value":"2"}}],"failure":[{"get":{"key":"{{{key}}}"}}]}}]}
            """
        );

        JsonNode nested = response["responses"]![1]!["txn"]!;
        Assert.Equal((true, (long)response["revision"]!), ((bool)nested["succeeded"]!, (long)nested["revision"]!));
        Assert.Equal(1, (int)nested["responses"]![0]!["put"]!["version"]!);
        Assert.Equal("2", await node.Client.GetStringAsync($"/v1/kv/{key}/in"));
    }

    [Fact]
    public async Task Explain_NamesTheFailedComparisonAndItsItem()
    {
        string key = OneNode.Key();
        await node.PutAsync(key, "here");
        string body = $$$"""
            {"encoding":"utf8","compare":[{"key":"{{{key}}}","target":"version","op":"=","value":1},
            {"key":"{{{key}}}","target":"value","op":"=","value":"there"}]}
            """;

        JsonObject explained = await TransactAsync(body, "?explain=true");
        JsonObject missing = await TransactAsync(body.Replace($"\"{key}\"", $"\"{key}/missing\""), "?explain");

        Assert.False((bool)explained["succeeded"]!);
        Assert.Equal(
            (1, "here"),
            ((int)explained["explain"]!["compare"]!, (string?)explained["explain"]!["saw"]!["value"])
        );
        Assert.Equal("""{"compare":0,"saw":null}""", missing["explain"]!.ToJsonString());
        Assert.Null((await TransactAsync(body))["explain"]);
        await IsRefusedAsync(ProblemType.InvalidParameter, "'explain'", "{}", "?explain=maybe");
        await IsRefusedAsync(ProblemType.InvalidParameter, "'limit'", "{}", "?limit=1");
    }

    [Fact]
    public async Task Deletes_WithPrev_ReturnWhatTheyDeleted()
    {
        string key = OneNode.Key();
        foreach (string end in new[] { "1", "2", "x" })
        {
            await node.PutAsync(key + end, end);
        }

        JsonObject response = await TransactAsync(
            $$$"""
            {"encoding":"utf8","success":[{"delete":{"key":"{{{key}}}x","prev":true}},{"delete":{"start":"{{{key}}}1","end":"{{{key}}}3","prev":true}},
              {"delete":{"prefix":"{{{key}}}none","prev":true}}]}
            """
        );

        JsonNode[] deletes = [.. response["responses"]!.AsArray().Select(part => part!["delete"]!)];
        Assert.Equal([1, 2, 0], deletes.Select(delete => (int)delete["deleted"]!));
        Assert.Equal(["x", "1,2", ""], deletes.Select(delete => string.Join(',', ValuesOf(delete["prev"]!))));
        Assert.Equal(HttpStatusCode.NotFound, (await node.Client.GetAsync("/v1/kv/" + key + "x")).StatusCode);
    }

    [Fact]
    public async Task Base64_WithoutEncoding_KeepsEveryByte()
    {
        string key = Convert.ToBase64String([.. Encoding.UTF8.GetBytes(OneNode.Key()), 0, 0xFF]);

        JsonObject response = await TransactAsync(
            $$$"""{"success":[{"put":{"key":"{{{key}}}","value":"/wA="}},{"get":{"key":"{{{key}}}"}}]}"""
        );
        JsonObject plain = await TransactAsync(
            $$$"""{"encoding":"utf8","success":[{"get":{"prefix":"{{{OneNode.Key()}}}"}}]}"""
        );

        JsonNode item = response["responses"]![1]!["get"]!["items"]![0]!;
        Assert.Equal((key, "/wA=", null), ((string?)item["key"], (string?)item["value"], (string?)item["encoding"]));
        Assert.Equal("base64", (string?)plain["responses"]![0]!["get"]!["items"]![0]!["encoding"]);
    }

    [Fact]
    public async Task Reads_Only_MakeNoLogEntry()
    {
        string key = OneNode.Key();
        long revision = await node.PutAsync(key, "1");
        long before = await AppliedIndexAsync();

        for (int i = 0; i < 100; i++)
        {
            JsonObject response = await TransactAsync(
                $$$"""
                {"encoding":"utf8","compare":[{"key":"{{{key}}}","target":"exists","op":"=","value":true}],"success":[{"get":{"key":"{{{key}}}"}}]}
                """
            );

            Assert.Equal((true, revision), ((bool)response["succeeded"]!, (long)response["revision"]!));
            Assert.Equal(["1"], ValuesOf(response["responses"]![0]!["get"]!["items"]!));
        }

        // The status may lag behind the put, and the node appends entries of its own.
        Assert.InRange(await AppliedIndexAsync() - before, 0, 50);
    }

    [Theory]
    [InlineData("""[]""", "must be a JSON object")]
    [InlineData("""{"succes":[]}""", "cannot have 'succes'")]
    [InlineData("""{"success":[],"success":[]}""", "'success' appears twice")]
    [InlineData("""{"success":{}}""", "'success' must be a list")]
    [InlineData("""{"encoding":"latin1"}""", "'encoding' must be")]
    [InlineData("""{"success":[{"txn":{"encoding":"utf8"}}]}""", "cannot have 'encoding'")]
    [InlineData("""{"success":[null]}""", "Each item of 'success' must be a JSON object")]
    [InlineData("""{"success":[{"delete":{"start":"YQ==","end":null}}]}""", "'end' must be a string")]
    [InlineData("""{"success":[{"get":{"key":"YQ==","k\u0065y":"Yg=="}}]}""", "'key' appears twice")]
    [InlineData("""{"compare":[{"key":"YQ==","target":"value","op":"=","value":"\ud800"}]}""", "surrogate")]
    [InlineData("""{"success":[{}]}""", "exactly one of put, delete, get, txn")]
    [InlineData("""{"success":[{"put":{"key":"YQ=="}}]}""", "'value' is missing. 'put' needs key, value")]
    [InlineData("""{"success":[{"put":{"key":"YQ==","value":1}}]}""", "'value' must be a string")]
    [InlineData("""{"success":[{"put":{"key":"a","value":""}}]}""", "'key' is not base64")]
    [InlineData("""{"success":[{"put":{"key":"YQ==","value":"","prev":1}}]}""", "'prev' must be true or false")]
    [InlineData("""{"success":[{"get":{"key":"YQ==","prefix":"YQ=="}}]}""", "exactly one of 'key', 'prefix'")]
    [InlineData("""{"success":[{"get":{"key":"YQ==","limit":0}}]}""", "'limit' must be from 1 to 2147483647")]
    [InlineData("""{"success":[{"delete":{"prefix":""}}]}""", "at least one bound")]
    [InlineData(
        """{"compare":[{"key":"YQ==","target":"version","op":"="}]}""",
        "'value' is missing. Each item of 'compare' needs target, op, value"
    )]
    [InlineData("""{"compare":[{"key":"YQ==","target":"age","op":"=","value":1}]}""", "'target' must be one of")]
    [InlineData("""{"compare":[{"key":"YQ==","target":"version","op":"==","value":1}]}""", "'op' must be one of")]
    [InlineData("""{"compare":[{"key":"YQ==","target":"version","op":"=","value":"1"}]}""", "must be a whole number")]
    [InlineData("""{"compare":[{"key":"YQ==","target":"exists","op":"=","value":1}]}""", "must be true or false")]
    [InlineData(
        """{"success":[{"put":{"key":"YQ==","value":""}},{"delete":{"prefix":"YQ=="}}]}""",
        "changes the key 'a' twice"
    )]
    [InlineData("""{"encoding":"utf8","success":[{"put":{"key":"\ud800","value":""}}]}""", "surrogate")]
    [InlineData("""{"success":""", "not valid JSON")]
    public Task Body_Malformed_Is400SayingWhy(string body, string why) =>
        IsRefusedAsync(ProblemType.InvalidRequest, why, body);

    [Theory]
    [InlineData("""{"success":[{"put":{"key":"YQ==","value":"","ttl":"30"}}]}""", "'ttl'")]
    [InlineData("""{"success":[{"put":{"key":"YQ==","value":"","ttl":"30s","lease":"1"}}]}""", "not both")]
    [InlineData("""{"success":[{"put":{"key":"YQ==","value":"","lease":1}}]}""", "'lease' must be a string")]
    [InlineData("""{"compare":[{"key":"YQ==","target":"lease","op":"=","value":1}]}""", "in a string")]
    public Task Lease_Malformed_Is400SayingWhy(string body, string why) =>
        IsRefusedAsync(ProblemType.InvalidRequest, why, body);

    [Fact]
    public async Task Limits_AreThoseOfAPut()
    {
        await IsRefusedAsync(
            ProblemType.InvalidKey,
            "1 to 65536 bytes",
            """{"success":[{"put":{"key":"","value":""}}]}"""
        );
        await IsRefusedAsync(ProblemType.InvalidKey, "at least 1 byte", """{"success":[{"get":{"key":""}}]}""");
        await IsRefusedAsync(
            ProblemType.ValueTooLarge,
            "valueBytesMax",
            $$$"""{"encoding":"utf8","success":[{"put":{"key":"a","value":"{{{new string('x', OneNode.MaxValueBytes + 1)}}}"}}]}"""
        );
        await IsRefusedAsync(
            ProblemType.ValueTooLarge,
            "longer than",
            $$$"""{"success":[{{{new string(' ', 6 << 20)}}}]}"""
        );
    }

    [Fact]
    public async Task Operations_TooMany_Are400()
    {
        string Gets(int count) => string.Join(',', Enumerable.Repeat("""{"get":{"key":"YQ=="}}""", count));

        Assert.Equal(
            16_384,
            (await TransactAsync($$$"""{"success":[{{{Gets(16_384)}}}]}"""))["responses"]!.AsArray().Count
        );
        await IsRefusedAsync(
            ProblemType.InvalidRequest,
            "16384 operations in each branch",
            $$$"""{"success":[{{{Gets(16_385)}}}]}"""
        );
        string nested = $$$"""{"txn":{"success":[{{{Gets(8200)}}}]}}""";
        await IsRefusedAsync(
            ProblemType.InvalidRequest,
            "nested ones included",
            $$$"""{"success":[{{{nested}}},{{{nested}}}]}"""
        );
        await IsRefusedAsync(
            ProblemType.InvalidRequest,
            "49152 comparisons and operations",
            $$$"""{"success":[{{{Gets(49_153)}}}]}"""
        );
    }

    private static IEnumerable<string?> ValuesOf(JsonNode items) =>
        items.AsArray().Select(item => (string?)item!["value"]);

    private async Task<long> AppliedIndexAsync() =>
        (long)(await node.Client.GetAsync("/v1/status").JsonAsync())["appliedIndex"]!;

    private Task<HttpResponseMessage> PostAsync(string body, string query) =>
        node.Client.PostAsync("/v1/txn" + query, new StringContent(body, Encoding.UTF8, "application/json"));

    private async Task<JsonObject> TransactAsync(string body, string query = "")
    {
        using HttpResponseMessage response = await PostAsync(body, query);
        Assert.True(response.StatusCode == HttpStatusCode.OK, await response.Content.ReadAsStringAsync());
        JsonObject json = await response.JsonAsync();
        Assert.Equal(response.Header("RaftStore-Revision"), json["revision"]!.ToJsonString());
        return json;
    }

    private async Task IsRefusedAsync(ProblemType type, string why, string body, string query = "")
    {
        using HttpResponseMessage response = await PostAsync(body, query);
        Assert.Contains(why, await ProblemAssert.IsAsync(type, response));
    }
}
