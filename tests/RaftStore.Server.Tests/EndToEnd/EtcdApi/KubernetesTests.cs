using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// The calls of kube-apiserver's storage layer, with controllers that change objects, a cache that follows them, and
/// the compaction of every few minutes.
/// </summary>
public sealed class KubernetesTests
{
    private const string Prefix = "/registry/pods/";
    private const int Objects = 20;
    private const int Controllers = 4;
    private const int ChangesEach = 150;

    private static readonly ReadOnlyMemory<byte> CompactionKey = Bytes("compact_rev_key");

    [Fact]
    public async Task StorageLayer_LeaderKilled_CacheEqualsTheStore()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode leader = await cluster.LeaderAsync();
        TestNode[] others = [.. cluster.Nodes.Where(node => node != leader)];
        using EtcdCaller store = new(others[0].ClientUrl);
        for (int i = 0; i < Objects; i++)
        {
            Assert.True((await CreateAsync(store, Name(i), "0")).Succeeded);
            Assert.False((await CreateAsync(store, Name(i), "again")).Succeeded);
        }

        using Cache cache = new();
        await cache.ListAsync(store);
        Task following = cache.FollowAsync([.. others.Select(node => node.ClientUrl)]);
        Task<(int Done, int Unknown)>[] controllers =
        [
            .. Enumerable.Range(0, Controllers).Select(number => Task.Run(() => ControlAsync(store, number))),
        ];
        await CompactAsync(store, version: 0);
        leader.Kill();
        await cluster.LeaderAsync(otherThan: leader);
        await CompactAsync(store, version: 1);
        (int Done, int Unknown)[] changes = await Task.WhenAll(controllers);

