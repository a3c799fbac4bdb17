using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>Updates this node's addresses in the configuration if they have changed, so that a node can restart on another machine or port without manual
/// steps. The addresses are published only once after startup, so that an operator can change them later.</summary>
internal sealed class AddressPublisher : IDisposable
{
    /// <summary>Time between two checks, in milliseconds.</summary>
    private const int PollMs = 250;

    /// <summary>Time to wait after a failed attempt, in milliseconds.</summary>
    private const int RetryMs = 2000;

    /// <summary>Timeout of one attempt, in milliseconds.</summary>
    private const int AttemptMs = 5000;

    private readonly Replica _replica;
    private readonly NodeClock _clock;
    private readonly PeerIdentity _self;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();

    /// <summary>Creates the publisher. The publisher does nothing until <see cref="Start"/> is called.</summary>
    public AddressPublisher(Replica replica, NodeClock clock, PeerIdentity self, ILogger log)
    {
        _replica = replica;
        _clock = clock;
        _self = self;
        _log = log;
    }

    /// <summary>Starts a background task that runs until the configuration has this node's current addresses.</summary>
    public void Start() => _ = Task.Run(RunAsync);

    /// <inheritdoc/>
    public void Dispose() => _stop.Cancel();

    /// <summary>Builds the membership change that updates this node's addresses.</summary>
    /// <returns>Null if the configuration needs no address update.</returns>
    public static MemberUpdate? FindChange(PeerIdentity self, Configuration members)
    {
        if (members.Find(self.Id) is not { } entry)
        {
            return null;
        }

        bool isPeerNew = !string.Equals(entry.PeerAddress, self.PeerAddress, StringComparison.OrdinalIgnoreCase)
            && HostPort.TryParse(self.PeerAddress, out HostPort peer) && peer.Port != 0;

        bool isClientNew = !string.Equals(entry.ClientAddress, self.ClientAddress, StringComparison.OrdinalIgnoreCase)
            && ClientUrl.TryParse(self.ClientAddress, out ClientUrl client) && client.Endpoint.Port != 0;

        // The Raft configuration has no client address for an initial member. Peers learn the client address from handshakes, so the address need not be
        // written to the Raft log.
        bool isWorthIt = isPeerNew || (isClientNew && entry.ClientAddress.Length > 0);
        return isWorthIt ? new MemberUpdate(self.Id, isPeerNew ? self.PeerAddress : null, isClientNew ? self.ClientAddress : null, Instance: null) : null;
    }

    private async Task RunAsync()
    {
        bool isMoving = false;
        AdminResult? told = null;
        try
        {
            while (!_stop.IsCancellationRequested)
            {
                await Task.Delay(PollMs, _stop.Token);
                NodeStatus status = _replica.Status;
                bool canLook = !status.Leader.IsNone && !status.IsRemoved && status.AppliedConfiguration.IsMember(_self.Id);
                if (!canLook)
                {
                    continue;
                }

                if (FindChange(_self, status.AppliedConfiguration) is not { } change)
                {
                    if (isMoving)
                    {
                        DiscoveryLog.Moved(_log, _self.Id, status.Term, status.AppliedIndex);
                    }

                    return;
                }

                if (!isMoving)
                {
                    Member entry = status.AppliedConfiguration.Find(_self.Id)!;
                    string oldClient = entry.ClientAddress.Length > 0 ? entry.ClientAddress : "none";
                    DiscoveryLog.Moving(_log, _self.Id, entry.PeerAddress, oldClient, _self.PeerAddress, _self.ClientAddress);
                    isMoving = true;
                }

                AdminOutcome outcome = await _replica.ChangeMembershipAsync(change, _clock.NowMs + AttemptMs);

                // Each result below means that the address update may have been applied. The next loop iteration checks the configuration to find out.
                bool mayBeDone = outcome.Result is AdminResult.Done or AdminResult.Unchanged or AdminResult.Unknown or AdminResult.TimedOut
                    or AdminResult.NoLeader;
                if (!mayBeDone && told != outcome.Result)
                {
                    DiscoveryLog.NotMoved(_log, _self.Id, outcome.Result);
                    told = outcome.Result;
                }

                await Task.Delay(mayBeDone ? PollMs : RetryMs, _stop.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }
}
