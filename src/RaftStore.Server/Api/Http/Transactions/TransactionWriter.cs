using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Server.Middleware;
using KvItem = RaftStore.Kv.KvItem;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>Streams one <see cref="TransactionResponse"/>, which may be too large to fit into memory.</summary>
/// <param name="writer">The response's body.</param>
/// <param name="isUtf8">True to write keys and values as plain strings, if they are valid UTF-8.</param>
/// <param name="reader">Reads the deferred parts of the result; null if there are no such parts.</param>
internal sealed class TransactionWriter(PipeWriter writer, bool isUtf8, KvReader? reader)
{
    /// <summary>Writes the whole response.</summary>
    /// <param name="explains">True to report which comparison failed.</param>
    /// <returns>False if the client has disconnected.</returns>
    public async ValueTask<bool> WriteAsync(TransactionRequest request, KvResult result, bool explains)
    {
        bool succeeded = result.Status == KvStatus.Done;
        writer.Write(succeeded ? "{\"succeeded\":true,\"revision\":"u8 : "{\"succeeded\":false,\"revision\":"u8);
        writer.WriteNumber(result.Revision);
        if (explains && !succeeded)
        {
            writer.Write(",\"explain\":{\"compare\":"u8);
            writer.WriteNumber(result.Deleted);
            writer.Write(",\"saw\":"u8);
            if (!await WriteItemOrNullAsync(result.Previous))
            {
                return false;
            }

            writer.Write("}"u8);
        }

        writer.Write(",\"responses\":["u8);
        IReadOnlyList<TransactionOperation> operations = (succeeded ? request.Success : request.Failure) ?? [];
        for (int i = 0; i < operations.Count; i++)
        {
            writer.Write(i == 0 ? "{"u8 : ",{"u8);
            if (!await WriteOperationAsync(operations[i], result.Parts[i], explains))
            {
                return false;
            }

            writer.Write("}"u8);
        }

        writer.Write("]}"u8);
        return true;
    }

    private async ValueTask<bool> WriteOperationAsync(TransactionOperation operation, KvResult result, bool explains)
    {
        RangeCursor? cursor = result.Deferred is { } query ? reader!.Read(query) : null;
        switch (operation)
        {
            case { Put: { } put }:
                writer.Write("\"put\":{\"version\":"u8);
                writer.WriteNumber(result.Version);
                if (put.Prev)
                {
                    writer.Write(",\"prev\":"u8);
                    if (!await WriteItemOrNullAsync(result.Previous))
                    {
                        return false;
                    }
                }

                writer.Write("}"u8);
                return true;
            case { Delete: { } delete }:
                writer.Write("\"delete\":{\"deleted\":"u8);
                writer.WriteNumber(result.Deleted);
                if (delete.Prev)
                {
                    writer.Write(",\"prev\":"u8);

                    if (!await WriteItemsAsync(cursor?.Items() ?? ItemsOf(result)))
                    {
                        return false;
                    }
                }

                writer.Write("}"u8);
                return true;
            case { Get: not null }:
                writer.Write("\"get\":{\"items\":"u8);
                if (!await WriteItemsAsync(cursor?.Items() ?? ItemsOf(result)))
                {
                    return false;
                }

                writer.Write(cursor?.More ?? result.Parts.Count < result.Deleted ? ",\"more\":true}"u8 : "}"u8);
                return true;
            default:
                writer.Write("\"txn\":"u8);
                return await WriteAsync(operation.Txn!, result, explains);
        }
    }

    /// <summary>The items that a delete removed. A single key's item is in the result itself. A range's items are in the result's parts.</summary>
    private static IEnumerable<KvItem> ItemsOf(KvResult result) => result.Previous is { } one ? [one] : result.Parts.Select(part => part.Previous!.Value);

    private async ValueTask<bool> WriteItemsAsync(IEnumerable<KvItem> items)
    {
        writer.Write("["u8);
        foreach ((int i, KvItem item) in items.Index())
        {
            writer.Write(i == 0 ? ""u8 : ","u8);
            if (!await WriteItemOrNullAsync(item))
            {
                return false;
            }
        }

        writer.Write("]"u8);
        return true;
    }

    private async ValueTask<bool> WriteItemOrNullAsync(KvItem? item)
    {
        if (item is { } present)
        {
            return await writer.WriteItemAsync(present, keysOnly: false, isUtf8) && await writer.SendAsync();
        }

        writer.Write("null"u8);
        return true;
    }
}
