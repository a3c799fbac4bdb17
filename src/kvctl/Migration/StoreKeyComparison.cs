using System.Runtime.CompilerServices;

namespace RaftStore.Kvctl.Migration;

/// <summary>Compares a store's keys with the keys that it should have.</summary>
internal static class StoreKeyComparison
{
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
