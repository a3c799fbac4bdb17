using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>Sends one attempt to one endpoint and reports how it ended. Owns the connections.</summary>
/// <remarks>Thread-safe. Short requests use HTTP/1.1, which costs less CPU time. Watches, lock waits and renewals share HTTP/2 connections.</remarks>
internal sealed class HttpTransport : IDisposable
{
    /// <summary>The connection limit per node. Above the limit, a short request waits for a free connection. Lease renewals and probes have separate connection
    /// pools, so this limit does not delay them.</summary>
    private const int MaxConnectionsPerNode = 256;

    private static readonly UriCreationOptions AsWritten = new() { DangerousDisablePathAndQueryCanonicalization = true };

    private readonly ClientContext _context;
    private readonly ConnectionPool _short;
    private readonly ConnectionPool _control;
    private readonly List<ConnectionPool> _shared = [];
    private volatile string? _clusterId;
    private bool _isDisposed;

    public HttpTransport(ClientContext context)
    {
        _context = context;
        _clusterId = context.Options.ClusterId;
        context.Options.Tls ??= PemFiles.Read(context.Options);
        _short = new ConnectionPool(context.Options, MaxConnectionsPerNode);
        _shared.Add(_control = new ConnectionPool(context.Options, int.MaxValue));
    }

    /// <summary>The cluster id to send; null while unknown. Requests that target a specific node omit the cluster id.</summary>
    public string? ClusterId => _clusterId;

    /// <summary>Pins the client to a cluster, unless it is pinned already.</summary>
    public void Learn(string? clusterId) => Interlocked.CompareExchange(ref _clusterId, clusterId, null);

    public void Dispose()
    {
        lock (_shared)
        {
            _isDisposed = true;
            _shared.ForEach(pool => pool.Dispose());
            _short.Dispose();
        }
    }

    /// <summary>Sends the request once. If the response is a stream, the attempt stays active after this method returns. Errors are returned, not
    /// thrown.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<AttemptResult> SendAsync(NodeEndpoint node, CallAttempt attempt)
    {
        ClientCall call = attempt.Call;
        ApiRequest request = call.Request;
        SendTrackingContent? content = request.IsWrite || !request.Body.IsEmpty ? new SendTrackingContent(request.Body) : null;
        HttpResponseMessage? message = null;
        try
        {
            message = await (request.IsMultiplexed ? SendMultiplexedAsync(node, attempt)
                : (request.IsBackground ? _control : _short).Http.SendAsync(Create(node, call, content), attempt.Token)).ConfigureAwait(false);

            // The node has begun to respond, so reading the body is limited by the call's timeout, not by the attempt's.
            attempt.Limit = call.Deadline;
            Stream body = await message.Content.ReadAsStreamAsync(attempt.Token).ConfigureAwait(false);
            if (request.Stream != StreamKind.None && message.StatusCode == HttpStatusCode.OK)
            {
                (attempt.IsStreaming, attempt.Limit) = (true, TimeSpan.MaxValue);
                return new AttemptResult(new ApiResponse(call, node, message, []) { Stream = new ResponseStream(_context, attempt, message, body) });
            }

            byte[] bytes;
            int limit = Math.Min(request.MaxResponseBytes, _context.Options.MaxResponseBytes);
            if (LengthOf(message) is { } length)
            {
                bytes = new byte[CheckLength(length, limit)];
                await body.ReadExactlyAsync(bytes, attempt.Token).ConfigureAwait(false);
            }
            else
            {
                bytes = await ReadToEndAsync(body, limit, attempt.Token).ConfigureAwait(false);
            }

            return new AttemptResult(new ApiResponse(call, node, message, bytes) { Elapsed = _context.Now - attempt.StartedAt });
        }
        catch (Exception e)
        {
            // A user's handler may throw anything.
            bool mayHaveBeenSent = message is not null || (content?.Began ?? !AttemptResult.NeverConnected(e, attempt.IsCancellationRequested));
            return new AttemptResult(e, mayHaveBeenSent, attempt.IsCancellationRequested);
        }
        finally
        {
            if (!attempt.IsStreaming)
            {
                message?.Dispose();
                attempt.End();
            }
        }
    }

    private static long? LengthOf(HttpResponseMessage message) =>
        message.Content.Headers.NonValidated.TryGetValues("Content-Length", out HeaderStringValues text)
        && long.TryParse(text.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out long length) ? length : null;

    private static long CheckLength(long length, int limit) => length <= limit ? length : throw new InvalidDataException("sent more than MaxResponseBytes");

