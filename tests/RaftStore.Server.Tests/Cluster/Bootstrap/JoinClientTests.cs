using System.Collections;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Daemon.CommandLine;

namespace RaftStore.Cluster.Tests.Bootstrap;

public sealed class JoinClientTests
{
    // Defect: with a peer address in --join, it said "An error occurred while sending the request".
    [Fact]
    public async Task Detail_PeerPortAsked_SaysToUseTheClientUrl()
    {
        using var peerPort = new TcpListener(IPAddress.Loopback, 0);
        peerPort.Start();
        string url = $"http://{peerPort.LocalEndpoint}";
        ServerSettings settings = SettingSources.Load(
            ["--name", "n4", "--join", url],
            new Hashtable(),
            "/nowhere/appsettings.json",
            TextWriter.Null
        )!;
        PeerNetwork peers = new(
            new PeerLimits { SilenceTimeoutMs = 20_000 },
            new PeerSockets(new PeerCounterCollector()),
            NullLogger.Instance
        );
        BootstrapEnvironment environment = BootstrapEnvironment.OfSystem(
            peers,
            Supervisors.Strict(),
            joinTokenFile: null
        );
        using JoinClient exchange = new(settings, instance: 1, () => [url], environment, NullLogger.Instance);

        Task running = exchange.RunAsync();
        using (Socket connection = await peerPort.AcceptSocketAsync())
        {
            await connection.ReceiveAsync(new byte[4096]);
        }

        Eventually.True(
            () => exchange.Detail.Contains("use the member's client URL"),
            "the advice names the client URL"
        );
        exchange.Dispose();
        await running;
    }
}
