using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Hosting;
using RaftStore.Contracts;
using RaftStore.Kv.Reads;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Inspection;

namespace RaftStore.Server.Tests.Api;

/// <summary>Prefixes, the lists of locks and leases, traffic and events.</summary>
public sealed class InspectionApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Prefixes_RandomKeysPageByPage_MatchAGroupingOfAllKeys()
    {
        string prefix = OneNode.Key() + "/";
        Random random = new(1);
        string[] all =
        [
            .. Enumerable
                .Range(0, 600)
                .Select(_ => prefix + random.GetString("\0./0a\u00ff", random.Next(5)))
                .Distinct(),
        ];
        await TransactAsync(all.Select(key => Put(key, 3)));
        await TransactAsync(all[..50].Select(key => $$"""{"delete":{"key":"{{Base64(key)}}" } }"""));
        List<PrefixEntry> listed = [];

        for (string? cursor = ""; cursor is not null; )
        {
            PrefixPage page = await GetAsync<PrefixPage>(
                node.Client,
                $"/v1/prefixes?prefix={prefix}&limit=7&cursor={cursor}"
            );
            Assert.Equal(all.Length - 50, page.Keys);
            Assert.InRange(page.Entries.Count, 1, 7);
            listed.AddRange(page.Entries);
            cursor = page.Cursor;
        }

        Assert.Equal(
            all[50..]
                .GroupBy(key => key.IndexOf('/', prefix.Length) is >= 0 and int slash ? key[..(slash + 1)] : key)
                .OrderBy(group => group.Key, StringComparer.Ordinal)
                .Select(group => (group.Key, group.LongCount())),
            listed.Select(entry => (Text(entry.Key), entry.Keys))
        );
        Assert.All(listed, entry => Assert.Equal(entry.IsPrefix ? null : entry.Key.Length + 3, entry.Bytes));
    }

    [Fact]
    public async Task Prefixes_AtAMoment_ShowTheKeysOfThen()
    {
        string prefix = OneNode.Key() + "/";
        await TransactAsync([Put(prefix + "a/1", 1), Put(prefix + "a/2", 1), Put(prefix + "b", 1)]);
        long then = (await GetAsync<PrefixPage>(node.Client, $"/v1/prefixes?prefix={prefix}")).Revision;
        await SendAsync<DeleteResponse>(node.Client, $"DELETE /v1/kv?prefix={prefix}a/");
        await TransactAsync([Put(prefix + "b", 5), Put(prefix + "c/1", 1)]);

        PrefixPage past = await GetAsync<PrefixPage>(node.Client, $"/v1/prefixes?prefix={prefix}&at={then}");

        Assert.Equal((then, 3L), (past.Revision, past.Keys));
        Assert.Equal(
            [(prefix + "a/", 2L, 0L), (prefix + "b", 1L, prefix.Length + 2L)],
            past.Entries.Select(one => (Text(one.Key), one.Keys, one.Bytes ?? 0))
        );
    }

    [Fact]
    public async Task Changes_WithMinDeletes_AreTheLargeDeletionsWithTheirCommonPrefix()
    {
        string prefix = OneNode.Key() + "/";
        await TransactAsync([
            Put(prefix + "key10", 1),
            Put(prefix + "key11", 1),
            Put(prefix + "key2", 1),
            Put(prefix + "other", 1),
        ]);
        await SendAsync<DeleteResponse>(node.Client, $"DELETE /v1/kv?prefix={prefix}k");
        await SendAsync<DeleteResponse>(node.Client, $"DELETE /v1/kv?prefix={prefix}");

        ChangeLogResponse large = await GetAsync<ChangeLogResponse>(
            node.Client,
            $"/v1/changes?prefix={prefix}&min_deletes=3&changes=2"
        );
        ChangeLogResponse all = await GetAsync<ChangeLogResponse>(
            node.Client,
            $"/v1/changes?prefix={prefix}&changes=2"
        );

        Assert.Equal(3, Assert.Single(large.Revisions).Deletes);
        Assert.Equal(
            ["none", prefix + "key", prefix],
            all.Revisions.Select(one => one.CommonPrefix is { } shared ? Text(shared) : "none")
        );
    }

    [Theory]
    [InlineData("/v1/prefixes?cursor=*", "invalid-cursor")]
    [InlineData("/v1/prefixes?at=yesterday", "invalid-parameter")]
    [InlineData("/v1/locks?at=1", "invalid-parameter")]
    [InlineData("/v1/prefixes?start=a", "invalid-parameter")]
    [InlineData("/v1/prefixes/largest?limit=1", "invalid-parameter")]
    [InlineData("/v1/locks?limit=1001", "invalid-parameter")]
    [InlineData("/v1/leases?limit=0", "invalid-parameter")]
    [InlineData("/v1/traffic?x", "invalid-parameter")]
    [InlineData("/v1/events?x", "invalid-parameter")]
    [InlineData("/v1/log?x", "invalid-parameter")]
    [InlineData("/v1/locks?cursor=*", "invalid-cursor")]
    [InlineData("/v1/leases?after=x", "invalid-parameter")]
    public async Task Query_Malformed_IsRefused(string target, string type) =>
        await ProblemAssert.IsAsync(
            ProblemAssert.Types.Single(known => known.Name == type),
            await node.Client.GetAsync(target)
        );

    [Fact]
    public async Task Largest_OneLargeValueAmongManySmallOnes_IsExactAndSkipsSharedLevels()
    {
        string shared = OneNode.Key() + "/registry/";
        (string Key, int Bytes)[] keys =
        [
            .. Enumerable.Range(0, 5000).Select(i => ($"{shared}many/{i}", 1)),
            .. Enumerable.Range(10, 30).Select(i => ($"{shared}single{i}", i)),
            (shared + "many/2500/large", 90_000),
        ];
        await TransactAsync(keys.Select(key => Put(key.Key, key.Bytes)));

        PrefixSizes sizes = await GetAsync<PrefixSizes>(node.Client, $"/v1/prefixes/largest?prefix={OneNode.Key()}");

        Assert.Equal((keys.Length, keys.Sum(key => key.Key.Length + key.Bytes)), ((int)sizes.Keys, (int)sizes.Bytes));
        Assert.Equal(
            [shared + "many/", .. Enumerable.Range(0, 19).Select(i => $"{shared}single{39 - i}")],
            sizes.Entries.Select(entry => Text(entry.Key))
        );
        Assert.Equal(
            keys.Where(key => key.Key.Contains("/many/")).Sum(key => key.Key.Length + key.Bytes),
            sizes.Entries[0].Bytes
        );
    }

    [Fact]
    public async Task Largest_AskedAgain_ScansOnlyIfTheResultIsOldAndTheStoreHasChanged()
    {
        string prefix = OneNode.Key();
        FakeTimeProvider time = new();
        using KeyTreeService service = new(time);
        await node.PutAsync(prefix + "/a", "1");
        PrefixUsage first = await MeasureAsync();

        await node.PutAsync(prefix + "/b", "1");
        Assert.Same(first, await MeasureAsync());
        time.Advance(KeyTreeService.CachedPerKey);
        KvView view = node.Server.Service<LocalNode>().View!;
        PrefixUsage second = await MeasureAsync(view);
        time.Advance(TimeSpan.FromDays(1));

        Assert.Equal((1, 2), (first.Keys, second.Keys));
        Assert.Same(second, await MeasureAsync(view));

        async Task<PrefixUsage> MeasureAsync(KvView? of = null)
        {
            using KvReader reader = (of ?? node.Server.Service<LocalNode>().View!).OpenReader();
            return await service.MeasureAsync(reader, Encoding.UTF8.GetBytes(prefix), CancellationToken.None);
        }
    }

    [Fact]
    public async Task Locks_OfBothApis_AreListedWithHolderAndWaiters()
    {
        string name = OneNode.Key();
        LockInfo held = await SendAsync<LockInfo>(
            node.Client,
            $"POST /v1/locks/{name}/a",
            """{"ttl":"5m","owner":"first"}"""
        );
        Task<LockInfo> waiter = SendAsync<LockInfo>(
            node.Client,
            $"POST /v1/locks/{name}/a",
            """{"ttl":"5m","wait":"1m","owner":"second"}"""
        );

        // The older key holds an etcd lock, although it sorts last.
        foreach (long lease in new[] { 0xabc2, 0xabc1 })
        {
            await SendAsync<LeaseInfo>(node.Client, "POST /v1/leases", $$"""{"ttl":"5m","id":"{{lease}}"}""");
            await node.PutAsync($"{name}/b/{lease:x}?lease={lease}", $"candidate {lease:x}");
            await node.PutAsync($"{name}/not-a-lock/{lease}?lease={lease}", "");
        }

        LockList list = null!;
        await Eventually.HoldsAsync("the second owner waits", async () =>
            (list = await GetAsync<LockList>(node.Client, $"/v1/locks?prefix={name}")).Locks[0].Waiting == 1
        );

        Assert.Equal(
            [$"{name}/a: first, second", $"{name}/b: candidate abc2, candidate abc1"],
            list.Locks.Select(one => $"{one.Name}: {one.Holder.Owner}, {Assert.Single(one.Waiters).Owner}")
        );
        Assert.Equal((held.Token, held.Lease, false), (list.Locks[0].Token, list.Locks[0].Holder.Lease, list.More));
        Assert.All(list.Locks, one =>
            Assert.True(one.Holder is { Account: "anonymous", Since: not null } && one.Waiters[0].Since is not null)
        );
        Assert.True(
            await GetAsync<LockList>(node.Client, $"/v1/locks?prefix={name}&limit=1") is { Locks.Count: 1, More: true }
        );
        Assert.True(await GetAsync<LeaseList>(node.Client, "/v1/leases?limit=2") is { Leases.Count: 2, More: true });
        Assert.True(
            await GetAsync<LeaseInfo>(node.Client, $"/v1/leases/{0xabc1}?keys&limit=1") is { Keys.Count: 1, More: true }
        );
        Assert.True(
            await GetAsync<LeaseInfo>(node.Client, $"/v1/leases/{0xabc1}?keys&limit=2") is { Keys.Count: 2, More: null }
        );
        await SendAsync<NameResponse>(node.Client, $"DELETE /v1/locks/{name}/a?token={held.Token}");
        await waiter;
    }

    [Fact]
    public async Task Overviews_ForARestrictedCaller_ShowOnlyReadableKeys()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        HttpClient client = server.Client;
        await SendAsync<NameResponse>(client, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync<NameResponse>(
            client,
            "PUT /v1/auth/roles/app",
            """{"permissions":[{"prefix":"app/","access":"read"}],"admin":["metrics"]}"""
        );
        string token = (
            await SendAsync<NewTokenResponse>(client, "POST /v1/auth/tokens", """{"name":"app","roles":["app"]}""")
        ).Token;
        await SendAsync<LeaseInfo>(client, "POST /v1/leases", """{"ttl":"5m","id":"10"}""");
        await SendAsync<PutKeyResponse>(client, "PUT /v1/kv/secret/etcd/a?lease=10");
        await GetAsync<PrefixSizes>(client, "/v1/prefixes/largest");
        await SendAsync<LockInfo>(client, "POST /v1/locks/secret/lock", """{"ttl":"5m"}""");
        await SendAsync<AuthStatus>(client, "POST /v1/auth/enable");

        client.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("root:p"u8));
        await SendAsync<LockInfo>(client, "POST /v1/locks/app/lock", """{"ttl":"5m"}""");
        Assert.Equal(
            [("root", "user"), ("anonymous", "anonymous"), ("anonymous", "anonymous")],
            (await GetAsync<LockList>(client, "/v1/locks")).Locks.Select(one =>
                (one.Holder.Account, one.Holder.AccountKind)
            )
        );
        Assert.Empty((await GetAsync<TrafficReport>(client, "/v1/traffic")).Keys);
        await SendAsync<PutKeyResponse>(client, "PUT /v1/kv/secret/a");
        await SendAsync<PutKeyResponse>(client, "PUT /v1/kv/app/a");
        client.DefaultRequestHeaders.Authorization = new("Bearer", token);
        await client.GetStringAsync("/v1/kv/app/a");
        await GetAsync<PrefixPage>(client, "/v1/prefixes?prefix=app/");
        TrafficReport traffic = await GetAsync<TrafficReport>(client, "/v1/traffic");

        Assert.Equal(1, traffic.Hidden);
        Assert.Equal([("app/a", 1L, 1L)], traffic.Keys.Select(key => (Text(key.Key), key.Reads, key.Writes)));
        Assert.Equal(
            [new BusyClient(0, 2, "root", "127.0.0.1"), new BusyClient(2, 0, "app", "127.0.0.1")],
            traffic.Clients.OrderBy(client => client.Reads)
        );
        Assert.Equal("app/lock", Assert.Single((await GetAsync<LockList>(client, "/v1/locks")).Locks).Name);

        // This result is in the cache.
        Assert.Equal(HttpStatusCode.Forbidden, (await client.GetAsync("/v1/prefixes/largest")).StatusCode);
    }

    [Fact]
    public async Task LocksAndLeases_PageByPage_AreCompleteAndCounted()
    {
        string name = OneNode.Key();
        for (int i = 0; i < 7; i++)
        {
            await SendAsync<LockInfo>(
                node.Client,
                $"POST /v1/locks/{name}/{i}",
                $$"""{"ttl":"5m","owner":"{{name}}-host-{{i % 2}}"}"""
            );
        }

        LockList first = await GetAsync<LockList>(node.Client, $"/v1/locks?search={name}-HOST-0&limit=3");
        LockList rest = await GetAsync<LockList>(
            node.Client,
            $"/v1/locks?search={name}-host-0&limit=3&cursor={first.Cursor}"
        );
        LeaseList two = await GetAsync<LeaseList>(node.Client, "/v1/leases?limit=2");
        LeaseList after = await GetAsync<LeaseList>(node.Client, $"/v1/leases?limit=1&after={two.Leases[0].Id}");

        Assert.Equal(
            [$"{name}/0", $"{name}/2", $"{name}/4", $"{name}/6"],
            first.Locks.Concat(rest.Locks).Select(one => one.Name)
        );
        Assert.Equal((4, 1, null), (first.Matches, rest.Matches, rest.Cursor));
        Assert.Equal(two.Leases[1].Id, Assert.Single(after.Leases).Id);
        Assert.InRange(two.Total!.Value, 7, int.MaxValue);
    }

    [Fact]
    public async Task PrefixesAndLargest_NamesWithColons_AreGrouped()
    {
        string prefix = OneNode.Key() + "/";
        await TransactAsync([Put(prefix + "cart:1", 9), Put(prefix + "cart:2", 9), Put(prefix + "item/1", 1)]);

        Assert.Equal(3, (await GetAsync<PrefixPage>(node.Client, $"/v1/prefixes?prefix={prefix}")).Entries.Count);
        Assert.Equal(
            2,
            (await GetAsync<PrefixPage>(node.Client, $"/v1/prefixes?prefix={prefix}&colons")).Entries.Count
        );
        Assert.Equal(
            prefix + "cart:",
            Text((await GetAsync<PrefixSizes>(node.Client, $"/v1/prefixes/largest?prefix={prefix}")).Entries[0].Key)
        );
    }

    [Fact]
    public async Task Log_AfterWrites_EndsWithTwelveConsecutiveEntries()
    {
        await Concurrently.RunAsync(20, _ => node.PutAsync(OneNode.Key(), "1"));

        LogTail log = await GetAsync<LogTail>(node.Client, "/v1/log");

        Assert.Equal(("solo", "leader"), (log.Name, log.Role));
        Assert.Equal(Enumerable.Range((int)log.Entries[0].Index, 12), log.Entries.Select(entry => (int)entry.Index));
        Assert.Equal(new LogEntryInfo(log.Entries[0].Index, log.Term, Committed: true), log.Entries[0]);
    }

    [Fact]
    public Task Events_OfANewNode_AreItsStartAndItsElection() =>
        Eventually.HoldsAsync("both events are listed", async () =>
            (await GetAsync<ClusterEventList>(node.Client, "/v1/events")).Events
                is [
                    { Kind: "started", Member: "solo" },
                    { Kind: "leader-elected", Member: "solo", MemberId: "1", Term: > 0, AgeMs: >= 0 },
                    ..,
                ]
        );

    private static string Base64(string latin1) => Convert.ToBase64String(Encoding.Latin1.GetBytes(latin1));

    private static string Text(byte[] key) => Encoding.Latin1.GetString(key);

    private static string Put(string key, int bytes) =>
        $$"""{"put":{"key":"{{Base64(key)}}","value":"{{Base64(new string('v', bytes))}}" } }""";

    private static Task<T> GetAsync<T>(HttpClient client, string target) => SendAsync<T>(client, "GET " + target);

    private static async Task<T> SendAsync<T>(HttpClient client, string line, string? json = null)
    {
        using HttpRequestMessage request = new(new HttpMethod(line.Split(' ')[0]), line.Split(' ')[1]);
        request.Content = json is null ? null : new StringContent(json, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await client.SendAsync(request);
        string body = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{line}: {body}");
        return JsonSerializer.Deserialize<T>(body, ApiJson.Default.Options)!;
    }

    private async Task TransactAsync(IEnumerable<string> operations)
    {
        foreach (string[] chunk in operations.Chunk(128))
        {
            await SendAsync<TransactionSummary>(
                node.Client,
                "POST /v1/txn",
                $$"""{"success":[{{string.Join(',', chunk)}}]}"""
            );
        }
    }
}
