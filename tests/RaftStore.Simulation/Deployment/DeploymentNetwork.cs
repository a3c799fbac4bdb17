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
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Replaces DNS and the short connections of one process: probes, the bootstrap, and requests to join.
/// </summary>
internal sealed class DeploymentNetwork(DeployedCluster cluster, DeployedNode caller, SimulatedProcess process)
    : IBootstrapNetwork
{
    private const string NoResponse = "nobody responds";

    /// <summary>How many probes wait for a node that does not respond.</summary>
    public int OpenProbes { get; private set; }

    public Task<string[]> ResolveAsync(DiscoveryTarget target) =>
        Task.FromResult(caller.Group.Select(node => node.Address).ToArray());

    public async Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs)
    {
        bool isSilent = cluster.IsSilent(caller, address);
        OpenProbes += isSilent ? 1 : 0;
        SimulatedProcess? asked = await ReachAsync(address, timeoutMs);
        OpenProbes -= isSilent ? 1 : 0;
        PeerProbeResult result = asked is null
            ? new(null, NoResponse) { IsRefused = !isSilent }
            : new(ProbeResponse.Parse(asked.Welcome(HandshakeRules.CreateProbe(asker), caller.Address)), "");

        // The response may be out of date when it arrives.
        await process.Node.DelayAsync(isSilent ? 0 : 1);
        return result;
    }

    public async Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs) =>
        await ReachAsync(new Uri(url).Authority, timeoutMs) is { } asked
            ? new ProbedNode(url, asked.Machine.Name, asked.Node.Cluster)
            : null;

    public Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs) =>
        Task.FromResult<IBootstrapConnection>(new Connection(this, caller, address));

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
                .Machine.Deployed!.AddMemberAsync(
                    JsonSerializer.Deserialize(json, ApiJson.Default.AddMemberRequest)!,
                    NodeId.None
                )
                .WaitAsync(TimeSpan.FromMilliseconds(timeoutMs), process.Node.Time, cancellationToken);
            return SimulatedJoinEndpoint.ResponseTo(outcome, asked.Node.Cluster);
        }
        catch (TimeoutException)
        {
            throw new HttpRequestException(NoResponse);
        }
    }

    /// <returns>The process that responds at the address; null if there is none.</returns>
    private async Task<SimulatedProcess?> ReachAsync(string address, int timeoutMs)
    {
        bool isSilent = cluster.IsSilent(caller, address);
        await process.Node.DelayAsync(isSilent ? timeoutMs : 1);
        return isSilent ? null : cluster.ResponderAt(caller, address);
    }

    /// <summary>Both ends of a connection between initial members.</summary>
    private sealed class Connection(DeploymentNetwork network, DeployedNode from, string address) : IBootstrapConnection
    {
        private (SimulatedProcess Process, IBootstrapHandler? Handler)? _accepted;
        private bool _isClosed;

        public async Task<byte[]?> AskAsync(byte[] message, int maxResponseBytes, int timeoutMs)
        {
            SimulatedProcess asked = await network.ReachAsync(address, timeoutMs)
                ?? throw new HandshakeException(NoResponse);
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (_accepted is not { } accepted)
            {
                _accepted = (asked, asked.Acceptor!.Bootstrap);
                return ProtobufMessages.Encode(
                    asked.Welcome(ProtobufMessages.TryParse<HandshakeRequest>(message)!, from.Address)
                );
            }

            // A process that has restarted no longer knows the connection.
            return asked == accepted.Process ? asked.Call(() => accepted.Handler?.Respond(from.Name, message)) : null;
        }

        public void Dispose() => _isClosed = true;
    }
}
