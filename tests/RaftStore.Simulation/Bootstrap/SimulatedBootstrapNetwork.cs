using System.Net;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>Replaces the sockets of one process that looks for its cluster.</summary>
/// <param name="discovery">
/// The run's DNS and peer ports; null for a machine that starts with <c>--join</c>, and so uses neither.
/// </param>
internal sealed class SimulatedBootstrapNetwork(
    SimulatedWorld world,
    SimulatedBootstrap? discovery,
    BootstrapHost host,
    RandomStream random
) : IBootstrapNetwork
{
    /// <summary>A URL that leads to any running member.</summary>
    public const string LoadBalancerUrl = "http://members:1";

    /// <summary>The URL where clients reach a machine.</summary>
    public static string ClientAddressOf(SimulatedMachine machine) => $"http://{machine.Address}";

    public Task<string[]> ResolveAsync(DiscoveryTarget target) => discovery!.Names.ResolveAsync(host.Machine);

    public async Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs)
    {
        try
        {
            using Connection connection = new(discovery!, host, address);
            byte[]? response = await connection.AskAsync(
                ProtobufMessages.Encode(HandshakeRules.CreateProbe(asker)),
                ProbeClient.MaxResponseBytes,
                timeoutMs
            );
            return new PeerProbeResult(ProbeResponse.Parse(HandshakeFrames.ParseResponse(response)), "");
        }
        catch (HandshakeException exception)
        {
            return new PeerProbeResult(null, exception.Message);
        }
    }

    public Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs) =>
        throw new NotSupportedException("No simulated member runs with --join.");

    public Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs) =>
        Task.FromResult<IBootstrapConnection>(new Connection(discovery!, host, address));

    public Task<(HttpStatusCode Status, string Body)> PostAsync(
        string url,
        byte[] json,
        int timeoutMs,
        CancellationToken cancellationToken
    )
    {
        SimulatedMachine? asked = url.StartsWith(LoadBalancerUrl)
            ? world.DrawRunning(random)
            : world.Machines.LastOrDefault(machine => machine.IsUp && url.StartsWith(ClientAddressOf(machine)));
        return host.AskToJoinAsync(asked ?? throw new HttpRequestException("the connection was refused"), json);
    }

    /// <summary>Both ends of a connection to a peer port. An empty response stands for a closed connection.</summary>
    private sealed class Connection(SimulatedBootstrap discovery, BootstrapHost caller, string address)
        : IBootstrapConnection
    {
        private readonly int _callerIncarnation = caller.Incarnation;
        private (PeerAcceptor Acceptor, IBootstrapHandler? Handler) _accepted;
        private bool _hasShakenHands;
        private bool _isClosed;

        public async Task<byte[]?> AskAsync(byte[] message, int maxResponseBytes, int timeoutMs)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            byte[] response = await discovery.AskAsync(
                caller.Machine,
                address,
                message,
                timeoutMs,
                _hasShakenHands ? Respond : Welcome
            ) ?? throw new HandshakeException("a message did not arrive in time");
            ObjectDisposedException.ThrowIf(_isClosed, this);
            _hasShakenHands = true;
            return response.Length > maxResponseBytes ? throw new HandshakeException("a message is too long")
                : response.Length == 0 ? null
                : response;
        }

        public void Dispose() => _isClosed = true;

        private byte[]? Welcome(BootstrapHost asked, byte[] message) =>
            asked.Serve(acceptor =>
            {
                HandshakeRequest request = ProtobufMessages.TryParse<HandshakeRequest>(message)!;
                if (request.Channel == HandshakeChannel.Probe && asked.IsSearching)
                {
                    discovery.Rules.Asked(caller.Name, _callerIncarnation, asked);
                }

                _accepted = (acceptor, acceptor.Bootstrap);
                return ProtobufMessages.Encode(
                    acceptor.Welcome(request, transport: null, canBootstrap: _accepted.Handler is not null)
                );
            });

        private byte[]? Respond(BootstrapHost asked, byte[] message) =>
            asked.Serve(acceptor =>
            {
                try
                {
                    // A process that has restarted no longer knows the connection.
                    return acceptor == _accepted.Acceptor && _accepted.Handler is { } handler
                        ? handler.Respond(caller.Name, message)
                        : [];
                }
                catch (HandshakeException)
                {
                    return [];
                }
            });
    }
}
