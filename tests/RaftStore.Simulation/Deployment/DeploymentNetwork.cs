using System.Net;
using System.Text.Json;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Contracts;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Services.Members;
using RaftStore.Simulation.Membership;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Replaces DNS and the short connections of one process: probes, the bootstrap, and requests to join.
/// </summary>
internal sealed class DeploymentNetwork(DeployedCluster cluster, NodeProcess caller) : IBootstrapNetwork
{
    private const string NoResponse = "nobody responds";

    public Task<string[]> ResolveAsync(DiscoveryTarget target) =>
        Task.FromResult(caller.Node.Group.Select(node => node.Address).ToArray());

    public async Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs) =>
        await ReachAsync(address, timeoutMs) is { } asked
            ? new PeerProbeResult(
                ProbeResponse.Parse(asked.Welcome(HandshakeRules.CreateProbe(asker), caller.Node)),
                ""
            )
            : new PeerProbeResult(null, NoResponse) { IsRefused = !cluster.IsSilent(caller.Node, address) };

    public Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs) =>
        throw new NotSupportedException("No simulated member runs with --join.");

    public Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs) =>
        Task.FromResult<IBootstrapConnection>(new Connection(this, caller.Node, address));

    public async Task<(HttpStatusCode Status, string Body)> PostAsync(
        string url,
        byte[] json,
        int timeoutMs,
        CancellationToken cancellationToken
    )
    {
        if (await ReachAsync(new Uri(url).Authority, timeoutMs) is not { Transport: not null } asked)
        {
            throw new HttpRequestException(NoResponse);
        }

        try
        {
            MemberChangeOutcome outcome = await asked
                .AddMemberAsync(JsonSerializer.Deserialize(json, ApiJson.Default.AddMemberRequest)!, NodeId.None)
                .WaitAsync(TimeSpan.FromMilliseconds(timeoutMs), caller.Time, cancellationToken);
            return SimulatedJoinEndpoint.ResponseTo(outcome, asked.Cluster);
        }
        catch (TimeoutException)
        {
            throw new HttpRequestException(NoResponse);
        }
    }

    /// <returns>The process that responds at the address; null if there is none.</returns>
    private async Task<NodeProcess?> ReachAsync(string address, int timeoutMs)
    {
        await caller.DelayAsync(cluster.IsSilent(caller.Node, address) ? timeoutMs : 1);
        return cluster.ResponderAt(caller.Node, address);
    }

    /// <summary>Both ends of a connection between initial members.</summary>
    private sealed class Connection(DeploymentNetwork network, DeployedNode from, string address) : IBootstrapConnection
    {
        private (NodeProcess Process, IBootstrapHandler? Handler)? _accepted;
        private bool _isClosed;

        public async Task<byte[]?> AskAsync(byte[] message, int maxResponseBytes, int timeoutMs)
        {
            NodeProcess asked = await network.ReachAsync(address, timeoutMs)
                ?? throw new HandshakeException(NoResponse);
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (_accepted is not { } accepted)
            {
                _accepted = (asked, asked.Bootstrap);
                return ProtobufMessages.Encode(
                    asked.Welcome(ProtobufMessages.TryParse<HandshakeRequest>(message)!, from)
                );
            }

            // A process that has restarted no longer knows the connection.
            return asked == accepted.Process ? asked.Call(() => accepted.Handler?.Respond(from.Name, message)) : null;
        }

        public void Dispose() => _isClosed = true;
    }
}
