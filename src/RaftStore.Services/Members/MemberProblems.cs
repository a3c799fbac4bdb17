using System.Diagnostics;
using RaftStore.Node;
using RaftStore.Raft.Membership;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Members;

/// <summary>The error responses for a failed membership change or leadership transfer.</summary>
internal static class MemberProblems
{
    /// <summary>The error for a membership change; null if the change succeeded.</summary>
    public static Problem? Of(AdminOutcome outcome, Configuration members)
    {
        string who = members.Find(outcome.Member) is { } member
            ? $"{member.Name} (id {member.Id})"
            : $"the member with the id {outcome.Member}";
        return outcome.Result switch
        {
            AdminResult.Done or AdminResult.Unchanged => null,
            AdminResult.TimedOut => new Problem(
                ProblemType.NotProposed,
                "No leader was found, an earlier change did not finish, or too few voters write. Try again."
            ),
            AdminResult.NoLeader => OutcomeMapper.BeforeWrite(RefusalReason.NoLeader),
            AdminResult.Unknown => new Problem(
                ProblemType.Timeout,
                "The change has not finished yet. GET /v1/cluster shows whether it does."
            ),
            AdminResult.Overloaded => new Problem(ProblemType.Overloaded, "Too many changes are waiting. Try again."),
            AdminResult.NoSuchMember => new Problem(
                ProblemType.MemberNotFound,
                $"The cluster does not have {who}. GET /v1/cluster lists its members."
            ),
            AdminResult.NameOrAddressTaken => Conflict(
                $"{who} already has that name or peer address. Use another, or remove or replace that member first."
            ),
            AdminResult.ClaimedByAnother => Conflict(
                $"{who} already has a data directory, and must not come back without it. Replace the member, or remove it first."
            ),
            AdminResult.NotALearner when members.IsReadReplica(outcome.Member) => Conflict(
                $"{who} is a read replica, and never gets a vote. Remove it, and start it with an empty directory and without --read-replica."
            ),
            AdminResult.NotALearner => Conflict($"{who} already has a vote."),
            AdminResult.NotCaughtUp => Conflict(
                $"{who} does not respond or is too far behind. Wait until GET /v1/cluster shows that it has caught up."
            ),
            AdminResult.TooSmall => Conflict(
                $"{who} has too little memory (--max-memory) or disk space. Give it more, or run kvctl member promote --force."
            ),
            AdminResult.WouldLoseQuorum => Conflict(
                $"Without {who}, too few voters could store a write, or only one of two would be left. ?force=true removes it anyway."
            ),
            AdminResult.NoVoterLeft => Conflict($"{who} is the only voter, and a cluster needs at least one."),
            AdminResult.TooManyMembers => Conflict(
                $"A cluster can have at most {ConfigurationCodec.MaxMembers} members, and {Configuration.MaxReadReplicas} read replicas. Remove one first."
            ),
            AdminResult.NoSuchVoter => Conflict(
                "The leader stays: that member has no vote, or there is no other voter."
            ),
            AdminResult.Lagging => Conflict(
                "That member cannot lead now: it does not respond, or is too far behind (its disk may be full)."
            ),
            AdminResult.TransferFailed => Conflict(
                "The member did not take over within an election timeout. GET /v1/cluster shows who leads now."
            ),
            _ => throw new UnreachableException($"Unknown result {outcome.Result}."),
        };
    }

    /// <summary>
    /// The error for a spare whose name or address belongs to a member. The spare tries again, because that member may
    /// turn out to be dead.
    /// </summary>
    public static Problem NotDeadYet(Member? holder) =>
        new(
            ProblemType.NotProposed,
            $"The member {holder?.Name} at {holder?.PeerAddress} has this node's name or peer address. If it is a "
                + "voter or a spare, this node can join once it has been gone for --dead-member-timeout. Otherwise "
                + "remove it, or use another name and address."
        );

    /// <summary>The error for a change that the cluster's members do not allow.</summary>
    public static Problem Conflict(string detail) => new(ProblemType.MemberConflict, detail);
}
