using System.Runtime.CompilerServices;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Reads the messages of one gRPC request, within the memory budget.</summary>
/// <param name="isDuplex">True if the client may send any number of messages, and false for exactly one.</param>
internal sealed class GrpcRequestReader<T>(
    HttpContext context,
    MessageMemoryLimiter memory,
    BoundedGzip gzip,
    bool isDuplex
) : IAsyncStreamReader<T>, IDisposable
    where T : class, new()
{
    private const int PrefixBytes = ChunkedGrpcResponse.PrefixBytes;

    private readonly MessageMemoryLimiter.MeteredRequestBody _body = memory.Meter(
        context,
        ApiRequest.Of(context).IsPublic,
        endsWhenAborted: isDuplex
    );

    /// <inheritdoc/>
    public T Current { get; private set; } = null!;

    /// <inheritdoc/>
    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        // A silent stream must not keep its last message.
        Current = null!;
        Current = (await ReadAsync(cancellationToken))!;
        return Current is not null;
    }

    /// <returns>
    /// The next message; null at the end of a duplex stream, which includes that its client has left.
    /// </returns>
    /// <exception cref="RpcException">The message is malformed, or does not fit into the memory budget.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T?> ReadAsync(CancellationToken cancellationToken)
    {
        long copyBytes = 0;
        while (true)
        {
            ReadResult read = await _body.ReadAsync(cancellationToken);
            SequencePosition consumed = read.Buffer.Start;
            SequencePosition examined = read.Buffer.End;
            try
            {
                if (isDuplex && read is { IsCompleted: true, Buffer.IsEmpty: true })
                {
                    return null;
                }

                long frameBytes = LengthOfFrame(read);
                if (isDuplex ? read.Buffer.Length >= frameBytes : read.IsCompleted)
                {
                    ReadOnlySequence<byte> frame = read.Buffer.Slice(0, frameBytes);
                    ReadOnlySequence<byte> message = Unframe(frame);
                    memory.HoldDecoding<T>(message, _body);
                    if (isDuplex || message.Length < CopyLimiter.UnitBytes || copyBytes > 0)
                    {
                        consumed = frame.End;
                        examined = frame.End;
                        return EtcdMarshaller<T>.Decode(message);
                    }

                    copyBytes = message.Length;
                }
            }
            finally
            {
                _body.AdvanceTo(consumed, examined);
            }

            // Only the end of a read opens the connection's window, so a long message waits between two reads.
            if (await RequestMemory.WaitToCopyAsync(context, copyBytes) is { } refused)
            {
                throw EtcdErrors.TooManyRequests(refused);
            }
        }
    }

    public void Dispose() => _body.Dispose();

    /// <summary>
    /// The length of the next message with its prefix, as far as it is known. It is checked at once, so that nothing
    /// is buffered beyond one message of an allowed length.
    /// </summary>
    private long LengthOfFrame(in ReadResult read)
    {
        long wantedBytes = PrefixBytes;
        if (read.Buffer.Length >= PrefixBytes)
        {
            wantedBytes += MessageMemoryLimiter.LengthOfFirstMessage(read.Buffer);
        }

        if (wantedBytes > PrefixBytes + EtcdEndpoints.MaxMessageBytes)
        {
            throw new RpcException(
                new Status(
                    StatusCode.ResourceExhausted,
                    $"the message is longer than {EtcdEndpoints.MaxMessageBytes} bytes"
                )
            );
        }

        if ((!isDuplex && read.Buffer.Length > wantedBytes) || (read.IsCompleted && read.Buffer.Length < wantedBytes))
        {
            string fault = isDuplex ? "ends within a message" : "is not exactly one message";
            throw new RpcException(new Status(StatusCode.Internal, $"the request {fault}"));
        }

        return wantedBytes;
    }

    /// <summary>Removes a message's prefix, and decompresses the rest if the prefix says so.</summary>
    private ReadOnlySequence<byte> Unframe(in ReadOnlySequence<byte> frame)
    {
        new SequenceReader<byte>(frame).TryPeek(out byte compressedFlag);
        ReadOnlySequence<byte> payload = frame.Slice(PrefixBytes);
        if (compressedFlag == 0)
        {
            return payload;
        }

        string encoding = context.Request.Headers.GrpcEncoding.ToString();
        if (compressedFlag != 1 || encoding is "" or "identity")
        {
            throw new RpcException(
                new Status(StatusCode.Internal, "the message's compression flag does not match its grpc-encoding")
            );
        }

        if (encoding != BoundedGzip.EncodingName)
        {
            context.Response.Headers.GrpcAcceptEncoding = $"identity,{BoundedGzip.EncodingName}";
            throw new RpcException(
                new Status(StatusCode.Unimplemented, $"the only supported grpc-encoding is {BoundedGzip.EncodingName}")
            );
        }

        return new ReadOnlySequence<byte>(gzip.Decompress(payload.ToArray(), _body));
    }
}