        List<KeyValue> now = (await ListAsync(store)).Items;
        int sum = now.Sum(item => int.Parse(Text(item.Value)));
        Assert.InRange(sum, changes.Sum(change => change.Done), changes.Sum(change => change.Done + change.Unknown));
        Assert.True(
            (
                await store.CallAsync(
                    EtcdMethods.Txn,
                    If(
                        Name(0),
                        now[0].ModRevision,
                        new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = now[0].Key } }
                    )
                )
            ).Succeeded
        );
        await Eventually.HoldsAsync("the cache is up to date", () =>
            following.IsCompleted || cache.HasSeenDeletionOf(Text(now[0].Key))
        );
        cache.Stop();
        await following;
        Assert.Equal(now.Skip(1).Select(item => (Text(item.Key), Text(item.Value), item.ModRevision)), cache.Items);
    }

    private static string Name(int number) => $"{Prefix}default/{number:00}";

    private static Task<TxnResponse> CreateAsync(EtcdCaller store, string key, string value) =>
        store.CallAsync(
            EtcdMethods.Txn,
            If(
                key,
                revision: 0,
                new RequestOp
                {
                    RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value) },
                }
            )
        );

    /// <summary>Changes the key if it has that revision, and reads it otherwise.</summary>
    private static TxnRequest If(string key, long revision, RequestOp change) =>
        new()
        {
            Compare =
            [
                new Compare
                {
                    Key = Bytes(key),
                    Target = CompareTarget.Mod,
                    ModRevision = revision,
                },
            ],
            Success = [change],
            Failure = [new RequestOp { RequestRange = new RangeRequest { Key = Bytes(key) } }],
        };

    /// <summary>Adds 1 to objects in turn, each time from the state that it read last.</summary>
    private static async Task<(int Done, int Unknown)> ControlAsync(EtcdCaller store, int controller)
    {
        (int done, int unknown) = (0, 0);
        for (int i = 0; done + unknown < ChangesEach; i++)
        {
            string key = Name((controller + i) % Objects);
            try
            {
                KeyValue was = (await store.GetAsync(key)).Kvs!.Single();
                bool isDone = false;
                while (!isDone)
                {
                    string next = (int.Parse(Text(was.Value)) + 1).ToString();
                    PutRequest put = new() { Key = was.Key, Value = Bytes(next) };
                    TxnResponse response = await store.CallAsync(
                        EtcdMethods.Txn,
                        If(key, was.ModRevision, new RequestOp { RequestPut = put })
                    );
                    isDone = response.Succeeded;
                    was = isDone ? was : response.Responses!.Single().ResponseRange!.Kvs!.Single();
                }

                done++;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.Unavailable)
            {
                unknown++;
            }
        }

        return (done, unknown);
    }

    /// <summary>Lists in pages, all as of the revision of the first.</summary>
    private static async Task<(List<KeyValue> Items, long Revision)> ListAsync(EtcdCaller store)
    {
        List<KeyValue> items = [];
        RangeRequest request = new()
        {
            Key = Bytes(Prefix),
            RangeEnd = Bytes("/registry/pods0"),
            Limit = 7,
        };
        while (true)
        {
            RangeResponse page = await store.CallAsync(EtcdMethods.Range, request);
            items.AddRange(page.Kvs!);
            request = request with
            {
                Key = Bytes(Text(items[^1].Key) + "\0"),
                Revision = request.Revision == 0 ? page.Header!.Revision : request.Revision,
            };
            if (!page.More)
            {
                Assert.Equal(Objects, items.Count);
                return (items, request.Revision);
            }
        }
    }

    /// <summary>Only the apiserver that finds the version it knows may compact.</summary>
    private static async Task CompactAsync(EtcdCaller store, long version)
    {
        TxnRequest turn = new()
        {
            Compare =
            [
                new Compare
                {
                    Key = CompactionKey,
                    Target = CompareTarget.Version,
                    Version = version,
                },
            ],
            Success =
            [
                new RequestOp
                {
                    RequestPut = new PutRequest { Key = CompactionKey, Value = Bytes("x") },
                },
            ],
            Failure = [new RequestOp { RequestRange = new RangeRequest { Key = CompactionKey } }],
        };
        await Eventually.HoldsAsync("the store can be compacted", async () =>
        {
            try
            {
                TxnResponse response = await store.CallAsync(EtcdMethods.Txn, turn);
                await store.CallAsync(
                    EtcdMethods.Compact,
                    new CompactionRequest { Revision = response.Header!.Revision - 200 is > 0 and var old ? old : 1 }
                );
                return true;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.Unavailable)
            {
                return false;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.OutOfRange)
            {
                return true;
            }
        });
    }

    /// <summary>The watch cache of an apiserver.</summary>
    private sealed class Cache : IDisposable
    {
        private readonly SortedDictionary<string, KeyValue> _items = new(StringComparer.Ordinal);
        private readonly HashSet<string> _deleted = [];
        private readonly CancellationTokenSource _stop = new();
        private long _revision;

        /// <summary>Its keys, values and revisions.</summary>
        public IEnumerable<(string Key, string Value, long Revision)> Items
        {
            get
            {
                lock (_items)
                {
                    return [.. _items.Select(item => (item.Key, Text(item.Value.Value), item.Value.ModRevision))];
                }
            }
        }

        public bool HasSeenDeletionOf(string key)
        {
            lock (_items)
            {
                return _deleted.Contains(key);
            }
        }

        public void Stop() => _stop.Cancel();

        public void Dispose() => _stop.Dispose();

        public async Task ListAsync(EtcdCaller store)
        {
            (List<KeyValue> items, _revision) = await KubernetesTests.ListAsync(store);
            items.ForEach(item => _items[Text(item.Key)] = item);
        }

        /// <summary>Watches on one node, and on the next when that ends.</summary>
        public async Task FollowAsync(Uri[] nodes)
        {
            for (int i = 0; !_stop.IsCancellationRequested; i++)
            {
                using EtcdCaller store = new(nodes[i % nodes.Length]);
                using var stream = store.Open(EtcdMethods.Watch, new Metadata { { "hasleader", "true" } });
                WatchCreateRequest create = new()
                {
                    Key = Bytes(Prefix),
                    RangeEnd = Bytes("/registry/pods0"),
                    StartRevision = _revision + 1,
                    PrevKv = true,
                    ProgressNotify = true,
                };
                try
                {
                    await stream.CreateAsync(create);
                    while (await stream.ResponseStream.MoveNext(_stop.Token))
                    {
                        Apply(stream.ResponseStream.Current);
                    }
                }
                catch (Exception e)
                    when (e
                            is OperationCanceledException
                                or RpcException { StatusCode: StatusCode.Unavailable or StatusCode.Cancelled }
                    )
                {
                    // Without a leader the stream ends, and Kubernetes opens another.
                }
            }
        }

        private void Apply(WatchResponse response)
        {
            Assert.False(response.Canceled, response.CancelReason);
            lock (_items)
            {
                foreach (Event change in response.Events ?? [])
                {
                    string key = Text(change.Kv!.Key);
                    Assert.True(change.Kv.ModRevision > _revision, "a change came twice");
                    Assert.Equal(_items[key].ModRevision, change.PrevKv!.ModRevision);
                    if (change.Type == EventType.Delete)
                    {
                        _items.Remove(key);
                        _deleted.Add(key);
                    }
                    else
                    {
                        _items[key] = change.Kv;
                    }
                }

                // When a watch begins, the header has the store's revision, and older changes may follow.
                _revision = response.Created ? _revision : Math.Max(_revision, response.Header!.Revision);
            }
        }
    }
}
