using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.Primitives;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Overload;

/// <summary>
/// Charges an HTTP/2 stream to its connection, from the start of its request until its response has left. Does nothing
/// for HTTP/1.1, where a request has a connection to itself, which the <see cref="ConnectionLimiter"/> has counted.
/// </summary>
internal readonly struct StreamMemory : IDisposable
{
    /// <summary>
    /// The memory of an open stream without its headers. A gRPC stream with one watch was measured at 14 KiB, and the
    /// watch has its own permit.
    /// </summary>
    private const int StreamBytes = 12 << 10;

    /// <summary>
    /// The part of <see cref="StreamBytes"/> that is free once the response has left, even if Kestrel retains the
    /// stream.
    /// </summary>
    private const int HandlerBytes = 6 << 10;

    /// <summary>
    /// The objects of a header field, without its text. <see cref="StreamBytes"/> includes those of
    /// <see cref="UsualFields"/>.
    /// </summary>
    private const int FieldBytes = 128;

    private const int UsualFields = 10;

    /// <summary>
    /// HTTP/2's REFUSED_STREAM: the request was not processed, and may be sent again (RFC 9113 §8.7).
    /// </summary>
    private const int RefusedStream = 7;

    private static readonly Problem NoMemory = new(
        ProblemType.Overloaded,
        "This client has too many open requests and unread responses for the node's memory (--max-memory). Try again."
    );

    private readonly HttpContext _context;
    private readonly ConnectionMemory? _memory;

    /// <summary>Charges for the stream while Kestrel keeps it without a handler, such as in its pool.</summary>
    private readonly RetainedStreams? _retained;
    private readonly int _id;
    private readonly long _bytes;

    public StreamMemory(HttpContext context, ApiRequest request)
    {
        _context = context;
        _memory = HttpProtocol.IsHttp2(context.Request.Protocol) ? context.Features.Get<ConnectionMemory>() : null;
        if (_memory is null)
        {
            return;
        }

        _retained = context.Features.GetRequiredFeature<RetainedStreams>();
        _id = context.Features.GetRequiredFeature<IHttp2StreamIdFeature>().StreamId;
        _retained.BeginHandler(_id);
        _bytes = BytesOf(context, request.Target);
        if (!_memory.TryAddWork(_bytes))
        {
            // Charge the stream anyway: it holds its memory until the refusal has been sent.
            MustRefuse = true;
            _memory.AddWork(_bytes);
        }
    }

    /// <summary>
    /// True if the stream does not fit into its client's share. Waiting would hold as much memory as running.
    /// </summary>
    public bool MustRefuse { get; }

    /// <summary>The memory of a request's stream, with its headers.</summary>
    public static long BytesOf(HttpContext context, RequestTarget target)
    {
        long characters = target.Path.Length + target.Query.Length;
        int fields = 0;
        foreach ((string name, StringValues values) in context.Request.Headers)
        {
            characters += name.Length + values.ToString().Length;
            fields += values.Count;
        }

        return StreamBytes + (characters * sizeof(char)) + (Math.Max(0, fields - UsualFields) * FieldBytes);
    }

    /// <summary>
    /// Refuses the request without a body, which flow control could hold back. A gRPC error consists of headers.
    /// </summary>
    public void Refuse(ApiRequest request)
    {
        request.Problem = NoMemory;
        if (!request.Policy.IsGrpc)
        {
            _context.Features.GetRequiredFeature<IHttpResetFeature>().Reset(RefusedStream);
        }
    }

    /// <summary>Call this after the last write to the response.</summary>
    public void Dispose()
    {
        if (_memory is not null)
        {
            MeteredMemoryPool.ReleaseWhenSent(_context.Response.BodyWriter, _memory, _bytes);
            _retained?.EndHandler(_id, _bytes - HandlerBytes, Environment.TickCount64);
        }
    }
}
