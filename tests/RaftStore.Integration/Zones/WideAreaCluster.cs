using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Win32.SafeHandles;
using RaftStore.Integration.Pods;

namespace RaftStore.Integration.Zones;

/// <summary>
/// Nodes in network namespaces, with real delay between them. Each two nodes have a link of their own: two tap devices
/// with vde's wirefilter in between. Clients use another network without delay, so every node has a client next to it.
/// Nodes are numbered from 1.
/// </summary>
internal sealed partial class WideAreaCluster : IDisposable
{
    private readonly string[] _flags;
    private readonly HttpClient _http;

    private WideAreaCluster(string[] flags)
    {
        _flags = flags;
        Nodes = [.. Enumerable.Range(1, flags.Length)];
        Network = new PodNetwork(Families.IPv4, flags.Length);
        _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, ConnectCallback = ConnectAsync });
    }

    public PodNetwork Network { get; }

    public int[] Nodes { get; }

    private IEnumerable<(int Left, int Right)> Links =>
        Nodes.SelectMany(left => Nodes.Where(right => right > left).Select(right => (left, right)));

    public static string UrlOf(int node) => $"http://10.77.0.{node}:7400";

    public static string PeerHostOf(int node) => $"10.78.0.{node}";

    /// <summary>Starts a cluster, and waits until every node is ready.</summary>
    /// <param name="delayMs">The delay from one node to another.</param>
    /// <param name="flags">For each node, its additional flags.</param>
    public static async Task<WideAreaCluster> StartAsync(Func<int, int, double> delayMs, params string[] flags)
    {
        Requires.NetworkNamespaces();
        Requires.Programs("nsenter", "wirefilter");
        WideAreaCluster cluster = new(flags);
        try
        {
            await cluster.Network.CreateAsync();
            await Task.WhenAll(cluster.Links.Select(link => cluster.CreateLinkAsync(link.Left, link.Right)));
            await cluster.DelayAsync(delayMs);
            await cluster.StartNodesAsync(cluster.Nodes);
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Runs an action one time after another, and returns its median duration in milliseconds.</summary>
    public static async Task<double> MedianMsAsync(int times, Func<Task> action)
    {
        List<double> durations = [];
        while (durations.Count < times)
        {
            long start = Stopwatch.GetTimestamp();
            await action();
            durations.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return durations.Order().ElementAt(times / 2);
    }

    public async Task StartNodesAsync(params int[] nodes)
    {
        string members = string.Join(',', Nodes.Select(node => $"n{node}={PeerHostOf(node)}:7500"));
        foreach (int node in nodes)
        {
            Network.Flags = (
                $"--listen http://0.0.0.0:7400 --advertise {UrlOf(node)} --peer-listen {PeerHostOf(node)}:7500 --cluster {members} --insecure "
                + _flags[node - 1]
            ).Split(' ', StringSplitOptions.RemoveEmptyEntries);
            Network.StartNodes(node);
        }

        foreach (int node in nodes)
        {
            await Eventually.HoldsAsync($"n{node} accepts a put", () => TryPutAsync(node), () => Network.Logs);
        }
    }

    /// <summary>Sets the delay from each node to each other node, in milliseconds.</summary>
    public Task DelayAsync(Func<int, int, double> delayMs) =>
        Task.WhenAll(
            Links.Select(async link =>
            {
                using Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(ConsoleOf(link.Left, link.Right)));
                using StreamReader responses = new(new NetworkStream(socket));
                foreach (
                    (string direction, int from, int to) in new[]
                    {
                        ("LR", link.Left, link.Right),
                        ("RL", link.Right, link.Left),
                    }
                )
                {
                    // wirefilter takes one command per read, so wait for each response.
                    await socket.SendAsync(Encoding.ASCII.GetBytes($"delay {direction} {delayMs(from, to)}\n"));
                    string? line;
                    do
                    {
                        line = await responses.ReadLineAsync();
                    } while (line is not null && !line.StartsWith("VDEwf$ "));

                    Assert.Equal("VDEwf$ 1000 Success", line);
                }
            })
        );

    /// <summary>The round trip between two nodes in milliseconds, measured with TCP handshakes.</summary>
    public async Task<double> RoundTripMsAsync(int from, int to)
    {
        Queue<Socket> sockets = new(Enumerable.Range(0, 9).Select(_ => SocketIn(from)));
        return await MedianMsAsync(sockets.Count, async () =>
        {
            using Socket socket = sockets.Dequeue();
            await socket.ConnectAsync(IPAddress.Parse(PeerHostOf(to)), 7400);
        });
    }

    public async Task<bool> TryPutAsync(int node, CancellationToken cancellationToken = default)
    {
        try
        {
            using HttpResponseMessage response = await _http.PutAsync(
                $"{UrlOf(node)}/v1/kv/k",
                new StringContent("v"),
                cancellationToken
            );
            return response.IsSuccessStatusCode;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    public async Task PutAsync(int node) =>
        Assert.True(await TryPutAsync(node), $"a put at n{node} failed:\n{Network.Logs}");

    /// <summary>A linearizable read.</summary>
    public Task GetAsync(int node) => _http.GetStringAsync($"{UrlOf(node)}/v1/kv/k");

    /// <summary>Waits until a node knows a leader.</summary>
    public async Task<(int Node, long Term)> LeaderAsync(int asked = 1)
    {
        JsonNode status = null!;
        await Eventually.HoldsAsync($"n{asked} knows a leader", async () =>
        {
            status = JsonNode.Parse(await _http.GetStringAsync($"{UrlOf(asked)}/v1/status"))!;
            return (string?)status["leader"] is { Length: > 0 };
        });
        return (int.Parse(((string)status["leader"]!)[1..]), long.Parse($"{status["term"]}"));
    }

    public void Dispose()
    {
        _http.Dispose();
        Network.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "setns")]
    private static partial int SetNamespace(SafeFileHandle file, int type);

    private string ConsoleOf(int left, int right) => $"{Network.Directory}/link{left}-{right}";

    // wirefilter splits its argument at the first colon, so each tap's URL goes into a file. It ends with its standard
    // input, so that is a FIFO.
    private async Task CreateLinkAsync(int left, int right)
    {
        (string console, string leftTap, string rightTap) = (
            ConsoleOf(left, right),
            $"tap{left}-{right}",
            $"tap{right}-{left}"
        );
        ServerProcess filter = Network.Start(
            PodNetwork.Outside,
            "sh",
            "-ec",
            $"cd {Network.Directory}; mkfifo {console}.in; echo tap://{leftTap} >{leftTap}; echo tap://{rightTap} >{rightTap}; "
                + $"exec wirefilter --vde-plug $PWD/{leftTap}:$PWD/{rightTap} --mgmt {console} <>{console}.in"
        );
        await Network.PrintsAsync(filter, "starting");
        foreach ((int node, int peer, string tap) in new[] { (left, right, leftTap), (right, left, rightTap) })
        {
            await Network.ShellAsync(PodNetwork.Outside, $"ip link set {tap} netns {Network.NamespaceOf(node)}");
            await Network.ShellAsync(
                node,
                $"ip address add {PeerHostOf(node)} peer {PeerHostOf(peer)} dev {tap} && ip link set {tap} up"
            );
        }
    }

    private async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        Socket socket = SocketIn(PodNetwork.Outside);
        try
        {
            await socket.ConnectAsync(
                IPAddress.Parse(context.DnsEndPoint.Host),
                context.DnsEndPoint.Port,
                cancellationToken
            );
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    // A socket stays in the namespace of the thread that created it. The thread ends, so that nothing else runs in that
    // namespace.
    private Socket SocketIn(int node)
    {
        using SafeFileHandle file = File.OpenHandle($"/proc/{Network.NamespaceOf(node)}/ns/net");
        Socket? socket = null;
        Thread thread = new(() =>
            socket =
                SetNamespace(file, 0) == 0
                    ? new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
                    : null
        );
        thread.Start();
        thread.Join();
        return socket ?? throw new IOException($"Cannot enter the namespace of node {node}.");
    }
}
