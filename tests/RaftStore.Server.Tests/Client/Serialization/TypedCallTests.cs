using System.Text.Json;

namespace RaftStore.Client.Tests.Serialization;

public sealed class TypedCallTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private readonly string _prefix = $"app/{Guid.NewGuid():N}/";

    [Fact]
    public async Task TypedCalls_ThroughAScope_UseTheSerializerOfTheOptions()
    {
        await using RaftStoreClient client = node.Connect(options =>
            (options.Token, options.Serializer) = (
                node.AppToken,
                new RaftStoreJsonSerializer(JsonSerializerOptions.Web)
            )
        );
        IRaftStoreClient store = client.WithPrefix(_prefix);

        await store.PutAsync("a", new Cart(1));
        await store.PutAsync("b", new Cart(2), TimeSpan.FromHours(1));
        Assert.True((await store.Txn().IfValue("a", new Cart(1)).Put("c", new Cart(3)).CommitAsync()).Succeeded);
        await store.UpdateAsync<Cart>("b", cart => new(cart!.Items * 10));

        Assert.Equal("""{"items":1}""", await store.GetStringAsync("a"));
        Assert.Equal(new Cart(20), (await store.GetAsync<Cart>("b"))!.Value);
        Assert.NotNull(await store.GetTtlAsync("b"));
        Assert.Null(await store.GetAsync<Cart>("missing"));
        Assert.Equal(
            ["a=1", "b=20", "c=3"],
            (await store.ListAsync<Cart>(KeyRange.All)).Entries.Select(entry => $"{entry.Key}={entry.Value.Items}")
        );
    }

    [Fact]
    public async Task Put_TextThroughEveryOverload_StoresTheSameBytes()
    {
        IRaftStoreClient store = node.Root.WithPrefix(_prefix);

        await store.PutAsync("1", "x");
        await store.PutAsync("2", "x", CancellationToken.None);
        await store.PutAsync("3", "x"u8.ToArray(), TimeSpan.FromHours(1));
        await store.Txn().IfValue("1", "x").Put("4", "x").CommitAsync();
        await store.UpdateAsync<string>("5", text => text + "x");

        Assert.Equal(
            ["x", "x", "x", "x", "x"],
            (await store.ListAsync("")).Entries.Select(entry => entry.Value.ToString())
        );
    }

    [Fact]
    public async Task WatchAndFollow_BadValue_FailsOnlyItsReader()
    {
        IRaftStoreClient store = node.Root.WithPrefix(_prefix);
        await store.PutAsync("kept", new Cart(1));
        await using IAsyncEnumerator<WatchUpdate<Cart>> updates = store
            .WatchAsync<Cart>(KeyRange.All)
            .GetAsyncEnumerator();
        await using IAsyncEnumerator<StoreView<Cart>> views = store.FollowAsync<Cart>("").GetAsyncEnumerator();
        Cart kept = (await NextAsync(views))["kept"].Value;

        await store.PutAsync("bad", "{");
        await store.Txn().Delete("bad").Put("good", new Cart(2)).CommitAsync();

        KeyChange<Cart> bad = (await NextAsync(updates)).Changes[0];
        Assert.Contains("'bad'", Assert.Throws<JsonException>(() => bad.Entry).Message);
        Assert.Equal([null, new Cart(2)], (await NextAsync(updates)).Changes.Select(change => change.Entry?.Value));
        Assert.Same(kept, (await NextAsync(views))["kept"].Value);
        Assert.Equal([2, 1], (await NextAsync(views)).Select(pair => pair.Value.Value.Items));

        static async Task<T> NextAsync<T>(IAsyncEnumerator<T> items)
        {
            Assert.True(await items.MoveNextAsync());
            return items.Current;
        }
    }

    private sealed record Cart(int Items);
}
