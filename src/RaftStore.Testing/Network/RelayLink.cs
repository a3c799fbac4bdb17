using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>
/// A simulated network link for the connections of a <see cref="TcpRelay"/>. It can be delayed, limited to a rate
/// (paced), or cut. It loses no data: while the link is cut, it holds everything back. Thread-safe.
/// </summary>
internal sealed class RelayLink
{
    public const int ChunkBytes = 16 << 10;

    private const int DelayedChunkBytes = 64 << 10;

    /// <summary>4 MiB in flight, which is more than loopback carries in a millisecond.</summary>
    private const int MaxDelayedChunks = 64;

    private readonly Lock _lock = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>Completes when the current cut ends; null while the link is not cut.</summary>
    private TaskCompletionSource? _restored;

    private TimeSpan _busyUntil; // under _lock
    private long _pacedBytes;

    /// <summary>
    /// The delay in each direction. A link with a delay has no rate, and a cut only stops new connections.
    /// </summary>
    /// <remarks>
    /// Each connection then has threads of its own, because timers and the thread pool are not punctual enough for a
    /// benchmark.
    /// </remarks>
    public TimeSpan Delay { get; init; }

    /// <summary>
    /// The rate towards the target, shared by all connections; 0 for no limit. The way back is never limited.
    /// </summary>
    public double BytesPerSecond { get; init; }

    /// <summary>The bytes that were carried at the limited rate.</summary>
    public long PacedBytes => Interlocked.Read(ref _pacedBytes);

    public bool IsCut => Volatile.Read(ref _restored) is not null;

    /// <summary>True if the exception only means that a connection has ended.</summary>
    public static bool IsEnd(Exception exception) =>
        exception is SocketException or OperationCanceledException or ObjectDisposedException;

    public void Cut() =>
        Interlocked.CompareExchange(
            ref _restored,
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
            null
        );

    public void Restore() => Interlocked.Exchange(ref _restored, null)?.SetResult();

    public async Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken)
    {
        await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
        if (Delay > TimeSpan.Zero)
        {
            // After one asynchronous call, .NET would route the socket's blocking calls through another thread.
            await OnOwnThreadAsync(() => server.Connect(target)).ConfigureAwait(false);
        }
        else
        {
            await server.ConnectAsync(target, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Copies both ways until one side closes. A cut link also holds back the close.</summary>
    public async Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken)
    {
        if (Delay > TimeSpan.Zero)
        {
            await Task.WhenAll(
                    OnOwnThreadAsync(() => CopyDelayed(client, server)),
                    OnOwnThreadAsync(() => CopyDelayed(server, client))
                )
                .ConfigureAwait(false);
            return;
        }

        Task forth = CopyAsync(client, server, isPaced: BytesPerSecond > 0, cancellationToken);
        Task back = CopyAsync(server, client, isPaced: false, cancellationToken);
        await Task.WhenAny(forth, back).ConfigureAwait(false);
        await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
    }

    private static Task OnOwnThreadAsync(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static void UntilEnd(Action work)
    {
        try
        {
            work();
        }
        catch (Exception exception) when (IsEnd(exception))
        {
            // The relay closes both sockets.
        }
    }

    private Task WaitWhileCutAsync(CancellationToken cancellationToken) =>
        Volatile.Read(ref _restored)?.Task.WaitAsync(cancellationToken) ?? Task.CompletedTask;

    private async Task CopyAsync(Socket from, Socket to, bool isPaced, CancellationToken cancellationToken)
    {
        byte[] buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var count)
            {
                if (isPaced)
                {
                    await Task.Delay(Reserve(count), cancellationToken).ConfigureAwait(false);
                }

                await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
                await to.SendAsync(buffer.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception exception) when (IsEnd(exception))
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

            _busyUntil += TimeSpan.FromSeconds(bytes / BytesPerSecond);
            return _busyUntil - now;
        }
    }

    // One thread reads while another waits. Otherwise data that arrives during a wait would be delayed twice.
    private void CopyDelayed(Socket from, Socket to)
    {
        using BlockingCollection<(long Arrival, byte[] Data)> chunks = new(MaxDelayedChunks);

        void Read()
        {
            byte[] buffer = new byte[DelayedChunkBytes];
            while (from.Receive(buffer) is > 0 and var count)
            {
                chunks.Add((Stopwatch.GetTimestamp(), buffer[..count]));
            }
        }

        void Write()
        {
            foreach ((long arrival, byte[] data) in chunks.GetConsumingEnumerable())
            {
                PreciseSleep.Until(arrival, Delay);
                UntilEnd(() => to.Send(data));
            }

            UntilEnd(() => to.Shutdown(SocketShutdown.Both));
        }

        Thread writer = new(Write) { IsBackground = true };
        writer.Start();
        UntilEnd(Read);
        chunks.CompleteAdding();
        writer.Join();
    }
}
