using System.Net;
using RaftStore.Cluster.Hosting;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Node.Watches;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Tests.Watches;

/// <summary>A watch below the APIs, where a test decides when it reads.</summary>
public sealed class WatchStreamTests
{
    [Fact]
    public async Task Read_BurstAfterItsSilenceWasCompacted_MissesNothing()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller writer = new(server.BaseAddress);
        using WatchStream idle = await WatchAsync(server, "k");
        using WatchStream other = await WatchAsync(server, "last");
        await new WatchReader(idle).ReadAsync([], TimeSpan.Zero, CancellationToken.None);
        long revision = 0;
        for (int i = 0; i < 5; i++)
        {
            revision = await writer.PutAsync("last", "1");
            await ReadAsync(other, 1);
        }

        (await server.Client.PostAsJsonAsync("/v1/compact", new { revision })).EnsureSuccessStatusCode();

        // More than a group keeps.
        await writer.PutAsync("k", new string('a', 700_000));
        await writer.PutAsync("k", new string('b', 700_000));
        await writer.PutAsync("last", "2");
        await ReadAsync(other, 1);

        Assert.Equal([revision + 1, revision + 2], (await ReadAsync(idle, 2)).Select(message => message.Revision));
    }

    [Fact]
    public async Task Message_ReadByEveryWatch_IsSharedAndThenFreed()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller writer = new(server.BaseAddress);
        using WatchStream first = await WatchAsync(server, "k");
        using WatchStream second = await WatchAsync(server, "k");
        await writer.PutAsync("k", "1");

        WeakReference message = await ReadBothAsync();

        await Eventually.HoldsAsync("the message is freed", () =>
        {
            GC.Collect();
            return Task.FromResult(!message.IsAlive);
        });

        async Task<WeakReference> ReadBothAsync()
        {
            WatchedRevision read = Assert.Single(await ReadAsync(first, 1));
            Assert.Same(read, Assert.Single(await ReadAsync(second, 1)));
            return new WeakReference(read);
        }
    }

    [Fact]
    public async Task Changes_ShortDeletesOfLongValues_ReleaseTheLockAfterEach()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller writer = new(server.BaseAddress);
        await writer.PutAsync("a", new string('a', 300_000));
        long before = await writer.PutAsync("b", new string('b', 300_000));
        await writer.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = EtcdCaller.Bytes("a"), RangeEnd = EtcdCaller.Bytes("c") }
        );
        using WatchStream applied = await WatchAsync(server, "any");
        using KvReader reader = server.Service<LocalNode>().StartedReplica.OpenReader(ReaderKind.Node)!;
        List<bool> found = [];

        // The store's lock is not recursive, so this read would throw if the lock were still held.
        reader.VisitChanges(
            before,
            (in KvChangeSpan change) => change.TryGetPrevious(out _),
            () => found.Add(reader.TryGet("a"u8, before, out _))
        );

        Assert.Equal([true, true], found);
    }

    [Fact]
    public async Task Burst_MatchesManyWatchesOfOneClient_SendsOnlyThoseToHistory()
    {
        const int Keys = 600;
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller writer = new(server.BaseAddress);
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(100))
        {
            RequestOp[] puts =
            [
                .. keys.Select(key => new RequestOp { RequestPut = new() { Key = EtcdCaller.Bytes($"k/{key}") } }),
            ];
            await writer.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] });
        }

        WatchStream[] greedy = await Concurrently.RunAsync(500, end =>
            WatchAsync(server, UpTo($"l{end}"), IPAddress.IPv6Loopback)
        );
        using WatchStream modest = await WatchAsync(server, UpTo("m"), IPAddress.Loopback);
        await writer.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = EtcdCaller.Bytes("k"), RangeEnd = EtcdCaller.Bytes("l") }
        );

        Assert.Equal((Keys, false), (Assert.Single(await ReadAsync(modest, 1)).Changes.Count, modest.ReadsHistory));
        Assert.Equal(
            (Keys, true),
            (Assert.Single(await ReadAsync(greedy[0], 1)).Changes.Count, greedy[0].ReadsHistory)
        );

        // The next change is dispatched to everybody again.
        await writer.PutAsync("k/next", "1");
        await ReadAsync(modest, 1);
        Assert.Equal((1, false), (Assert.Single(await ReadAsync(greedy[0], 1)).Changes.Count, greedy[0].ReadsHistory));
        Array.ForEach(greedy, watch => watch.Dispose());

        static KvRange UpTo(string end) => KvRange.Between(EtcdCaller.Bytes("k"), EtcdCaller.Bytes(end));
    }

    private static Task<WatchStream> WatchAsync(TestServer server, string key) =>
        WatchAsync(server, KvRange.Only(EtcdCaller.Bytes(key)), from: null);

    private static async Task<WatchStream> WatchAsync(TestServer server, KvRange keys, IPAddress? from) =>
        (
            await server
                .Service<WatchService>()
                .WatchAsync(
                    new ServiceCallContext(new Caller(0, null, from), RequiredPermission.Keys),
                    new WatchQuery(keys),
                    after: null
                )
        ).Stream!;

    private static async Task<List<WatchedRevision>> ReadAsync(WatchStream watch, int count)
    {
        List<WatchedRevision> all = [];
        while (all.Count < count)
        {
            List<WatchedRevision> next = [];
            await new WatchReader(watch).ReadAsync(next, TimeSpan.FromMinutes(1), CancellationToken.None);
            Assert.True(next.Count > 0, $"the watch is silent, or has ended and would resume at {watch.ResumeAt}");
            all.AddRange(next);
        }

        return all;
    }
}
