using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>LINQ's <c>Select</c> would resume on the caller's synchronization context.</summary>
internal static class AsyncEnumerableExtensions
{
    public static async IAsyncEnumerable<TResult> MapAsync<T, TResult>(
        this IAsyncEnumerable<T> source,
        Func<T, TResult> map,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (T item in source.WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            yield return map(item);
        }
    }
}
