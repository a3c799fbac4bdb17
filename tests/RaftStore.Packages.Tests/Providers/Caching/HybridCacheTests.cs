using System.Buffers;
using System.Text;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Logging;
using RaftStore.Providers.Tests.Support;

namespace RaftStore.Providers.Tests.Caching;

/// <summary>The cache under the real HybridCache. Each service provider stands for one instance of an application.</summary>
public sealed class HybridCacheTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private static readonly HybridCacheEntryOptions LocalOnly =
        new() { Flags = HybridCacheEntryFlags.DisableDistributedCache | HybridCacheEntryFlags.DisableUnderlyingData };

    private static readonly HybridCacheEntryOptions NoFactory = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };
    private static readonly HybridCacheEntryOptions NotShared = new() { Flags = HybridCacheEntryFlags.DisableDistributedCache };

    private readonly string _prefix = SingleNode.NewPrefix();
    private readonly Dictionary<HybridCache, ServiceProvider> _instances = [];

    public void Dispose() => _instances.Values.ToList().ForEach(instance => instance.Dispose());

    [Fact]
    public async Task GetOrCreateAsync_ThenAnImmediateRemoveOrSet_IsNotUndoneByItsBackgroundWrite()
    {
        HybridCache cache = Start(isWatching: false);
        for (int i = 0; i < 100; i++)
        {
            await cache.GetOrCreateAsync($"k{i}", _ => ValueTask.FromResult("old"));
            await (i % 2 == 0 ? cache.RemoveAsync($"k{i}") : cache.SetAsync($"k{i}", "new"));
        }

        HybridCache other = Start(isWatching: false);
        string?[] values = await Concurrently.RunAsync(100, i => ReadAsync(other, $"k{i}"));
        Assert.Equal(Enumerable.Range(0, 100).Select(i => i % 2 == 0 ? null : "new"), values);
    }

    [Theory]
    [InlineData(1000, 100_000)]
    [InlineData(100_000, 1000)]
    public async Task SetAsync_ValueDoesNotFit_RemovesTheOldOne(int maxEntryBytes, long quotaBytes)
    {
        HybridCache cache = Start(isWatching: false, configure: services => services.AddRaftStoreCache(options => options.MaxEntryBytes = maxEntryBytes));
        await cache.SetAsync("k", "old");
        Assert.Equal("old", await ReadAsync(Start(isWatching: false), "k"));
        await node.Client.Maintenance.SetQuotaAsync(_prefix, quotaBytes);

        await cache.SetAsync("k", new string('v', 5000));

        Assert.Null(await ReadAsync(Start(isWatching: false), "k"));
    }

    [Fact]
    public async Task BackgroundWrite_ThatStartsAfterTheRemove_IsSkipped()
    {
        HybridCache cache = Start(isWatching: false);
        TaskCompletionSource<string> factory = new();
        ValueTask<string> creating = cache.GetOrCreateAsync("k", _ => new ValueTask<string>(factory.Task),
            new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCacheRead | HybridCacheEntryFlags.DisableLocalCacheWrite });

        await cache.RemoveAsync("k");
        await Task.Run(() => factory.SetResult("old")); // HybridCache continues on that thread until it has called SetAsync.

        Assert.Equal("old", await creating);
        Assert.Null(await ReadAsync(cache, "k"));
    }

    [Theory]
    [InlineData("red")]
    [InlineData("*")]
    public async Task RemoveByTagAsync_WithoutInvalidation_HidesTheStoredValueFromOldAndNewInstances(string tag)
    {
        (HybridCache writer, HybridCache running) = (Start(isWatching: false), Start(isWatching: false));
        await writer.SetAsync("k", "old", tags: ["blue", "red"]);
        Assert.Equal("old", await ReadAsync(running, "k"));

        await writer.RemoveByTagAsync(tag);
        Memory(running).Remove("k");

        Assert.Null(await ReadAsync(running, "k"));
        Assert.Null(await ReadAsync(Start(isWatching: false), "k"));
    }

    [Fact]
    public async Task SetAndRemove_OnAnotherInstance_ReachOnlyAWatchingInstance()
    {
        (HybridCache writer, HybridCache watching, HybridCache plain) = (Start(), Start(), Start(isWatching: false));
        await writer.SetAsync("k", "old");
        await CopyAsync(writer, watching, "k");
        Assert.Equal("old", await ReadAsync(plain, "k"));
        await watching.SetAsync("not shared", "old", NotShared);

        await writer.SetAsync("k", "new");
        await Eventually.HoldsAsync("the new value arrives", async () => await ReadAsync(watching, "k") == "new");
        Assert.Equal("old", await ReadAsync(watching, "not shared", LocalOnly));
        await writer.RemoveAsync(["k", "not shared"]);

        await Eventually.HoldsAsync("both are removed", async () => (await ReadAsync(watching, "k") ?? await ReadAsync(watching, "not shared")) is null);
        Assert.Equal("old", await ReadAsync(plain, "k"));
    }

    [Theory]
    [InlineData("red", "old")]
    [InlineData("*", null)]
    public async Task RemoveByTagAsync_OnAnotherInstance_InvalidatesTheCopiesAndWritesOnce(string tag, string? untagged)
    {
        (HybridCache writer, HybridCache reader) = (Start(), Start());
        await writer.SetAsync("tagged", "old", tags: ["red"]);
        await writer.SetAsync("untagged", "old");
        await CopyAsync(writer, reader, "untagged");
        await Eventually.HoldsAsync("there is a copy", async () =>
            await ReadAsync(reader, "tagged", tag: "red") is not null && await ReadAsync(reader, "tagged", LocalOnly) is not null);

        await writer.RemoveByTagAsync(tag);
        await writer.SetAsync("later", "new", tags: ["red"]);

        await Eventually.HoldsAsync("the copy is invalid", async () => await ReadAsync(reader, "tagged", LocalOnly) is null);
        Assert.Equal(untagged, await ReadAsync(reader, "untagged", LocalOnly));
        await AwaitWatchesAsync(writer, reader);
        await AwaitWatchesAsync(reader, writer);
        Assert.Equal("new", await ReadAsync(writer, "later"));
        Assert.Equal(1, (await node.Client.GetAsync($"{_prefix}e/__MSFT_HCT__{tag}"))!.Version);
    }

    [Fact]
    public async Task Read_OvertakenByTheInvalidation_KeepsNoCopy()
    {
        using PausingSerializer serializer = new();
        (HybridCache writer, HybridCache reader) = (Start(), Start(configure: services => services.AddSingleton<IHybridCacheSerializer<string>>(serializer)));
        await writer.SetAsync("k", "pause");
        await AwaitWatchesAsync(writer, reader);
        Task<string?> read = Task.Run(() => ReadAsync(reader, "k"));
        await serializer.Paused.Task.WaitAsync(Eventually.Deadline);

        await writer.SetAsync("k", "new");
        await AwaitWatchesAsync(writer, reader);
        serializer.Resume.Set();

        Assert.Equal("pause", await read);
        Assert.Equal("new", await ReadAsync(reader, "k"));
    }

    [Fact]
    public async Task Key_WithAnUnpairedSurrogate_IsNotServedFromAStaleCopy()
    {
        string key = "😀"[..1];
        (HybridCache writer, HybridCache reader) = (Start(), Start());
        await AwaitWatchesAsync(writer, reader);
        await reader.SetAsync(key, "old");

        await writer.RemoveAsync(key);

        Assert.Null(await ReadAsync(reader, key));
    }

    [Fact]
    public async Task Key_StoredUnderItsHash_KeepsNoCopy()
    {
        string key = new('x', 3000);
        (HybridCache writer, HybridCache reader) = (Start(), Start());
        await writer.SetAsync(key, "old");
        await AwaitWatchesAsync(writer, reader);
        Assert.Equal("old", await ReadAsync(reader, key));

        await writer.SetAsync(key, "new");

        Assert.Equal("new", await ReadAsync(reader, key));
    }

    [Fact]
    public async Task RemoveByTagAsync_TagStoredUnderItsHash_ReachesTheOtherInstance()
    {
        string tag = new('x', 3000);
        (HybridCache writer, HybridCache reader) = (Start(), Start());
        await writer.SetAsync("k", "old", tags: [tag]);
        await writer.SetAsync("untagged", "old");
        await AwaitWatchesAsync(writer, reader);
        await Eventually.HoldsAsync("there is a copy", async () =>
            await ReadAsync(reader, "k", tag: tag) is not null && await ReadAsync(reader, "k", LocalOnly) is not null);

        await writer.RemoveByTagAsync(tag);

        await Eventually.HoldsAsync("the copy is invalid", async () => await ReadAsync(reader, "k", tag: tag) is null);
        Assert.Equal("old", await ReadAsync(reader, "untagged"));
    }

    [Fact]
    public async Task Values_EmptyOrUnderSimilarKeys_AreReadBackByAnotherInstance()
    {
        (string Key, string Value)[] written = [("k", ""), ("K", " "), ("k/", "a\r\nb\0"), ("k/../ü😀", "ü😀"), ("s/e/k", new('x', 900_000))];
        (HybridCache writer, HybridCache reader) = (Start(), Start());

        await Task.WhenAll(written.Select(entry => writer.SetAsync(entry.Key, entry.Value, tags: ["ü", "a/b"]).AsTask()));

        Assert.Equal(written.Select(entry => entry.Value), await Task.WhenAll(written.Select(entry => ReadAsync(reader, entry.Key))));
    }

    [Fact]
    public async Task Instance_CutOffUntilAfterACompaction_CatchesUpAndKeepsWhatIsValid()
    {
        RaftStoreTestLink link = node.Cluster.CreateLink();
        RaftStoreClient client = node.Cluster.CreateClient(link.Attach);
        (HybridCache writer, HybridCache reader) = (Start(), Start(client: client));
        await writer.SetAsync("tagged", "old", tags: ["red"]);
        string[] keys = ["changed", "removed", "tagged", "unchanged"];
        await Task.WhenAll(keys.Except(["tagged"]).Select(key => writer.SetAsync(key, "old").AsTask()));
        await AwaitWatchesAsync(writer, reader);
        Assert.All(await Task.WhenAll(keys.Select(key => ReadAsync(reader, key))), value => Assert.Equal("old", value));
        Memory(reader).Set("the application's own", 1);

        // The restart ends the open watches, which would otherwise deliver the changes after the cut.
        link.Cut();
        await node.Cluster.Nodes[0].RestartAsync();
        await writer.SetAsync("changed", "new");
        await writer.RemoveAsync("removed");
        await writer.RemoveByTagAsync("red");
        await node.Client.Maintenance.CompactAsync((await node.Client.PutAsync("last", "")).Revision);
        Assert.Equal("old", await ReadAsync(reader, "changed"));
        link.Restore();

        await Eventually.HoldsAsync("the reader catches up", async () =>
            await Task.WhenAll(keys.Select(key => ReadAsync(reader, key))) is ["new", null, null, "old"]);
        Assert.Contains(_instances[reader].GetFakeLogCollector().GetSnapshot(), log => log.Message.Contains("were compacted"));
        Assert.Equal(1, Memory(reader).Get("the application's own"));
        await AwaitWatchesAsync(writer, reader);
    }

    [Fact]
    public async Task SetAsync_WhileTheLeaderIsFrozen_ReachesTheOtherInstance()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        HybridCache writer = Start(client: cluster.CreateClient(options => options.Timeout = Eventually.Deadline));
        HybridCache reader = Start(client: cluster.CreateClient());
        await writer.SetAsync("k", "old");
        await CopyAsync(writer, reader, "k");

        (await cluster.WaitForLeaderAsync()).Freeze();
        await writer.SetAsync("k", "new");

        await Eventually.HoldsAsync("the new value arrives", async () => await ReadAsync(reader, "k") == "new");
    }

    [Fact]
    public void AddRaftStoreHybridCacheInvalidation_TooEarly_SaysWhatToCallFirst()
    {
        Exception error = Assert.Throws<InvalidOperationException>(new ServiceCollection().AddRaftStoreCache().AddRaftStoreHybridCacheInvalidation);

        Assert.StartsWith("Call AddHybridCache", error.Message);
    }

    /// <summary>Null for a miss.</summary>
    private static Task<string?> ReadAsync(HybridCache cache, string key, HybridCacheEntryOptions? options = null, string? tag = null) =>
        cache.GetOrCreateAsync(key, _ => ValueTask.FromResult<string?>(null), options ?? NoFactory, tag is null ? null : [tag]).AsTask();

    /// <summary>Returns once both watches of the reader have seen all earlier writes.</summary>
    private static async Task AwaitWatchesAsync(HybridCache writer, HybridCache reader)
    {
        // Twice, because each watch also drops all copies when it starts.
        for (int round = 0; round < 2; round++)
        {
            string marker = Guid.NewGuid().ToString("N");
            await reader.SetAsync(marker + "1", "marker", NotShared, [marker]);
            await reader.SetAsync(marker + "2", "marker", NotShared);
            await writer.RemoveByTagAsync(marker);
            await writer.RemoveAsync(marker + "2");
            await Eventually.HoldsAsync("the markers are invalidated", async () =>
                (await ReadAsync(reader, marker + "1", LocalOnly) ?? await ReadAsync(reader, marker + "2", LocalOnly)) is null);
        }
    }

    /// <summary>Gives the reader a local copy that no earlier write invalidates.</summary>
    private static async Task CopyAsync(HybridCache writer, HybridCache reader, string key)
    {
        await AwaitWatchesAsync(writer, reader);
        Assert.Equal("old", await ReadAsync(reader, key));
        Assert.Equal("old", await ReadAsync(reader, key, LocalOnly));
    }

    private IMemoryCache Memory(HybridCache cache) => _instances[cache].GetRequiredService<IMemoryCache>();

    private HybridCache Start(bool isWatching = true, IRaftStoreClient? client = null, Action<IServiceCollection>? configure = null)
    {
        IServiceCollection services = new ServiceCollection().AddSingleton(client ?? node.Client).AddLogging(logging => logging.AddFakeLogging())
            .AddRaftStoreCache(options => options.KeyPrefix = _prefix).AddHybridCache(options => options.MaximumKeyLength = 4096).Services;
        configure?.Invoke(services);
        ServiceProvider instance = (isWatching ? services.AddRaftStoreHybridCacheInvalidation() : services).BuildServiceProvider();
        HybridCache cache = instance.GetRequiredService<HybridCache>();
        _instances.Add(cache, instance);
        return cache;
    }

    /// <summary>Stops a read between the store's response and the saving of the local copy, if the value is "pause".</summary>
    private sealed class PausingSerializer : IHybridCacheSerializer<string>, IDisposable
    {
        public TaskCompletionSource Paused { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public ManualResetEventSlim Resume { get; } = new();

        public string Deserialize(ReadOnlySequence<byte> source)
        {
            string value = Encoding.UTF8.GetString(source);
            if (value == "pause")
            {
                Paused.TrySetResult();
                Resume.Wait(Eventually.Deadline);
            }

            return value;
        }

        public void Serialize(string value, IBufferWriter<byte> target) => Encoding.UTF8.GetBytes(value, target);

        public void Dispose() => Resume.Dispose();
    }
}
