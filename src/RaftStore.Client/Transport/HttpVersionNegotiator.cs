using System.Net;

namespace RaftStore.Client;

/// <summary>
/// Finds out whether one address speaks HTTP/2, with <c>GET /livez</c>. All requests to the address wait for this one
/// negotiation. So a burst costs one handshake, and a caller that gives up does not end the handshake.
/// </summary>
/// <remarks>
/// Thread-safe. A caller's request cannot be used to negotiate: without TLS, a proxy that refuses HTTP/2 looks like a
/// node that died after it received the request. ALPN is not enough either. A node prefers HTTP/1.1 while it starts,
/// and the HTTP handler would then never try HTTP/2 again.
/// </remarks>
/// <param name="closed">Cancelled when the client is disposed of.</param>
internal sealed class HttpVersionNegotiator(ClientContext context, string origin, CancellationToken closed)
{
    /// <summary>The timeout of the request over HTTP/1.1, which has no pings to detect a frozen node.</summary>
    private static readonly TimeSpan FallbackTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// After a fallback, HTTP/2 is tried again in the background, because the node may only have been starting. The
    /// delay doubles up to about a minute, because each try leaves an error in a proxy's log.
    /// </summary>
    private readonly Backoff _upgradeDelay = new(TimeSpan.FromSeconds(2), maxGrowth: 32);

    private readonly object _gate = new();
    private Task<NegotiatedVersion>? _current;
    private TimeSpan _upgradeAt = TimeSpan.MaxValue;

    /// <summary>
    /// Returns the address's version. Starts a negotiation if none is running and none has succeeded. The task never
    /// fails.
    /// </summary>
    /// <param name="http">
    /// The handler that will send the caller's request, so that the request can use the new connection.
    /// </param>
    public Task<NegotiatedVersion> GetAsync(HttpMessageInvoker http)
    {
        lock (_gate)
        {
            if (_current is null or { IsCompletedSuccessfully: true, Result.Error: not null })
            {
                _current = NegotiateAsync(http);
            }
            else if (context.Now >= _upgradeAt)
            {
                _upgradeAt = TimeSpan.MaxValue;
                _ = UpgradeAsync(http);
            }

            return _current;
        }
    }

    /// <summary>
    /// Makes the next request negotiate again, because an HTTP/2 connection broke. Another program may listen at the
    /// address now.
    /// </summary>
    public void Forget(Task<NegotiatedVersion> negotiation)
    {
        lock (_gate)
        {
            if (_current == negotiation)
            {
                _current = null;
            }
        }
    }

    private async Task<NegotiatedVersion> NegotiateAsync(HttpMessageInvoker http)
    {
        Exception? error = await TryAsync(
                http,
                HttpVersion.Version20,
                ConnectionPool.HandshakeTimeoutOf(context.Options)
            )
            .ConfigureAwait(false);

        // If no connection could be opened, HTTP/1.1 would fail in the same way.
        if (
            error
            is null
                or HttpRequestException
                {
                    HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError
                }
        )
        {
            return new NegotiatedVersion(HttpVersion.Version20, error);
        }

        error = await TryAsync(http, HttpVersion.Version11, FallbackTimeout).ConfigureAwait(false);
        lock (_gate)
        {
            _upgradeAt = error is null ? context.Now + _upgradeDelay.Next() : TimeSpan.MaxValue;
        }

        return new NegotiatedVersion(HttpVersion.Version11, error);
    }

    private async Task UpgradeAsync(HttpMessageInvoker http)
    {
        TimeSpan startedAt = context.Now;
        Exception? error = await TryAsync(
                http,
                HttpVersion.Version20,
                ConnectionPool.HandshakeTimeoutOf(context.Options)
            )
            .ConfigureAwait(false);
        lock (_gate)
        {
            // A proxy refuses at once. A node that is starting does not respond, and will speak HTTP/2 soon.
            if (error is null || context.Now - startedAt >= FallbackTimeout)
            {
                _upgradeDelay.Reset();
            }

            if (error is null)
            {
                _current = Task.FromResult(new NegotiatedVersion(HttpVersion.Version20, Error: null));
            }
            else
            {
                _upgradeAt = context.Now + _upgradeDelay.Next();
            }
        }
    }

    /// <returns>Null if there was a response, whatever its status.</returns>
    private async Task<Exception?> TryAsync(HttpMessageInvoker http, Version version, TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout, context.Options.TimeProvider);
        using CancellationTokenSource any = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, closed);
        using HttpRequestMessage request = new(HttpMethod.Get, origin + "/livez")
        {
            Version = version,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        try
        {
            using HttpResponseMessage response = await http.SendAsync(request, any.Token).ConfigureAwait(false);

            // Read the body, because an HTTP/1.1 connection is free for the next request only after that.
            await response.Content.CopyToAsync(Stream.Null, any.Token).ConfigureAwait(false);
            return null;
        }
        catch (Exception e)
        {
            // A user's handler may throw anything.
            return e;
        }
    }
}

/// <summary>The result of a negotiation.</summary>
/// <param name="Error">Why the address did not respond; null if it responded.</param>
internal sealed record NegotiatedVersion(Version Version, Exception? Error);
