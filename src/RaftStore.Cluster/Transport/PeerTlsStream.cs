using System.Buffers;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Tls;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Encrypts one connection between nodes with TLS. Each side must have a certificate from a CA that the other side
/// trusts.
/// </summary>
/// <remarks>
/// A sender must never block, and <see cref="SslStream"/> cannot do partial writes. This class buffers the encrypted
/// bytes, and a send is complete only when the kernel has accepted the whole buffer. After an incomplete send, the
/// caller must retry with the same bytes. A retried send writes the rest of the buffered bytes, and does not encrypt
/// them again.
/// </remarks>
internal sealed class PeerTlsStream : IDisposable
{
    /// <summary>The maximum number of bytes to encrypt at a time.</summary>
    private const int MaxPieceBytes = 64 << 10;

    private readonly PeerSocket _socket;
    private readonly SslStream _stream;

    /// <summary>
    /// Encrypted bytes that wait to be sent. The kernel has accepted the first <see cref="_encryptedSent"/>.
    /// </summary>
    private readonly ArrayBufferWriter<byte> _encrypted = new();

    /// <summary>Collects the plaintext of one <see cref="TrySend"/>.</summary>
    private byte[]? _plaintext;

    private int _encryptedSent;

    /// <summary>How many plaintext bytes an incomplete send has encrypted; 0 if no send is incomplete.</summary>
    private int _pendingPlainBytes;

    /// <summary>The timeout of the current read. <see cref="SslStream"/> cannot pass it to the inner stream.</summary>
    private int _timeoutMs;

    /// <summary>
    /// The deadline of the TLS handshake, as <see cref="Environment.TickCount64"/>; null after the handshake.
    /// </summary>
    private readonly long? _handshakeEndMs;

    /// <summary>Performs the TLS handshake, and blocks.</summary>
    /// <param name="certificates">This node's certificate, and the CAs that it trusts.</param>
    /// <param name="isServer">True for an accepted connection.</param>
    /// <param name="timeoutMs">Timeout for the whole handshake.</param>
    /// <exception cref="HandshakeException">
    /// One side does not accept the other's certificate, or the other side does not use TLS.
    /// </exception>
    public PeerTlsStream(PeerSocket socket, TlsFiles certificates, bool isServer, int timeoutMs)
    {
        _socket = socket;
        _timeoutMs = timeoutMs;
        _handshakeEndMs = Environment.TickCount64 + timeoutMs;
        string? fault = null;
        _stream = new SslStream(new EncryptedStream(this), leaveInnerStreamOpen: true, (_, certificate, chain, _) =>
        {
            // The name in the certificate is checked after the peer handshake, in which the other side says which node
            // it is.
            Distrusted = certificates.Trust.EndOf(chain);
            fault = FindFault(certificate, certificates.FaultsOf(chain));
            RemoteChain = fault is null ? CertificateId.AllOf(chain!) : [];
            return fault is null;
        });
        TlsCredentials credentials = certificates.Current;
        try
        {
            if (isServer)
            {
                _stream.AuthenticateAsServer(
                    new SslServerAuthenticationOptions
                    {
                        ServerCertificateContext = credentials.Certificate,
                        ClientCertificateRequired = true,
                        // A resumed session would lack the other side's intermediate CAs.
                        AllowTlsResume = false,
                        CertificateChainPolicy = CertificateChecks.PeerPolicy(credentials),
                        EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
                    }
                );
            }
            else
            {
                _stream.AuthenticateAsClient(
                    new SslClientAuthenticationOptions
                    {
                        ClientCertificateContext = credentials.Certificate,
                        CertificateChainPolicy = CertificateChecks.PeerPolicy(credentials),
                        EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
                    }
                );
            }

            SendEncrypted(timeoutMs);
            _handshakeEndMs = null;
        }
        catch (Exception e) when (e is not (SocketException or ObjectDisposedException or OutOfMemoryException))
        {
            // For malformed records, SslStream 10.0 throws more types than it documents.
            throw new HandshakeException($"the TLS handshake failed: {fault ?? e.GetBaseException().Message}");
        }
    }

    /// <summary>The other side's certificate.</summary>
    public X509Certificate2 Remote => (X509Certificate2)_stream.RemoteCertificate!;

    /// <summary>The ids of the other side's certificate and of its CAs.</summary>
    public CertificateId[] RemoteChain { get; private set; } = [];

    /// <summary>Cancelled when the CA of the other side's certificate is no longer trusted.</summary>
    public CancellationToken Distrusted { get; private set; }

