using RaftStore.Backup.EtcdFiles;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Server.Overload;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// A placeholder in a response for items that are still in the store. The items are encoded directly from the store
/// while the client reads. To a serializer, a deferred list looks empty.
/// </summary>
/// <remarks>
/// A range is read twice: first to measure it, because a gRPC message begins with its length, and then to send it. A
/// range that is not in key order must also be sorted in memory, which needs a reservation.
/// </remarks>
internal sealed class DeferredKeyValueList : List<KeyValue>
{
    /// <summary>
    /// The key in <see cref="HttpContext.Items"/> for the bytes that the request has copied without a charge.
    /// </summary>
    private static readonly object CopiedBytes = new();

    /// <summary>
    /// The key in <see cref="HttpContext.Items"/> for the reservation that the request's later sorts share.
    /// </summary>
    private static readonly object SharedSortBytes = new();

    private readonly RangeCursor _cursor;
    private bool _isWritten;

    private DeferredKeyValueList(RangeCursor cursor) => _cursor = cursor;

    /// <summary>The encoded length of all items, in bytes.</summary>
    public long EncodedBytes { get; private set; }

    /// <summary>The encoded length of the longest item, in bytes.</summary>
    public int LongestBytes { get; private set; }

    /// <summary>
    /// Reads the items of a range. Ranges are read immediately while the response is short. After that, only the
    /// encoded size is computed now; the items are read while the response is sent. If the result is a deferred list,
    /// the caller must keep the store's reader open until the request ends.
    /// </summary>
    /// <returns>The items, and whether the query's limit excluded any items.</returns>
    public static async ValueTask<(List<KeyValue> Items, bool More)> ReadAsync(EtcdCall call, RangeCursor cursor)
    {
        // Find out how much memory the sort needs. That may take several time slices. An internal call has no HTTP
        // response to stream into, so it reserves nothing and reads all items at once.
        long sortingBytes = 0;
        while (call.Http is not null && !cursor.TryMeasureSorting(out sortingBytes))
        {
            await call.NextTimeSlice();
        }

        bool mayKeepSorted =
            sortingBytes > MessageMemoryLimiter.FreeBytes && await ReserveSortAsync(call.Http!, sortingBytes);
        DeferredKeyValueList items = new(cursor);
        await cursor.VisitAsync(call.NextTimeSlice, items.Measure);
        bool more = cursor.More;
        bool readsNow = call.Http is null || items.EncodedBytes == 0 || TryTakeFreeBytes(call.Http, items.EncodedBytes);
        cursor.Reset(keepsSorted: readsNow || mayKeepSorted);
        return (readsNow ? await items.ReadNowAsync(call) : items, more);
    }

    /// <summary>Finds all deferred lists in a response.</summary>
    public static IEnumerable<DeferredKeyValueList> In(object? response) =>
        response switch
        {
            RangeResponse { Kvs: DeferredKeyValueList items } => [items],
            DeleteRangeResponse { PrevKvs: DeferredKeyValueList items } => [items],
            // The condition is only a shortcut: puts have no lists.
            TxnResponse { Responses: { } parts } when parts.Exists(part => part.ResponsePut is null) =>
                parts.SelectMany(part =>
                    In(part.ResponseRange ?? part.ResponseDeleteRange ?? (object?)part.ResponseTxn)
                ),
            _ => [],
        };

    /// <summary>Enumerates the items, copying each one out of the store.</summary>
    public async IAsyncEnumerable<KeyValue> ItemsAsync(HttpContext context)
    {
        await foreach (StoredItem item in _cursor.ItemsAsync(context.NextTimeSlice))
        {
            yield return item.ToMessage();
        }

        _cursor.Reset(keepsSorted: false);
    }

    /// <summary>
    /// Encodes the next chunk of items as a repeated field. A chunk has about
    /// <see cref="ResponseMemory.ChunkBytes"/> bytes.
    /// </summary>
    /// <returns>True if the last item has been written.</returns>
    public bool WriteChunk(IBufferWriter<byte> target, int field)
    {
        int written = 0;
        if (!_isWritten)
        {
            _isWritten = _cursor.VisitSlice(
                (in KvItemSpan item) =>
                {
                    if (written >= ResponseMemory.ChunkBytes)
                    {
                        return false;
                    }

                    written += Write(target, field, item);
                    return true;
                }
            );
        }

        if (_isWritten)
        {
            // Free what the cursor holds, because the response may have thousands of other ranges.
            _cursor.Reset(keepsSorted: false);
        }

        return _isWritten;
    }

    /// <summary>
    /// Counts bytes against what a request may copy without a charge, and returns true if they fit. All ranges of a
    /// request share one allowance, because a transaction can have thousands of short ones.
    /// </summary>
    private static bool TryTakeFreeBytes(HttpContext http, long bytes)
    {
        long total = bytes + (http.Items.TryGetValue(CopiedBytes, out object? copied) ? (long)copied! : 0);
        http.Items[CopiedBytes] = total;
        return total <= MessageMemoryLimiter.FreeBytes;
    }

    /// <summary>
    /// Reserves the memory to sort a range. A request keeps only its first long sort, because a transaction can have
    /// thousands. The others are repeated when they are sent, one at a time.
    /// </summary>
    /// <returns>True if the sorted items may stay in memory until they are sent.</returns>
    private static async ValueTask<bool> ReserveSortAsync(HttpContext http, long bytes)
    {
        bool isFirst = !http.Items.TryGetValue(SharedSortBytes, out object? shared);
        long sharedBytes = (long?)shared ?? 0;
        if (await http.HoldResponseAsync(Math.Max(0, bytes - sharedBytes)) is { } refused)
        {
            throw EtcdErrors.OfMemory(refused);
        }

        // The first sort keeps its reservation to itself. The later ones share the largest of theirs.
        http.Items[SharedSortBytes] = isFirst ? 0 : Math.Max(bytes, sharedBytes);
        return isFirst;
    }

    private static int Write(IBufferWriter<byte> target, int field, in KvItemSpan item)
    {
        int length = Protobuf.SizeOfKeyValue(item);
        int total = Protobuf.SizeOfBytes(length);
        target.GetSpan(total).WriteLength(field, length).WriteKeyValue(item);
        target.Advance(total);
        return total;
    }

    private bool Measure(in KvItemSpan item)
    {
        int length = Protobuf.SizeOfKeyValue(item);
        LongestBytes = Math.Max(LongestBytes, length);
        EncodedBytes += Protobuf.SizeOfBytes(length);
        return true;
    }

    private async ValueTask<List<KeyValue>> ReadNowAsync(EtcdCall call)
    {
        List<KeyValue> items = [];
        if (EncodedBytes > 0)
        {
            await _cursor.VisitAsync(call.NextTimeSlice, (in KvItemSpan item) =>
            {
                items.Add(item.ToItem().ToMessage());
                return true;
            });
        }

        _cursor.Reset(keepsSorted: false);
        return items;
    }
}
