using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftStore.VersusEtcd;

/// <summary>Forwards TCP connections on loopback, and delays the data in each direction without limiting its rate.</summary>
/// <remarks>netem would need root and a kernel module. The relay has threads of its own, because timers and the thread pool are not punctual enough.</remarks>
internal sealed class DelayingRelay : IDisposable
{
    private const int ChunkBytes = 64 << 10;

    /// <summary>4 MiB in flight, which is more than loopback carries in a millisecond.</summary>
    private const int MaxChunks = 64;

    private readonly TcpListener _listener;
    private readonly int _targetPort;
    private readonly TimeSpan _delay;

    /// <param name="port">The port to listen on; 0 picks a free one.</param>
    public DelayingRelay(int port, int targetPort, TimeSpan delay)
    {
        (_listener, _targetPort, _delay) = (new(IPAddress.Loopback, port), targetPort, delay);
        _listener.Start();
        Run(() =>
        {
            while (true)
            {
                Socket caller = _listener.AcceptSocket();
                Run(() => Forward(caller));
            }
        });
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Closes the port. A connection lasts until one of its ends closes it.</summary>
    public void Dispose() => _listener.Dispose();

    private static Thread Run(Action work)
    {
        Thread thread = new(() => UntilClosed(work)) { IsBackground = true };
        thread.Start();
        return thread;
    }

    private static void UntilClosed(Action work)
    {
        try
        {
            work();
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException)
        {
            // A node is down, or the relay was disposed.
        }
    }

    private void Forward(Socket caller)
    {
        using (caller)
        using (Socket target = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp))
        {
            caller.NoDelay = target.NoDelay = true;
            target.Connect(IPAddress.Loopback, _targetPort);
            Thread back = Run(() => Copy(target, caller));
            Copy(caller, target);
            back.Join();
        }
    }

    // One thread reads while another waits. Otherwise data that arrives during a wait would be delayed twice.
    private void Copy(Socket from, Socket to)
    {
        using BlockingCollection<(long Arrival, byte[] Data)> chunks = new(MaxChunks);
        Thread writer = Run(() =>
        {
            foreach ((long arrival, byte[] data) in chunks.GetConsumingEnumerable())
            {
                Workloads.SleepUntil(arrival, _delay);
                UntilClosed(() => to.Send(data));
            }

            to.Shutdown(SocketShutdown.Both);
        });
        UntilClosed(() =>
        {
            byte[] buffer = new byte[ChunkBytes];
            while (from.Receive(buffer) is > 0 and int count)
            {
                chunks.Add((Stopwatch.GetTimestamp(), buffer[..count]));
            }
        });
        chunks.CompleteAdding();
        writer.Join();
    }
}
