using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Watches;

/// <summary>A watch that keeps up outlives any compaction, as with etcd 3.5.30.</summary>
public sealed class CompactionTests
{
    // Defect: with many watches the hub pauses to gather changes, and then found their history gone.
    [Theory]
    [InlineData(600, 10)]
    [InlineData(1, 1 << 20)]
    public Task Watches_PutsAndAtOnceACompaction_GetEveryChangeWithItsPrevious(int watches, int valueBytes) =>
        PutAndCompactAsync(watches, valueBytes);

    [Fact]
    [Trait("Category", "Extended")]
    public Task Watches_TenOfLongValues_GetEveryChangeWithItsPrevious() =>
        PutAndCompactAsync(watches: 10, valueBytes: 1 << 20);

    [Fact]
    public async Task IdleWatch_OtherKeysChange_LearnsARevisionToResumeFromAfterACompaction()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(EtcdMethods.Watch);
        await stream.CreateAsync(new() { Key = Bytes("k"), ProgressNotify = true });
        Assert.True((await stream.NextAsync()).Created);
        await etcd.PutAsync("other", "1");
        long revision = await etcd.PutAsync("other", "2");
        await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision, Physical = true });

        await Eventually.HoldsAsync("the watch is notified", async () =>
            (await stream.NextAsync()).Header!.Revision == revision
        );

        await stream.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new() });
        await Eventually.HoldsAsync("the watch has ended", async () => (await stream.NextAsync()).Canceled);
        await etcd.PutAsync("k", "v");
        await stream.CreateAsync(new() { Key = Bytes("k"), StartRevision = revision + 1 });
        Assert.True((await stream.NextAsync()).Created);
        Assert.Equal(revision + 1, Assert.Single((await stream.NextAsync()).Events!).Kv!.ModRevision);
    }

    private static async Task PutAndCompactAsync(int watches, int valueBytes)
    {
        const int Puts = 6;
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        long revision = await etcd.PutAsync("k", "first");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(EtcdMethods.Watch);
        for (int i = 0; i < watches; i++)
        {
            await stream.CreateAsync(new WatchCreateRequest { Key = Bytes("k"), PrevKv = true });
            Assert.True((await stream.NextAsync()).Created);
        }

        long[] seen = [.. Enumerable.Repeat(revision, watches)];
        for (int round = 0; round < 3; round++)
        {
            for (int i = 0; i < Puts; i++)
            {
                revision = await etcd.PutAsync("k", new string('x', valueBytes));
            }

            await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision, Physical = true });
            while (seen.Min() < revision)
            {
                WatchResponse response = await stream.NextAsync();
                Assert.False(response.Canceled);
                foreach (Event change in response.Events!)
                {
                    Assert.Equal(
                        (seen[response.WatchId], ++seen[response.WatchId]),
                        (change.PrevKv?.ModRevision, change.Kv!.ModRevision)
                    );
                }
            }
        }
    }
}
