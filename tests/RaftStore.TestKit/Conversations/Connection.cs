using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.TestKit.Conversations;

/// <summary>
/// A client's socket, with or without TLS. It carries out the stalls and endings that both versions of HTTP share.
/// Thread-safe.
/// </summary>
/// <param name="leave">Makes the client leave at once.</param>
internal sealed class Connection(Plan plan, int stallMs, CancellationToken leave) : IDisposable
{
    /// <summary>
    /// A connection stops sending or reading after this much. More would cost CPU time, and reach no other code.
    /// </summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>The server's kernel accepts this much even if the server does not read.</summary>
    private const int MaxBytesBeforeFin = 32 << 10;

    /// <summary>A small buffer makes the server notice soon that we do not read.</summary>
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
    {
        NoDelay = true,
        ReceiveBufferSize = 64 << 10,
    };
    private readonly CancellationTokenSource _closed = CancellationTokenSource.CreateLinkedTokenSource(leave);
    private readonly SemaphoreSlim _sending = new(1);
    private readonly TaskCompletionSource _readsAgain = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _sentBytes;

    /// <summary>
    /// Where the stages <see cref="Stage.Transport"/> and <see cref="Stage.Head"/> stall. The range covers a handshake
    /// and some headers.
    /// </summary>
    private int _bytesUntilStall = (int)(plan.Position * plan.Position * (plan.Stage == Stage.Transport ? 1000 : 300));

    public Stream Stream { get; private set; } = Stream.Null;

    public CancellationToken Closed => _closed.Token;

    /// <summary>Whether the client may send more of its bodies.</summary>
    public bool HasBudget => _sentBytes < MaxBytes;

    /// <summary>Awaits a part of a conversation, which either side may cut short.</summary>
    public static async Task UntilClosedAsync(Task task)
    {
        try
        {
            await task;
        }
        catch (Exception e)
            when (e
                    is IOException
                        or SocketException
                        or OperationCanceledException
                        or ObjectDisposedException
                        or AuthenticationException
            ) { }
    }

    /// <param name="trust">Null for no TLS.</param>
    public async Task OpenAsync(int port, X509ChainPolicy? trust)
    {
        // A client that is stuck in a write never gets to its ending, so it leaves a little after that was due.
        _closed.CancelAfter(plan.StallMs + plan.LingerMs + 3000);
        await _socket.ConnectAsync(IPAddress.Loopback, port, Closed);
        Stream = new TransportStream(this);
        if (trust is not null)
        {
            SslStream tls = new(Stream);
            Stream = tls;
            SslApplicationProtocol protocol = plan.UsesHttp1
                ? SslApplicationProtocol.Http11
                : SslApplicationProtocol.Http2;
            await tls.AuthenticateAsClientAsync(
                new()
                {
                    TargetHost = "localhost",
                    CertificateChainPolicy = trust,
                    ApplicationProtocols = [protocol],
                },
                Closed
            );
        }
    }

    public async Task SendAsync(ReadOnlyMemory<byte> bytes)
    {
        await _sending.WaitAsync(Closed);
        try
        {
            _sentBytes += bytes.Length;
            await WriteAsync(Stage.Head, bytes, Stream.WriteAsync);
        }
        finally
        {
            _sending.Release();
        }
    }

    /// <summary>Waits while the plan forbids reading more.</summary>
    public async Task WaitToReadAsync(long receivedBytes)
    {
        if (receivedBytes >= MaxBytes)
        {
            await PauseAsync(Timeout.Infinite);
        }
        else if (receivedBytes >= plan.ReadBytes)
        {
            await _readsAgain.Task.WaitAsync(Closed);
        }
    }

    /// <param name="interruption">Ends the pause early.</param>
    public async Task PauseAsync(int ms, Task? interruption = null)
    {
        interruption ??= new TaskCompletionSource().Task;
        await interruption
            .WaitAsync(TimeSpan.FromMilliseconds(ms), Closed)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Closed.ThrowIfCancellationRequested();
    }

    public async Task EndAsync(Ending ending)
    {
        switch (ending)
        {
            case Ending.Finish:
                _readsAgain.TrySetResult();
                break;
            case Ending.HalfClose:
                _socket.Shutdown(SocketShutdown.Send);
                break;
            case Ending.ResetConnection:
                _socket.Close(timeout: 0);
                await CloseAsync();
                break;
            default:
                // Closing a socket that has a pending read would send a reset, and no FIN.
                _socket.Shutdown(SocketShutdown.Send);
                await CloseAsync();
                break;
        }
    }

    public async Task CloseAsync()
    {
        await _closed.CancelAsync();

        // A FIN waits behind unsent data. Our kernel would then keep the connection alive for minutes, and the server
        // could not know that we have left.
        if (_sentBytes > MaxBytesBeforeFin)
        {
            _socket.Close(timeout: 0);
        }

        _socket.Dispose();
    }

    public void Dispose()
    {
        Stream.Dispose();
        _socket.Dispose();
        _closed.Dispose();
        _sending.Dispose();
    }

    /// <summary>Writes to one layer, and stalls in the midst if the plan says so.</summary>
    private async ValueTask WriteAsync(
        Stage layer,
        ReadOnlyMemory<byte> bytes,
        Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write
    )
    {
        if (layer == plan.Stage)
        {
            int offset = _bytesUntilStall;
            _bytesUntilStall -= bytes.Length;
            if (offset >= 0 && offset < bytes.Length)
            {
                await write(bytes[..offset], Closed);
                await PauseAsync(stallMs);
                await EndAsync(plan.Ending);
                bytes = bytes[offset..];
            }
        }

        await write(bytes, Closed);
    }

    private sealed class TransportStream(Connection connection) : NetworkStream(connection._socket)
    {
        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        ) => connection.WriteAsync(Stage.Transport, buffer, base.WriteAsync);
    }
}
