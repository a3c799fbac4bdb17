using System.Net.Security;
using Microsoft.Extensions.Logging;

namespace RaftStore.Client;

/// <summary>
/// Replaces an HTTP handler when its PEM files change, because a handler keeps the TLS options of its first request.
/// Running requests finish on the old connections.
/// </summary>
/// <remarks>
/// Thread-safe. New connections are needed even if the old ones still work: a node takes the user's name from the
/// connection's certificate.
/// </remarks>
internal sealed class TlsReloadingHandler : HttpMessageHandler
{
    private readonly object _gate = new();
    private readonly PemFiles _files;
    private readonly ILogger _log;
    private readonly Func<SslClientAuthenticationOptions?, HttpMessageHandler> _create;
    private volatile Generation _current;
    private bool _isDisposed;

    private TlsReloadingHandler(
        PemFiles files,
        ILogger log,
        Func<SslClientAuthenticationOptions?, HttpMessageHandler> create
    )
    {
        _files = files;
        _log = log;
        _create = create;
        _current = Begin(files.Current(log));
    }

    /// <param name="tls">The TLS options. Only those from <see cref="PemFiles"/> are ever replaced.</param>
    /// <param name="create">Creates a handler with the given TLS options.</param>
    public static HttpMessageHandler Create(
        SslClientAuthenticationOptions? tls,
        ILogger log,
        Func<SslClientAuthenticationOptions?, HttpMessageHandler> create
    ) => PemFiles.Of(tls) is { } files ? new TlsReloadingHandler(files, log, create) : create(tls);

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        if (_files.Current(_log) != _current.Tls)
        {
            Replace();
        }

        return _current.Http.SendAsync(request, cancellationToken);
    }

    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            _isDisposed = true;
            _current.Http.Dispose();
        }

        base.Dispose(disposing);
    }

    private void Replace()
    {
        lock (_gate)
        {
            if (_isDisposed)
            {
                return;
            }

            SslClientAuthenticationOptions tls = _files.Current(_log);
            if (tls != _current.Tls)
            {
                Generation old = _current;
                _current = Begin(tls);
                old.Http.Dispose();
            }
        }
    }

    private Generation Begin(SslClientAuthenticationOptions tls) => new(tls, new HttpMessageInvoker(_create(tls)));

    private sealed record Generation(SslClientAuthenticationOptions Tls, HttpMessageInvoker Http);
}
