using Orleans.Storage;
using RaftStore.Orleans.Tests.Contracts;

namespace RaftStore.Orleans.Tests;

public sealed class RaftStoreGrainStorageTests(Stores stores) : GrainStorageContract
{
    private string Key => $"orleans/state/{ServiceId}/user/alice/cart";

    [Fact]
    public async Task Keys_WriteThenClear_HaveTheGoldenFormThenAreGone()
    {
        IGrainStorage storage = await OpenAsync(serializer: new TextSerializer());
        GrainState<string> state = new("tea");

        await storage.WriteStateAsync("cart", Alice, state);
        Assert.Equal("tea", await stores.ForSilos.GetStringAsync(Key));

        GrainState<int> cleared = new(0, state.ETag!);
        await storage.ClearStateAsync("cart", Alice, cleared);
        Assert.Null(await stores.ForSilos.GetAsync(Key));
    }

    [Fact]
    public async Task Conflict_Exception_HasBothETags()
    {
        IGrainStorage storage = await OpenAsync();
        GrainState<List<string>> stored = await WriteAsync(storage, "tea");

        var conflict = await Assert.ThrowsAsync<InconsistentStateException>(() =>
            storage.WriteStateAsync("cart", Alice, new GrainState<int>(1, "1"))
        );

        Assert.Equal((stored.ETag, "1"), (conflict.StoredEtag, conflict.CurrentEtag));
    }

    [Fact]
    public async Task Read_StateThatCannotBeDeserialized_GivesNoETag()
    {
        IGrainStorage storage = await OpenAsync(serializer: new TextSerializer());
        await stores.ForSilos.PutAsync(Key, "text");
        GrainState<int> state = new();

        await Assert.ThrowsAsync<OrleansException>(() => storage.ReadStateAsync("cart", Alice, state));

        Assert.Null(state.ETag);
    }

    [Fact]
    public async Task ReadAndWrite_SerializerThrows_TheCallerSeesTheReasonAndTheKey()
    {
        IGrainStorage storage = await OpenAsync(serializer: new FailingSerializer());
        await stores.ForSilos.PutAsync(Key, "text");
        GrainState<int> state = new();

        await Assert.AllAsync(
            [storage.ReadStateAsync("cart", Alice, state), storage.WriteStateAsync("cart", Alice, state)],
            async call =>
                Assert.Matches(
                    $"(?s){Key}.*the reason",
                    AsTheCallerSeesIt(await Assert.ThrowsAnyAsync<Exception>(() => call)).Message
                )
        );
    }

    [Fact]
    public async Task Write_Oversized_FailsAndLeavesTheStateWritable()
    {
        IGrainStorage storage = await OpenAsync();
        GrainState<List<string>> state = await WriteAsync(storage, "tea");
        state.State!.Add(new string('x', 2 << 20));

        var failure = AsTheCallerSeesIt(
            await Assert.ThrowsAsync<RaftStoreProviderException>(() => storage.WriteStateAsync("cart", Alice, state))
        );

        Assert.Equal((RaftStoreErrorCode.ValueTooLarge, WriteOutcome.NotApplied), (failure.Code, failure.Outcome));
        Assert.Contains(Key, failure.Message);
        state.State.RemoveAt(1);
        await storage.WriteStateAsync("cart", Alice, state);
    }

    [Fact]
    public async Task WriteAndClear_FirstResponseLost_SucceedWithoutAConflict()
    {
        int responsesToLose = 0;
        IGrainStorage storage = await InterceptedAsync(() =>
            Interlocked.Exchange(ref responsesToLose, 0) > 0 ? LoseAsync() : Task.CompletedTask
        );

        responsesToLose = 1;
        GrainState<List<string>> state = await WriteAsync(storage, "tea");
        StoreEntry stored = (await stores.ForSilos.GetAsync(Key))!;
        Assert.Equal((0, 1, $"{stored.ModRevision}"), (responsesToLose, stored.Version, state.ETag));

        responsesToLose = 1;
        await storage.ClearStateAsync("cart", Alice, state);
        Assert.Equal((0, false), (responsesToLose, state.RecordExists));
    }

    [Fact]
    public async Task Write_UnknownOutcome_SaysSoAndTheNextWriteConflicts()
    {
        // Without sessions, the client cannot retry, so one lost response is enough.
        IGrainStorage lossy = await InterceptedAsync(LoseAsync, exactlyOnce: false);
        GrainState<List<string>> state = new(["tea"]);

        var failure = await Assert.ThrowsAsync<RaftStoreProviderException>(() =>
            lossy.WriteStateAsync("cart", Alice, state)
        );

        Assert.Equal(WriteOutcome.Unknown, AsTheCallerSeesIt(failure).Outcome);
        Assert.Contains("may have been applied", failure.Message);
        IGrainStorage storage = await OpenAsync();
        await Eventually.HoldsAsync("the write is applied", async () => (await ReadAsync(storage)).RecordExists);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("cart", Alice, state));
    }

    [Fact]
    public async Task Write_CancelledAfterItWasSent_SaysThatItMayHaveBeenApplied()
    {
        using CancellationTokenSource cancellation = new();
        IGrainStorage storage = await InterceptedAsync(async () =>
        {
            await cancellation.CancelAsync();
            await LoseAsync();
        });

        var failure = await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            storage.WriteStateAsync("cart", Alice, new GrainState<int>(1), cancellation.Token)
        );

        Assert.Equal(cancellation.Token, failure.CancellationToken);
        Assert.True(AsTheCallerSeesIt(failure).MayHaveBeenApplied());
    }

    protected override Task<Action<ISiloBuilder>> SiloAsync(IGrainStorageSerializer? serializer) =>
        Task.FromResult<Action<ISiloBuilder>>(silo =>
            silo.AddRaftStoreGrainStorageAsDefault(options => options.GrainStorageSerializer = serializer!)
                .Services.AddSingleton(stores.ForSilos)
        );

    private static Task LoseAsync() =>
        Task.FromException(new HttpRequestException(HttpRequestError.ResponseEnded, "The test dropped the response."));

    private static T AsTheCallerSeesIt<T>(T failure)
        where T : Exception =>
        Assert.IsAssignableFrom<T>(Serializer.Deserialize<Exception>(Serializer.SerializeToArray<Exception>(failure)));

    private Task<IGrainStorage> InterceptedAsync(Func<Task> afterWrite, bool exactlyOnce = true)
    {
        IRaftStoreClient client = stores.CreateClient(
            InterceptingHandler.Attach(request => request.Method == HttpMethod.Get ? Task.CompletedTask : afterWrite())
                + (options => options.ExactlyOnce = exactlyOnce)
        );
        return StartStorageAsync(Silo(silo => silo.AddRaftStoreGrainStorageAsDefault().Services.AddSingleton(client)));
    }

    /// <summary>Throws what Orleans' default serializer throws, and what Orleans cannot send.</summary>
    private sealed class FailingSerializer : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => throw Failure();

        public T Deserialize<T>(BinaryData input) => throw Failure();

        private static Newtonsoft.Json.JsonSerializationException Failure() =>
            new("It failed.", new InvalidOperationException("the reason"));
    }
}
