using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Charges the <see cref="MemoryBudget"/> for the memory that clients can hold: long requests that are still arriving,
/// requests that grow when they are decoded, and long responses that the client has not read yet.
/// </summary>
internal sealed class MessageMemoryLimiter(MemoryBudget budget, TimeProvider time)
{
    /// <inheritdoc cref="MemoryBudget.FreeBytes"/>
    public const int FreeBytes = MemoryBudget.FreeBytes;

    /// <summary>gRPC clients accept only messages below 2 GiB.</summary>
    private const long MaxResponseBytes = int.MaxValue - (32 << 20);

    /// <summary>
    /// An item is up to this many times larger in JSON than in protobuf, because of base64 and field names.
    /// </summary>
    private const int JsonFactor = 2;

    /// <summary>A response is in memory as objects, as an encoded message, and in the connection's buffers.</summary>
    private const int ResponseCopies = 3;

    /// <summary>A list of numbers or short strings is up to this many times larger after decoding.</summary>
    private const int ListFactor = 16;

    /// <summary>The limit for a request that needs no authentication. A login's password may be a JWT.</summary>
    private const int MaxPublicBytes = 16 << 10;

    private static readonly TimeSpan PublicTimeout = TimeSpan.FromSeconds(10);

    private static readonly Problem TooLongForPublic = new(
        ProblemType.ValueTooLarge,
        $"This request may have at most {MaxPublicBytes} bytes."
    );

    private static readonly Problem TooManyParts = new(
        ProblemType.ValueTooLarge,
        "The request has too many parts for this node's memory budget (--max-memory). Split it."
    );

    /// <summary>The length in a gRPC message's prefix, which must have arrived.</summary>
    public static long LengthOfFirstMessage(in ReadOnlySequence<byte> buffer)
    {
        Span<byte> length = stackalloc byte[sizeof(uint)];

        // The length follows the one-byte compression flag.
        buffer.Slice(1, length.Length).CopyTo(length);
        return BinaryPrimitives.ReadUInt32BigEndian(length);
    }

    /// <summary>Checks the length of a request that needs no authentication.</summary>
    public static ValueTask<Problem?> CheckPublicAsync(long bytes) =>
        new(bytes > MaxPublicBytes ? TooLongForPublic : null);

    /// <summary>The memory needed to send items in chunks, in bytes.</summary>
    public static long BytesForChunks(int longestItemBytes) =>
        (2L * longestItemBytes) + (4 * ResponseMemory.ChunkBytes);

    /// <summary>Counts the bytes of a gRPC request against the memory budget as they arrive.</summary>
    /// <param name="isPublic">
    /// True if the request may be unauthenticated. Unauthenticated requests must be short and arrive quickly, so that
    /// they cannot exhaust the memory budget.
    /// </param>
    /// <param name="endsWhenAborted">See <see cref="MeteredRequestBody.EndsWhenAborted"/>.</param>
    public MeteredRequestBody Meter(HttpContext context, bool isPublic, bool endsWhenAborted = false)
    {
        // gRPC has its own size limit for each message.
        BodyReader.RemoveKestrelLimit(context);
        CancellationTokenSource? deadline = isPublic ? new(PublicTimeout, time) : null;
        return new MeteredRequestBody(context, context.Request.BodyReader, deadline)
        {
            EndsWhenAborted = endsWhenAborted,
        };
    }

    /// <summary>Holds the memory for the objects of a gRPC message, before it is decoded.</summary>
    /// <exception cref="RpcException">They do not fit into the memory budget.</exception>
    public void HoldDecoding<TRequest>(in ReadOnlySequence<byte> message, MeteredRequestBody body)
    {
        Type type = typeof(TRequest);
        bool hasLists =
            type == typeof(WatchRequest) || type == typeof(MemberAddRequest) || type == typeof(MemberUpdateRequest);
        long partBytes =
            type == typeof(TxnRequest)
                ? RequestMemory.BytesForParts(
                    TxnRequest.CountParts(message),
                    budget.Transfers.MaxPermitBytes - message.Length
                )
                : 0;
        long listBytes = hasLists ? message.Length * ListFactor : 0;
        if (message.Length + partBytes + listBytes > budget.Transfers.MaxPermitBytes)
        {
            throw EtcdErrors.Of(TooManyParts);
        }

        body.Hold(message.Length + partBytes, partBytes);
    }

