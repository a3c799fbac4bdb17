using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Tables;

public sealed class PackedKeySetTests
{
    [Fact]
    public void Set_RandomChanges_MatchesASortedSetAndLeavesOlderOnesAlone()
    {
        Random random = new(1);
        byte[][] keys = [.. Enumerable.Range(0, 600).Select(
            number => (byte[])[.. Bytes.Random(random, 0, number % 50 == 0 ? 3000 : 20), .. Bytes.Numbered("", number)])];
        SortedSet<byte[]> model = new(Bytes.Order);
        PackedKeySet set = PackedKeySet.Empty;
        for (int step = 0; step < 3000; step++)
        {
            (PackedKeySet before, int countBefore) = (set, model.Count);
            byte[] key = keys[random.Next(keys.Length)];
            set = model.Remove(key) ? set.Remove(key) : model.Add(key) ? set.Add(key) : set;

            Assert.True(model.SequenceEqual(set, EqualityComparer<byte[]>.Create((left, right) => left!.SequenceEqual(right!))));
            Assert.Equal((model.Count, model.Sum(each => each.Length + 4L), countBefore), (set.Count, set.Bytes, before.ToList().Count));
            Assert.True(model.Count == 0 || (set.Bounds.Contains(model.Min!) && set.Bounds.Contains(model.Max!)));
        }
    }
}
