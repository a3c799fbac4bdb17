using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Membership;

/// <summary>Translates the core's refusals into results for callers.</summary>
internal static class AdminResults
{
    public static AdminResult Of(MembershipStatus status) => status switch
    {
        MembershipStatus.Unchanged => AdminResult.Unchanged,
        MembershipStatus.NoSuchMember => AdminResult.NoSuchMember,
        MembershipStatus.NameOrAddressTaken => AdminResult.NameOrAddressTaken,
        MembershipStatus.ClaimedByAnother => AdminResult.ClaimedByAnother,
        MembershipStatus.NotALearner => AdminResult.NotALearner,
        MembershipStatus.NotCaughtUp => AdminResult.NotCaughtUp,
        MembershipStatus.WouldLoseQuorum => AdminResult.WouldLoseQuorum,
        MembershipStatus.NoVoterLeft => AdminResult.NoVoterLeft,
        MembershipStatus.TooManyMembers => AdminResult.TooManyMembers,
        _ => throw new NotSupportedException($"Unknown status {status}."),
    };

    public static AdminResult Of(TransferStatus status) => status switch
    {
        TransferStatus.AlreadyLeader => AdminResult.Unchanged,
        TransferStatus.NoSuchVoter => AdminResult.NoSuchVoter,
        TransferStatus.Lagging => AdminResult.Lagging,
        _ => throw new NotSupportedException($"Unknown status {status}."),
    };
}
