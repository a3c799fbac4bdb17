using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// One TCP connection to a peer. The connection uses TLS once <see cref="Encrypt"/> has been called. One thread reads
/// and one thread sends. Any thread may close the connection.
/// </summary>
internal sealed class PeerSocket : IDisposable
{
    /// <summary>
    /// The maximum number of buffers in one send. Above this limit, .NET allocates memory for each send.
    /// </summary>
    public const int MaxGather = 16;

    private readonly Socket _socket;
    private readonly PeerCounterCollector _meter;
    private PeerTlsStream? _tls;

    /// <summary>Shuts the connection down when the other side's CA is no longer trusted.</summary>
    private CancellationTokenRegistration _distrusting;

    /// <summary>Shuts the connection down when the other side's certificate is revoked.</summary>
    private IDisposable? _revoking;

    /// <summary>Caches the socket's receive timeout, because reading it from the socket is a system call.</summary>
    private int _receiveTimeoutMs;
    private int _isClosed;

    /// <summary>Takes ownership of a socket, either accepted or made by <see cref="Connect"/>.</summary>
    public PeerSocket(Socket socket, PeerCounterCollector meter)
    {
        _socket = socket;
        _meter = meter;
        Remote = DescribeRemote(socket);

        // Disable Nagle's algorithm, because frames are already batched and must be sent at once.
        _socket.NoDelay = true;
        NoticeDeadPeers(_socket);
        _meter.CountOpened();
    }

    /// <summary>The remote address, for the log.</summary>
    public string Remote { get; }

    /// <summary>The address that <see cref="Connect"/> reached; null for an accepted connection.</summary>
    public IPEndPoint? Target { get; private init; }

    public bool IsClosed => Volatile.Read(ref _isClosed) != 0;

