using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's service Watch over gRPC.</summary>
public sealed class EtcdWatchTests(OneNode node) : IDisposable, IClassFixture<OneNode>
{
    private readonly EtcdCaller _etcd = new(node.BaseAddress);

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task Watch_TwoOnAStream_GetTheirOwnChanges()
    {
        string prefix = OneNode.Key() + "/";
        long first = await _etcd.PutAsync(prefix + "a", "1");
        using var stream = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(stream, Of(prefix) with { StartRevision = first, PrevKv = true });
        Assert.Equal((0L, true), (await stream.NextAsync() is var created ? created.WatchId : -9, created.Created));
        Assert.Equal(first, Assert.Single((await stream.NextAsync()).Events!).Kv!.ModRevision);
        await CreateAsync(stream, new WatchCreateRequest { Key = Bytes(prefix + "b") });
        Assert.Equal((1L, true), (await stream.NextAsync() is var second ? second.WatchId : -9, second.Created));

        // One revision is one response for each watch, with all of its changes in the order of their keys.
        TxnResponse written = await _etcd.CallAsync(
            EtcdMethods.Txn,
            new TxnRequest
            {
                Success =
                [
                    new RequestOp
                    {
                        RequestPut = new PutRequest { Key = Bytes(prefix + "b"), Value = Bytes("2") },
                    },
                    new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(prefix + "a") } },
                ],
            }
        );
        WatchResponse[] both = [await stream.NextAsync(), await stream.NextAsync()];

        List<Event> all = both.Single(response => response.WatchId == 0).Events!;
        Assert.Equal(
            [(EventType.Put, prefix + "b"), (EventType.Delete, prefix + "a")],
            all.Select(change => (change.Type, Text(change.Kv!.Key)))
        );
        Assert.Equal(
            (written.Header!.Revision, 0L, "1"),
            (all[1].Kv!.ModRevision, all[1].Kv!.CreateRevision, Text(all[1].PrevKv!.Value))
        );
        Assert.Equal("2", Text(Assert.Single(both.Single(response => response.WatchId == 1).Events!).Kv!.Value));

        await stream.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 1 } }
        );
        Assert.Equal((1L, true), (await stream.NextAsync() is var canceled ? canceled.WatchId : -9, canceled.Canceled));
    }

    [Fact]
    public async Task Watch_EmptyRange_IsRefusedAndTheStreamLivesOn()
    {
        using var stream = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(stream, new WatchCreateRequest { Key = Bytes("b"), RangeEnd = Bytes("a") });
        WatchResponse refused = await stream.NextAsync();
        Assert.Equal((-1L, true, true), (refused.WatchId, refused.Created, refused.Canceled));

        await CreateAsync(stream, Of(OneNode.Key()));
        Assert.Equal(
            (0L, true, false),
            (await stream.NextAsync() is var created ? created.WatchId : -9, created.Created, created.Canceled)
        );
    }

    // Clients of etcd count responses: a test of its own expects one change in each.
    [Fact]
    public async Task Watch_WritesAtOnce_EachRevisionHasItsResponseAndWhatWasMissedHasOne()
    {
        const int Writes = 20;
        string prefix = OneNode.Key() + "/";
        long first = await _etcd.PutAsync(prefix, "0");
        using var live = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(live, Of(prefix));
        Assert.True((await live.NextAsync()).Created);

        await Concurrently.RunAsync(Writes, i => _etcd.PutAsync($"{prefix}{i}", "1"));

        for (int i = 1; i <= Writes; i++)
        {
            Assert.Equal(first + i, Assert.Single((await live.NextAsync()).Events!).Kv!.ModRevision);
        }

        using var late = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(late, Of(prefix) with { StartRevision = first });
        Assert.True((await late.NextAsync()).Created);
        Assert.Equal(Writes + 1, (await late.NextAsync()).Events!.Count);
    }

    // etcd did this until 3.4.31 and 3.5.13. A client that believes such a revision misses changes for ever.
    [Fact]
    public async Task Progress_UnderLoad_NeverNamesARevisionWhoseChangesAreMissing()
    {
        const int Writers = 8;
        const int Writes = 150;
        string prefix = OneNode.Key() + "/";
        using var stream = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(stream, Of(prefix) with { ProgressNotify = true });
        Assert.True((await stream.NextAsync()).Created);
        TaskCompletionSource told = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<long[]>[] writing =
        [
            .. Enumerable
                .Range(0, Writers)
                .Select(writer =>
                    Task.Run(async () =>
                    {
                        long[] revisions = new long[Writes];
                        for (int i = 0; i < Writes; i++)
                        {
                            // However fast the writes are, some must come after a report of progress.
                            await (i == Writes / 2 ? told.Task.WaitAsync(TimeSpan.FromMinutes(1)) : Task.CompletedTask);
                            revisions[i] = await _etcd.PutAsync($"{prefix}{writer}", $"{i}");
                        }

                        return revisions;
                    })
                ),
        ];

        List<long> seen = [];
        long progress = 0;
        await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        while (seen.Count < Writers * Writes)
        {
            WatchResponse response = await stream.NextAsync();
            foreach (Event change in response.Events ?? [])
            {
                Assert.True(
                    change.Kv!.ModRevision > progress,
                    $"revision {change.Kv.ModRevision} comes after progress up to {progress}"
                );
                seen.Add(change.Kv.ModRevision);
            }

            if (response.Events is null or [])
            {
                progress = response.Header!.Revision;
                Assert.True(
                    progress >= seen.LastOrDefault(),
                    $"progress up to {progress} comes after revision {seen.LastOrDefault()}"
                );
                if (seen.Count > 0)
                {
                    told.TrySetResult();
                }

                await stream.RequestStream.WriteAsync(
                    new WatchRequest { ProgressRequest = new WatchProgressRequest() }
                );
            }
        }

        Assert.Equal((await Task.WhenAll(writing)).SelectMany(revisions => revisions).Order(), seen);
    }

    // Defect: each poll read a newer revision, which the watches of a busy node had never reached.
    [Fact]
    public Task Progress_WritesWhileItWaits_KeepsItsRevisionAndALaterRequestGetsTheirs() =>
        Eventually.HoldsAsync("the first revision is kept", async () =>
        {
            string key = OneNode.Key();
            using var stream = _etcd.Open(EtcdMethods.Watch);

            // A watch of a future revision holds the notification back.
            await CreateAsync(stream, new WatchCreateRequest { Key = Bytes(key), StartRevision = long.MaxValue / 2 });
            Assert.True((await stream.NextAsync()).Created);
            await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            long written = 0;
            for (int i = 0; i < 20; i++)
            {
                written = await _etcd.PutAsync(key, "v");
            }

            await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            await stream.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new WatchCancelRequest() });
            Assert.True((await stream.NextAsync()).Canceled);

            long first = (await stream.NextAsync()).Header!.Revision;
            Assert.InRange((await stream.NextAsync()).Header!.Revision, written, long.MaxValue);

            // On a busy machine, all the writes may have come before the node read its revision.
            return first < written;
        });

    private static WatchCreateRequest Of(string prefix) =>
        new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + (char)(prefix[^1] + 1)) };

    private static Task CreateAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        WatchCreateRequest create
    ) => stream.CreateAsync(create);
}
