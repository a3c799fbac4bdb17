using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Tests.Watches;

/// <summary>The interval tree, against a plain list.</summary>
public sealed class WatchIndexTests
{
    [Fact]
    public void Find_GroupsComeAndGo_MatchesAPlainList()
    {
        Random random = new(1);
        WatchIndex index = new();
        List<WatchGroup> all = [];
        for (int step = 0; step < 5000; step++)
        {
            WatchQuery query = new(RangeFrom(random)) { KeysOnly = random.Next(2) == 0 };
            WatchGroup? same = all.Find(group =>
                group.Query.Keys.IsSameAs(query.Keys) && group.Query.KeysOnly == query.KeysOnly
            );
            Assert.Same(same, index.Get(query));
            if (same is null)
            {
                all.Add(new WatchGroup(query, client: default, after: 0, new WatchBacklog()));
                index.Add(all[^1]);
            }

            if (random.Next(100) < all.Count)
            {
                WatchGroup leaving = all[random.Next(all.Count)];
                all.Remove(leaving);
                index.Remove(leaving);
            }

            byte[] key = KeyFrom(random);
            List<WatchGroup> found = [];
            index.Find(key, found);
            Assert.Equal(all.Where(group => group.Query.Keys.Contains(key)), found.OrderBy(all.IndexOf));
            Assert.Equal(found.Count > 0, index.Covers(key));
        }

        all.ForEach(index.Remove);
        Assert.True(index.IsEmpty);
    }

    private static byte[] KeyFrom(Random random) => random.GetItems<byte>([0, 1, 2, 255], random.Next(4));

    private static KvRange RangeFrom(Random random) =>
        random.Next(8) switch
        {
            0 => KvRange.From(KeyFrom(random)),
            < 3 => KvRange.Between(KeyFrom(random), KeyFrom(random)),
            < 5 => KvRange.Prefix(KeyFrom(random)),
            _ => KvRange.Only(KeyFrom(random)),
        };
}