    /// <summary>Connects.</summary>
    /// <exception cref="SocketException">The connection was not established in time.</exception>
    public static PeerSocket Connect(IPEndPoint target, int timeoutMs, PeerCounterCollector meter)
    {
        Socket socket = new(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
        try
        {
            BeginConnect(socket, target);

            // Unix reports a failed connection as writable, and Windows as an error.
            List<Socket> writable = [socket];
            List<Socket> failed = [socket];
            Socket.Select(checkRead: null, writable, failed, TimeSpan.FromMilliseconds(timeoutMs));
            if (writable.Count + failed.Count == 0)
            {
                throw new SocketException((int)SocketError.TimedOut);
            }

            int error = (int)socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
            if (error != 0)
            {
                throw new SocketException(error);
            }

            return new PeerSocket(socket, meter) { Target = target };
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Performs the TLS handshake, and blocks. Call this method before anything is sent or received.</summary>
    /// <exception cref="HandshakeException">One side rejects the other's certificate.</exception>
    /// <exception cref="SocketException">The connection broke.</exception>
    public void Encrypt(TlsFiles certificates, bool isServer, int timeoutMs)
    {
        _tls = new PeerTlsStream(this, certificates, isServer, timeoutMs);
        _distrusting = _tls.Distrusted.Register(ShutDown);
        _revoking = certificates.Revocations?.Watch(_tls.RemoteChain, ShutDown);
    }

    /// <summary>Whether the other side has a certificate for the given name or IP address.</summary>
    public bool HasName(string host) => _tls?.Remote.Names(host) == true;

    /// <summary>
    /// Whether the other side's certificate is valid for the member's name, or for the host of one of the member's
    /// addresses. Without TLS, every claimed identity is accepted.
    /// </summary>
    public bool IsOf(string name, params string[] addresses) =>
        _tls is null
        || HasName(name)
        || addresses.Any(address => HostPort.TryParse(address, out HostPort endpoint) && HasName(endpoint.Host));

    /// <summary>Throws unless <see cref="IsOf"/> is true for the given member.</summary>
    /// <exception cref="HandshakeException">The certificate belongs to another node.</exception>
    public void CheckIsOf(string name, params string[] addresses)
    {
        if (!IsOf(name, addresses))
        {
            throw new HandshakeException(
                $"the certificate {_tls!.Remote.Subject} does not name {name}, nor the host of {addresses[0]}"
            );
        }
    }

    /// <summary>Reads the available bytes, or waits until some arrive.</summary>
    /// <returns>The number of bytes read; 0 at the end of the stream, or -1 on timeout.</returns>
    /// <exception cref="SocketException">The connection broke.</exception>
    public int Receive(Span<byte> target, int timeoutMs) =>
        _tls is { } tls ? tls.Receive(target, timeoutMs) : ReceivePlain(target, timeoutMs);

    /// <summary>Sends a short message completely, and blocks if necessary.</summary>
    /// <exception cref="SocketException">The connection broke, or the other side did not read in time.</exception>
    public void SendAll(ReadOnlySpan<byte> source, int timeoutMs)
    {
        if (_tls is { } tls)
        {
            tls.SendAll(source, timeoutMs);
        }
        else
        {
            SendAllPlain(source, timeoutMs);
        }
    }

    /// <summary>
    /// Sends as much as the kernel accepts without blocking. Only for a connection made by <see cref="Connect"/>. After
    /// a partial send, the next call must begin with the unsent bytes.
    /// </summary>
    /// <param name="pieces">At most <see cref="MaxGather"/>.</param>
    /// <param name="broke">True if the connection broke.</param>
    /// <returns>The number of bytes sent.</returns>
    public int TrySend(IList<ArraySegment<byte>> pieces, out bool broke) =>
        _tls is { } tls ? tls.TrySend(pieces, out broke) : TrySendPlain(pieces, out broke);

    /// <summary>The unencrypted <see cref="Receive"/>, used by <see cref="PeerTlsStream"/>.</summary>
    internal int ReceivePlain(Span<byte> target, int timeoutMs)
    {
        // An accepted socket is blocking. One made by Connect is not, so it needs a poll to wait.
        if (_socket.Blocking)
        {
            if (_receiveTimeoutMs != timeoutMs)
            {
                _receiveTimeoutMs = timeoutMs;
                _socket.ReceiveTimeout = timeoutMs;
            }
        }
        else if (!_socket.Poll(TimeSpan.FromMilliseconds(timeoutMs), SelectMode.SelectRead))
        {
            return -1;
        }

        int count = _socket.Receive(target, SocketFlags.None, out SocketError error);
        if (error is SocketError.TimedOut or SocketError.WouldBlock)
        {
            return -1;
        }

        if (error != SocketError.Success)
        {
            throw new SocketException((int)error);
        }

        _meter.CountReceived(count);
        return count;
    }

    /// <summary>The unencrypted <see cref="SendAll"/>, used by <see cref="PeerTlsStream"/>.</summary>
    internal void SendAllPlain(ReadOnlySpan<byte> source, int timeoutMs)
    {
        while (!source.IsEmpty)
        {
            if (!WaitWritable(timeoutMs))
            {
                throw new SocketException((int)SocketError.TimedOut);
            }

            int count = _socket.Send(source, SocketFlags.None, out SocketError error);
            if (error is not (SocketError.Success or SocketError.WouldBlock))
            {
                throw new SocketException((int)error);
            }

            _meter.CountSent(count);
            source = source[count..];
        }
    }

    /// <summary>The unencrypted <see cref="TrySend"/>, used by <see cref="PeerTlsStream"/>.</summary>
    internal int TrySendPlain(ReadOnlyMemory<byte> bytes, out bool broke)
    {
        try
        {
            int count = _socket.Send(bytes.Span, SocketFlags.None, out SocketError error);
            broke = error is not (SocketError.Success or SocketError.WouldBlock);
            _meter.CountSent(count);
            return count;
        }
        catch (ObjectDisposedException)
        {
            broke = true;
            return 0;
        }
    }

    private int TrySendPlain(IList<ArraySegment<byte>> pieces, out bool broke)
    {
        try
        {
            int count = _socket.Send(pieces, SocketFlags.None, out SocketError error);
            broke = error is not (SocketError.Success or SocketError.WouldBlock);
            _meter.CountSent(count);
            return count;
        }
        catch (ObjectDisposedException)
        {
            broke = true;
            return 0;
        }
    }

    /// <summary>Waits until the kernel accepts more bytes.</summary>
    /// <returns>False on timeout.</returns>
    /// <exception cref="SocketException">The connection broke.</exception>
    public bool WaitWritable(int timeoutMs) =>
        _socket.Poll(TimeSpan.FromMilliseconds(timeoutMs), SelectMode.SelectWrite);

    /// <summary>True if the peer has closed this send-only connection, or has wrongly sent data on it.</summary>
    public bool IsOverForSender()
    {
        try
        {
            return _socket.Poll(0, SelectMode.SelectRead);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return true;
        }
    }

    /// <summary>
    /// Shuts down the sending side, and waits until the other side has read everything and closed its end.
    /// </summary>
    /// <returns>False if the other side may not have received all data.</returns>
    public bool TryFinish(int timeoutMs)
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Send);
            return ReceivePlain(stackalloc byte[1], timeoutMs) == 0;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Closes the connection and wakes every thread that is blocked on it. Thread-safe and idempotent.
    /// </summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        _meter.CountClosed();
        _distrusting.Unregister();
        _revoking?.Dispose();
        ShutDown();
        _socket.Dispose();
        _tls?.Dispose();
    }

    /// <summary>
    /// Wakes a thread that is blocked in a receive; closing the descriptor alone would not wake the thread.
    /// </summary>
    private void ShutDown()
    {
        try
        {
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The other side has already closed the connection.
        }
    }

    private static void BeginConnect(Socket socket, IPEndPoint target)
    {
        try
        {
            socket.Connect(target);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.WouldBlock or SocketError.InProgress)
        {
            // The socket is still connecting; the caller waits for the result.
        }
    }

    /// <summary>
    /// Makes the kernel detect a dead peer machine within seconds instead of 15 minutes. The kernel detects a failure
    /// only if sent data stays unacknowledged, so idle connections send keep-alives.
    /// </summary>
    private static void NoticeDeadPeers(Socket socket)
    {
        const int tcpLevel = 6;
        const int tcpUserTimeout = 18;
        const int userTimeoutMs = 10_000;
        if (OperatingSystem.IsLinux())
        {
            socket.SetRawSocketOption(tcpLevel, tcpUserTimeout, BitConverter.GetBytes(userTimeoutMs));
        }
    }

    private static string DescribeRemote(Socket socket)
    {
        try
        {
            return socket.RemoteEndPoint?.ToString() ?? "an unknown address";
        }
        catch (SocketException)
        {
            return "an unknown address";
        }
    }
}
