using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Overload;

/// <summary>
/// Charges a request to its connection, from its start until its response has left: a flat price, and its headers.
/// </summary>
internal readonly struct StreamMemory : IDisposable
{
    /// <summary>
    /// The flat price of an open stream. A gRPC stream with one watch was measured at 14 KiB, and the watch has its own
    /// permit.
    /// </summary>
    private const int StreamBytes = 12 << 10;

    /// <summary>A character takes two bytes, and a long target or header was measured at twice that.</summary>
    private const int BytesPerCharacter = 4;

    /// <summary>
    /// HTTP/2's REFUSED_STREAM: the request was not processed, and may be sent again (RFC 9113 §8.7).
    /// </summary>
    private const int RefusedStream = 7;

    private static readonly Problem NoMemory = new(
        ProblemType.Overloaded,
        "This client has too many open requests and unread responses for the node's memory (--max-memory). Try again."
    );

    private readonly HttpContext _context;
    private readonly ConnectionMemory _memory;
    private readonly long _bytes;

    public StreamMemory(HttpContext context, ApiRequest request)
    {
        _context = context;
        _memory = request.Memory;
        _bytes = BytesOf(context, request.Target);
        _memory.NoteStreams(_bytes - StreamBytes);
        if (_bytes > ConnectionMemory.StepBytes)
        {
            // An idle HTTP/1.1 connection would keep the text of its last request.
            context.Response.Headers.Connection = "close";
        }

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

    /// <summary>The price of a request's stream, and the text of its headers, which can be ten times that.</summary>
    public static long BytesOf(HttpContext context, RequestTarget target)
    {
        long characters = target.Path.Length + target.Query.Length;
        foreach ((string name, StringValues values) in context.Request.Headers)
        {
            characters += name.Length + values.ToString().Length;
        }

        return StreamBytes + (characters * BytesPerCharacter);
    }

    /// <summary>
    /// Refuses the request without a body, which flow control could hold back. A gRPC error consists of headers.
    /// </summary>
    public void Refuse(ApiRequest request)
    {
        request.Problem = NoMemory;
        if (!request.Policy.IsGrpc)
        {
            _context.Features.Get<IHttpResetFeature>()?.Reset(RefusedStream);
        }
    }

    /// <summary>Call this after the last write to the response.</summary>
    public void Dispose()
    {
        if (_context.Features.Get<MeteredMemoryPool>() is { } buffers)
        {
            buffers.HoldUntilSent(_context.Response.BodyWriter, _bytes);
        }
        else if (_bytes > ConnectionMemory.StepBytes)
        {
            // The headers stay until the connection is closed, which may wait for the rest of the body.
            _memory.AddBuffer(_bytes);
        }

        _memory.AddWork(-_bytes);
    }
}
