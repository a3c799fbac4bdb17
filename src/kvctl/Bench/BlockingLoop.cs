using System.Diagnostics;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace RaftStore.Kvctl.Bench;

/// <summary>
/// Runs one client on its own thread, which is the fastest way from an answer to the next request. Used if there are few clients; with TLS, and on systems
/// without epoll, for any number.
/// </summary>
internal sealed class BlockingLoop(HttpConnection connection, Dialer dialer, BenchWindow window)
{
    private const int RedialPauseMs = 100;

    private readonly byte[] _buffer = new byte[64 * 1024];

    /// <summary>Runs until the client is done, or until the time for its last answer is over.</summary>
    public void Run()
    {
        Stream? stream = null;
        while (connection.Begin())
        {
            if ((connection.Socket ??= dialer.Dial(connection.Number)) is not { } socket)
            {
                connection.Fail("cannot connect");
                Thread.Sleep(RedialPauseMs);
                continue;
            }

            if (!Exchange(socket, ref stream))
            {
                stream?.Dispose();
                socket.Dispose();
                (stream, connection.Socket) = (null, null);
            }
        }

        stream?.Dispose();
    }

    /// <summary>Sends the current request and receives its answer. False if the connection cannot be used again.</summary>
    private bool Exchange(Socket socket, ref Stream? stream)
    {
        try
        {
            stream ??= Open(socket);
            stream.Write(connection.Unsent);
            while (true)
            {
                long leftMs = window.GiveUpAt == long.MaxValue
                    ? (long)BenchWindow.Grace.TotalMilliseconds
                    : BenchWindow.NanosecondsOf(window.GiveUpAt - Stopwatch.GetTimestamp()) / 1_000_000;
                socket.ReceiveTimeout = (int)Math.Clamp(leftMs, 1, int.MaxValue);
                int received = stream.Read(_buffer);
                if (received == 0)
                {
                    connection.Fail("connection closed");
                    return false;
                }

                if (connection.Receive(_buffer.AsSpan(0, received)) is not false and var outcome)
                {
                    return outcome is true;
                }
            }
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException)
        {
            connection.Fail(e is AuthenticationException ? "TLS failed"
                : e.InnerException is SocketException { SocketErrorCode: SocketError.TimedOut or SocketError.WouldBlock } ? "no answer" : "connection closed");
            return false;
        }
    }

    private Stream Open(Socket socket)
    {
        var plain = new NetworkStream(socket) { ReadTimeout = (int)BenchWindow.Grace.TotalMilliseconds };
        if (dialer.EndpointOf(connection.Number).Scheme != Uri.UriSchemeHttps)
        {
            return plain;
        }

        var encrypted = new SslStream(plain);
        encrypted.AuthenticateAsClient(dialer.TlsOf(connection.Number));
        return encrypted;
    }
}
