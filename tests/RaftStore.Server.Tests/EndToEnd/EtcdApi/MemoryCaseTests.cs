using System.Text.Json;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// Requests that once ran a node out of memory or deposed a leader, on real processes with a heap limit of 256 MiB: a
/// quota of 96 MiB.
/// </summary>
[Collection(ExclusiveCollection.Name)]
public sealed class MemoryCaseTests : IDisposable
{
    // Hexadecimal. The native build ignores a value that starts with 0x.
    private static readonly string[] Runner = ["env", "DOTNET_GCHeapHardLimit=10000000"];

    // Long timeouts, because this tests memory and not the speed of the machine.
    private static readonly string[] Settings =
    [
        "--request-timeout",
        "50s",
        "--election-timeout-min",
        "3s",
        "--election-timeout-max",
        "4s",
    ];

    private readonly List<IDisposable> _owned = [];
    private LoopbackCluster _cluster = null!;

    public void Dispose() => Enumerable.Reverse(_owned).ToList().ForEach(owned => owned.Dispose());

    [Fact]
    [Trait("Category", "Extended")]
    public async Task FullStore_RefusesPutsButIsReadRestartedAndEmptied()
    {
        await StartAsync(3, "--log-retention-size", "0", "--snapshot-log-size", "64MiB");
        TestNode follower = await _cluster.FollowerAsync();
        TestNode away = (await _cluster.FollowersAsync())[1];
        long term = await _cluster.TermAsync();
        away.Kill();
        EtcdCaller etcd = Connect(follower);

        RpcException full = await Assert.ThrowsAsync<RpcException>(() =>
            FillAsync(etcd, int.MaxValue, keyBytes: 202, valueBytes: 32)
        );
        Assert.Equal("etcdserver: mvcc: database space exceeded", full.Status.Detail);
        NodeResponse refused = await follower.Http.PutAsync("one-more", new string('x', 100_000));
        Assert.True(refused.Status == 507 && refused.Body.Contains("--max-memory"), refused.ToString());
        long keys = (await etcd.ListAsync("k/", request => request with { Limit = 1 })).Count;
        Assert.InRange(keys, 320_000, 321_000);

        away.Start(Runner);
        await _cluster.HoldsAsync("it has caught up", async () =>
            await away.Http.IsReadyAsync() && await LoopbackCluster.StatusNumberAsync(away, "keys") == keys
        );
        etcd = Connect(away);
        Assert.Equal(keys, (await etcd.ListAsync("k/")).Kvs!.Count);

        // A full store keeps no history, so the list's revision is gone at once.
        using ServerProcess list = ServerProcess.StartProgram([
            .. ServerProgram.KvctlCommand,
            "list",
            "k/",
            "--keys-only",
            "--timeout",
            "50s",
            "--endpoints",
            follower.ClientAddress,
        ]);
        await _cluster.HoldsAsync(
            "kvctl has listed",
            async () => await etcd.PutAsync(Text(KeyOf(0, 202)), new string('v', 32)) > 0 && list.HasExited,
            Eventually.Deadline * 5
        );
        int code = await list.ExitCodeAsync();
        string[] lines = list.Output.Split('\n');
        Assert.True(code == 0, Array.Find(lines, line => !line.StartsWith("k/")));
        Assert.Equal(keys, lines.Length);

        DeleteRangeResponse deleted = await etcd.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = Bytes("k/"), RangeEnd = Bytes("k0") }
        );
        Assert.Equal(keys, deleted.Deleted);
        Assert.Equal(deleted.Header!.Revision + 1, await etcd.PutAsync("after", "v"));
        await _cluster.HoldsAsync("the memory is given back", async () =>
            await PartAsync(away, "state", "history", "reclaimable") < 16 << 20
        );
        Assert.Equal(term, await _cluster.TermAsync());
        Assert.All(_cluster.Nodes, node => Assert.True(node.IsRunning, node.Output));
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Overwrites_OfOneKeyOrWithTheirValueKept_AreNeverRefusedForHistory()
    {
        TestNode node = await StartAsync(1);
        EtcdCaller etcd = Connect(node);
        await FillAsync(etcd, 64, keyBytes: 10, valueBytes: 1 << 20);
        for (int i = 0; i < 400; i++)
        {
            await etcd.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("hot"), Value = new byte[1 << 20] });
        }

        await Concurrently.RunAsync(500, _ =>
            etcd.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("hot"), IgnoreValue = true })
        );
        await Concurrently.RunAsync(16, _ => etcd.CallAsync(EtcdMethods.Txn, KeepValues(30)));
        Assert.Equal(StatusCode.InvalidArgument, (await etcd.RefusalAsync(EtcdMethods.Txn, KeepValues(64))).Code);
        node.Kill();
        node.Start(Runner);
        await _cluster.AllReadyAsync();
        Assert.InRange(await PartAsync(node, "state", "history", "reclaimable"), 65 << 20, 150 << 20);

        static TxnRequest KeepValues(int count) =>
            new()
            {
                Success =
                [
                    .. Enumerable
                        .Range(0, count)
                        .Select(i => new RequestOp
                        {
                            RequestPut = new() { Key = KeyOf(i, 10), IgnoreValue = true },
                        }),
                ],
            };
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Revision_TooLargeForOneWatch_ReachesTheOthers()
    {
        TestNode node = await StartAsync(1);
        EtcdCaller etcd = Connect(node);
        await FillAsync(etcd, 20_000, keyBytes: 10, valueBytes: 2000);
        RangeRequest sorted = new()
        {
            Key = Bytes("k/"),
            RangeEnd = Bytes("k0"),
            SortTarget = SortTarget.Mod,
            Limit = 3000,
        };
        Assert.Equal(3000, (await etcd.CallAsync(EtcdMethods.Range, sorted)).Kvs!.Count);
        WatchCreateRequest prefix = new() { Key = sorted.Key, RangeEnd = sorted.RangeEnd };
        using var watch = etcd.Open(EtcdMethods.Watch);
        foreach (
            WatchCreateRequest request in new[]
            {
                prefix with
                {
                    PrevKv = true,
                },
                prefix,
                new() { Key = KeyOf(7, 10), PrevKv = true },
            }
        )
        {
            await watch.RequestStream.WriteAsync(new() { CreateRequest = request });
            Assert.True((await watch.NextAsync()).Created);
        }

        await etcd.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = prefix.Key, RangeEnd = prefix.RangeEnd }
        );

        WatchResponse[] responses = [await watch.NextAsync(), await watch.NextAsync(), await watch.NextAsync()];
        Assert.Equal(
            [(true, 0), (false, 20_000), (false, 1)],
            responses.OrderBy(one => one.WatchId).Select(one => (one.Canceled, one.Events?.Count ?? 0))
        );
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Watches_CatchingUpTogether_TakeTurnsAndMissNothing()
    {
        const int Keys = 20_000;
        TestNode node = await StartAsync(1);
        await FillAsync(Connect(node), Keys, keyBytes: 10, valueBytes: 10);

        int responses = 0;
        await Task.WhenAll(
            Enumerable
                .Range(0, 60)
                .Select(_ => Connect(node))
                .ToList()
                .Select(async etcd =>
                {
                    using var watch = etcd.Open(EtcdMethods.Watch);
                    await watch.RequestStream.WriteAsync(
                        new()
                        {
                            CreateRequest = new()
                            {
                                Key = Bytes("k/"),
                                RangeEnd = Bytes("k0"),
                                StartRevision = 2,
                            },
                        }
                    );

                    // The client must read while its put waits for the disk. Otherwise it really is stalled, and the
                    // node may disconnect it.
                    Task put = etcd.PutAsync("meanwhile", "v");
                    for (int seen = 0; seen < Keys; )
                    {
                        WatchResponse response = await watch.NextAsync();
                        Assert.False(response.Canceled);
                        seen += response.Events?.Count ?? 0;
                        if (response.Events is not null && Interlocked.Increment(ref responses) is 5 or 25)
                        {
                            // Defect: a node that had stood still took its clients for stalled, and disconnected them.
                            node.Pause();
                            await Eventually.PassAsync(TimeSpan.FromSeconds(3.5));
                            node.Resume();
                        }
                    }

                    await put;
                })
        );
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Responses_NeverReadOnOneConnection_BlockNoOtherClient()
    {
        TestNode node = await StartAsync(1);
        EtcdCaller other = Connect(node);
        await FillAsync(other, 10, keyBytes: 10, valueBytes: 1 << 20);
        byte[] listKToL = [0, 0, 0, 0, 6, 0x0A, 1, (byte)'k', 0x12, 1, (byte)'l'];
        using HttpClient greedy = new()
        {
            DefaultRequestVersion = new Version(2, 0),
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        Task<HttpResponseMessage>[] unread =
        [
            .. Enumerable
                .Range(0, 130)
                .Select(_ =>
                    greedy.SendAsync(
                        new HttpRequestMessage(HttpMethod.Post, $"{node.ClientAddress}/etcdserverpb.KV/Range")
                        {
                            Version = greedy.DefaultRequestVersion,
                            VersionPolicy = greedy.DefaultVersionPolicy,
                            Content = new ByteArrayContent(listKToL)
                            {
                                Headers = { { "Content-Type", "application/grpc" } },
                            },
                        },
                        HttpCompletionOption.ResponseHeadersRead
                    )
                ),
        ];
        await Task.WhenAny(unread);

        await other.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("long"), Value = new byte[1 << 20] });
        Assert.Equal(10, (await other.ListAsync("k/")).Kvs!.Count);
        Assert.InRange(await PartAsync(node, "responses"), 0, 56 << 20);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Transaction_OverLargeRangesThroughAFollower_IsStreamedAndTheLeaderStays()
    {
        const int Keys = 100_000;

        // The first transaction pays for four million keys and as many changes since the revision that it reads, which
        // the default limit refuses.
        TestNode leader = await StartAsync(3);
        await leader.Http.SendJsonAsync(HttpMethod.Patch, "/v1/cluster/settings", """{"requestCostMax":9000000}""");
        TestNode follower = await _cluster.FollowerAsync();
        EtcdCaller etcd = Connect(follower);
        long before = await etcd.PutAsync("a", "v");
        await FillAsync(etcd, Keys, keyBytes: 20, valueBytes: 200);
        long term = await _cluster.TermAsync();
        RangeRequest all = new() { Key = Bytes("k/"), RangeEnd = Bytes("k0") };
        RequestOp earlier = new() { RequestRange = all with { Revision = before } };

        TxnResponse scanned = await etcd.CallAsync(
            EtcdMethods.Txn,
            new TxnRequest
            {
                Success = [new() { RequestPut = new() { Key = Bytes("a") } }, .. Enumerable.Repeat(earlier, 40)],
            }
        );
        Assert.All(scanned.Responses![1..], read => Assert.Equal(0, read.ResponseRange!.Count));

        string json =
            """{"encoding":"utf8","success":[{"put":{"key":"a","value":""}},{"get":{"prefix":"k/","limit":15000}}]}""";
        (int status, string body) = await follower.Http.SendJsonAsync(HttpMethod.Post, "/v1/txn", json);
        JsonElement page = JsonElement.Parse(body).GetProperty("responses")[1].GetProperty("get");
        Assert.Equal(
            (200, 15_000, true),
            (status, page.GetProperty("items").GetArrayLength(), page.GetProperty("more").GetBoolean())
        );

        RequestOp delete = new()
        {
            RequestDeleteRange = new()
            {
                Key = all.Key,
                RangeEnd = all.RangeEnd,
                PrevKv = true,
            },
        };
        TxnResponse done = await etcd.CallAsync(
            EtcdMethods.Txn,
            new TxnRequest
            {
                Compare =
                [
                    new Compare
                    {
                        Key = all.Key,
                        RangeEnd = all.RangeEnd,
                        Target = CompareTarget.Version,
                        Version = 1,
                    },
                ],
                Success =
                [
                    new()
                    {
                        RequestTxn = new() { Success = [new() { RequestRange = all with { Limit = 30_000 } }, delete] },
                    },
                    new() { RequestRange = all },
                ],
            }
        );
        (RangeResponse read, DeleteRangeResponse deleted) = done.Responses![0].ResponseTxn!.Responses
            is [var first, var second]
            ? (first.ResponseRange!, second.ResponseDeleteRange!)
            : default;
        Assert.Equal((30_000, Keys, true), (read.Kvs!.Count, read.Count, read.More));
        Assert.Equal(
            Enumerable.Range(0, Keys).Select(i => (Text(KeyOf(i, 20)), 200)),
            deleted.PrevKvs!.Select(item => (Text(item.Key), item.Value.Length))
        );
        Assert.Equal((0, term), (done.Responses[1].ResponseRange!.Count, await _cluster.TermAsync()));
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Transactions_OfManyTinyParts_AreChargedForTheirDecodedSize()
    {
        TestNode node = await StartAsync(1);
        EtcdCaller etcd = Connect(node);
        (StatusCode, string) tooLarge = (StatusCode.InvalidArgument, "etcdserver: request is too large");

        Assert.Equal(tooLarge, await etcd.RefusalAsync(EtcdMethods.Txn, Nested(width: 32, depth: 4)));
        Assert.Equal(
            tooLarge,
            await etcd.RefusalAsync(
                EtcdMethods.MemberAdd,
                new MemberAddRequest { PeerUrls = [.. Enumerable.Repeat("x", 4_000_000)] }
            )
        );
        string json = $"{{\"compare\":[{string.Join(',', Enumerable.Repeat("{}", 1_500_000))}]}}";
        Assert.Contains(
            "request is too large",
            (await node.Http.SendJsonAsync(HttpMethod.Post, "/v3/kv/txn", json)).Body
        );

        // Each of these fits, but not all at once.
        Task<TxnResponse>[] calls =
        [
            .. Enumerable.Range(0, 16).Select(_ => etcd.CallAsync(EtcdMethods.Txn, Nested(width: 40, depth: 3))),
        ];
        await Task.WhenAll((IEnumerable<Task>)calls)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Contains(calls, call => call.IsCompletedSuccessfully);
        Assert.All(calls.Where(call => call.IsFaulted), call =>
            Assert.Contains("too many requests", call.Exception!.Message)
        );
        Assert.True(node.IsRunning, node.Output);

        static TxnRequest Nested(int width, int depth) =>
            new()
            {
                Success =
                [
                    .. Enumerable.Repeat<RequestOp>(
                        depth == 1
                            ? new() { RequestDeleteRange = new() { Key = Bytes("k") } }
                            : new() { RequestTxn = Nested(width, depth - 1) },
                        width
                    ),
                ],
            };
    }

    private static ReadOnlyMemory<byte> KeyOf(int number, int keyBytes) =>
        Bytes($"k/{number:D8}".PadRight(keyBytes, 'x'));

    private static Task FillAsync(EtcdCaller etcd, int count, int keyBytes, int valueBytes) =>
        Parallel.ForEachAsync(
            Enumerable.Range(0, count).Chunk(valueBytes > 10_000 ? 1 : 100),
            new ParallelOptions { MaxDegreeOfParallelism = 4 },
            async (numbers, _) =>
                await etcd.CallAsync(
                    EtcdMethods.Txn,
                    new TxnRequest
                    {
                        Success =
                        [
                            .. numbers.Select(i => new RequestOp
                            {
                                RequestPut = new() { Key = KeyOf(i, keyBytes), Value = new byte[valueBytes] },
                            }),
                        ],
                    }
                )
        );

    private static async Task<long> PartAsync(TestNode node, params string[] names)
    {
        JsonElement parts = (await node.Http.JsonAsync("/v1/status"))!.Value.GetProperty("memory").GetProperty("parts");
        return names.Sum(name => parts.GetProperty(name).GetInt64());
    }

    private async Task<TestNode> StartAsync(int size, params string[] settings)
    {
        _owned.Add(_cluster = new LoopbackCluster(size, [.. Settings, .. settings]));
        _cluster.Nodes.ToList().ForEach(node => node.Start(Runner));
        await _cluster.AllReadyAsync();
        TestNode leader = await _cluster.LeaderAsync();
        await _cluster.HoldsAsync("the quota follows the memory", async () =>
            (await leader.Http.JsonAsync("/v1/status"))!.Value.GetProperty("quota").Number("limitBytes") == 96 << 20
        );
        return leader;
    }

    private EtcdCaller Connect(TestNode node)
    {
        EtcdCaller etcd = new(node.ClientUrl, lifetimeMinutes: 8);
        _owned.Add(etcd);
        return etcd;
    }
}
