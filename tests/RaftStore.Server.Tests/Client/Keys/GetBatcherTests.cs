using System.Collections.Concurrent;
using RaftStore.Client.Tests.Diagnostics;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Keys;

/// <summary>Concurrent gets share a request, and each still has the result that it would have alone.</summary>
/// <remarks>
/// Gets are not combined while they are traced, so these tests must not run beside the telemetry tests.
/// </remarks>
[Collection(nameof(TelemetryTests))]
public sealed class GetBatcherTests : IClassFixture<NodeWithUsers>, IAsyncDisposable
{
    private readonly TaskCompletionSource _gate = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentQueue<string> _sent = [];
    private readonly ManualClock _clock = new();
    private readonly RaftStoreClient _writer;
    private readonly RaftStoreClient _reader;
    private bool _freezesAtBatch;
    private string? _frozenHost;

    public GetBatcherTests(NodeWithUsers node)
    {
        _writer = node.Root;
        _reader = node.Connect(options =>
        {
            // The node has two addresses, so one of them can freeze.
            options.Endpoints = [options.Endpoints[0], new UriBuilder(options.Endpoints[0]) { Host = "localhost" }.Uri];
            options.TimeProvider = _clock;
            options.ConfigureHandler = inner => new Network(this) { InnerHandler = inner };
            options.Token = node.AppToken;
        });
    }

    public ValueTask DisposeAsync() => _reader.DisposeAsync();

    [Fact]
    public async Task Gets_Queued_ShareOneRequestThatSeesEarlierWrites()
    {
        ByteSequence[] keys = ["app/late", "app/missing", "app/empty", (byte[])[.. "app/"u8, 0, 255], "app/late"];
        await _writer.Txn().Put(keys[2], "").Put(keys[3], keys[3], TimeSpan.FromHours(1)).CommitAsync();
        await StallAsync();
        await _writer.PutAsync(keys[0], "written while the earlier gets were in flight");

        StoreEntry?[] entries = await Task.WhenAll(Queue(keys));

        Assert.Equal(await Task.WhenAll(keys.Select(key => _writer.GetAsync(key))), entries);
        Assert.Equal(["/v1/txn"], _sent);
    }

    [Fact]
    public async Task Gets_MoreThanATransactionHolds_AllSucceed()
    {
        await _writer.PutAsync("app/many", "v");
        await StallAsync();

        StoreEntry?[] entries = await Task.WhenAll(Queue([.. Enumerable.Repeat<ByteSequence>("app/many", 400)]));

        Assert.All(entries, entry => Assert.Equal("v", entry!.Value));

        // Four early batches of 64 gets, a full one of 128, and the rest.
        Assert.Equal(Enumerable.Repeat("/v1/txn", 6), _sent);
    }

    // Defect: the client read up to 32 MiB of JSON before it sent the gets one by one.
    [Fact]
    public async Task Gets_OfLongValues_AreSentOneByOne()
    {
        await _writer.PutAsync("app/long", new byte[1 << 20]);
        await StallAsync();

        StoreEntry?[] entries = await Task.WhenAll(Queue("app/long", "app/long"));

        Assert.All(entries, entry => Assert.Equal(1 << 20, entry!.Value.Length));
        Assert.Equal(["/v1/txn", "/v1/kv/app/long", "/v1/kv/app/long"], _sent);
    }

    [Fact]
    public async Task Gets_OneForbidden_OnlyThatOneFails()
    {
        await _writer.Txn().Put("app/allowed", "v").Put("secret", "s").CommitAsync();
        await StallAsync();

        Task<StoreEntry?>[] gets = Queue("app/allowed", "secret");

        Assert.Equal("v", (await gets[0])!.Value);
        Assert.Equal(RaftStoreErrorCode.Forbidden, (await Clients.FailsAsync(() => gets[1])).Code);
    }

    [Fact]
    public async Task Gets_OneCancelled_OnlyThatOneEndsEarly()
    {
        using CancellationTokenSource cancellation = new();
        await StallAsync();
        (Task cancelled, Task<StoreEntry?> other) = (
            _reader.GetAsync("app/missing", cancellation.Token),
            _reader.GetAsync("app/missing")
        );

        await cancellation.CancelAsync();

        await Assert.ThrowsAsync<RaftStoreCanceledException>(() => cancelled);
        _gate.SetResult();
        Assert.Null(await other);
    }

    [Fact]
    public async Task Gets_ClientDisposed_AllEnd()
    {
        await StallAsync();
        Task queued = _reader.GetAsync("app/missing");

        await _reader.DisposeAsync();

        await Assert.ThrowsAsync<RaftStoreDisposedException>(() => queued.WaitAsync(Eventually.Deadline));
    }

    [Fact]
    public async Task Gets_NodeFreezesWithTheBatch_MoveTogether()
    {
        await StallAsync();
        _freezesAtBatch = true;

        Task gets = Task.WhenAll(Queue("app/missing", "app/missing"));

        await Eventually.HoldsAsync("the gets have ended", () =>
        {
            _clock.Advance(TimeSpan.FromMilliseconds(_sent.Count == 1 ? 50 : 0));
            return Task.FromResult(gets.IsCompleted);
        });
        await gets;
        Assert.Equal(["/v1/txn", "/v1/txn"], _sent);
    }

    /// <summary>
    /// Begins two gets that wait for the gate, so that further gets queue up. The reader may read only <c>app/</c>.
    /// </summary>
    private async Task StallAsync()
    {
        await _reader.GetRevisionAsync();
        _ = Task.WhenAll(_reader.GetAsync("app/gate"), _reader.GetAsync("app/gate"));
    }

    private Task<StoreEntry?>[] Queue(params ByteSequence[] keys)
    {
        Task<StoreEntry?>[] gets = [.. keys.Select(key => _reader.GetAsync(key))];
        _gate.SetResult();
        return gets;
    }

    private sealed class Network(GetBatcherTests test) : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            (string host, string path) = (request.RequestUri!.Host, request.RequestUri.AbsolutePath);
            if (path is "/v1/kv/app/gate" or "/v1/txn")
            {
                // An early batch waits too. If it ended before all gets were queued, the number of batches would vary.
                await test._gate.Task.WaitAsync(cancellationToken);
            }

            if (path == "/v1/txn" || (path != "/v1/kv/app/gate" && path.StartsWith("/v1/kv")))
            {
                test._sent.Enqueue(path);
                test._frozenHost ??= test._freezesAtBatch ? host : null;
            }

            await (host == test._frozenHost ? new TaskCompletionSource().Task : Task.CompletedTask).WaitAsync(
                cancellationToken
            );
            return await base.SendAsync(request, cancellationToken);
        }
    }
}
