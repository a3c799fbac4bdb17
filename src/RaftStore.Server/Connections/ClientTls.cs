using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Tls;

namespace RaftStore.Server.Connections;

/// <summary>
/// TLS for clients. Each new connection uses the newest certificate. A connection is closed if the client certificate's
/// CA is removed, or if the certificate is revoked.
/// </summary>
internal sealed class ClientTls(TlsFiles files, LocalNode node, ServerSettings settings, ILogger log)
{
    /// <summary>
    /// How long a connection stays open after the CA of its client certificate is removed. HTTP/1.1 can announce a
    /// close only in a response, so the server waits this long for one more request.
    /// </summary>
    private const int IdleMs = 1000;

    private const int MaxLoggedSubjectLength = 200;

    private readonly LogThrottle _refusals = new(intervalMs: 1000);
    private readonly HandshakeQueue _handshakes = new(Environment.ProcessorCount, node.Time);

    /// <summary>
    /// True if the CA of the client's certificate was removed, so the connection should close after this request.
    /// </summary>
    public static bool IsDistrusted(HttpContext context) =>
        context.Features.Get<CertificateFeature>() is { End.IsCancellationRequested: true };

    /// <summary>The serial number of the client's certificate, as openssl prints it; null without one.</summary>
    public static string? SerialOf(HttpContext context) => context.Features.Get<CertificateFeature>()?.Serial;

    /// <summary>Adds TLS to a listening address.</summary>
    public void AddTo(ListenOptions endpoint)
    {
        // The first step makes the handshake's reads wait in the handshake queue. The last step runs after the
        // handshake, and ends that.
        endpoint.Use(next => connection => ServeAsync(connection, next));
        endpoint.UseHttps(
            new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = HandshakeQueue.Timeout,
                OnConnection = handshake => new(OptionsFor(handshake.Connection)),
            }
        );
        endpoint.Use(next =>
            connection =>
            {
                InputOf(connection).Handshake = null;
                TlsBatchingWriter.Attach(connection);
                return connection.Features.Get<CertificateFeature>() is { } trusted
                    ? CloseIfDistrustedAsync(connection, next, trusted)
                    : next(connection);
            }
        );
    }

    private static ClientPipeReader InputOf(ConnectionContext connection) =>
        (ClientPipeReader)connection.Features.GetRequiredFeature<ClientPipeWriter>().Input;

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        ClientPipeReader input = InputOf(connection);
        input.Handshake = _handshakes.Begin(connection.Features.GetRequiredFeature<ConnectionLimiter.ConnectionSlot>());
        try
        {
            await next(connection);
        }
        catch (Exception) when (input.Handshake is not null)
        {
            // The handshake is refused. For malformed records, SslStream 10.0 throws more types than it documents, and
            // than Kestrel catches.
        }
    }

    /// <summary>Called when the client's hello has its turn, before any cryptography.</summary>
    /// <exception cref="OperationCanceledException">The client has given up.</exception>
    internal SslServerAuthenticationOptions OptionsFor(ConnectionContext connection)
    {
        // Skip a client that has left. Otherwise, once the queue is longer than the clients' timeout, it would serve
        // only clients that have left, for as long as they retry.
        connection.ConnectionClosed.ThrowIfCancellationRequested();
        TlsCredentials current = files.Current;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = current.Certificate,
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,

            // HTTP/2 connections wait until the node is serving. While the node is not serving, prefer HTTP/1.1 so that
            // health probes get a response. gRPC clients offer only HTTP/2, so they still wait.
            ApplicationProtocols = node.WhenRunning.IsCompleted
                ? [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11]
                : [SslApplicationProtocol.Http11, SslApplicationProtocol.Http2],
            ClientCertificateRequired = current.Authorities is not null,
            CertificateChainPolicy = current.TrustOnlyAuthorities(),

            // Sessions with client certificates must not be resumed, because a resumed session lacks the client's
            // intermediate CAs. With our OpenSSL defaults, OpenSSL itself prevents that, and other sessions can resume.
            AllowTlsResume = current.Authorities is null || OpenSslDefaults.AreApplied,
            RemoteCertificateValidationCallback = (_, certificate, chain, _) => Accepts(connection, certificate, chain),
        };
    }

    /// <summary>
    /// Validates a client's certificate. A refusal is logged, because the client only sees its connection close.
    /// </summary>
    private bool Accepts(ConnectionContext connection, X509Certificate? certificate, X509Chain? chain)
    {
        string? fault = settings.RequiresClientCertificates
            ? "is missing: give the client one from a CA in --tls-client-ca"
            : null;
        if (certificate is not null)
        {
            fault = CertificateChecks.DescribeClientFaults(files.FaultsOf(chain));
        }

        if (certificate is not null && fault is null)
        {
            CertificateId[] ids = files.Revocations is null ? [] : CertificateId.AllOf(chain!);
            connection.Features.Set(new CertificateFeature(ids, SerialOf(certificate), files.Trust.EndOf(chain)));
        }

        if (fault is not null && _refusals.TryPass(Environment.TickCount64, out int suppressed))
        {
            // Anybody can choose the subject, so shorten it and remove control characters before it is logged.
            string subject = string.Concat(
                (certificate?.Subject ?? "").Take(MaxLoggedSubjectLength).Where(letter => !char.IsControl(letter))
            );
            SecurityLog.ClientRefused(
                log,
                connection.RemoteEndPoint?.ToString(),
                suppressed,
                $"{subject} {fault}".TrimStart()
            );
        }

        return fault is null;
    }

    /// <summary>Leaves out the zero byte with which DER keeps a number positive.</summary>
    private static string SerialOf(X509Certificate certificate)
    {
        string serial = certificate.GetSerialNumberString();
        return serial is ['0', '0', _, ..] ? serial[2..] : serial;
    }

    private async Task CloseIfDistrustedAsync(
        ConnectionContext connection,
        ConnectionDelegate next,
        CertificateFeature certificate
    )
    {
        // A revoked certificate may be stolen, so its connection gets no time to finish.
        using IDisposable? revoking = files.Revocations?.Watch(certificate.Chain, connection.Abort);
        Task serving = next(connection);
        await serving.WaitAsync(certificate.End).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Close gracefully, because the client may have a new certificate and must not lose requests. Abort the
        // connection if it is still open after the timeout, because a streaming request may never end.
        if (!await EndsWithinAsync(IdleMs))
        {
            connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().RequestClose();
            if (!await EndsWithinAsync(settings.RequestTimeoutMs))
            {
                connection.Abort();
            }
        }

        await serving;

        async Task<bool> EndsWithinAsync(int timeMs)
        {
            await serving
                .WaitAsync(TimeSpan.FromMilliseconds(timeMs), CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return serving.IsCompleted;
        }
    }

    /// <summary>Marks a connection whose client presented a certificate.</summary>
    /// <param name="Chain">The ids of the certificate and of its CAs; empty without <c>--tls-crl</c>.</param>
    /// <param name="End">Cancelled when the certificate's CA is removed.</param>
    private sealed record CertificateFeature(CertificateId[] Chain, string Serial, CancellationToken End);
}
