using System.Text;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>GET /v1/watch</c>.</summary>
public sealed class WatchApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Watch_Prefix_ReportsEveryLaterChangeOnce()
    {
        string key = OneNode.Key();
        long before = await node.PutAsync(key + "/old", "1");
        (HttpWatchReader watch, long revision) = await HttpWatchReader.StartAsync(node.Client, $"prefix={key}/");
        using HttpWatchReader reader = watch;
        Assert.True(revision >= before);

        long first = await node.PutAsync(key + "/a", "1");
        await node.PutAsync(key + "-other", "1");
        await TransactAsync(
            $$$"""
            {"encoding":"utf8","success":[{"put":{"key":"{{{key}}}/b","value":"2"}},{"delete":{"key":"{{{key}}}/old"}},
              {"put":{"key":"{{{key}}}/a","value":"3"}}]}
            """
        );

        ServerEvent change = await reader.ReadChangeAsync();
        Assert.Equal((first, first), (change.Id, (long)change.Data["revision"]!));
        Assert.Equal([$"put:{key}/a=1"], change.Changes);
        change = await reader.ReadChangeAsync();
        Assert.Equal(first + 2, change.Id);
        Assert.Equal([$"put:{key}/b=2", $"delete:{key}/old", $"put:{key}/a=3"], change.Changes);
    }

    [Fact]
    public async Task Watch_FromAnOldRevision_ReportsHistoryThenNews()
    {
        string key = OneNode.Key();
        long first = await node.PutAsync(key, "1");
        await node.PutAsync(key, "2");
        await node.SendAsync(HttpMethod.Delete, "/v1/kv/" + key);

        (HttpWatchReader watch, long revision) = await HttpWatchReader.StartAsync(
            node.Client,
            $"key={key}&from_revision={first}&prev=true"
        );
        using HttpWatchReader reader = watch;
        Assert.Equal(first - 1, revision);
        await node.PutAsync(key, "3");

        List<ServerEvent> changes = [];
        while (changes.Count < 4)
        {
            changes.Add(await reader.ReadChangeAsync());
        }

        Assert.Equal([first, first + 1, first + 2], changes[..3].Select(change => change.Id));
        Assert.Equal(
            [$"put:{key}=1", $"put:{key}=2", $"delete:{key}", $"put:{key}=3"],
            changes.SelectMany(change => change.Changes)
        );
        Assert.Equal(
            [null, "1", "2", null],
            changes.Select(change => (string?)change.Data["events"]![0]!["prev"]?["value"])
        );
    }

    [Fact]
    public async Task Watch_FromAFutureRevision_ReportsNothingOlder()
    {
        string key = OneNode.Key();
        long from = await node.PutAsync(key, "old") + 3;
        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(node.Client, $"key={key}&from_revision={from}");
        using HttpWatchReader reader = watch;

        long last;
        do
        {
            last = await node.PutAsync(key, "new");
        } while (last < from);

        Assert.Equal(last, (await reader.ReadChangeAsync()).Id);
    }

    [Fact]
    public async Task Watch_LastEventId_ContinuesAfterIt()
    {
        string key = OneNode.Key();
        long first = await node.PutAsync(key, "1");
        long second = await node.PutAsync(key, "2");

        (HttpWatchReader watch, long revision) = await HttpWatchReader.StartAsync(
            node.Client,
            $"key={key}&from_revision=1",
            lastEventId: first
        );
        using HttpWatchReader reader = watch;

        Assert.Equal(first, revision);
        Assert.Equal(second, (await reader.ReadChangeAsync()).Id);
    }

    [Theory]
    [InlineData("filter=put", "put")]
    [InlineData("filter=delete", "delete")]
    public async Task Watch_Filter_LeavesOutTheOthers(string filter, string kept)
    {
        string key = OneNode.Key() + kept;
        long first = await node.PutAsync(key, "1");
        await node.SendAsync(HttpMethod.Delete, "/v1/kv/" + key);
        await node.PutAsync(key, "2");
        await node.SendAsync(HttpMethod.Delete, "/v1/kv/" + key);

        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(
            node.Client,
            $"key={key}&from_revision={first}&keys_only=true&{filter}"
        );
        using HttpWatchReader reader = watch;

        for (int i = 0; i < 2; i++)
        {
            ServerEvent change = await reader.ReadChangeAsync();
            Assert.Equal(kept, (string?)change.Data["events"]![0]!["type"]);
            Assert.Null(change.Data["events"]![0]!["item"]!["value"]);
        }
    }

    [Fact]
    public async Task Watch_OtherKeysChange_ReportsProgress()
    {
        string key = OneNode.Key();
        (HttpWatchReader watch, long begun) = await HttpWatchReader.StartAsync(
            node.Client,
            $"key={key}&progress=100ms"
        );
        using HttpWatchReader reader = watch;
        long other = await node.PutAsync(key + "-other", "1");

        long reached = begun;
        while (reached < other)
        {
            ServerEvent progress = (await reader.ReadAsync())!;
            Assert.Equal("progress", progress.Name);
            Assert.True(progress.Id >= reached, $"progress went back from {reached} to {progress.Id}");
            reached = progress.Id;
        }
    }

    [Fact]
    public async Task Watch_ManyAtOnce_SeeTheSameInOrder()
    {
        const int Watchers = 50;
        const int Writes = 200;
        string key = OneNode.Key();
        (HttpWatchReader Watch, long Revision)[] watches = await Concurrently.RunAsync(Watchers, i =>
            HttpWatchReader.StartAsync(node.Client, i % 2 == 0 ? $"prefix={key}" : $"start={key}&end={key}~")
        );

        await Concurrently.RunAsync(Writes, i => node.PutAsync($"{key}/{i % 7}", $"{i}"));

        string[][] seen = await Task.WhenAll(
            watches.Select(async watch =>
            {
                using HttpWatchReader reader = watch.Watch;
                List<string> all = [];
                long last = watch.Revision;
                while (all.Count < Writes)
                {
                    ServerEvent change = await reader.ReadChangeAsync();
                    Assert.True(change.Id > last, $"{change.Id} after {last}");
                    last = change.Id;
                    all.AddRange(change.Changes);
                }

                return all.ToArray();
            })
        );
        Assert.All(seen, one => Assert.Equal(seen[0], one));
        Assert.Equal(Writes, seen[0].Distinct().Count());
    }

    [Theory]
    [InlineData("from_revision=0")]
    [InlineData("from_revision=x")]
    [InlineData("filter=expire")]
    [InlineData("progress=1ms")]
    [InlineData("progress=soon")]
    [InlineData("key=a&prefix=b")]
    [InlineData("limit=1")]
    public async Task Watch_WrongParameter_IsRefused(string query)
    {
        using HttpResponseMessage response = await node.SendAsync(HttpMethod.Get, "/v1/watch?" + query);

        await ProblemAssert.IsAsync(ProblemType.InvalidParameter, response);
    }

    private async Task TransactAsync(string json)
    {
        using HttpResponseMessage response = await node.Client.PostAsync(
            "/v1/txn",
            new StringContent(json, Encoding.UTF8, "application/json")
        );
        await response.AssertSuccessAsync();
    }
}

