using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>Sends one attempt to one endpoint and reports how it ended. Owns the connections.</summary>
/// <remarks>
/// Thread-safe. A node normally gets at most two HTTP/2 connections. The first carries the short requests. The second
/// carries probes, renewals, watches and lock waits, so that they never wait behind large values.
/// </remarks>
internal sealed class HttpTransport : IDisposable
{
    private static readonly UriCreationOptions AsWritten = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    private static readonly Task<NegotiatedVersion> Http1 = Task.FromResult(
        new NegotiatedVersion(HttpVersion.Version11, Error: null)
    );

    private readonly ClientContext _context;
    private readonly ConcurrentDictionary<string, HttpVersionNegotiator> _negotiators = [];
    private readonly CancellationTokenSource _closing = new();

    /// <summary>The token of <see cref="_closing"/>, which cannot be read from there after disposal.</summary>
    private readonly CancellationToken _closed;

    private readonly ConnectionPool _shortRequests;

    /// <summary>The pool for probes, renewals, watches and lock waits.</summary>
    private readonly ConnectionPool _control;

    /// <summary>
    /// The pools for watches and lock waits: <see cref="_control"/>, and another whenever all are full.
    /// </summary>
    private readonly List<ConnectionPool> _longRunningPools = [];

    private bool _isDisposed;

    public HttpTransport(ClientContext context)
    {
        _context = context;
        _closed = _closing.Token;
        context.Options.Tls ??= PemFiles.Read(context.Options);
        _shortRequests = new ConnectionPool(context);
        _control = new ConnectionPool(context);
        _longRunningPools.Add(_control);
    }

    public void Dispose()
    {
        lock (_longRunningPools)
        {
            _isDisposed = true;
            _longRunningPools.ForEach(pool => pool.Dispose());
            _shortRequests.Dispose();
        }

        _closing.Cancel();
        _closing.Dispose();
    }

