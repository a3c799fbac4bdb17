using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>Decides which messages count, and how high a term this node accepts. In Figure 2, a node adopts any higher term it hears of. But anybody who can
/// reach a peer port can send one, and a term never goes back: one message with the highest possible term would prevent every later election.</summary>
/// <remarks>
/// <list type="bullet">
/// <item>This node accepts a member's term if elections could have raised it that far.</item>
/// <item>A node that is in no known configuration changes neither term nor role while there is a leader. It may still be a member, through entries that are
/// missing here, and may hold the only log that can win an election (thesis §4.1). So it is heard once there has been no leader for a long time.</item>
/// </list>
/// </remarks>
internal sealed class TermGuard(CoreState state)
{
    /// <summary>How far a term may lie above the highest that a member has used: as far as one election a second would raise it in twelve days. A node that
    /// was away still has its old term, and no cluster gets further ahead than this in the meantime.</summary>
    public const long MaxTermsAhead = 1 << 20;

    /// <summary>The same limit for a non-member. It is so small that the members still accept this node's term after it has adopted one from a
    /// non-member.</summary>
    public const long MaxNonMemberTermsAhead = MaxTermsAhead / 64;

    /// <summary>The highest term that this node accepted from a member. Terms from others do not count, so that they cannot lead this node out of the
    /// members' reach step by step.</summary>
    private long _spoken = state.Term;

    /// <summary>True if that kind of message is useful from that sender. A removed node cannot disturb the others by campaigning, and an answer is
    /// useful only from a node that was asked. A leader is heard until its removal is committed: it may be about to leave, or may be new here.</summary>
    public bool MayHear(Message message, Role role) => message switch
    {
        PreVoteRequest or VoteRequest => !state.Configuration.WasRemoved(message.From),

        // A removed member still transfers its leadership, and acknowledges the entry that removed it. It never raises a term.
        _ when state.IsRemoved(message.From) => message.Term == state.Term && (message is TimeoutNow || role.AwaitsAnswersOf(message.From)),
        AppendEntries or Heartbeat or InstallSnapshot or TimeoutNow => true,
        _ => state.Configuration.IsMember(message.From) || role.AwaitsAnswersOf(message.From),
    };

    /// <summary>True if that sender may move this node to the term it names.</summary>
    public bool IsCredible(Message message, Role role) => IsCredible(message.Term, IsTrusted(message.From, role));

    /// <summary>True if this node accepts the message and its term, which is not below its own.</summary>
    public bool Believes(Message message, Role role)
    {
        bool isTrusted = IsTrusted(message.From, role);
        if (!IsCredible(message.Term, isTrusted))
        {
            return false;
        }

        if (isTrusted)
        {
            _spoken = Math.Max(_spoken, message.Term);
        }

        return true;
    }

    private bool IsCredible(long term, bool isTrusted)
        => isTrusted ? term <= _spoken + MaxTermsAhead : state.IsLongWithoutLeader && term <= _spoken + MaxNonMemberTermsAhead;

    // This node may not know yet that its leader, or the candidate it voted for, is a member.
    private bool IsTrusted(NodeId from, Role role)
        => state.Knows(from) || role.LeaderId == from || state.HardState.VotedFor == from || role.AwaitsAnswersOf(from);
}
