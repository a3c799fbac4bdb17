using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Server.Overload;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>Streams one <see cref="TransactionResponse"/>, which may be too large to fit into memory.</summary>
/// <param name="response">The response to write to.</param>
/// <param name="isUtf8">True to write keys and values as plain strings, if they are valid UTF-8.</param>
/// <param name="reader">Reads the deferred parts of the result; null if there are no such parts.</param>
internal sealed class TransactionWriter(HttpResponse response, bool isUtf8, KvReader? reader)
{
    private readonly PipeWriter _writer = response.BodyWriter;

    /// <summary>Writes the whole response.</summary>
    /// <param name="explains">True to report which comparison failed.</param>
    /// <returns>False if the client has disconnected.</returns>
    public async ValueTask<bool> WriteAsync(TransactionRequest request, KvResult result, bool explains)
    {
        bool succeeded = result.Status == KvStatus.Done;
        _writer.WriteNumber(
            succeeded ? "{\"succeeded\":true,\"revision\":"u8 : "{\"succeeded\":false,\"revision\":"u8,
            result.Revision
        );
        if (explains && !succeeded)
        {
            // Here, Deleted is the index of the failed comparison, and Previous is the item that failed it.
            _writer.WriteNumber(",\"explain\":{\"compare\":"u8, result.Deleted);
            _writer.Write(",\"saw\":"u8);
            if (!await WriteItemOrNullAsync(result.Previous))
            {
                return false;
            }

            _writer.Write("}"u8);
        }

        _writer.Write(",\"responses\":"u8);
        IReadOnlyList<TransactionOperation> operations = (succeeded ? request.Success : request.Failure) ?? [];
        return await response.WriteListAsync(operations.Index().ToAsyncEnumerable(), async one =>
            {
                _writer.Write("{"u8);
                return await WriteOperationAsync(one.Item, result.Parts[one.Index], explains) && EndObject();
            }) && EndObject();
    }

    /// <returns>True, so that it can end a chain of writes.</returns>
    private bool EndObject()
    {
        _writer.Write("}"u8);
        return true;
    }

    private async ValueTask<bool> WriteOperationAsync(TransactionOperation operation, KvResult result, bool explains)
    {
        RangeCursor? cursor = result.Deferred is { } query ? reader!.Read(query) : null;
        switch (operation)
        {
            case { Put: { } put }:
                _writer.WriteNumber("\"put\":{\"version\":"u8, result.Version);
                if (put.Prev)
                {
                    _writer.Write(",\"prev\":"u8);
                    if (!await WriteItemOrNullAsync(result.Previous))
                    {
                        return false;
                    }
                }

                return EndObject();
            case { Delete: { } delete }:
                _writer.WriteNumber("\"delete\":{\"deleted\":"u8, result.Deleted);
                if (delete.Prev)
                {
                    _writer.Write(",\"prev\":"u8);

                    if (!await WriteItemsAsync(cursor, result))
                    {
                        return false;
                    }
                }

                return EndObject();
            case { Get: not null }:
                _writer.Write("\"get\":{\"items\":"u8);
                if (!await WriteItemsAsync(cursor, result))
                {
                    return false;
                }

                // For a get, Deleted is the number of keys in the range.
                bool hasMore = cursor?.More ?? (result.Parts.Count < result.Deleted);
                _writer.Write(hasMore ? ",\"more\":true}"u8 : "}"u8);
                return true;
            default:
                _writer.Write("\"txn\":"u8);
                return await WriteAsync(operation.Txn!, result, explains);
        }
    }

    /// <summary>
    /// The items that a delete removed. The result's <c>Previous</c> property holds the item of a single-key delete,
    /// and its <c>Parts</c> property holds the items of a range delete.
    /// </summary>
    private static IEnumerable<StoredItem> ItemsOf(KvResult result) =>
        result.Previous is { } one ? [one] : result.Parts.Select(part => part.Previous!.Value);

    private ValueTask<bool> WriteItemsAsync(RangeCursor? cursor, KvResult result)
    {
        IAsyncEnumerable<StoredItem> items = cursor?.ItemsAsync(response.HttpContext.NextTimeSlice)
            ?? ItemsOf(result).ToAsyncEnumerable();
        return response.WriteListAsync(items, item => _writer.WriteItemAsync(item, keysOnly: false, isUtf8));
    }

    private async ValueTask<bool> WriteItemOrNullAsync(StoredItem? item)
    {
        if (item is { } present)
        {
            return await _writer.WriteItemAsync(present, keysOnly: false, isUtf8) && await response.SendAndYieldAsync();
        }

        _writer.Write("null"u8);
        return true;
    }
}
