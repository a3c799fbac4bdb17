using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Quorum;

/// <summary>
/// Whether voters keep a majority when a zone fails. A voter without a zone could be anywhere, so it is assumed to fail
/// with every zone.
/// </summary>
public static class ZoneQuorum
{
    /// <summary>True if a majority of the voters remains without the zone.</summary>
    /// <param name="isUp">Returns whether a voter is up; null to assume that all voters are up.</param>
    public static bool Survives(IReadOnlyCollection<Member> voters, string zone, Func<NodeId, bool>? isUp = null) =>
        2 * voters.Count(voter => voter.Zone != zone && voter.Zone.Length > 0 && (isUp is null || isUp(voter.Id)))
        > voters.Count;
}
