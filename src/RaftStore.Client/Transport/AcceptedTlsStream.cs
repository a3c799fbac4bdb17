using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Client;

/// <summary>
/// A TLS connection that notices when the server refuses the client's certificate. In TLS 1.3, the client's handshake
/// ends before the server has seen the certificate (RFC 8446, section 2). A refusal then looks like a connection that
/// closes before its first byte.
/// </summary>
/// <remarks>
/// An HTTP/2 server responds to the client's preface (RFC 9113, section 3.4). The write of the preface waits for that
/// response, so no request is sent on a refused connection, and a write is known not to be applied. A node that is
/// starting holds the response back, so the wait has a timeout.
/// </remarks>
internal sealed class AcceptedTlsStream : SequentialStream
{
    private readonly SslStream _inner;
    private readonly bool _isHttp2;
    private readonly TimeSpan _prefaceTimeout;
    private readonly byte[] _firstByte = new byte[1];

    /// <summary>Completes when the first byte has arrived, with null, or else with the refusal.</summary>
    private readonly Task<ConnectionRejectedException?> _verdict;

    private volatile bool _isAccepted;

    private AcceptedTlsStream(SslStream inner, bool isHttp2, TimeSpan prefaceTimeout, X509Certificate2? certificate)
        : base(FileAccess.ReadWrite)
    {
        _inner = inner;
        _isHttp2 = isHttp2;
        _prefaceTimeout = prefaceTimeout;
        _verdict = ReadVerdictAsync(certificate);
    }

    /// <summary>Wraps each TLS connection of a handler.</summary>
    public static void Attach(SocketsHttpHandler handler) =>
        handler.PlaintextStreamFilter = (context, _) =>
            new(
                context.PlaintextStream is SslStream tls
                    ? new AcceptedTlsStream(
                        tls,
                        context.NegotiatedHttpVersion.Major == 2,
                        handler.KeepAlivePingTimeout,
                        handler.SslOptions.ClientCertificateContext?.TargetCertificate
                            ?? tls.LocalCertificate as X509Certificate2
                    )
                    : context.PlaintextStream
            );

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _isAccepted ? _inner.ReadAsync(buffer, cancellationToken) : ReadFirstAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _isAccepted ? _inner.WriteAsync(buffer, cancellationToken) : WriteFirstAsync(buffer, cancellationToken);

    public override Task FlushAsync(CancellationToken cancellationToken) => _inner.FlushAsync(cancellationToken);

    public override void Flush() => _inner.Flush();

    protected override void Dispose(bool disposing)
    {
        _inner.Dispose();
        base.Dispose(disposing);
    }

    private static string Describe(X509Certificate2? certificate)
    {
        if (certificate is null)
        {
            return "closed the connection after the TLS handshake, so it may require a client certificate";
        }

        if (PemFiles.DescribeDates(certificate) is { } dates)
        {
            return $"refused the client certificate {certificate.Subject}, which {dates}";
        }

        return "closed the connection after the TLS handshake, so it probably refuses the client certificate "
            + $"{certificate.Subject} from {certificate.Issuer} (the node's log says why)";
    }

    private async Task<ConnectionRejectedException?> ReadVerdictAsync(X509Certificate2? certificate)
    {
        try
        {
            return await _inner.ReadAsync(_firstByte).ConfigureAwait(false) > 0
                ? null
                : new(Describe(certificate), _isHttp2, inner: null);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or AuthenticationException)
        {
            return new(Describe(certificate), _isHttp2, e);
        }
    }

    private async Task WaitUntilAcceptedAsync(CancellationToken cancellationToken)
    {
        if (await _verdict.WaitAsync(cancellationToken).ConfigureAwait(false) is { } refusal)
        {
            throw refusal;
        }
    }

    private async ValueTask<int> ReadFirstAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        await WaitUntilAcceptedAsync(cancellationToken).ConfigureAwait(false);

        // The handler may pass an empty buffer, only to wait for data. The first byte is then kept for the next read.
        _isAccepted = _firstByte.AsSpan().TryCopyTo(buffer.Span);
        return _isAccepted ? 1 : 0;
    }

    private async ValueTask WriteFirstAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
    {
        try
        {
            await _inner.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException)
        {
            await WaitUntilAcceptedAsync(cancellationToken).ConfigureAwait(false);
            throw;
        }

        try
        {
            await (_isHttp2 ? WaitUntilAcceptedAsync(cancellationToken) : Task.CompletedTask)
                .WaitAsync(_prefaceTimeout, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (TimeoutException e)
        {
            throw new ConnectionRejectedException(
                "does not respond over HTTP/2; it may be starting",
                isBeforeRequests: true,
                e
            );
        }
    }
}

/// <summary>
/// The server has sent nothing on a new TLS connection. The message is a phrase that follows the server's address.
/// </summary>
internal sealed class ConnectionRejectedException(string message, bool isBeforeRequests, Exception? inner)
    : IOException(message, inner)
{
    /// <summary>Whether it is certain that no request was sent on the connection.</summary>
    public bool IsBeforeRequests => isBeforeRequests;
}
