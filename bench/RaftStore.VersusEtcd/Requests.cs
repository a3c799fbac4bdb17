using System.Security.Cryptography;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>The requests that both stores get, through etcd's API.</summary>
internal static class Requests
{
    public const int ValueBytes = 100;
    public const int PageKeys = 500;

    public static readonly byte[] Prefix = [.. "bench/k/"u8];
    public static readonly byte[] PrefixEnd = [.. "bench/k0"u8];

    /// <summary>Values are random slices of this, so that compression gains nothing.</summary>
    private static readonly byte[] Noise = RandomNumberGenerator.GetBytes(4 << 20);

    private static readonly Lazy<byte[]> Text = new(() =>
        Encoding.ASCII.GetBytes(
            string.Concat(
                Enumerable
                    .Range(0, 60_000)
                    .Select(_ =>
                        $$"""{"pod":"web-{{Random.Shared.Next(1000)}}","phase":"Running","uid":"{{Random.Shared.NextInt64():x16}}"},"""
                    )
            )
        )
    );

    /// <summary>
    /// JSON-like text of at most 3 MB. Unlike the short values it can be compressed, as real objects can.
    /// </summary>
    public static ReadOnlyMemory<byte> Document(int bytes) =>
        Text.Value.AsMemory(Random.Shared.Next(Text.Value.Length - bytes), bytes);

    /// <summary>
    /// A key of 24 bytes. SplitMix64's finalizer is a permutation, so rising numbers give distinct keys in random
    /// order.
    /// </summary>
    public static byte[] Key(int number)
    {
        ulong bits = (ulong)number;
        bits = unchecked((bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9);
        bits = unchecked((bits ^ (bits >> 27)) * 0x94d049bb133111eb);
        return Encoding.ASCII.GetBytes($"bench/k/{bits ^ (bits >> 31):x16}");
    }

    /// <summary>Puts or gets one of the first <paramref name="keys"/> keys, chosen uniformly.</summary>
    public static async Task SendAsync(this CallInvoker client, string workload, int keys)
    {
        int number = Random.Shared.Next(keys);
        if (workload == "put")
        {
            await client.CallAsync(EtcdMethods.Put, Put(number));
        }
        else if (
            await client.CallAsync(
                EtcdMethods.Range,
                new RangeRequest { Key = Key(number), Serializable = workload == "stale" }
            )
            is not { Kvs.Count: 1 }
        )
        {
            throw new RpcException(new Status(StatusCode.NotFound, "A key that was loaded is missing."));
        }
    }

    public static Task PutManyAsync(this CallInvoker client, IEnumerable<int> numbers) =>
        client.CallAsync(
            EtcdMethods.Txn,
            new TxnRequest { Success = [.. numbers.Select(number => new RequestOp { RequestPut = Put(number) })] }
        );

    /// <summary>Reads the first page, and checks that the store counts exactly <paramref name="keys"/> keys.</summary>
    public static async Task PageAsync(this CallInvoker client, int keys)
    {
        RangeResponse page = await client.CallAsync(
            EtcdMethods.Range,
            new RangeRequest
            {
                Key = Prefix,
                RangeEnd = PrefixEnd,
                Limit = PageKeys,
            }
        );
        if (page.Count != keys || page.Kvs?.Count != Math.Min(keys, PageKeys))
        {
            throw new InvalidDataException(
                $"A page has {page.Kvs?.Count} keys and counts {page.Count}, but {keys} were loaded."
            );
        }
    }

    /// <summary>
    /// Checks that the store has exactly <paramref name="keys"/> keys with a prefix that ends in a slash.
    /// </summary>
    public static async Task ExpectKeysAsync(this CallInvoker client, string prefix, int keys)
    {
        RangeRequest range = new()
        {
            Key = Encoding.ASCII.GetBytes(prefix),
            RangeEnd = Encoding.ASCII.GetBytes($"{prefix[..^1]}0"),
            CountOnly = true,
        };
        long count = (await client.CallAsync(EtcdMethods.Range, range)).Count;
        _ = count == keys ? 0 : throw new InvalidDataException($"The store has {count} of {keys} keys under {prefix}.");
    }

    /// <summary>Adds a watch to a stream, and waits until the store confirms it.</summary>
    public static async Task CreateAsync(
        this AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        WatchCreateRequest create
    )
    {
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        while (!(await stream.ResponseStream.NextAsync()).Created) { }
    }

    /// <summary>Reads until the watches of a stream have got <paramref name="count"/> events together.</summary>
    public static async Task ReadEventsAsync(this IAsyncStreamReader<WatchResponse> stream, int count)
    {
        while (count > 0)
        {
            count -= (await stream.NextAsync()).Events?.Count ?? 0;
        }
    }

    /// <summary>The next response of a stream of watches, none of which may end.</summary>
    public static async Task<WatchResponse> NextAsync(this IAsyncStreamReader<WatchResponse> stream) =>
        await stream.MoveNext() && !stream.Current.Canceled
            ? stream.Current
            : throw new IOException($"The store ended a watch. {stream.Current?.CancelReason}");

    public static async Task<TResponse> CallAsync<TRequest, TResponse>(
        this CallInvoker client,
        Method<TRequest, TResponse> method,
        TRequest request,
        double timeoutSeconds = 30
    )
        where TRequest : class
        where TResponse : class
    {
        using AsyncUnaryCall<TResponse> call = client.AsyncUnaryCall(
            method,
            null,
            new(deadline: DateTime.UtcNow.AddSeconds(timeoutSeconds)),
            request
        );
        return await call;
    }

    public static PutRequest Put(int number) =>
        new() { Key = Key(number), Value = Noise.AsMemory(Random.Shared.Next(Noise.Length - ValueBytes), ValueBytes) };
}
