using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Keeps a stopping node alive while the leader gives its vote to a spare (ADR 54). The change needs a majority of the
/// old voters, and without this node there may be none.
/// </summary>
internal static class VoteHandover
{
    /// <summary>A change of the leader and three of the configuration take about this many syncs in a row.</summary>
    private const int Syncs = 10;

    /// <summary>Waits until the node may go. Call <see cref="Replica.Drain"/> first, which tells the leader.</summary>
    /// <param name="isConnected">Tells whether a member has a connection to this node.</param>
    /// <param name="maxElectionTimeoutMs">The wait ends after twice this time, plus that of the syncs.</param>
    /// <returns>False if the wait has timed out.</returns>
    public static Task<bool> WaitAsync(Replica replica, Func<NodeId, bool> isConnected, int maxElectionTimeoutMs)
    {
        long timeoutMs = (2 * maxElectionTimeoutMs) + (Syncs * replica.Status.SyncLatency.P50Microseconds / 1000);
        return replica.WaitUntilAsync(() => MayGo(replica.Status, isConnected), (int)timeoutMs);
    }

    private static bool MayGo(ReplicaStatus status, Func<NodeId, bool> isConnected)
    {
        Configuration members = status.AppliedConfiguration;
        if (members.IsJoint || status.Configuration.IsJoint)
        {
            return false;
        }

        bool hasSpare = members.Learners.Any(spare =>
            spare is { IsSpare: true, IsStopped: false } && isConnected(spare.Id)
        );
        if (hasSpare && members.IsVoter(status.Id))
        {
            return false;
        }

        // The mark is for a spare that comes later. Without a leader, it cannot be stored.
        return status.IsLeaderless || members.Find(status.Id) is not { IsStopped: false };
    }
}
