using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Testing.Network;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A link with a limited rate towards the target. The way back is not limited. Thread-safe.</summary>
/// <param name="bytesPerSecond">The rate, which all connections share.</param>
internal sealed class PacedLink(double bytesPerSecond) : IRelayLink
{
    public const int ChunkBytes = 16 << 10;

    private readonly Lock _lock = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private TimeSpan _busyUntil; // under _lock
    private long _pacedBytes;

    /// <summary>The bytes that were carried at the limited rate.</summary>
    public long PacedBytes => Interlocked.Read(ref _pacedBytes);

    public Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken) =>
        server.ConnectAsync(target, cancellationToken).AsTask();

    public Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken) =>
        Task.WhenAny(
            CopyAsync(client, server, isPaced: true, cancellationToken),
            CopyAsync(server, client, isPaced: false, cancellationToken)
        );

    private async Task CopyAsync(Socket from, Socket to, bool isPaced, CancellationToken cancellationToken)
    {
        byte[] buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellationToken) is > 0 and var count)
            {
                // A timer cannot wait for less than a millisecond.
                if (isPaced && Reserve(count) is { TotalMilliseconds: >= 1 } transit)
                {
                    await Eventually.PassAsync(transit);
                }

                await to.SendAsync(buffer.AsMemory(0, count), cancellationToken);
            }
        }
        catch (Exception exception) when (RelayLink.IsEnd(exception))
        {
            // The relay closes both sockets.
        }
    }

    /// <summary>
    /// Queues bytes behind those of all connections, and returns how long it takes until they are through.
    /// </summary>
    private TimeSpan Reserve(int bytes)
    {
        Interlocked.Add(ref _pacedBytes, bytes);
        lock (_lock)
        {
            TimeSpan now = _clock.Elapsed;
            if (_busyUntil < now)
            {
                _busyUntil = now;
            }

            _busyUntil += TimeSpan.FromSeconds(bytes / bytesPerSecond);
            return _busyUntil - now;
        }
    }
}
