using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Limits;
using RaftStore.Etcd;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Charges the <see cref="MemoryBudget"/> for the memory that clients can hold: long requests that are still arriving, requests that grow when they
/// are decoded, and long responses that the client has not read yet.</summary>
internal sealed class MessageMemoryLimiter(MemoryBudget budget)
{
    /// <summary>Messages shorter than this do not count against the memory budget. Short messages cannot use much memory in total, because the number of
    /// concurrent calls is limited.</summary>
    public const int FreeBytes = 4 << 10;

    /// <summary>gRPC clients accept only messages below 2 GiB.</summary>
    private const long MaxResponseBytes = int.MaxValue - (32 << 20);

    /// <summary>An item is up to this many times larger in JSON than in protobuf, because of base64 and field names.</summary>
    private const int JsonFactor = 2;

    /// <summary>The bytes allocated for one comparison or operation, from decoding to the response. On the wire, a comparison or operation can be as short as
    /// two bytes.</summary>
    private const int PartBytes = 512;

    /// <summary>A list of numbers or short strings is up to this many times larger after decoding.</summary>
    private const int ListFactor = 16;

    private static readonly TimeSpan PublicTimeout = TimeSpan.FromSeconds(10);

    private static readonly Problem NoMemory = new(ProblemType.Overloaded, "This node's memory budget for requests is in use (--max-memory). Try again.");

    private static readonly Problem TooLongForPublic = new(ProblemType.ValueTooLarge, $"This request may have at most {FreeBytes} bytes.");

    private static readonly Problem TooManyParts = new(ProblemType.ValueTooLarge,
        "The request has too many parts for this node's memory budget (--max-memory). Split it.");

    /// <summary>The body of the current gRPC call. The gRPC library passes no context to decompressors and deserializers.</summary>
    private readonly AsyncLocal<MeteredRequestBody> _currentBody = new();

    /// <summary>Checks the length of a request that needs no authentication.</summary>
    public static ValueTask<Problem?> CheckPublicAsync(long bytes) => new(bytes > FreeBytes ? TooLongForPublic : null);

    /// <summary>The memory needed to send items in chunks, in bytes.</summary>
    public static long BytesForChunks(int longestItemBytes) => (2L * longestItemBytes) + (4 * ResponseMemoryLimiter.ChunkBytes);

