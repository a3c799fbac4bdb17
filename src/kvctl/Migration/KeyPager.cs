using System.Runtime.CompilerServices;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Reads keys in pages of about <see cref="PageBytes"/>. The API limits only the number of keys, so each page's key limit is estimated from the size
/// of the previous page.</summary>
internal sealed class KeyPager(IEtcdClient store)
{
    /// <summary>The target size of a page, in bytes.</summary>
    public const int PageBytes = 1 << 20;

    /// <summary>The maximum number of keys in a page. etcd sets no limit of its own.</summary>
    private const int MaxPageKeys = 10_000;

    /// <summary>The first page is short, because the size of the values is not known yet.</summary>
    private int _limit = 4;

    /// <summary>Lists all keys that a request selects, in key order.</summary>
    /// <param name="request">If the request has no revision, each page is read at the store's latest revision.</param>
    public static async IAsyncEnumerable<KeyValue> ListAsync(
        IEtcdClient store, RangeRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (List<KeyValue> page in new KeyPager(store).PagesAsync(request, cancellationToken))
        {
            foreach (KeyValue item in page)
            {
                yield return item;
            }
        }
    }

    /// <inheritdoc cref="ListAsync"/>
    public async IAsyncEnumerable<List<KeyValue>> PagesAsync(RangeRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (await ReadAsync(request, cancellationToken) is { Kvs: [.., var last] items } page)
        {
            yield return items;
            if (!page.More)
            {
                yield break;
            }

            request = request with { Key = EtcdKeyRange.Successor(last.Key) };
        }
    }

    /// <summary>Reads the first page of the keys that a request selects.</summary>
    public async Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                RangeResponse page = await store.CallAsync(EtcdMethods.Range, request with { Limit = _limit }, cancellationToken);
                if (page.Kvs is [_, ..] items)
                {
                    _limit = (int)Math.Clamp(items.Count * (long)PageBytes / items.Sum(item => (long)item.Key.Length + item.Value.Length), 1, MaxPageKeys);
                }

                return page;
            }
            catch (EtcdException e) when (e.Code == StatusCode.ResourceExhausted && _limit > 1)
            {
                // The page exceeded a memory limit of the store or the client, because its values are much larger than estimated.
                _limit = Math.Max(1, _limit / 8);
            }
        }
    }
}
