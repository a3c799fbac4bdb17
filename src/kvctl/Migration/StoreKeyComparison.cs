using System.Runtime.CompilerServices;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Compares the keys of two stores.</summary>
internal static class StoreKeyComparison
{
    /// <summary>Pairs the keys of two stores, in key order.</summary>
    /// <param name="left">The first store's keys, sorted.</param>
    /// <param name="right">The second store's keys, sorted.</param>
    public static IAsyncEnumerable<ComparedKey> PairAsync(
        IAsyncEnumerable<KeyValue> left, IAsyncEnumerable<KeyValue> right, CancellationToken cancellationToken) =>
        PairAsync(left, right, (one, other) => one.Key.Span.SequenceCompareTo(other.Key.Span), cancellationToken)
            .Select(pair => new ComparedKey(pair.Left, pair.Right));

    /// <summary>Pairs the items of two sorted sequences. An item that the other sequence lacks is paired with null.</summary>
    /// <param name="compare">Compares the keys of two items.</param>
    public static async IAsyncEnumerable<(TLeft? Left, TRight? Right)> PairAsync<TLeft, TRight>(
        IAsyncEnumerable<TLeft> left, IAsyncEnumerable<TRight> right, Func<TLeft, TRight, int> compare,
        [EnumeratorCancellation] CancellationToken cancellationToken)
        where TLeft : class
        where TRight : class
    {
        await using IAsyncEnumerator<TLeft> lefts = left.GetAsyncEnumerator(cancellationToken);
        bool hasLeft = await lefts.MoveNextAsync();
        await foreach (TRight other in right.WithCancellation(cancellationToken))
        {
            while (hasLeft && compare(lefts.Current, other) < 0)
            {
                yield return (lefts.Current, null);
                hasLeft = await lefts.MoveNextAsync();
            }

            bool isInBoth = hasLeft && compare(lefts.Current, other) == 0;
            yield return (isInBoth ? lefts.Current : null, other);
            if (isInBoth)
            {
                hasLeft = await lefts.MoveNextAsync();
            }
        }

        while (hasLeft)
        {
            yield return (lefts.Current, null);
            hasLeft = await lefts.MoveNextAsync();
        }
    }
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
