using System.Runtime.CompilerServices;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Lists and compares the keys of stores.</summary>
internal static class StoreKeyComparison
{
    /// <summary>The target size of a page's values, in bytes. Each page's key limit is computed from the size of the previous page.</summary>
    public const int PageBytes = 1 << 20;

    private const int MinPageKeys = 4;

    /// <summary>The page size for keys without values. etcd sets no limit of its own.</summary>
    private const int MaxPageKeys = 10_000;

    /// <summary>Lists a range in key order. Each page shows the store at the time that page is read.</summary>
    public static async IAsyncEnumerable<KeyValue> ListAsync(
        EtcdClient store, EtcdKeyRange range, bool keysOnly, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        int limit = keysOnly ? MaxPageKeys : MinPageKeys;
        while (true)
        {
            RangeResponse page = await store.CallAsync(EtcdMethods.Range, range.ToRequest(limit, keysOnly), cancellationToken);
            long bytes = 1;
            foreach (KeyValue item in page.Kvs ?? [])
            {
                bytes += item.Value.Length;
                yield return item;
            }

            if (!page.More || page.Kvs is not [.., var last])
            {
                yield break;
            }

            range = range.After(last.Key);
            limit = (int)Math.Clamp(limit * (long)PageBytes / bytes, MinPageKeys, MaxPageKeys);
        }
    }

    /// <summary>Finds the keys that differ between two stores.</summary>
    /// <param name="left">The first store's keys, sorted.</param>
    /// <param name="right">The second store's keys, sorted.</param>
    public static async IAsyncEnumerable<ComparedKey> CompareAsync(
        IAsyncEnumerable<KeyValue> left, IAsyncEnumerable<KeyValue> right, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using IAsyncEnumerator<KeyValue> lefts = left.GetAsyncEnumerator(cancellationToken);
        await using IAsyncEnumerator<KeyValue> rights = right.GetAsyncEnumerator(cancellationToken);
        KeyValue? one = await NextAsync(lefts);
        KeyValue? other = await NextAsync(rights);
        while (one is not null || other is not null)
        {
            int order = one is null ? 1 : other is null ? -1 : one.Key.Span.SequenceCompareTo(other.Key.Span);
            ComparedKey pair = new(order <= 0 ? one : null, order >= 0 ? other : null);
            if (!pair.AreEqual)
            {
                yield return pair;
            }

            one = order <= 0 ? await NextAsync(lefts) : one;
            other = order >= 0 ? await NextAsync(rights) : other;
        }
    }

    private static async Task<KeyValue?> NextAsync(IAsyncEnumerator<KeyValue> items) => await items.MoveNextAsync() ? items.Current : null;
}

/// <summary>The same key in two stores. A side is null if that store lacks the key.</summary>
internal readonly record struct ComparedKey(KeyValue? Left, KeyValue? Right)
{
    public ReadOnlyMemory<byte> Key => (Left ?? Right)!.Key;

    /// <summary>Whether the value and the lease are equal. Revisions are ignored, because they always differ between the stores.</summary>
    public bool AreEqual => (Left is null && Right is null)
        || (Left is not null && Right is not null && Left.Lease == Right.Lease && Left.Value.Span.SequenceEqual(Right.Value.Span));
}
