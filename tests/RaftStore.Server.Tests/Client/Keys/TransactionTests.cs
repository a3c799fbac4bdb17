using System.Text;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Keys;

/// <summary>The JSON of transactions and of their responses.</summary>
public sealed class TransactionTests
{
    [Fact]
    public async Task Transact_EveryKindOfComparisonAndOperation_SendsItsJson()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"succeeded":true,"revision":9,"responses":[]}"""));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        await client
            .Txn()
            .If("k", TxnCompareTarget.ModRevision, TxnOperator.Less, 5)
            .IfValue("k", "v", TxnOperator.NotEqual)
            .IfAbsent("k")
            .Put("k", "v", withPrevious: true)
            .Delete("k")
            .Delete(KeyRange.Prefix("k"))
            .Get(KeyRange.Between("a", "b"), limit: 7)
            .Get(KeyRange.All)
            .Nested(nested => nested.Else().Get("k"))
            .CommitAsync();

        ScriptedRequest request = Assert.Single(server.Requests);
        Assert.Equal(
            ("POST", "/v1/txn", "application/json"),
            (request.Method, request.Target, request.Headers["Content-Type"])
        );
        Assert.Equal(
            """{"compare":[{"key":"aw==","target":"modRevision","op":"\u003C","value":5},"""
                + """{"key":"aw==","target":"value","op":"!=","value":"dg=="},{"key":"aw==","target":"exists","op":"=","value":false}],"success":["""
                + """{"put":{"key":"aw==","value":"dg==","prev":true}},{"delete":{"key":"aw==","prev":false}},"""
                + """{"delete":{"prefix":"aw==","prev":false}},{"get":{"start":"YQ==","end":"Yg==","limit":7}},{"get":{"start":""}},"""
                + """{"txn":{"compare":[],"success":[],"failure":[{"get":{"key":"aw=="}}]}}],"failure":[]}""",
            request.BodyText
        );
    }

    [Fact]
    public async Task Transact_Response_HasAResultForEachOperation()
    {
        const string Item = """{"key":"aw==","value":"b2xk","createRevision":2,"modRevision":5,"version":2}""";
        using var server = new ScriptedServer(_ =>
            Reply.Json(
                200,
                """
                {"succeeded":false,"revision":9,"responses":[{"put":{"version":3,"prev":ITEM}},{"put":{"version":1,"prev":null}},
                {"delete":{"deleted":1,"prev":[ITEM]}},{"get":{"items":[ITEM],"more":true}},
                {"txn":{"succeeded":true,"revision":9,"responses":[{"get":{"items":[]}}]}}]}
                """.Replace("ITEM", Item)
            )
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        TxnResult result = await client.Txn().CommitAsync();

        Assert.Equal((false, 9L, 5), (result.Succeeded, result.Revision, result.Operations.Count));
        Assert.Equal([3, 1, 0, 0, 0], result.Operations.Select(operation => operation.Version));
        Assert.Equal([1, 0, 1, 1, 0], result.Operations.Select(operation => operation.Entries.Count));
        Assert.All(result.Operations.SelectMany(operation => operation.Entries), item =>
            Assert.Equal("old", Encoding.UTF8.GetString(item.Value.Span))
        );
        Assert.Equal((1, true), (result.Operations[2].Deleted, result.Operations[3].HasMore));
        Assert.True(result.Operations[4].Nested!.Succeeded);
        Assert.Empty(Assert.Single(result.Operations[4].Nested!.Operations).Entries);
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 1)]
    public async Task Transact_NodeBreaksTheConnection_RetriesOnlyReads(bool onlyReads, int attempts)
    {
        using var server = new ScriptedServer(
            (_, before) =>
                before == 0 ? Reply.Close : Reply.Json(200, """{"succeeded":true,"revision":9,"responses":[]}""")
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);
        TxnBuilder transaction = client.Txn().Nested(nested => _ = onlyReads ? nested.Get("k") : nested.Put("k", "v"));

        Task<TxnResult> call = transaction.CommitAsync();

        if (onlyReads)
        {
            Assert.True((await call).Succeeded);
        }
        else
        {
            Assert.Equal(WriteOutcome.Unknown, (await Assert.ThrowsAsync<RaftStoreException>(() => call)).Outcome);
        }

        Assert.Equal(attempts, server.Requests.Count);
    }
}