/// <summary>Watches whose history is compacted.</summary>
public sealed class WatchCompactionTests
{
    private const int Writes = 160;
    private const int ValueBytes = 1 << 20;

    [Fact]
    public async Task Watch_ReaderTooSlow_EndsAndSaysWhereToResume()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(server.Client, "key=k");
        using HttpWatchReader reader = watch;

        // More than the sockets and the recent messages hold. Nothing is read meanwhile, and the writes do not wait for
        // it.
        string value = new('v', ValueBytes);
        for (int i = 0; i < Writes; i++)
        {
            using HttpResponseMessage put = await server.Client.PutAsync("/v1/kv/k", value);
            Assert.True(put.IsSuccessStatusCode);
        }

        long compacted = Writes;
        string body = $$"""{"revision":{{compacted}}}""";
        using HttpResponseMessage compact = await server.Client.PostAsync(
            "/v1/compact",
            new StringContent(body, Encoding.UTF8, "application/json")
        );
        await compact.AssertSuccessAsync();
        using HttpResponseMessage refused = await server.Client.GetAsync(
            "/v1/watch?key=k&from_revision=2",
            HttpCompletionOption.ResponseHeadersRead
        );
        await ProblemAssert.IsAsync(ProblemType.Compacted, refused);

        long last = 1;
        ServerEvent? next = null;
        while (last <= Writes && (next = await reader.ReadAsync())?.Name is "change" or "progress")
        {
            Assert.True(next.Name == "progress" || next.Id == last + 1, $"{next.Id} after {last}");
            last = Math.Max(last, next.Id);
        }

        Assert.Equal(("lagging", compacted), (next!.Name, (long)next.Data["resume"]!));
        Assert.Null(await reader.ReadAsync());
    }
}