    /// <summary>
    /// Sends the request once. If the response is a stream, the attempt stays active after this method returns. Errors
    /// are returned, not thrown.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<AttemptResult> SendAsync(NodeEndpoint node, CallAttempt attempt)
    {
        ClientCall call = attempt.Call;
        ApiRequest request = call.Request;
        SendTrackingContent? content = null;
        HttpVersionNegotiator? negotiator = request.UsesHttp1 ? null : NegotiatorOf(node);
        Task<NegotiatedVersion> negotiation = Http1;
        Version? version = null;
        HttpResponseMessage? message = null;
        try
        {
            HttpMessageInvoker http = PoolOf(attempt).Http;
            negotiation = negotiator?.GetAsync(http) ?? Http1;
            NegotiatedVersion negotiated = await (
                negotiation.IsCompleted ? negotiation : negotiation.OnPool().WaitAsync(attempt.Token)
            ).ConfigureAwait(false);
            if (negotiated.Error is { } unreachable)
            {
                return new AttemptResult(unreachable, mayHaveBeenSent: false, timedOut: false);
            }

            version = negotiated.Version;

            // Over HTTP/1.1, even an empty write needs content, or the handler may resend it; see SendTrackingContent.
            if (!request.Body.IsEmpty || (request.IsWrite && version == HttpVersion.Version11))
            {
                content = new SendTrackingContent(attempt);
            }
            else
            {
                attempt.BeginSending();
            }

            message = await http.SendAsync(Create(node, call, version, content), attempt.Token).ConfigureAwait(false);

            // The node has begun to respond, so reading the body is limited by the call's timeout, not by the
            // attempt's.
            attempt.Limit = call.Deadline;
            Stream body = await message.Content.ReadAsStreamAsync(attempt.Token).ConfigureAwait(false);
            if (request.Stream != StreamKind.None && message.StatusCode == HttpStatusCode.OK)
            {
                attempt.IsStreaming = true;
                attempt.Limit = TimeSpan.MaxValue;
                return new AttemptResult(
                    new ApiResponse(call, node, message, [])
                    {
                        Stream = new ResponseStream(_context, attempt, message, body),
                    }
                );
            }

            int limit = Math.Min(request.MaxResponseBytes, _context.Options.MaxResponseBytes);
            byte[] bytes = LengthOf(message) is { } length
                ? await ReadExactlyAsync(body, CheckLength(length, limit), attempt.Token).ConfigureAwait(false)
                : await ReadToEndAsync(body, limit, attempt.Token).ConfigureAwait(false);
            return new AttemptResult(
                new ApiResponse(call, node, message, bytes) { Elapsed = _context.Now - attempt.StartedAt }
            );
        }
        catch (Exception e)
        {
            if (e is HttpRequestException && version == HttpVersion.Version20)
            {
                negotiator!.Forget(negotiation);
            }

            // The version is null if the attempt failed before the request was handed to the HTTP handler.
            bool mayHaveBeenSent = message is not null || (version is not null && MayHaveBegun(e, attempt, content));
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

    /// <summary>Whether the HTTP handler may have begun to send a request before it threw.</summary>
    private static bool MayHaveBegun(Exception error, CallAttempt attempt, SendTrackingContent? content)
    {
        if (content is not null)
        {
            return content.Began;
        }

        // A user's handler may throw anything, so for a write, a cancellation does not prove a connect timeout.
        bool countsAsCancelled = attempt.Call.Request.IsWrite || attempt.IsCancellationRequested;
        return !AttemptResult.NeverConnected(error, countsAsCancelled);
    }

    private static long? LengthOf(HttpResponseMessage message) =>
        message.Content.Headers.NonValidated.TryGetValues("Content-Length", out HeaderStringValues text)
        && Digits.TryParse(text.ToString(), out long length)
            ? length
            : null;

    private static long CheckLength(long length, int limit) =>
        length <= limit ? length : throw new InvalidDataException("sent more than MaxResponseBytes");

    private static async ValueTask<byte[]> ReadExactlyAsync(
        Stream body,
        long length,
        CancellationToken cancellationToken
    )
    {
        byte[] bytes = new byte[length];
        await body.ReadExactlyAsync(bytes, cancellationToken).ConfigureAwait(false);
        return bytes;
    }

    private static async Task<byte[]> ReadToEndAsync(Stream body, int limit, CancellationToken cancellationToken)
    {
        // The pipe's buffers are pooled, so only the result is garbage.
        PipeReader pipe = PipeReader.Create(body, new(bufferSize: 64 << 10, leaveOpen: true));
        try
        {
            while (true)
            {
                ReadResult read = await pipe.ReadAsync(cancellationToken).ConfigureAwait(false);
                CheckLength(read.Buffer.Length, limit);
                if (read.IsCompleted)
                {
                    return read.Buffer.ToArray();
                }

                pipe.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            }
        }
        finally
        {
            await pipe.CompleteAsync().ConfigureAwait(false);
        }
    }

    private ConnectionPool PoolOf(CallAttempt attempt) =>
        attempt.Call.Request switch
        {
            { IsLongRunning: true } => attempt.Pool = EnterPool(),
            { Lane: CallLane.Heartbeats or CallLane.Watches } => _control,
            _ => _shortRequests,
        };

    /// <returns>Null if HTTP/2 is turned off.</returns>
    private HttpVersionNegotiator? NegotiatorOf(NodeEndpoint node) =>
        !_context.Options.UseHttp2
            ? null
            : _negotiators.GetOrAdd(
                node.Origin,
                static (origin, self) => new HttpVersionNegotiator(self._context, origin, self._closed),
                this
            );

    /// <summary>
    /// Takes a slot for a long-running request in the first pool that has one. The attempt returns the slot when it
    /// ends.
    /// </summary>
    private ConnectionPool EnterPool()
    {
        lock (_longRunningPools)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            ConnectionPool? pool;
            while ((pool = _longRunningPools.Find(shared => shared.TryEnter())) is null)
            {
                _longRunningPools.Add(new ConnectionPool(_context));
            }

            return pool;
        }
    }

    private static HttpRequestMessage Create(NodeEndpoint node, ClientCall call, Version version, HttpContent? content)
    {
        ApiRequest request = call.Request;
        HttpRequestMessage message = new(request.Method, new Uri(node.Origin + request.Target, AsWritten))
        {
            Version = version,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = content,
        };

        static void Add(HttpHeaders headers, string name, string? value)
        {
            if (value is not null)
            {
                headers.TryAddWithoutValidation(name, value);
            }
        }

        HttpRequestHeaders headers = message.Headers;
        Add(headers, ApiResponse.ClusterHeader, call.ClusterId);
        Add(headers, "Authorization", call.Authorization);
        Add(headers, "Accept", request.Accept);
        Add(headers, "Prefer", request.Prefer);
        Add(headers, "Idempotency-Key", call.IdempotencyKey);
        Add(
            headers,
            "RaftStore-Session-Ack",
            call.SessionWrite is { Ack: > 0 and var ack } ? ack.ToString(CultureInfo.InvariantCulture) : null
        );
        Add(headers, "RaftStore-Fence", request.Fence?.ToString());
        Add(headers, "RaftStore-Message", request.Message is null ? null : Uri.EscapeDataString(request.Message));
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
            Add(
                headers,
                "tracestate",
                activity.TraceStateString is { } state && !state.AsSpan().ContainsAnyExceptInRange(' ', '~')
                    ? state
                    : null
            );
        }

        return message;
    }
}

/// <summary>
/// The body of one write attempt. This class tracks whether sending has started, because an unsent write is safe to
/// retry.
/// </summary>
/// <remarks>
/// This class relies on two behaviors of <see cref="SocketsHttpHandler"/>, both covered by tests. Once the handler has
/// written the headers, it always serializes the content before it returns. So a failed attempt has sent nothing if
/// <see cref="Began"/> is false, even though a node can act on the headers alone. And the handler resends a request
/// only if the server has refused it unprocessed (REFUSED_STREAM or GOAWAY, RFC 9113 §8.7). The exception is a request
/// without content over HTTP/1.1, so there a DELETE is given empty content. Over HTTP/2, a node would take empty
/// content for a body.
/// </remarks>
internal sealed class SendTrackingContent(CallAttempt attempt) : HttpContent
{
    private volatile bool _began;

    /// <summary>True if any part of the request may have been sent.</summary>
    public bool Began => _began;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override Task SerializeToStreamAsync(
        Stream stream,
        TransportContext? context,
        CancellationToken cancellationToken
    )
    {
        _began = true;
        attempt.BeginSending();
        return stream.WriteAsync(attempt.Call.Request.Body, cancellationToken).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = attempt.Call.Request.Body.Length;
        return true;
    }
}
