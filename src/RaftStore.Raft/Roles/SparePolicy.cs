using RaftStore.Raft.Membership;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Decides which members are dead, and which place among the voters a spare may take (ADR 54). A spare is a learner
/// that waits for such a place. A bad decision cannot break Raft's safety, because it only leads to an ordinary
/// membership change.
/// </summary>
internal sealed class SparePolicy(CoreState state, Replicator replicator)
{
    private Configuration Current => state.Configuration;

    /// <summary>
    /// True if a majority of the voters, including this leader, has not heard from a voter or a spare for the grace
    /// period.
    /// </summary>
    public bool IsDead(NodeId member) =>
        state.RoundTrips.IsSilentForMajority(member) && !replicator.IsResponsive(replicator[member]);

    /// <summary>
    /// Finds a place for a spare. A dead voter's place comes before a vacancy, because filling it does not enlarge the
    /// quorum.
    /// </summary>
    /// <param name="replaced">
    /// The dead voter that the spare replaces; none if the spare fills a vacancy, or has to wait.
    /// </param>
    /// <returns><see cref="SpareWait.None"/> if there is a place.</returns>
    public SpareWait FindPlace(Member spare, out NodeId replaced)
    {
        // Two voters cannot have the same name or address, so a spare with a voter's name or address can take only that
        // voter's place.
        Member? predecessor = Current.Voters.FirstOrDefault(voter => voter.Id == spare.Replaces)
            ?? Current.Voters.FirstOrDefault(voter => voter.PeerAddress == spare.PeerAddress);
        SpareWait wait = SpareWait.Vacancy;
        replaced = NodeId.None;
        foreach (Member voter in Current.Voters)
        {
            if (!IsDead(voter.Id) || (predecessor is not null && voter != predecessor))
            {
                continue;
            }

            if (!ZoneQuorum.IsKept(Current.Voters, Current.Voters.Replace(voter, spare)))
            {
                wait = SpareWait.Zone;
            }
            else if (replaced.IsNone || voter.Zone == spare.Zone)
            {
                replaced = voter.Id;
            }
        }

        if (!replaced.IsNone)
        {
            return SpareWait.None;
        }

        if (predecessor is not null || Current.Voters.Length >= Current.WantedVoters)
        {
            return wait;
        }

        return WouldCrowdZone(spare) ? SpareWait.Zone : SpareWait.None;
    }

    /// <summary>
    /// True if the spare would give its zone a majority of the wanted voters, although three zones could survive the
    /// loss of any one.
    /// </summary>
    private bool WouldCrowdZone(Member spare)
    {
        IEnumerable<Member> candidates = Current.Voters.Concat(Current.Learners.Where(learner => learner.IsSpare));
        int zones = candidates.Select(member => member.Zone).Where(zone => zone.Length > 0).Distinct().Count();
        int votersInZone = Current.Voters.Count(voter => voter.Zone == spare.Zone) + 1;
        return zones >= 3 && spare.Zone.Length > 0 && votersInZone >= Majority.Of(Current.WantedVoters);
    }
}
