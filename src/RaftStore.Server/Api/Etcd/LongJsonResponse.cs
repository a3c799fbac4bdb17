using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Sends a response of the JSON gateway as fast as the client reads, so that the whole response is never in memory.
/// </summary>
/// <remarks>
/// The response is encoded twice: first only to learn its <c>Content-Length</c>. etcd never splits a response into
/// several HTTP chunks, and Perl's Net::Etcd 0.022 takes the first chunk for the whole body.
/// </remarks>
internal sealed class LongJsonResponse
{
    private readonly HttpResponse _http;
    private readonly IBufferWriter<byte> _target;

    /// <summary>Holds one item at a time while the response is measured; null while it is sent.</summary>
    private readonly ArrayBufferWriter<byte>? _scratch;

    private long _measuredBytes;

    private LongJsonResponse(HttpResponse http, ArrayBufferWriter<byte>? scratch)
    {
        _http = http;
        _scratch = scratch;
        _target = (IBufferWriter<byte>?)scratch ?? http.BodyWriter;
    }

    /// <summary>Sends a response. Completes when all of it has been written to the connection.</summary>
    /// <exception cref="Kv.RevisionCompactedException">
    /// The revision was compacted before the client had read the whole response.
    /// </exception>
    public static async Task SendAsync<T>(HttpResponse http, T response)
    {
        http.ContentLength = await MeasureAsync(http, response);
        http.ContentType = MediaTypes.Json;
        await http.StartAsync(http.HttpContext.RequestAborted);
        await new LongJsonResponse(http, scratch: null).WriteAsync(response);
        await http.BodyWriter.FlushAsync(http.HttpContext.RequestAborted);
    }

    private static async Task<long> MeasureAsync<T>(HttpResponse http, T response)
    {
        ArrayBufferWriter<byte> scratch = new();
        LongJsonResponse measured = new(http, scratch);
        await measured.WriteAsync(response);
        return measured._measuredBytes + scratch.WrittenCount;
    }

    /// <summary>
    /// Writes a message. A list that may be long (a transaction's results, or a <see cref="DeferredKeyValueList"/>) is
    /// its last field.
    /// </summary>
    private async Task WriteAsync<T>(T response)
    {
        if (response is TxnResponse { Responses: [_, ..] operations } transaction)
        {
            BeginList(transaction with { Responses = null }, "responses");
            await WriteItemsAsync(operations.ToAsyncEnumerable(), WriteOperationAsync);
        }
        else if (DeferredKeyValueList.In(response).FirstOrDefault() is { } deferred)
        {
            BeginList(response, response is RangeResponse ? "kvs" : "prev_kvs");
            await WriteItemsAsync(deferred.ItemsAsync(_http.HttpContext), WriteAsync);
        }
        else
        {
            EtcdJson.Write(_target, response);
        }
    }

    private async Task WriteOperationAsync(ResponseOp operation)
    {
        await (
            operation switch
            {
                { ResponseRange: { } range } => WriteFieldAsync("response_range", range),
                { ResponsePut: { } put } => WriteFieldAsync("response_put", put),
                { ResponseDeleteRange: { } delete } => WriteFieldAsync("response_delete_range", delete),
                _ => WriteFieldAsync("response_txn", operation.ResponseTxn),
            }
        );
        _target.Write("}"u8);

        Task WriteFieldAsync<T>(string name, T value)
        {
            Encoding.UTF8.GetBytes($"{{\"{name}\":", _target);
            return WriteAsync(value);
        }
    }

    /// <summary>Writes a message, which has at least one field, and opens a list as its last field.</summary>
    private void BeginList<T>(T message, string name)
    {
        // Leave out the closing brace.
        _target.Write(JsonGateway.Encode(message).Span[..^1]);
        Encoding.UTF8.GetBytes($",\"{name}\":[", _target);
    }

    /// <summary>Writes the items of an open list, and closes the list and its message.</summary>
    private async Task WriteItemsAsync<T>(IAsyncEnumerable<T> items, Func<T, Task> write)
    {
        await foreach ((int i, T item) in items.Index())
        {
            _target.Write(i == 0 ? ""u8 : ","u8);
            await write(item);
            if (_scratch is not null)
            {
                _measuredBytes += _scratch.WrittenCount;
                _scratch.ResetWrittenCount();
            }
            else if (!await _http.SendAndYieldAsync())
            {
                throw new OperationCanceledException();
            }
        }

        _target.Write("]}"u8);
    }
}
