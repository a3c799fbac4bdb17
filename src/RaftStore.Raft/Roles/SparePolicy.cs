using RaftStore.Raft.Membership;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>Decides which members are dead, and which place among the voters a spare may take (ADR 54). A bad decision cannot break Raft's safety, because it
/// only leads to an ordinary membership change.</summary>
internal sealed class SparePolicy(CoreState state, Replicator replicator)
{
    private Configuration Current => state.Configuration;

    /// <summary>True if a majority of the voters, including this leader, has not heard from a voter or a spare for the grace period.</summary>
    public bool IsDead(NodeId member) => state.RoundTrips.IsSilentForMajority(member) && !replicator.IsResponsive(replicator[member]);

    /// <summary>Finds a place for a spare. A dead voter's place comes before a vacancy, because filling it does not enlarge the quorum.</summary>
    /// <param name="replaced">The dead voter that the spare replaces; none if the spare fills a vacancy, or has to wait.</param>
    /// <returns><see cref="SpareWait.None"/> if there is a place.</returns>
    public SpareWait FindPlace(Member spare, out NodeId replaced)
    {
        // Two voters cannot have the same name, so a spare with a voter's name can take only that voter's place.
        bool hasVotersName = Current.KeepsVote(spare.Replaces);
        SpareWait wait = SpareWait.Vacancy;
        replaced = NodeId.None;
        foreach (Member voter in Current.Voters)
        {
            if (!IsDead(voter.Id) || (hasVotersName && voter.Id != spare.Replaces))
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

        bool fillsVacancy = Current.Voters.Length < Current.WantedVoters && !hasVotersName;
        return fillsVacancy || !replaced.IsNone ? SpareWait.None : wait;
    }
}
