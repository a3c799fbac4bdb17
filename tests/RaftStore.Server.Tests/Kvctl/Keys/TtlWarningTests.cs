using System.Text;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Kvctl.Tests.Migration;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary>A write keeps a key's TTL, or kvctl says that it has ended.</summary>
public sealed class TtlWarningTests(ImportStore store) : IClassFixture<ImportStore>
{
    private readonly string _key = $"{Guid.NewGuid():N}";

    [Theory]
    [InlineData("put KEY 2", "", true)]
    [InlineData("put KEY 1", "", true)]
    [InlineData("put KEY 2 --if-revision REVISION", "", true)]
    [InlineData("put KEY 2 --idempotency-key KEY -o json", "", true)]
    [InlineData("put KEY 2 --if-absent", "", false)]
    [InlineData("put KEY 2 --ttl 1h", "", false)]
    [InlineData("incr KEY", "", false)]
    [InlineData("revert KEY --to 1 --yes", "", false)]
    [InlineData("undo REVISION --yes", "", false)]
    [InlineData("import -", """{"key":"KEY","value":"2","encoding":"utf8"}""", true)]
    [InlineData("import - --format json", """{"KEY":2}""", true)]
    [InlineData("import - --format json", """{"KEY":1}""", true)]
    [InlineData(
        "txn -",
        """{"encoding":"utf8","success":[{"get":{"key":"a"}},{"put":{"key":"KEY","value":"2"}}]}""",
        true
    )]
    [InlineData("txn -", """{"success":[{"txn":{"success":[{"put":{"key":"BASE64","value":"Mg=="}}]}}]}""", true)]
    [InlineData(
        "txn -",
        """{"encoding":"utf8","success":[{"txn":{"success":[{"put":{"key":"KEY","value":"2"}}]}}]}""",
        true
    )]
    [InlineData(
        "txn -",
        """{"encoding":"utf8","compare":[{"key":"KEY","target":"exists","op":"=","value":false}],"failure":[{"put":{"key":"KEY","value":"2"}}]}""",
        true
    )]
    [InlineData("txn -", """{"encoding":"utf8","failure":[{"put":{"key":"KEY","value":"2"}}]}""", false)]
    [InlineData("txn -", """{"encoding":"utf8","success":[{"put":{"key":"KEY","value":"2","ttl":"1h"}}]}""", false)]
    public async Task Write_OfAKeyWithATtl_WarnsExactlyIfItEndsTheTtl(string command, string input, bool endsTtl)
    {
        PutResult put = await store.Client.PutAsync(_key, "1", new PutOptions { Ttl = TimeSpan.FromHours(1) });

        Shell.Ran ran = await Shell.RunAsync(
            [.. Expand(command).Split(' '), "--endpoints", store.Cluster.ConnectionString, "--timeout", "80s"],
            Encoding.UTF8.GetBytes(Expand(input))
        );

        Assert.True(ran.Code is 0 or 3, ran.Error);
        Assert.Equal(endsTtl, (await store.Client.GetAsync(_key))!.Lease == 0);
        Assert.Equal(endsTtl, ran.Error.Contains($"warning: '{_key}' has a lease"));

        string Expand(string text) =>
            text.Replace("KEY", _key)
                .Replace("REVISION", $"{put.Revision}")
                .Replace("BASE64", Convert.ToBase64String(Encoding.UTF8.GetBytes(_key)));
    }

    [Fact]
    public async Task Put_OverAPermanentKey_SaysNothing()
    {
        await store.Client.PutAsync(_key, "1");

        Assert.Empty((await store.RunAsync("put", _key, "2")).Error);
    }

    [Fact]
    public async Task Put_AccountMayOnlyWrite_SucceedsAndSaysThatItCouldNotCheck()
    {
        using ScriptedServer server = new(request =>
            request.Method == "PUT"
                ? Reply.Json(200, """{"revision":3,"version":2}""")
                : Reply.Problem(403, "forbidden", "not-applied")
        );

        (await Shell.RunAsync(server, "put", "k", "v")).AssertExit(
            0,
            "revision 3, version 2\n",
            "kvctl: warning: could not check whether this write ends a TTL\n"
        );
    }
}
