using Orleans.Storage;

namespace RaftStore.Orleans.Tests.Contracts;

/// <summary>What Orleans requires of grain storage.</summary>
public abstract class GrainStorageContract : ProviderTests
{
    protected static readonly GrainId Alice = GrainId.Create("user", "alice");

    /// <summary>False if the provider joins the parts of a key without escaping them.</summary>
    protected virtual bool KeepsSlashesApart => true;

    /// <summary>False if the provider takes a state of zero bytes for a cleared one.</summary>
    protected virtual bool KeepsEmptyState => true;

    [Fact]
    public async Task Read_NothingStored_ResetsTheState()
    {
        GrainState<List<string>> state = new(["left over"], "7") { RecordExists = true };

        await (await OpenAsync()).ReadStateAsync("cart", Alice, state);

        Assert.Equal((0, null, false), (state.State!.Count, state.ETag, state.RecordExists));
    }

    [Fact]
    public async Task Write_Repeated_IsReadByOthersAndChangesTheETagEachTime()
    {
        IGrainStorage storage = await OpenAsync();
        GrainState<List<string>> state = await WriteAsync(storage, "tea");
        string? first = state.ETag;

        await storage.WriteStateAsync("cart", Alice, state);

        Assert.False(string.IsNullOrEmpty(first));
        Assert.NotEqual(first, state.ETag);
        Assert.True(state.RecordExists);
        Assert.Equivalent(state, await ReadAsync(await OpenAsync(clusterId: "green")), strict: true);
    }

    [Fact]
    public async Task WriteAndClear_StaleMissingOrForeignETag_ConflictAndChangeNothing()
    {
        IGrainStorage storage = await OpenAsync();
        GrainState<List<string>> current = await WriteAsync(storage, "tea");
        string? stale = current.ETag;
        await storage.WriteStateAsync("cart", Alice, current);

        foreach (string? etag in new[] { stale, null, "", "foreign", "-1" })
        {
            GrainState<List<string>> other = new(["coffee"]) { ETag = etag };
            await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("cart", Alice, other));
            await Assert.ThrowsAsync<InconsistentStateException>(() => storage.ClearStateAsync("cart", Alice, other));
            Assert.Equal((etag, "coffee"), (other.ETag, other.State![0]));
        }

