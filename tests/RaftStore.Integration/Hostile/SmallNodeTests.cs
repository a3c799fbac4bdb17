using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using RaftStore.Etcd;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// The smallest node, nearly full, in a cgroup of four thirds of its budget. For <c>FLOOD_SECONDS</c> (15), one account
/// opens HTTP/2 streams on many connections and never opens their windows, or leaves HTTP/1.1 requests unfinished.
/// </summary>
public sealed class SmallNodeTests(ITestOutputHelper output)
{
    private const int Lease = 7;
    private const int StreamsPerConnection = 400;
    private const string Http1 = "long targets over HTTP/1.1";

    /// <summary>A header that makes each stream five times as large as its flat price.</summary>
    private static readonly (string, string) Padding = ("x-padding", new string('x', 15_000));

    [Theory]
    [InlineData("renewals", 6)]
    [InlineData("lists", 6)]
    [InlineData("lists", 100)]
    [InlineData("long headers", 100)]
    [InlineData("unfinished requests", 100)]
    [InlineData(Http1, 300)]
    public async Task Flood_OfUnreadStreams_EndsNeitherTheNodeNorAModestClient(string kind, int connections)
    {
        using ConfinedCluster nodes = new(size: 1, limitMiB: 171);
        await nodes.StartAsync();
        await nodes.FillAsync(share: 0.9, new Random(1));
        string token = await nodes.AddUserAsync("greedy", Attacks.Prefix);
        using (AccountClient greedy = nodes.Connect(0, token))
        {
            await greedy.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = Lease, Ttl = 3600 });
        }

        ModestClient modest = new(
            nodes,
            await nodes.AddUserAsync(ModestClient.Name, ModestClient.Prefix),
            Stopwatch.StartNew()
        );
        await modest.LockAsync();
        using CancellationTokenSource over = new(TimeSpan.FromSeconds(Knobs.Number("FLOOD_SECONDS") ?? 15));
        byte[] flood = kind == Http1 ? UnfinishedPut(token) : Streams(kind, token);
        SslClientAuthenticationOptions tls = nodes.TlsOptions();
        tls.ApplicationProtocols = [kind == Http1 ? SslApplicationProtocol.Http11 : SslApplicationProtocol.Http2];

        Task served = modest.RunAsync(over.Token);
        Task<int[]> sent = Concurrently.RunAsync(connections, _ => FloodAsync(nodes, tls, flood, over.Token));
        long peakBytes = 0;
        while (!sent.IsCompleted)
        {
            peakBytes = Math.Max(peakBytes, nodes.Groups[0].AnonymousBytes);
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(20));
        }

        output.WriteLine(
            $"{kind}: {(await sent).Sum()} connections, a peak of {peakBytes >> 20} MiB. The modest client: {modest}"
        );
        Assert.True(
            nodes.Cluster.Nodes[0].IsRunning,
            $"The kernel killed {nodes.Groups[0].Kills}.\n{nodes.Cluster.Logs}"
        );
        await served;
        Assert.Empty(modest.Errors);
        Assert.InRange((await sent).Sum(), connections, int.MaxValue);
    }

    /// <summary>The escape in the key makes the node keep the target twice: as it was sent, and decoded.</summary>
    private static byte[] UnfinishedPut(string token) =>
        Encoding.ASCII.GetBytes(
            $"PUT /v1/kv/%41{new string('a', 32_000)} HTTP/1.1\r\nHost: localhost\r\n"
                + $"Authorization: Bearer {token}\r\nX-Padding: {new string('x', 30_000)}\r\n"
                + "Content-Length: 4000\r\n\r\nabc"
        );

    private static byte[] Streams(string kind, string token) =>
        [
            .. Http2Frame.Preface,
            .. Http2Frame.InitialWindow(0),
            .. Enumerable.Range(0, StreamsPerConnection).SelectMany(i => Request(kind, (2 * i) + 1, token)),
        ];

    private static byte[] Request(string kind, int stream, string token)
    {
        byte[] renewal = [0, 0, 0, 0, 2, 8, Lease];
        return kind switch
        {
            "renewals" =>
            [
                .. Headers(
                    "POST",
                    EtcdMethods.LeaseKeepAlive.FullName,
                    ends: false,
                    ("content-type", "application/grpc")
                ),
                .. Http2Frame.Data(stream, [.. Enumerable.Repeat(renewal, 40).SelectMany(bytes => bytes)], ends: false),
            ],
            "lists" => Headers("GET", $"/v1/kv?prefix={ConfinedCluster.ShortKeys}", ends: true),
            "long headers" => Headers("HEAD", "/livez", ends: true, Padding),
            _ => Headers("POST", "/nowhere", ends: false, Padding),
        };

        byte[] Headers(string method, string path, bool ends, params (string, string)[] more) =>
            Http2Frame.Headers(
                stream,
                [
                    (":method", method),
                    (":scheme", "https"),
                    (":path", path),
                    (":authority", "localhost"),
                    ("authorization", $"Bearer {token}"),
                    .. more,
                ],
                ends
            );
    }

    /// <summary>Sends the flood, waits until the node closes the connection, and begins again.</summary>
    /// <returns>How many connections were opened.</returns>
    private static async Task<int> FloodAsync(
        ConfinedCluster nodes,
        SslClientAuthenticationOptions tls,
        byte[] flood,
        CancellationToken over
    )
    {
        int opened = 0;
        while (!over.IsCancellationRequested)
        {
            await Record.ExceptionAsync(async () =>
            {
                using Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                socket.Bind(new IPEndPoint(IPAddress.Parse("127.0.0.10"), 0));
                await socket.ConnectAsync(nodes.EndpointOf(0), over);
                await using SslStream wire = new(new NetworkStream(socket));
                await wire.AuthenticateAsClientAsync(tls, over);
                opened++;
                await wire.WriteAsync(flood, over);
                await wire.CopyToAsync(Stream.Null, over);
            });
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(50));
        }

        return opened;
    }
}
