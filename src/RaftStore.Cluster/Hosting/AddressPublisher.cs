using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Updates this node's addresses in the configuration if they have changed, so that a node can restart on another
/// machine or port without manual steps. The addresses are published only once after startup, so that an operator can
/// change them later.
/// </summary>
internal sealed class AddressPublisher(LocalNode node, PeerIdentity self, ILogger log)
{
    /// <summary>Time for this node to apply an update that may have succeeded, in milliseconds.</summary>
    private const int ApplyMs = 250;

    /// <summary>Time to wait after a failed attempt, in milliseconds.</summary>
    private const int RetryMs = 2000;

    /// <summary>Timeout of one attempt, in milliseconds.</summary>
    private const int AttemptMs = 5000;

    /// <summary>Builds the membership change that updates this node's addresses.</summary>
    /// <returns>Null if the configuration needs no address update.</returns>
    public static MemberUpdate? FindChange(PeerIdentity self, Configuration members)
    {
        if (members.Find(self.Id) is not { } entry)
        {
            return null;
        }

        // An address with port 0 is never published, because nobody could connect to it.
        bool isPeerNew =
            !string.Equals(entry.PeerAddress, self.PeerAddress, StringComparison.OrdinalIgnoreCase)
            && HostPort.TryParse(self.PeerAddress, out HostPort peer)
            && peer.Port != 0;

        bool isClientNew =
            !string.Equals(entry.ClientAddress, self.ClientAddress, StringComparison.OrdinalIgnoreCase)
            && ClientUrl.TryParse(self.ClientAddress, out ClientUrl client)
            && client.Endpoint.Port != 0;

        // The Raft configuration has no client address for an initial member. Peers learn the client address from
        // handshakes, so the address need not be written to the Raft log.
        bool needsUpdate = isPeerNew || (isClientNew && entry.ClientAddress.Length > 0);
        return needsUpdate
            ? new MemberUpdate(
                self.Id,
                isPeerNew ? self.PeerAddress : null,
                isClientNew ? self.ClientAddress : null,
                Instance: null
            )
            : null;
    }

    /// <summary>Runs until the configuration has this node's current addresses, or until the node stops.</summary>
    public async Task RunAsync()
    {
        bool hasLoggedMove = false;
        AdminResult? lastLogged = null;
        while (await node.Changes.WaitUntilAsync(CanDecide, isBackground: true))
        {
            ReplicaStatus status = node.Status;
            if (FindChange(self, status.AppliedConfiguration) is not { } change)
            {
                if (hasLoggedMove)
                {
                    DiscoveryLog.Moved(log, self.Id, status.Term, status.AppliedIndex);
                }

                return;
            }

            if (!hasLoggedMove)
            {
                Member entry = status.AppliedConfiguration.Find(self.Id)!;
                string oldClient = entry.ClientAddress.Length > 0 ? entry.ClientAddress : "none";
                DiscoveryLog.Moving(log, self.Id, entry.PeerAddress, oldClient, self.PeerAddress, self.ClientAddress);
                hasLoggedMove = true;
            }

            AdminOutcome outcome = await node.StartedReplica.ChangeMembershipAsync(
                change,
                node.Clock.NowMs + AttemptMs
            );
            if (outcome.Result == AdminResult.NameOrAddressTaken && await TryReleaseOldAddressAsync(change))
            {
                continue;
            }

            // Each result below means that the address update may have been applied. The next loop iteration checks the
            // configuration to find out.
            bool mayBeDone =
                outcome.Result
                is AdminResult.Done
                    or AdminResult.Unchanged
                    or AdminResult.Unknown
                    or AdminResult.TimedOut
                    or AdminResult.NoLeader;
            if (!mayBeDone && lastLogged != outcome.Result)
            {
                DiscoveryLog.NotMoved(log, self.Id, outcome.Result);
                lastLogged = outcome.Result;
            }

            await node.DelayAsync(mayBeDone ? ApplyMs : RetryMs);
        }
    }

    /// <summary>
    /// Members that have swapped addresses would wait for each other forever, because no two entries may have the same
    /// address. So this node first lists its new address with a zero before the port (host:07500). No other entry has
    /// that text, it still leads to this node, and it releases the old address.
    /// </summary>
    /// <returns>
    /// True if the member list has changed. False also if this node does not respond at the address, which then really
    /// is another member's.
    /// </returns>
    private async Task<bool> TryReleaseOldAddressAsync(MemberUpdate change)
    {
        string padded = self.PeerAddress.Insert(self.PeerAddress.LastIndexOf(':') + 1, "0");
        if (node.Status.Configuration.Find(self.Id)?.PeerAddress == padded)
        {
            return false;
        }

        PeerProbeResult responder = await node.ProbeAsync(self.PeerAddress, AttemptMs);
        if (responder.Node?.Incarnation != self.Incarnation)
        {
            return false;
        }

        AdminOutcome outcome = await node.StartedReplica.ChangeMembershipAsync(
            change with
            {
                PeerAddress = padded,
            },
            node.Clock.NowMs + AttemptMs
        );
        return outcome.Result == AdminResult.Done;
    }

    // Only a node that has caught up may conclude that its addresses are right: an entry that it has not applied yet
    // may change them. FreshAsOfMs is negative while the node does not know that it has caught up.
    private bool CanDecide() =>
        node.Status is { Leader.IsNone: false, IsRemoved: false } status
        && status.AppliedConfiguration.IsMember(self.Id)
        && (status.FreshAsOfMs >= 0 || FindChange(self, status.AppliedConfiguration) is not null);
}
