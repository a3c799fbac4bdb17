using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Testing.Network;

namespace RaftStore.VersusEtcd;

/// <summary>A link with the same delay in each direction.</summary>
/// <remarks>
/// Each connection has threads of its own, because timers and the thread pool are not punctual enough for a benchmark.
/// </remarks>
internal sealed class DelayedLink(TimeSpan delay) : IRelayLink
{
    private const int ChunkBytes = 64 << 10;

    /// <summary>4 MiB in flight, which is more than loopback carries in a millisecond.</summary>
    private const int MaxChunks = 64;

    // After one asynchronous call, .NET would route the socket's blocking calls through another thread.
    public Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken) =>
        OnOwnThreadAsync(() => server.Connect(target));

    public Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken) =>
        Task.WhenAll(
            OnOwnThreadAsync(() => CopyDelayed(client, server)),
            OnOwnThreadAsync(() => CopyDelayed(server, client))
        );

    private static Task OnOwnThreadAsync(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static void UntilEnd(Action work)
    {
        try
        {
            work();
        }
        catch (Exception exception) when (RelayLink.IsEnd(exception))
        {
            // The relay closes both sockets.
        }
    }

    // One thread reads while another waits. Otherwise data that arrives during a wait would be delayed twice.
    private void CopyDelayed(Socket from, Socket to)
    {
        using BlockingCollection<(long Arrival, byte[] Data)> chunks = new(MaxChunks);

        void Read()
        {
            byte[] buffer = new byte[ChunkBytes];
            while (from.Receive(buffer) is > 0 and var count)
            {
                chunks.Add((Stopwatch.GetTimestamp(), buffer[..count]));
            }
        }

        void Write()
        {
            foreach ((long arrival, byte[] data) in chunks.GetConsumingEnumerable())
            {
                PreciseSleep.Until(arrival, delay);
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