    private static async Task<byte[]> ReadToEndAsync(Stream body, int limit, CancellationToken cancellationToken)
    {
        byte[] bytes = new byte[256];
        int length = 0;
        for (int count; (count = await body.ReadAsync(bytes.AsMemory(length), cancellationToken).ConfigureAwait(false)) > 0;)
        {
            if (CheckLength(length += count, limit) == bytes.Length)
            {
                Array.Resize(ref bytes, (int)Math.Min(2L * length, Array.MaxLength));
            }
        }

        return bytes[..length];
    }

    /// <summary>Tries HTTP/2 first. Without TLS, client and server cannot negotiate the HTTP version. If HTTP/2 fails on a new endpoint, this method retries
    /// with HTTP/1.1.</summary>
    private async Task<HttpResponseMessage> SendMultiplexedAsync(NodeEndpoint node, CallAttempt attempt)
    {
        HttpMessageInvoker http = (attempt.Call.Request.IsLongRunning ? attempt.Pool = EnterPool() : _control).Http;
        if (_context.Options.UseHttp2 && node.SpeaksHttp2 != false)
        {
            HttpRequestMessage request = Create(node, attempt.Call, content: null);
            request.Version = HttpVersion.Version20;
            request.VersionPolicy = node.Address.Scheme == Uri.UriSchemeHttps ? HttpVersionPolicy.RequestVersionOrLower : HttpVersionPolicy.RequestVersionExact;
            try
            {
                HttpResponseMessage multiplexed = await http.SendAsync(request, attempt.Token).ConfigureAwait(false);
                node.SpeaksHttp2 = true;
                return multiplexed;
            }
            catch (HttpRequestException e) when (node.SpeaksHttp2 != true && !AttemptResult.NeverConnected(e, isCancelled: false))
            {
                // Try HTTP/1.1. If HTTP/1.1 fails too, the node may be dead, so do not record that it lacks HTTP/2.
            }
        }

        HttpResponseMessage message = await http.SendAsync(Create(node, attempt.Call, content: null), attempt.Token).ConfigureAwait(false);
        node.SpeaksHttp2 ??= false;
        return message;
    }

    private ConnectionPool EnterPool()
    {
        lock (_shared)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            ConnectionPool? pool;
            while ((pool = _shared.Find(shared => shared.TryEnter())) is null)
            {
                _shared.Add(new ConnectionPool(_context.Options, int.MaxValue));
            }

            return pool;
        }
    }

    private HttpRequestMessage Create(NodeEndpoint node, ClientCall call, HttpContent? content)
    {
        ApiRequest request = call.Request;
        HttpRequestMessage message = new(request.Method, new Uri(node.Origin + request.Target, AsWritten)) { Content = content };
        HttpRequestHeaders headers = message.Headers;
        Add(headers, ApiResponse.ClusterHeader, request.OnlyEndpoint is null ? ClusterId : null);
        Add(headers, "Authorization", call.Authorization);
        Add(headers, "Accept", request.Accept);
        Add(headers, "Prefer", request.Prefer);
        Add(headers, "Idempotency-Key", call.IdempotencyKey);
        Add(headers, "RaftStore-Session-Ack", call.SessionWrite is { Ack: > 0 and var ack } ? ack.ToString(CultureInfo.InvariantCulture) : null);
        Add(headers, "RaftStore-Fence", request.Fence?.ToString());
        if (request.Condition is { } condition)
        {
            Add(headers, condition.Name, condition.Value);
        }

        if (content is not null && request.ContentType is { } contentType)
        {
            Add(content.Headers, "Content-Type", contentType);
        }

        if (!request.IsBackground && Activity.Current is { IdFormat: ActivityIdFormat.W3C } activity)
        {
            // The server uses no baggage, so only the trace context is sent.
            Add(headers, "traceparent", activity.Id);
            Add(headers, "tracestate", activity.TraceStateString is { } state && !state.AsSpan().ContainsAnyExceptInRange(' ', '~') ? state : null);
        }

        return message;

        static void Add(HttpHeaders headers, string name, string? value) => _ = value is not null && headers.TryAddWithoutValidation(name, value);
    }
}

/// <summary>The body of one write attempt. This class tracks whether sending has started, because an unsent write is safe to retry.</summary>
/// <remarks>This class relies on two behaviors of <see cref="SocketsHttpHandler"/> over HTTP/1.1, both covered by tests. The handler buffers the request
/// headers until it serializes the content, so nothing has been sent while <see cref="Began"/> is false. The handler automatically resends a request after a
/// pooled connection fails, but only if the request has no content. A DELETE is given empty content so that the handler never resends it.</remarks>
internal sealed class SendTrackingContent(ReadOnlyMemory<byte> body) : HttpContent
{
    private volatile bool _began;

    /// <summary>True if any part of the request may have been sent.</summary>
    public bool Began => _began;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        _began = true;
        return stream.WriteAsync(body, cancellationToken).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }
}
