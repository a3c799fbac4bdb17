using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace RaftStore.Cluster.Tests.Harness;

/// <summary>A proxy for a node's peer port with a low rate, shared by all connections. It loses nothing. The way back is not limited.</summary>
internal sealed class SlowLink : IDisposable
{
    private const int PieceBytes = 16 << 10;

    private readonly TcpListener _listener = new(IPAddress.Loopback, Ports.Next());
    private readonly CancellationTokenSource _end = new();
    private readonly Lock _gate = new();
    private readonly int _targetPort;
    private readonly double _bytesPerSecond;
    private DateTime _freeAt = DateTime.UtcNow;
    private long _bytes;

    public SlowLink(int targetPort, double bytesPerSecond)
    {
        _targetPort = targetPort;
        _bytesPerSecond = bytesPerSecond;

        // A large kernel buffer would hide from the sender how slow the link is.
        _listener.Server.ReceiveBufferSize = PieceBytes;
        _listener.Start();
        _ = AcceptAsync();
    }

    public string Address => string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{((IPEndPoint)_listener.LocalEndpoint).Port}");

    /// <summary>Bytes sent to the node.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    public void Dispose()
    {
        _end.Cancel();
        _listener.Dispose();
        _end.Dispose();
    }

    private async Task AcceptAsync()
    {
        CancellationToken end = _end.Token;
        while (!end.IsCancellationRequested)
        {
            try
            {
                _ = CarryAsync(await _listener.AcceptTcpClientAsync(end), end);
            }
            catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
            {
                return;
            }
        }
    }

    private async Task CarryAsync(TcpClient from, CancellationToken end)
    {
        using (from)
        using (TcpClient to = new())
        {
            try
            {
                await to.ConnectAsync(IPAddress.Loopback, _targetPort, end);
                await Task.WhenAny(CarryAsync(from.GetStream(), to.GetStream(), isSlow: true, end),
                    CarryAsync(to.GetStream(), from.GetStream(), isSlow: false, end));
            }
            catch (Exception e) when (e is OperationCanceledException or SocketException)
            {
                // The connection ends, and the node that opened it reconnects.
            }
        }
    }

    private async Task CarryAsync(NetworkStream from, NetworkStream to, bool isSlow, CancellationToken end)
    {
        byte[] piece = new byte[PieceBytes];
        try
        {
            for (int count = await from.ReadAsync(piece, end); count > 0; count = await from.ReadAsync(piece, end))
            {
                if (isSlow && Delay(count) is { Ticks: > 0 } delay)
                {
                    await Eventually.PassAsync(delay);
                }

                await to.WriteAsync(piece.AsMemory(0, count), end);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or ObjectDisposedException)
        {
            // One of the two has closed it.
        }
    }

    private TimeSpan Delay(int count)
    {
        Interlocked.Add(ref _bytes, count);
        lock (_gate)
        {
            DateTime now = DateTime.UtcNow;
            _freeAt = (_freeAt > now ? _freeAt : now) + TimeSpan.FromSeconds(count / _bytesPerSecond);
            return TimeSpan.FromMilliseconds(Math.Floor((_freeAt - now).TotalMilliseconds));
        }
    }
}
