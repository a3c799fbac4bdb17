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

/// <summary>Replaces the short connections of a <see cref="DirectNode"/>.</summary>
/// <param name="discovery">
/// The run's DNS and peer ports; null for a machine that starts without <c>--discover</c>.
/// </param>
internal sealed class SimulatedBootstrapNetwork(
    SimulatedWorld world,
    SimulatedBootstrap? discovery,
    DirectNode host,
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
        if (asker.Cluster != ClusterId.None)
        {
            return ProbeAsMember(asker, address);
        }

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
        Task.FromResult(world.DrawRunning(random) is { } asked ? new ProbedNode(url, asked.Name, world.Cluster) : null);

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

    /// <summary>A member's probe takes no time, so that a restart is a single event.</summary>
    private PeerProbeResult ProbeAsMember(PeerIdentity asker, string address)
    {
        SimulatedMachine? asked = world.Machines.LastOrDefault(machine => machine.Address == address);
        bool isSilent =
            asked is null or { IsPaused: true }
            || world.Network.IsCut(asker.Id, asked.Id)
            || world.Network.IsCut(asked.Id, asker.Id);
        return !isSilent && asked!.Process is { Acceptor: not null } process
            ? new(ProbeResponse.Parse(process.Welcome(HandshakeRules.CreateProbe(asker), host.Machine.Address)), "")
            : new(null, "nobody responds") { IsRefused = !isSilent };
    }

    /// <summary>Both ends of a connection to a peer port. An empty response stands for a closed connection.</summary>
    private sealed class Connection(SimulatedBootstrap discovery, DirectNode caller, string address)
        : IBootstrapConnection
    {
        private readonly int _callerIncarnation = caller.Incarnation;
        private (SimulatedProcess Process, IBootstrapHandler? Handler) _accepted;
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

        /// <returns>Null if no process responds.</returns>
        private static byte[]? Serve(DirectNode asked, Func<SimulatedProcess, byte[]> respond)
        {
            if (asked.Machine is not { Process: { Acceptor: not null } process, IsPaused: false })
            {
                return null;
            }

            byte[] response = process.Call(() => respond(process));
            return asked.Machine.Process == process ? response : null;
        }

        private byte[]? Welcome(DirectNode asked, byte[] message) => Serve(asked, process =>
            {
                HandshakeRequest request = ProtobufMessages.TryParse<HandshakeRequest>(message)!;
                if (request.Channel == HandshakeChannel.Probe && asked.IsSearching)
                {
                    discovery.Rules.Asked(caller.Name, _callerIncarnation, asked);
                }

                _accepted = (process, process.Acceptor!.Bootstrap);
                return ProtobufMessages.Encode(process.Welcome(request, caller.Machine.Address));
            });

        private byte[]? Respond(DirectNode asked, byte[] message) => Serve(asked, process =>
            {
                try
                {
                    // A process that has restarted no longer knows the connection.
                    return process == _accepted.Process && _accepted.Handler is { } handler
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
