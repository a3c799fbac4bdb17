using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>
/// Responds to the first bytes of every connection as a server without TLS does: with 400, in plain text.
/// </summary>
internal sealed class PlainServer : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    public PlainServer()
    {
        _listener.Start();
        _ = ServeAsync();
    }

    public string Authority => _listener.LocalEndpoint.ToString()!;

    public void Dispose() => _listener.Stop();

    private async Task ServeAsync()
    {
        try
        {
            while (true)
            {
                using Socket socket = await _listener.AcceptSocketAsync();
                await socket.ReceiveAsync(new byte[4096]);
                await socket.SendAsync(
                    Encoding.ASCII.GetBytes(
                        "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
                    )
                );
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The test is over.
        }
    }
}