        await Assert.ThrowsAsync<InconsistentStateException>(() =>
            storage.WriteStateAsync("absent", Alice, new GrainState<int>(1, "foreign"))
        );
        Assert.Equivalent(current, await ReadAsync(storage), strict: true);
    }

    [Fact]
    public async Task Write_Race_HasOneWinner()
    {
        IGrainStorage storage = await OpenAsync();

        Exception?[] failures = await Concurrently.RunAsync(8, i =>
            Record.ExceptionAsync(() => WriteAsync(storage, $"{i}")).AsTask()
        );

        Assert.Equal(7, failures.OfType<InconsistentStateException>().Count());
        Assert.Equal([$"{Array.IndexOf(failures, null)}"], (await ReadAsync(storage)).State!);
    }

    [Fact]
    public async Task Clear_ThenWrite_StartsAfreshAndRefusesOldETags()
    {
        IGrainStorage storage = await OpenAsync();
        GrainState<List<string>> state = await WriteAsync(storage, "tea");
        GrainState<List<string>> old = await ReadAsync(storage);

        await storage.ClearStateAsync("cart", Alice, state);
        await storage.ClearStateAsync("cart", Alice, state);

        Assert.Equal((0, false), (state.State!.Count, state.RecordExists));
        Assert.Equivalent(state, await ReadAsync(storage), strict: true);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("cart", Alice, old));
        await storage.WriteStateAsync("cart", Alice, state);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("cart", Alice, old));
    }

    [Fact]
    public async Task States_AwkwardGrainIds_StayApart()
    {
        IGrainStorage storage = await OpenAsync();
        string[] keys =
        [
            "a",
            "A",
            "a/b",
            "a%2Fb",
            "..",
            "a?b#c d+",
            "иван\0",
            new string('/', 512),
            new string('ü', 70_000),
            new string('ü', 70_001),
        ];
        GrainId[] grains =
        [
            .. keys.Select(key => GrainId.Create("user", key)),
            GrainId.Create("list`1[[int]]", "a"),
            new GrainId(Alice.Type, new IdSpan([0xFF])),
            new GrainId(Alice.Type, new IdSpan([0xFE])),
        ];

        await Task.WhenAll(grains.Select((grain, i) => WriteAsync(storage, $"{i}", grain)));

        await Assert.AllAsync(grains, async (grain, i) =>
            Assert.Equal([$"{i}"], (await ReadAsync(storage, grain)).State!)
        );
    }

    [Fact]
    public async Task States_OtherNameOrService_StayApart()
    {
        IGrainStorage storage = await OpenAsync();
        await WriteAsync(storage, "tea");

        Assert.False((await ReadAsync(storage, name: "cart2")).RecordExists);
        Assert.False((await ReadAsync(await OpenAsync(ServiceId + "2"))).RecordExists);
    }

    [Fact]
    public async Task States_SlashInTheKeyOrInTheName_StayApart()
    {
        IGrainStorage storage = await OpenAsync();
        await WriteAsync(storage, "tea", GrainId.Create("user", "alice/old"));

        Assert.Equal(KeepsSlashesApart, !(await ReadAsync(storage, Alice, "old/cart")).RecordExists);
    }

    [Fact]
    public async Task Serializer_OfTheOptions_IsUsedEvenForZeroBytes()
    {
        IGrainStorage storage = await OpenAsync(serializer: new TextSerializer());
        GrainState<string> read = new();
        await WriteAsync(await OpenAsync(), "tea");
        await storage.WriteStateAsync("text", Alice, new GrainState<string>(""));

        await storage.ReadStateAsync("cart", Alice, read);
        Assert.Contains("tea", read.State);

        GrainState<object> empty = new();
        await storage.ReadStateAsync("text", Alice, empty);
        Assert.Equal(KeepsEmptyState, empty.RecordExists);
    }

    [Fact]
    public async Task State_OneMegabyte_IsKept()
    {
        IGrainStorage storage = await OpenAsync();
        string large = new('x', 1 << 20);

        await WriteAsync(storage, large);

        Assert.Equal([large], (await ReadAsync(storage)).State!);
    }

    protected static async Task<GrainState<List<string>>> ReadAsync(
        IGrainStorage storage,
        GrainId? grain = null,
        string name = "cart"
    )
    {
        GrainState<List<string>> state = new();
        await storage.ReadStateAsync(name, grain ?? Alice, state);
        return state;
    }

    /// <summary>Writes a first state.</summary>
    protected static async Task<GrainState<List<string>>> WriteAsync(
        IGrainStorage storage,
        string item,
        GrainId? grain = null
    )
    {
        GrainState<List<string>> state = new([item]);
        await storage.WriteStateAsync("cart", grain ?? Alice, state);
        return state;
    }

    /// <param name="serializer">Null for the silo's default.</param>
    protected abstract Task<Action<ISiloBuilder>> SiloAsync(IGrainStorageSerializer? serializer);

    protected async Task<IGrainStorage> OpenAsync(
        string? serviceId = null,
        string clusterId = "blue",
        IGrainStorageSerializer? serializer = null
    ) => await StartStorageAsync(Silo(await SiloAsync(serializer), serviceId, clusterId));
}

/// <summary>Stores a string as UTF-8, and nothing else.</summary>
internal sealed class TextSerializer : IGrainStorageSerializer
{
    public BinaryData Serialize<T>(T? input) => new((string)(object)input!);

    public T Deserialize<T>(BinaryData input) => (T)(object)input.ToString();
}
