using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;

namespace RaftStore.Client;

/// <summary>Sends one attempt to one endpoint and reports how it ended. Owns the connections.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class HttpTransport : IDisposable
{
    private readonly HttpMessageInvoker _http;
    private readonly int _maxResponseBytes;
    private readonly AuthenticationHeaderValue? _authorization;
    private volatile string? _clusterId;

    public HttpTransport(RaftStoreClientOptions options)
    {
        _maxResponseBytes = options.MaxResponseBytes;
        _clusterId = options.ClusterId;
        _authorization = options.Authorization;
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            UseCookies = false,
            AutomaticDecompression = DecompressionMethods.None,
            ConnectTimeout = options.ConnectTimeout,
            PooledConnectionIdleTimeout = TimeSpan.FromSeconds(60),
            ActivityHeadersPropagator = null,
        };
        handler.SslOptions = options.Tls ?? handler.SslOptions;
        _http = new HttpMessageInvoker(handler);
    }

    /// <summary>The cluster id to send; null while unknown. Requests that target a specific node omit it.</summary>
    public string? ClusterId
    {
        get => _clusterId;
        set => _clusterId = value;
    }

    public void Dispose() => _http.Dispose();

    /// <summary>Sends the request once. Errors are returned, not thrown.</summary>
    public async Task<AttemptResult> SendAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken)
    {
        using HttpRequestMessage request = Request(endpoint, call);
        SendTrackingContent? content = call.IsWrite || !call.Body.IsEmpty ? new SendTrackingContent(call.Body) : null;
        request.Content = content;
        if (content is not null && call.ContentType is { } contentType)
        {
            content.Headers.TryAddWithoutValidation("Content-Type", contentType);
        }

        if (call.Condition is { } condition)
        {
            request.Headers.TryAddWithoutValidation(condition.Name, condition.Value);
        }

        if (call.IdempotencyKey is { } key)
        {
            request.Headers.TryAddWithoutValidation("Idempotency-Key", key);
        }

        if (call.Fence is { } fence)
        {
            request.Headers.TryAddWithoutValidation("RaftStore-Fence", fence.ToString());
        }

        long startedAt = Stopwatch.GetTimestamp();
        try
        {
            using HttpResponseMessage message = await _http.SendAsync(request, cancellationToken);
            ApiResponse response = await ApiResponse.ReadAsync(message, call, endpoint, _maxResponseBytes, cancellationToken);
            response.Elapsed = Stopwatch.GetElapsedTime(startedAt);
            return new AttemptResult(response);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            return new AttemptResult(e, content?.Began ?? !NeverConnected(e), e is OperationCanceledException);
        }
    }

    /// <summary>Sends the request once. If the status is 200, the caller reads the body and disposes of the message.</summary>
    /// <returns>The response message if the status is 200; otherwise null and the result of the attempt.</returns>
    public async Task<(HttpResponseMessage? Message, AttemptResult Attempt)> BeginAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken)
    {
        using HttpRequestMessage request = Request(endpoint, call);
        HttpResponseMessage? message = null;
        try
        {
            message = await _http.SendAsync(request, cancellationToken);
            if (message.StatusCode == HttpStatusCode.OK)
            {
                return (message, default);
            }

            ApiResponse response = await ApiResponse.ReadAsync(message, call, endpoint, _maxResponseBytes, cancellationToken);
            message.Dispose();
            return (null, new AttemptResult(response));
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            message?.Dispose();
            return (null, new AttemptResult(e, !NeverConnected(e), e is OperationCanceledException));
        }
    }

    private static bool NeverConnected(Exception error) => error is HttpRequestException
    {
        HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError,
    };

    private HttpRequestMessage Request(Uri endpoint, ApiRequest call)
    {
        var uri = new Uri(
            endpoint.GetLeftPart(UriPartial.Authority) + call.Target,
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        var request = new HttpRequestMessage(call.Method, uri)
        {
            Version = HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        request.Headers.Authorization = _authorization;
        if (call.Accept is { } accept)
        {
            request.Headers.Accept.ParseAdd(accept);
        }

        if (call.OnlyEndpoint is null && ClusterId is { } cluster)
        {
            request.Headers.TryAddWithoutValidation(ApiResponse.ClusterHeader, cluster);
        }

        return request;
    }
}

/// <summary>The body of one write attempt. It tracks whether sending has started, because an unsent write is safe to retry.</summary>
/// <remarks>This class relies on two behaviors of <see cref="SocketsHttpHandler"/>, both covered by tests. First, the handler buffers the request headers until
/// the content is serialized, so nothing is sent while <see cref="Began"/> is false. Second, if a pooled connection is dead, the handler resends only requests
/// without content. A DELETE is given empty content so that the handler never resends it.</remarks>
internal sealed class SendTrackingContent(ReadOnlyMemory<byte> body) : HttpContent
{
    private volatile bool _began;

    /// <summary>Whether bytes of the request may have left this machine.</summary>
    public bool Began => _began;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        _began = true;
        await stream.WriteAsync(body, cancellationToken);
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }
}