    /// <summary>
    /// The same for a JSON request. Counting opening braces counts the objects, because keys and values are in base64
    /// and contain no braces.
    /// </summary>
    /// <returns>Null, or the error to respond with.</returns>
    public Problem? HoldDecoding(HttpContext context, ReadOnlySpan<byte> json)
    {
        long bytes = RequestMemory.BytesForParts(
            json.Count((byte)'{'),
            budget.Transfers.MaxPermitBytes - json.Length,
            objectsPerPart: 2
        );
        if (bytes <= FreeBytes || ApiRequest.Of(context).IsPublic)
        {
            return null;
        }

        RequestMemory memory = RequestMemory.Of(context);
        memory.PartsBytes = bytes;
        if (memory.TryHold(json.Length + bytes))
        {
            return null;
        }

        return json.Length + bytes > budget.Transfers.MaxPermitBytes ? TooManyParts : RequestMemory.NoMemory;
    }

    /// <summary>Holds the memory for a response until the request ends.</summary>
    /// <param name="response">The response, which is not encoded yet.</param>
    /// <param name="isJson">True if the response is sent as JSON.</param>
    /// <returns>True if the response is long enough to be charged to the budget.</returns>
    /// <exception cref="RpcException">The response does not fit into the memory budget now.</exception>
    public static async ValueTask<bool> HoldAsync<T>(HttpContext context, T response, bool isJson)
    {
        long heldBytes = SizeOf(response);
        DeferredKeyValueList[] deferred = response is PutResponse ? [] : [.. DeferredKeyValueList.In(response)];
        if (heldBytes <= FreeBytes && deferred.Length == 0)
        {
            return false;
        }

        // Deferred lists are sent one after the other, so only the most expensive one counts.
        long deferredBytes = deferred
            .Select(items => Math.Min(2 * items.EncodedBytes, BytesForChunks(items.LongestBytes)))
            .Append(0)
            .Max();
        long bytes = (ResponseCopies * heldBytes) + deferredBytes;
        bytes *= isJson ? JsonFactor : 1;
        Problem? refused;
        if (!isJson && deferred.Sum(items => items.EncodedBytes) > MaxResponseBytes)
        {
            refused = new Problem(ProblemType.RangeTooLarge, "");
        }
        else if (heldBytes > ResponseMemory.ChunkBytes)
        {
            refused = context.HoldResponseOrRefuse(bytes);
        }
        else
        {
            refused = await context.HoldResponseAsync(bytes);
        }

        if (refused is not null)
        {
            throw HasWritten(response) ? EtcdErrors.ResponseDropped() : EtcdErrors.OfMemory(refused);
        }

        return true;
    }

    /// <summary>
    /// True if the call changed the store. If an error occurs after a write, the error message must say that the write
    /// was still applied.
    /// </summary>
    private static bool HasWritten(object? response) =>
        response is DeleteRangeResponse or PutResponse
        || (
            response is TxnResponse { Responses: { } parts }
            && parts.Exists(part =>
                part.ResponsePut is not null || part.ResponseDeleteRange is not null || HasWritten(part.ResponseTxn)
            )
        );

