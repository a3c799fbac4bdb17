using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Testing.Network;

namespace RaftStore.VersusEtcd;

/// <summary>
/// The delays of a network disk and of links between zones. They are added from outside, so that they are the same for
/// both stores.
/// </summary>
internal static class Cloud
{
    public static readonly TimeSpan SyncDelay = TimeSpan.FromMilliseconds(2);

    /// <summary>In each direction.</summary>
    public static readonly TimeSpan LinkDelay = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// Runs the command that follows with slow syncs. With <c>-D</c>, the command keeps the process id.
    /// </summary>
    /// <remarks>
    /// strace stops a new thread at every call until the thread makes a traced one. Threads of glibc start with
    /// <c>set_robust_list</c>, and those of Go with <c>sigaltstack</c>.
    /// </remarks>
    public static readonly string[] SlowSyncs =
    [
        "strace",
        "-D",
        "-f",
        "--seccomp-bpf",
        "-qq",
        "-o",
        "/dev/null",
        "-e",
        "trace=fsync,fdatasync,set_robust_list,sigaltstack",
        "-e",
        $"inject=fsync,fdatasync:delay_exit={SyncDelay.TotalMicroseconds}",
    ];

    private const int Probes = 200;

    /// <summary>Measures what the delays really add, and returns that as a sentence.</summary>
    /// <param name="directory">An existing directory on the disk that the nodes use.</param>
    /// <exception cref="IOException">A delay has no effect on this machine.</exception>
    public static string Verify(string directory)
    {
        TimeSpan sync = SyncTime(SlowSyncs, directory) - SyncTime([], directory);
        TimeSpan link = (RoundTrip(LinkDelay) - RoundTrip(null)) / 2;
        string text =
            $"Measured before the run, a sync took {sync.TotalMilliseconds:F2} ms longer, and a message {link.TotalMilliseconds:F2} ms.";
        return sync > SyncDelay * 0.9 && link > LinkDelay * 0.9
            ? text
            : throw new IOException($"The delays do not work. {text}");
    }

    /// <summary>
    /// The median time of a byte there and back: through a relay with this delay, or directly if it is null.
    /// </summary>
    private static TimeSpan RoundTrip(TimeSpan? delay)
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;
        using TcpRelay? relay = delay is null ? null : new(0, port, new DelayedLink(delay.Value));
        using Socket near = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        near.Connect(IPAddress.Loopback, relay?.Address.Port ?? port);
        using Socket far = listener.AcceptSocket();
        byte[] message = [0];
        return Median(Probes, () =>
        {
            near.Send(message);
            far.Receive(message);
            far.Send(message);
            near.Receive(message);
        });
    }

    // "sync -d" calls fdatasync once for each argument.
    private static TimeSpan SyncTime(string[] prefix, string directory) => Median(3, () =>
        {
            string[] command = [.. prefix, "sync", "-d", .. Enumerable.Repeat(directory, Probes)];
            using Process process = Process.Start(command[0], command[1..]);
            process.WaitForExit();
            _ = process.ExitCode == 0 ? 0 : throw new IOException($"{command[0]} exited with {process.ExitCode}.");
        }) / Probes;

    private static TimeSpan Median(int count, Action work) =>
        Enumerable
            .Range(0, count)
            .Select(_ =>
            {
                long start = Stopwatch.GetTimestamp();
                work();
                return Stopwatch.GetElapsedTime(start);
            })
            .Order()
            .ElementAt(count / 2);
}
