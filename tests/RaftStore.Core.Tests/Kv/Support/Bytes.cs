using System.Text;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;

namespace RaftStore.Kv.Tests.Support;

/// <summary>Short ways to write bytes, commands and stores.</summary>
internal static class Bytes
{
    internal static readonly IComparer<byte[]> Order = Comparer<byte[]>.Create(
        (left, right) => left.AsSpan().SequenceCompareTo(right)
    );

    internal static byte[] Of(string text) => Encoding.UTF8.GetBytes(text);

    internal static byte[] Of(KvResult result)
    {
        byte[] bytes = new byte[result.EncodedBytes];
        bytes.AsSpan().Fill(0xCC);
        result.Write(bytes);
        return bytes;
    }

    internal static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    internal static byte[] Numbered(string prefix, int number) => Of(prefix + number.ToString("D6"));

    internal static KvRange Range(string start, string? end) => Range(Of(start), end is null ? null : Of(end));

    internal static KvRange Range(byte[] start, byte[]? end) =>
        end is null ? KvRange.From(start) : KvRange.Between(start, end);

    internal static KvStore Store(KvLimits limits) => new(new KvState(limits));

    internal static bool HasBacklog(this KvStore store) => store.CompactionBlocker == CompactionBlocker.Entries;

    /// <summary>When a current key was written, and by whom.</summary>
    internal static Attribution AttributionOf(this KvView view, ReadOnlySpan<byte> key)
    {
        using KvReader reader = view.OpenReader();
        Assert.True(reader.TryGet(key, view.Revision, maxValueBytes: 0, out _, out _, out Attribution attribution));
        return attribution;
    }

    internal static byte[] Random(Random random, int minLength, int maxLength)
    {
        byte[] bytes = new byte[random.Next(minLength, maxLength + 1)];
        random.NextBytes(bytes);
        return bytes;
    }

    /// <summary>An item as text, to compare two items by content.</summary>
    internal static string Describe(StoredItem item) =>
        $"{Convert.ToHexString(item.Key.Span)}={Convert.ToHexString(item.Value.Span)} c{item.CreateRevision} m{item.ModRevision} v{item.Version} "
        + $"l{item.Lease}";
}