    /// <summary>Counts the bytes of a gRPC request against the memory budget as they arrive.</summary>
    /// <param name="isPublic">True if the request may be unauthenticated. Unauthenticated requests must be short and arrive quickly, so that they
    /// cannot exhaust the memory budget.</param>
    public void LimitRequest(HttpContext context, bool isPublic = false)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } server)
        {
            // gRPC enforces its own size limit on each message.
            server.MaxRequestBodySize = null;
        }

        MeteredRequestBody request = new(budget.Requests, context, context.Request.BodyReader, isPublic ? new CancellationTokenSource(PublicTimeout) : null);
        context.Features.Set<IRequestBodyPipeFeature>(request);
        context.Response.RegisterForDispose(request);
        _currentBody.Value = request;
    }

    /// <summary>Raises the memory that the current gRPC call holds to the given number of bytes. Needs <see cref="LimitRequest"/>.</summary>
    /// <exception cref="RpcException">The request does not fit into the memory budget now, or is too long for an unauthenticated caller.</exception>
    public void HoldRequest(long bytes) => _currentBody.Value!.Hold(bytes);

    /// <summary>Wraps a gRPC method so that it rejects, before decoding, any request whose decoded objects would exceed the budget.</summary>
    public Method<TRequest, TResponse> LimitDecoding<TRequest, TResponse>(Method<TRequest, TResponse> method)
    {
        Marshaller<TRequest> inner = method.RequestMarshaller;
        return new(method.Type, method.ServiceName, method.Name, new(inner.ContextualSerializer, Read), method.ResponseMarshaller);

        TRequest Read(DeserializationContext message)
        {
            long partBytes = typeof(TRequest) == typeof(TxnRequest) ? (long)TxnRequest.CountParts(message.PayloadAsReadOnlySequence()) * PartBytes : 0;
            long listBytes = HasLists(typeof(TRequest)) ? (long)message.PayloadLength * ListFactor : 0;
            if (message.PayloadLength + partBytes + listBytes > budget.Requests.MaxPermitBytes)
            {
                throw EtcdErrors.Of(TooManyParts);
            }

            HoldRequest(message.PayloadLength + partBytes);
            return inner.ContextualDeserializer(message);
        }

        static bool HasLists(Type type) => type == typeof(WatchRequest) || type == typeof(MemberAddRequest) || type == typeof(MemberUpdateRequest);
    }

    /// <summary>Rejects a JSON request whose decoded objects would exceed the memory budget, as <see cref="LimitDecoding"/> does for gRPC. Counting opening
    /// braces counts the objects, because keys and values are in base64 and contain no braces.</summary>
    /// <returns>Null, or the error to respond with.</returns>
    public Problem? CheckDecoding(ReadOnlySpan<byte> json) => (long)json.Count((byte)'{') * PartBytes > budget.Requests.MaxPermitBytes ? TooManyParts : null;

    /// <summary>Charges the memory for a transaction's comparisons and operations to the budget.</summary>
    /// <param name="parts">The number of comparisons and operations.</param>
    /// <returns>The permit; null if the transaction is small, or came over gRPC and was charged before decoding.</returns>
    /// <exception cref="RpcException">The transaction does not fit into the memory budget now.</exception>
    public IDisposable? HoldParts(HttpContext context, int parts) =>
        (long)parts * PartBytes is > FreeBytes and long bytes && _currentBody.Value is null ? Acquire(budget.Requests, context, bytes) : null;

    /// <summary>Holds the memory for a response until the request ends.</summary>
    /// <param name="response">The response, which is not encoded yet.</param>
    /// <param name="isJson">True if the response is sent as JSON.</param>
    /// <returns>True if the response is long enough to be charged to the budget.</returns>
    /// <exception cref="RpcException">The response does not fit into the memory budget now.</exception>
    public async ValueTask<bool> HoldAsync<T>(HttpContext context, T response, bool isJson)
    {
        long heldBytes = SizeOf(response);
        DeferredKeyValueList[] deferred = response is PutResponse ? [] : [.. DeferredKeyValueList.In(response)];
        if (heldBytes <= FreeBytes && deferred.Length == 0)
        {
            return false;
        }

        long bytes = (3 * heldBytes) + deferred.Select(items => Math.Min(2 * items.EncodedBytes, BytesForChunks(items.LongestBytes))).Append(0).Max();
        bytes *= isJson ? JsonFactor : 1;
        Problem? refused = !isJson && deferred.Sum(items => items.EncodedBytes) > MaxResponseBytes ? new Problem(ProblemType.RangeTooLarge, "")
            : heldBytes > ResponseMemoryLimiter.ChunkBytes ? budget.Responses.HoldOrRefuse(context, bytes) : await budget.Responses.HoldAsync(context, bytes);
        if (refused is not null)
        {
            throw HasWritten(response) ? EtcdErrors.ResponseDropped() : EtcdErrors.OfMemory(refused);
        }

        return true;
    }

    /// <summary>Waits until there is enough memory to send past changes. Dispose of the permit when the client has read the response.</summary>
    public async ValueTask<IDisposable?> HoldForWatchAsync(object owner, long bytes, CancellationToken cancellationToken) => bytes <= FreeBytes
        ? null : await budget.Responses.AcquireAsync(owner, Math.Min(bytes, budget.Responses.MaxPermitBytes), Timeout.InfiniteTimeSpan, cancellationToken);

    /// <summary>Charges memory per connection, so that one connection cannot starve the others. If a request needs more than a quarter of the memory budget,
    /// the memory is charged to the request instead of its connection. Only one request at a time may hold more than a quarter of the budget.</summary>
    private static MemoryLimiter.Permit Acquire(MemoryLimiter memory, HttpContext context, long bytes) =>
        memory.TryAcquire(bytes > memory.CapacityBytes / 4 ? context : ResponseMemoryLimiter.OwnerOf(context), bytes)
        ?? throw EtcdErrors.TooManyRequests(NoMemory);

    /// <summary>True if the call changed the store. If an error occurs after a write, the error message must say that the write was still applied.</summary>
    private static bool HasWritten(object? response) => response is DeleteRangeResponse or PutResponse
        || (response is TxnResponse { Responses: { } parts }
            && parts.Exists(part => part.ResponsePut is not null || part.ResponseDeleteRange is not null || HasWritten(part.ResponseTxn)));

    private static long SizeOf<T>(T response) => response switch
    {
        RangeResponse { Kvs: { } items } => SizeOf(items),
        DeleteRangeResponse { PrevKvs: { } items } => SizeOf(items),
        PutResponse { PrevKv: { } item } => item.Key.Length + item.Value.Length,
        TxnResponse { Responses: { } parts } => parts.Sum(
            part => SizeOf(part.ResponseRange) + SizeOf(part.ResponseDeleteRange) + SizeOf(part.ResponsePut) + SizeOf(part.ResponseTxn)),
        LeaseTimeToLiveResponse { Keys: { } keys } => keys.Sum(key => (long)key.Length + sizeof(long)),
        LeaseLeasesResponse { Leases: { } leases } => (long)leases.Count * sizeof(long),
        _ => 0,
    };

    private static long SizeOf(List<KeyValue> items)
    {
        long bytes = 0;
        foreach (KeyValue item in items)
        {
            bytes += item.Key.Length + item.Value.Length;
        }

        return bytes;
    }

    /// <summary>A request body that charges its buffered bytes to the budget.</summary>
    /// <param name="publicDeadline">The deadline for receiving the body if the caller may be unauthenticated; otherwise null.</param>
    private sealed class MeteredRequestBody(MemoryLimiter memory, HttpContext context, PipeReader body, CancellationTokenSource? publicDeadline)
        : PipeReader, IRequestBodyPipeFeature, IDisposable
    {
        private MemoryLimiter.Permit? _permit;

        public PipeReader Reader => this;

        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            ReadResult read = await body.ReadAsync(publicDeadline?.Token ?? cancellationToken);
            Hold(read.Buffer.Length);
            return read;
        }

        public override bool TryRead(out ReadResult result)
        {
            bool isThere = body.TryRead(out result);
            Hold(isThere ? result.Buffer.Length : 0);
            return isThere;
        }

        public override void AdvanceTo(SequencePosition consumed) => body.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => body.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => body.CancelPendingRead();

        public override void Complete(Exception? exception = null) => body.Complete(exception);

        public void Dispose()
        {
            publicDeadline?.Dispose();
            _permit?.Dispose();
        }

        public void Hold(long bytes)
        {
            if (bytes > (_permit?.Bytes ?? FreeBytes))
            {
                if (publicDeadline is not null)
                {
                    throw EtcdErrors.Of(TooLongForPublic);
                }

                _permit?.Dispose();
                _permit = Acquire(memory, context, bytes);
            }
        }
    }
}
