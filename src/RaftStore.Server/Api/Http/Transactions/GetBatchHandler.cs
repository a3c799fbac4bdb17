using System.Buffers.Text;
using RaftStore.Kv;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary>
/// A fast path for a transaction that only gets single keys with short values. The .NET client sends its concurrent
/// gets like that, and this path doubles their throughput. The response is the same as the
/// <see cref="TransactionWriter"/>'s. Every other transaction, and every invalid one, is left to the general path.
/// </summary>
internal sealed class GetBatchHandler(KvService store, CommonHeaders common)
{
    /// <summary>A longer value is left to the general path, which streams it instead of copying it first.</summary>
    private const int MaxValueBytes = 8 << 10;

    /// <summary>
    /// The .NET client's largest batch. More values would need memory that this path does not reserve.
    /// </summary>
    private const int MaxKeys = 128;

    /// <summary>How much JSON is collected before it is passed to Kestrel, where each write takes a lock.</summary>
    private const int BufferBytes = 4 << 10;

    private static readonly SearchValues<byte> Base64Digits = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="u8
    );

    /// <summary>Recognizes <c>{"success":[{"get":{"key":"BASE64"}},…]}</c>, without white space.</summary>
    /// <returns>The keys; null for any other body.</returns>
    public static List<ReadOnlyMemory<byte>>? ParseKeys(ReadOnlySpan<byte> json)
    {
        if (json.Length > ResponseMemory.ChunkBytes || !TrySkip(ref json, "{\"success\":[{\"get\":{\"key\":\""u8))
        {
            return null;
        }

        List<ReadOnlyMemory<byte>> keys = [];

        // All keys are decoded into one buffer. This is the part of it that is still unused.
        Memory<byte> free = new byte[json.Length];
        do
        {
            int digits = json.IndexOfAnyExcept(Base64Digits);
            if (
                digits <= 0
                || Base64.DecodeFromUtf8(json[..digits], free.Span, out _, out int keyBytes) != OperationStatus.Done
            )
            {
                return null;
            }

            keys.Add(free[..keyBytes]);
            free = free[keyBytes..];
            json = json[digits..];
        } while (TrySkip(ref json, "\"}},{\"get\":{\"key\":\""u8));

        return json.SequenceEqual("\"}}]}"u8) && keys.Count <= MaxKeys ? keys : null;
    }

    /// <returns>
    /// Whether the request is finished, and if so its error or null. If it is not finished, nothing has been written.
    /// </returns>
    public async ValueTask<(bool IsFinished, Problem? Problem)> TryHandleAsync(
        HttpContext context,
        ApiRequest request,
        List<ReadOnlyMemory<byte>> keys
    )
    {
        // Only the general path checks a fencing token.
        if (request.Guard?.Lock is not null)
        {
            return (IsFinished: false, Problem: null);
        }

        StoredItem[] items = new StoredItem[keys.Count];
        long revision;
        using (ReadOutcome read = await store.ReadAsync(request.Call, new ReadConstraints { ReadsKeys = true }))
        {
            if (read.Problem is not null)
            {
                return (true, read.Problem);
            }

            revision = read.View!.Revision;
            if (!TryRead(read.Reader!, keys, items, out long heldBytes))
            {
                return (IsFinished: false, Problem: null);
            }

            if (heldBytes > ResponseMemory.ChunkBytes && context.HoldResponseOrRefuse(heldBytes) is { } overloaded)
            {
                return (true, overloaded);
            }
        }

        request.Audit?.Succeeded = true;
        common.Apply(context.Response, revision);
        await WriteAsync(context.Response, revision, items);
        return (true, null);
    }

    private static bool TrySkip(ref ReadOnlySpan<byte> json, ReadOnlySpan<byte> expected)
    {
        if (!json.StartsWith(expected))
        {
            return false;
        }

        json = json[expected.Length..];
        return true;
    }

    /// <param name="items">Receives the items. A key that does not exist has version 0.</param>
    /// <returns>False if a value is too long.</returns>
    private static bool TryRead(
        KvReader reader,
        List<ReadOnlyMemory<byte>> keys,
        StoredItem[] items,
        out long heldBytes
    )
    {
        heldBytes = 0;
        for (int i = 0; i < keys.Count; i++)
        {
            reader.TryGet(keys[i].Span, reader.View.Revision, MaxValueBytes, out items[i], out int valueBytes, out _);
            heldBytes += keys[i].Length + valueBytes;
            if (valueBytes > MaxValueBytes)
            {
                return false;
            }
        }

        return true;
    }

    private static async ValueTask WriteAsync(HttpResponse response, long revision, StoredItem[] items)
    {
        response.ContentType = MediaTypes.Json;
        ArrayBufferWriter<byte> json = new(2 * BufferBytes);
        json.WriteNumber("{\"succeeded\":true,\"revision\":"u8, revision);
        json.Write(",\"responses\":["u8);
        for (int i = 0; i < items.Length; i++)
        {
            json.Write("{\"get\":{\"items\":["u8);
            bool exists = items[i].Version > 0;
            if (exists)
            {
                json.WriteShortItem(items[i]);
            }

            bool isLast = i == items.Length - 1;
            json.Write(isLast ? "]}}]}"u8 : "]}},"u8);
            if (isLast || json.WrittenCount >= BufferBytes)
            {
                response.BodyWriter.Write(json.WrittenSpan);
                json.ResetWrittenCount();
                if (!await response.SendAndYieldAsync())
                {
                    return;
                }
            }
        }
    }
}
