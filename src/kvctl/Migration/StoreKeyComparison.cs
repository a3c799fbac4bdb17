using System.Runtime.CompilerServices;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Compares the keys of two stores.</summary>
internal static class StoreKeyComparison
{
    /// <summary>Pairs the keys of two stores, in key order.</summary>
    /// <param name="left">The first store's keys, sorted.</param>
    /// <param name="right">The second store's keys, sorted.</param>
    public static async IAsyncEnumerable<ComparedKey> PairAsync(
        IAsyncEnumerable<KeyValue> left, IAsyncEnumerable<KeyValue> right, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using IAsyncEnumerator<KeyValue> lefts = left.GetAsyncEnumerator(cancellationToken);
        await using IAsyncEnumerator<KeyValue> others = right.GetAsyncEnumerator(cancellationToken);
        KeyValue? one = await NextAsync(lefts);
        KeyValue? other = await NextAsync(others);
        while (one is not null || other is not null)
        {
            int order = one is null ? 1 : other is null ? -1 : one.Key.Span.SequenceCompareTo(other.Key.Span);
            yield return new ComparedKey(order <= 0 ? one : null, order >= 0 ? other : null);
            one = order <= 0 ? await NextAsync(lefts) : one;
            other = order >= 0 ? await NextAsync(others) : other;
        }
    }

    private static async Task<KeyValue?> NextAsync(IAsyncEnumerator<KeyValue> items) => await items.MoveNextAsync() ? items.Current : null;
}

/// <summary>The same key in two stores. Left or Right is null if the corresponding store lacks the key.</summary>
internal readonly record struct ComparedKey(KeyValue? Left, KeyValue? Right)
{
    public ReadOnlyMemory<byte> Key => (Left ?? Right)!.Key;

    /// <summary>Whether the value and the lease are equal. Revisions are ignored, because they always differ between the stores.</summary>
    public bool AreEqual => HaveSameValue && Left?.Lease == Right?.Lease;

    /// <summary>Whether both stores lack the key, or have the same value.</summary>
    public bool HaveSameValue => Left is null || Right is null ? Left is null && Right is null : Left.Value.Span.SequenceEqual(Right.Value.Span);
}