    /// <summary>
    /// Reads and decrypts bytes. The return value is the same as for <see cref="PeerSocket.Receive"/>.
    /// </summary>
    public int Receive(Span<byte> target, int timeoutMs)
    {
        _timeoutMs = timeoutMs;
        try
        {
            return _stream.Read(target);
        }
        catch (IOException e) when (e is ReadTimeoutException || e.InnerException is ReadTimeoutException)
        {
            return -1;
        }
        catch (IOException e)
        {
            throw e.InnerException as SocketException ?? new SocketException((int)SocketError.ConnectionReset);
        }
    }

    /// <summary>Sends all bytes, and blocks if necessary.</summary>
    public void SendAll(ReadOnlySpan<byte> source, int timeoutMs)
    {
        if (!TryEncrypt(source))
        {
            throw new SocketException((int)SocketError.ConnectionReset);
        }

        SendEncrypted(timeoutMs);
    }

    /// <summary>
    /// Sends as much as the kernel accepts. The return value is the same as for <see cref="PeerSocket.TrySend"/>.
    /// </summary>
    public int TrySend(IList<ArraySegment<byte>> pieces, out bool broke)
    {
        // Encrypt new bytes, unless this call retries an incomplete send.
        if (_pendingPlainBytes == 0)
        {
            _plaintext ??= new byte[MaxPieceBytes];
            foreach (ArraySegment<byte> piece in pieces)
            {
                int count = Math.Min(piece.Count, _plaintext.Length - _pendingPlainBytes);
                piece.AsSpan(0, count).CopyTo(_plaintext.AsSpan(_pendingPlainBytes));
                _pendingPlainBytes += count;
            }

            if (!TryEncrypt(_plaintext.AsSpan(0, _pendingPlainBytes)))
            {
                _pendingPlainBytes = 0;
                broke = true;
                return 0;
            }
        }

        _encryptedSent += _socket.TrySendPlain(_encrypted.WrittenMemory[_encryptedSent..], out broke);
        if (broke || _encryptedSent < _encrypted.WrittenCount)
        {
            return 0;
        }

        int sent = _pendingPlainBytes;
        _pendingPlainBytes = 0;
        ClearEncrypted();
        return sent;
    }

    /// <inheritdoc/>
    public void Dispose() => _stream.Dispose();

    /// <returns>
    /// False if the stream has failed, or if another thread has closed it. That ends the connection, and must not end
    /// the event loop.
    /// </returns>
    private bool TryEncrypt(ReadOnlySpan<byte> source)
    {
        try
        {
            _stream.Write(source);
            return true;
        }
        catch (Exception e) when (e is IOException or InvalidOperationException)
        {
            return false;
        }
    }

    /// <summary>Why the other side's certificate is refused; null if it is accepted.</summary>
    private static string? FindFault(X509Certificate? certificate, X509ChainStatusFlags faults)
    {
        if (certificate is null)
        {
            return "the other side has no certificate: start it with --peer-tls-cert";
        }

        string? why = CertificateChecks.DescribePeerFaults(faults);
        return why is null ? null : $"the certificate {certificate.Subject} {why}";
    }

    private void SendEncrypted(int timeoutMs)
    {
        _socket.SendAllPlain(_encrypted.WrittenSpan[_encryptedSent..], timeoutMs);
        ClearEncrypted();
    }

    private void ClearEncrypted()
    {
        _encrypted.ResetWrittenCount();
        _encryptedSent = 0;
    }

    /// <summary>Thrown when the peer sends nothing before the read times out.</summary>
    private sealed class ReadTimeoutException() : IOException("the other side sent nothing in time");

    /// <summary>The inner stream on which <see cref="SslStream"/> reads and writes encrypted bytes.</summary>
    private sealed class EncryptedStream(PeerTlsStream tls) : SequentialStream(FileAccess.ReadWrite)
    {
        public override int Read(Span<byte> buffer)
        {
            // During the handshake, flush the buffered bytes before reading, because the other side is waiting for
            // them.
            tls.SendEncrypted(tls._timeoutMs);
            int? leftMs = (int?)(tls._handshakeEndMs - Environment.TickCount64);
            if (leftMs is <= 0)
            {
                throw new ReadTimeoutException();
            }

            int count = tls._socket.ReceivePlain(buffer, leftMs ?? tls._timeoutMs);
            if (count < 0)
            {
                throw new ReadTimeoutException();
            }

            return count;
        }

        public override void Write(ReadOnlySpan<byte> buffer) => tls._encrypted.Write(buffer);
    }
}
