using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Keeps a stopping node alive while the leader gives its vote to a spare (ADR 54). The change needs a majority of the
/// old voters, and without this node there may be none.
/// </summary>
internal static class VoteHandover
{
    /// <summary>Waits until the node may go. Call <see cref="Replica.Drain"/> first, which tells the leader.</summary>
    /// <param name="isConnected">Tells whether a member has a connection to this node.</param>
    /// <param name="maxElectionTimeoutMs">The wait ends after twice this time, which allows for one election.</param>
    public static Task WaitAsync(Replica replica, Func<NodeId, bool> isConnected, int maxElectionTimeoutMs) =>
        replica.WaitUntilAsync(() => MayGo(replica.Status, isConnected), 2 * maxElectionTimeoutMs);

    private static bool MayGo(ReplicaStatus status, Func<NodeId, bool> isConnected)
    {
        Configuration members = status.AppliedConfiguration;
        if (status.IsLeaderless || members.Find(status.Id) is not { } self)
        {
            return true;
        }

        if (!self.IsStopped || members.IsJoint || status.Configuration.IsJoint)
        {
            return false;
        }

        return !members.IsVoter(self.Id)
            || !members.Learners.Any(spare => spare is { IsSpare: true, IsStopped: false } && isConnected(spare.Id));
    }
}