    private static long SizeOf<T>(T response) =>
        response switch
        {
            RangeResponse { Kvs: { } items } => SizeOf(items),
            DeleteRangeResponse { PrevKvs: { } items } => SizeOf(items),
            PutResponse { PrevKv: { } item } => item.Key.Length + item.Value.Length,
            LeaderResponse { Kv: { } item } => item.Key.Length + item.Value.Length,
            TxnResponse { Responses: { } parts } => parts.Sum(part =>
                SizeOf(part.ResponseRange)
                + SizeOf(part.ResponseDeleteRange)
                + SizeOf(part.ResponsePut)
                + SizeOf(part.ResponseTxn)
            ),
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
    /// <param name="publicDeadline">
    /// The deadline for receiving the body if the caller may be unauthenticated; otherwise null.
    /// </param>
    internal sealed class MeteredRequestBody(
        HttpContext context,
        PipeReader body,
        CancellationTokenSource? publicDeadline
    ) : DelegatingPipeReader(body), IDisposable
    {
        [SuppressMessage("Usage", "CA2213", Justification = "The request disposes of it, after its response.")]
        private RequestMemory? _memory;

        private long _bufferedBytes;
        private bool _isInMessage;
        private bool _isAborted;

        /// <summary>
        /// True to end the body without an error when its client leaves. That is how every watch ends, and an exception
        /// would be thrown again by each of a dozen callers, which costs more than the rest of the connection's end.
        /// </summary>
        public bool EndsWhenAborted { get; init; }

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            if (!_isInMessage && _memory is not null && ApiRequest.Of(context).Policy.IsLongRunning)
            {
                // A stream may be silent between its messages, so it must not hold memory then.
                _memory.Dispose();
            }

            ReadResult read;
            try
            {
                CancellationToken stalled = _isInMessage ? _memory?.BeginRead(_bufferedBytes) ?? default : default;
                CancellationToken end = publicDeadline?.Token ?? stalled;
                using CancellationTokenSource? either = end.CanBeCanceled
                    ? CancellationTokenSource.CreateLinkedTokenSource(end, cancellationToken)
                    : null;
                read = await Inner.ReadAsync(either?.Token ?? cancellationToken);
            }
            catch (OperationCanceledException) when (_memory?.Stall is { } stall)
            {
                throw EtcdErrors.TooManyRequests(stall);
            }
            catch (Exception failure) when (EndsWhenAborted && HasClientLeft(failure))
            {
                _isAborted = true;
                read = new ReadResult(ReadOnlySequence<byte>.Empty, isCanceled: false, isCompleted: true);
            }
            finally
            {
                _memory?.EndRead();
            }

            _bufferedBytes = read.Buffer.Length;
            if (read.Buffer.Length > FreeBytes && publicDeadline is null)
            {
                _memory ??= new(context);
                if (!await _memory.HoldAsync(AnnouncedBytes(read.Buffer)))
                {
                    throw EtcdErrors.TooManyRequests(RequestMemory.NoMemory);
                }
            }

            Hold(read.Buffer.Length);
            return read;
        }

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
        {
            // A reader leaves bytes in the buffer only if their message is incomplete.
            _isInMessage = !consumed.Equals(examined);
            if (!_isAborted)
            {
                Inner.AdvanceTo(consumed, examined);
            }
        }

        public void Dispose() => publicDeadline?.Dispose();

        /// <summary>Kestrel fails the body before it cancels <see cref="HttpContext.RequestAborted"/>.</summary>
        private bool HasClientLeft(Exception failure) =>
            failure switch
            {
                BadHttpRequestException => false,
                IOException or OperationCanceledException { InnerException: ConnectionAbortedException } => true,
                _ => failure is OperationCanceledException && context.RequestAborted.IsCancellationRequested,
            };

        /// <summary>Raises the request's memory to the given number of bytes.</summary>
        /// <exception cref="RpcException">
        /// That does not fit into the memory budget now, or is too much for an unauthenticated caller.
        /// </exception>
        /// <param name="partsBytes">See <see cref="RequestMemory.PartsBytes"/>.</param>
        public void Hold(long bytes, long partsBytes = 0)
        {
            if (bytes > MaxPublicBytes && publicDeadline is not null)
            {
                throw EtcdErrors.Of(TooLongForPublic);
            }

            if (bytes > FreeBytes && publicDeadline is null)
            {
                _memory ??= new(context);
                _memory.PartsBytes = partsBytes;
                if (!_memory.TryHold(bytes))
                {
                    throw EtcdErrors.TooManyRequests(RequestMemory.NoMemory);
                }
            }
        }

        /// <summary>
        /// The length of the first message with its header. With this much memory, it is not refused halfway.
        /// </summary>
        private static long AnnouncedBytes(in ReadOnlySequence<byte> buffer)
        {
            long messageBytes = LengthOfFirstMessage(buffer);

            // The reader refuses a message that is far too long, with a better error.
            return messageBytes > 2L * Kv.HardLimits.MaxValueBytes
                ? buffer.Length
                : Math.Max(buffer.Length, ChunkedGrpcResponse.PrefixBytes + messageBytes);
        }
    }
}
