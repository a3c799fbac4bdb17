namespace RaftStore.Client.Tests.Keys;

public sealed class KeyExtensionTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private readonly string _key = $"app/{Guid.NewGuid():N}";

    [Fact]
    public async Task Ttl_SetChangedAndRemoved_IsReadBack()
    {
        await using RaftStoreClient client = node.Connect(options => options.Token = node.AppToken);
        Assert.False(await client.SetTtlAsync(_key, TimeSpan.FromHours(1)));
        Assert.Null(await client.GetTtlAsync(_key));

        await node.Root.PutAsync(_key, "kept", TimeSpan.FromHours(1));
        Assert.InRange((await client.GetTtlAsync(_key))!.Value.TotalMinutes, 50, 61);
        Assert.True(await client.SetTtlAsync(_key, TimeSpan.FromHours(2)));
        Assert.InRange((await client.GetTtlAsync(_key))!.Value.TotalMinutes, 110, 121);
        Assert.True(await client.SetTtlAsync(_key, null));

        Assert.Null(await client.GetTtlAsync(_key));
        Assert.Equal("kept", await client.GetStringAsync(_key));
    }

    [Fact]
    public async Task SetTtl_DuringIncrements_UndoesNone()
    {
        await node.Root.IncrementAsync(_key);

        await Task.WhenAll(
            RepeatAsync(() => node.Root.IncrementAsync(_key)),
            RepeatAsync(() => node.Root.SetTtlAsync(_key, TimeSpan.FromHours(1)))
        );

        Assert.Equal("31", await node.Root.GetStringAsync(_key));

        static async Task RepeatAsync(Func<Task> call)
        {
            for (int i = 0; i < 30; i++)
            {
                await call();
            }
        }
    }

    [Fact]
    public async Task History_AcrossADeletionAndACompaction_ListsWhatIsKept()
    {
        await node.Root.PutAsync(_key, "1");
        long second = (await node.Root.PutAsync(_key, "2")).Revision;
        long other = (await node.Root.PutAsync(_key + "x", "other")).Revision;
        await node.Root.DeleteAsync(_key);
        await node.Root.PutAsync(_key, "3");

        Assert.Equal(["Put 3 root", "Delete  root", "Put 2 root", "Put 1 root"], await HistoryAsync());
        foreach (long revision in (long[])[second, other])
        {
            await node.Root.Maintenance.CompactAsync(revision);
            Assert.Equal(["Put 3 root", "Delete  root", "Put 2 root"], await HistoryAsync());
        }

        await node.Root.Maintenance.CompactAsync((await node.Root.PutAsync(_key + "x", "last")).Revision);
        Assert.Equal(["Put 3 root"], await HistoryAsync());

        ValueTask<string[]> HistoryAsync() =>
            node
                .Root.GetHistoryAsync(_key)
                .Select(change => $"{change.Kind} {change.Entry.Value} {change.Entry.LastChange?.Author}")
                .ToArrayAsync();
    }
}
