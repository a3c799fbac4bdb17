using System.Net.Sockets;
using System.Text.Json.Serialization;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests;

/// <summary>The client against one real server.</summary>
public sealed partial class RealNodeTests(RealNodeTests.Node node) : IClassFixture<RealNodeTests.Node>
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly LockOptions Long = new() { Ttl = Hour, Owner = "the same label" };

    private readonly RaftStoreClient _store = node.Client;

    [Fact]
    public async Task Update_FromTwoClientsAtOnce_LosesNothingAndKeepsTheTtl()
    {
        await using RaftStoreClient other = node.Connect();
        await _store.PutAsync("visits", 0, Json.Default.Int32, new PutOptions { Ttl = Hour });
        long lease = (await _store.GetAsync("visits"))!.Lease;

        Entry<int>[] written = await Task.WhenAll(
            Enumerable
                .Range(0, 40)
                .Select(i => (i % 2 == 0 ? _store : other).UpdateAsync("visits", Json.Default.Int32, n => n + 1))
        );

        Assert.Equal(Enumerable.Range(1, 40), written.Select(entry => entry.Value).Order());
        Assert.Equal(written.MaxBy(entry => entry.Value), await _store.GetAsync("visits", Json.Default.Int32));
        Assert.All(written, entry => Assert.Equal((true, lease), (lease != 0, entry.Lease)));
    }

    [Fact]
    public async Task Writes_WithALostFence_AreAllRefused()
    {
        ILockHandle held = await _store.Locks.AcquireAsync("fence", Long);
        Assert.True(
            (await _store.Txn().Fenced(held).IfAbsent("fenced").Put("fenced", "1", Hour).CommitAsync()).Succeeded
        );
        await held.DisposeAsync();
        long lease = (await _store.GetAsync("fenced"))!.Lease;
        await using RaftStoreClient fencedClient = node.Connect(options => options.Fence = held.Fence);

        Task[] writes =
        [
            fencedClient.Leases.RevokeAsync(lease),
            _store.Txn().Nested(nested => nested.Fenced(held).Put("fenced", "2")).CommitAsync(),
            _store.DeleteAsync("fenced", new DeleteOptions { Fence = held.Fence }),
            _store.DeleteRangeAsync(KeyRange.Prefix("fenced"), new DeleteOptions { Fence = held.Fence }),
            _store.UpdateAsync("fenced", Json.Default.Int32, n => n + 1, held.Fence),
        ];

        await Assert.AllAsync(writes, async write =>
            Assert.Equal(RaftStoreErrorCode.FenceFailed, (await Clients.FailsAsync(() => write)).Code)
        );
        Assert.True(await _store.GetAsync("fenced") is { Version: 1, Lease: not 0 });
    }

    [Fact]
    public async Task IdempotencyKey_ThatLooksLikeASessionKey_IsAnOrdinaryKey()
    {
        PutOptions once = new() { IdempotencyKey = "1042.1" };

        Assert.Equal(
            (await _store.PutAsync("once", "v", once)).Revision,
            (await _store.PutAsync("once", "v", once)).Revision
        );
    }

    [Fact]
    public async Task Lock_SameLabelAndAnyWait_ExcludesAndIsPassedOn()
    {
        ILockHandle first = await _store.Locks.AcquireAsync("label", Long);
        Assert.Null(await _store.Locks.TryAcquireAsync("label", Long));
        Assert.Null(await _store.Locks.TryAcquireAsync("label", TimeSpan.FromMilliseconds(50), Long));
        Task<ILockHandle?> waiting = _store.Locks.TryAcquireAsync("label", TimeSpan.MaxValue, Long);
        await Eventually.HoldsAsync("one claim waits", async () =>
            (await node.Http.JsonAsync("/v1/locks/label"))?.GetProperty("waiting").GetInt32() == 1
        );

        await first.DisposeAsync();

        await using ILockHandle? second = await waiting.WaitAsync(Eventually.Deadline);
        Assert.True(second!.Fence.Token > first.Fence.Token && first.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Lock_AcquiresCancelledAtAnyMoment_LeaveNoClaimBehind()
    {
        for (int i = 0; i < 50; i++)
        {
            using CancellationTokenSource soon = new(TimeSpan.FromMilliseconds(i % 9));
            Exception? error = await Record.ExceptionAsync(async () =>
                await (await _store.Locks.AcquireAsync("cancel", Long, soon.Token)).DisposeAsync()
            );
            Assert.True(error is null or RaftStoreCanceledException, error?.ToString());
        }

        await (await _store.Locks.AcquireAsync("cancel").WaitAsync(Eventually.Deadline)).DisposeAsync();
    }

    [Fact]
    public async Task Election_LeaderResigns_ObserverSeesTheNext()
    {
        ILeadership first = await _store.Elections.CampaignAsync("election", "a", Long);
        Task<ILeadership> campaign = _store.Elections.CampaignAsync("election", "b", Long);
        await using IAsyncEnumerator<StoreEntry?> seen = _store.Elections.ObserveAsync("election").GetAsyncEnumerator();
        Assert.True(await seen.MoveNextAsync() && seen.Current!.Value == "a");

        await first.ResignAsync();

        await using ILeadership second = await campaign;
        Assert.True(await seen.MoveNextAsync() && seen.Current is null);
        Assert.True(await seen.MoveNextAsync() && seen.Current!.Value == "b");
        Assert.Equal(
            RaftStoreErrorCode.FenceFailed,
            (await Clients.FailsAsync(() => first.ProclaimAsync("again"))).Code
        );
    }

    [Fact]
    public async Task Watches_MoreThanOneConnectionAllows_ShareFewSocketsAndMissNoEarlyPut()
    {
        int sockets = 0;
        await using RaftStoreClient client = node.Connect(options =>
            options.ConfigureHandler = handler =>
            {
                handler.ConnectCallback = async (context, cancellationToken) =>
                {
                    Interlocked.Increment(ref sockets);
                    TcpClient tcp = new() { NoDelay = true };
                    await tcp.ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, cancellationToken);
                    return tcp.GetStream();
                };
                return handler;
            }
        );
        IAsyncEnumerator<WatchUpdate>[] watches =
        [
            .. Enumerable.Range(0, 500).Select(_ => client.WatchAsync("watched").GetAsyncEnumerator()),
        ];

        long revision = (await client.PutAsync("watched", "v")).Revision;

        await Task.WhenAll(watches.Select(watch => watch.MoveNextAsync().AsTask())).WaitAsync(Eventually.Deadline);
        Assert.All(watches, watch => Assert.Equal(revision, watch.Current.Revision));
        Assert.InRange(sockets, 2, 50);
        await Task.WhenAll(watches.Select(watch => watch.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task Follow_TransactionAndCompaction_ShowWholeRevisions()
    {
        await using RaftStoreClient own = node.Connect();
        await _store.Txn().Put("f/a", "1").Put("f/b", "1").CommitAsync();
        await using IAsyncEnumerator<StoreView> views = own.FollowAsync("f/").GetAsyncEnumerator();
        StoreView first = await NextAsync();

        // The watch begins only with the next step, so it finds its history gone.
        await _store.DeleteAsync("f/a");
        await _store.PutAsync("f/c", "2");
        await _store.Maintenance.CompactAsync((await _store.PutAsync("elsewhere", "")).Revision);
        StoreView second = await NextAsync();
        await _store.Txn().Put("f/b", "3").Put("f/c", "3").CommitAsync();
        StoreView third = await NextAsync();

        Assert.Equal(
            ["f/a=1 f/b=1", "f/b=1 f/c=2", "f/b=3 f/c=3"],
            new[] { first, second, third }.Select(view =>
                string.Join(' ', view.Values.Select(entry => $"{entry.Key}={entry.Value}"))
            )
        );
        Assert.Equal(["Put f/c", "Delete f/a"], second.Changes.Select(change => $"{change.Kind} {change.Entry.Key}"));

        async Task<StoreView> NextAsync() =>
            await views.MoveNextAsync() ? views.Current : throw new InvalidOperationException("The views ended.");
    }

    [Fact]
    public async Task Put_SessionRevoked_ContinuesInANewSession()
    {
        long[] before = await SessionsAsync();
        await using RaftStoreClient own = node.Connect();
        await own.PutAsync("session", "1");
        await _store.Leases.RevokeAsync(Assert.Single((await SessionsAsync()).Except(before)));

        Assert.Equal(2, (await own.PutAsync("session", "2")).Version);

        async Task<long[]> SessionsAsync() =>
            [
                .. (await _store.Leases.ListAsync())
                    .Where(one => one.Ttl == TimeSpan.FromMinutes(10))
                    .Select(one => one.Id),
            ];
    }

    [Fact]
    public Task Calls_BlockingOnAContextThatRunsNothing_DoNotDeadlock() =>
        BlockedContext.RunAsync(() =>
        {
            using RaftStoreClient client = node.Connect();
            client.UpdateAsync("blocking", Json.Default.Int32, n => n + 1).Wait();
            client.Locks.AcquireAsync("blocking").Result.DisposeAsync().AsTask().Wait();
            Assert.Single(client.FollowAsync("blocking").ToBlockingEnumerable().First());
        });

    public sealed class Node : IAsyncLifetime
    {
        private LoopbackCluster _cluster = null!;

        public RaftStoreClient Client { get; private set; } = null!;

        public NodeClient Http => _cluster.Nodes[0].Http;

        public RaftStoreClient Connect(Action<RaftStoreClientOptions>? configure = null) =>
            Clients.Default([new(_cluster.Nodes[0].ClientAddress)], options =>
            {
                (options.ClusterId, options.DiscoverMembers) = (null, true);
                options.ApplyConnectionString(_cluster.RootLogin);
                configure?.Invoke(options);
            });

        public async ValueTask InitializeAsync()
        {
            // With little memory, a connection may have only 448 watches.
            _cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 1, "--max-memory", "256MiB");
            Client = Connect();
            await Client.PutAsync("session", "");
            await Client.DeleteAsync("session");
        }

        public async ValueTask DisposeAsync()
        {
            await Client.DisposeAsync();
            _cluster.Dispose();
        }
    }

    [JsonSerializable(typeof(int))]
    internal sealed partial class Json : JsonSerializerContext;
}
