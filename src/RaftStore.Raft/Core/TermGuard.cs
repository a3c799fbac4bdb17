using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>Decides which messages and terms this node accepts. In Figure 2, a node adopts any higher term it hears of. But anybody who can reach a peer port
/// can send a term, and a term never goes back: one message with the highest possible term would prevent every later election.</summary>
/// <remarks>
/// <list type="bullet">
/// <item>This node accepts a member's term if elections could have raised the term that far.</item>
/// <item>While there is a leader, a sender that is in no known configuration cannot change this node's term or role. But entries that this node lacks may have
/// added the sender, and only its log may be able to win an election (thesis §4.1). So its messages are accepted after a long time without a leader.</item>
/// </list> </remarks>
internal sealed class TermGuard(CoreState state)
{
    /// <summary>How far a term may be above the highest one that a member has used. One election per second would take twelve days to get there, so a node that
    /// was away can still rejoin.</summary>
    public const long MaxTermsAhead = 1 << 20;

    /// <summary>How far a non-member's term may be above the highest term that a member has used. The limit is small, so that the members still accept this
    /// node's term after it has adopted a non-member's term.</summary>
    public const long MaxNonMemberTermsAhead = MaxTermsAhead / 64;

    /// <summary>The highest term accepted from a member. Terms from non-members are not recorded here: otherwise non-members could raise this node's term step
    /// by step, until the members refuse it.</summary>
    private long _highestMemberTerm = state.Term;

    /// <summary>True if this sender may send this kind of message. A removed node may not campaign, and a response is accepted only from a node that was asked.
    /// A leader's messages are accepted until its removal is committed.</summary>
    public bool MayReceive(Message message, Role role) => message switch
    {
        PreVoteRequest or VoteRequest => !state.Configuration.WasRemoved(message.From),

        // A removed member still transfers its leadership, and acknowledges the entry that removed it. It never raises a term.
        _ when state.IsRemoved(message.From) => message.Term == state.Term && (message is TimeoutNow || role.ExpectsResponsesFrom(message.From)),
        AppendEntries or Heartbeat or InstallSnapshot or TimeoutNow => true,
        _ => state.Configuration.IsMember(message.From) || role.ExpectsResponsesFrom(message.From),
    };

    /// <summary>True if the sender may raise this node's term to the term in the message.</summary>
    public bool IsPlausible(Message message, Role role) => IsPlausible(message.Term, IsTrusted(message.From, role));

    /// <summary>True if this node accepts the message and its term. The message's term must not be below this node's term.</summary>
    public bool TryAcceptTerm(Message message, Role role)
    {
        bool isTrusted = IsTrusted(message.From, role);
        if (!IsPlausible(message.Term, isTrusted))
        {
            return false;
        }

        if (isTrusted)
        {
            _highestMemberTerm = Math.Max(_highestMemberTerm, message.Term);
        }

        return true;
    }

    private bool IsPlausible(long term, bool isTrusted)
        => isTrusted ? term <= _highestMemberTerm + MaxTermsAhead : state.IsLongWithoutLeader && term <= _highestMemberTerm + MaxNonMemberTermsAhead;

    // This node may not know yet that its leader, or the candidate it voted for, is a member.
    private bool IsTrusted(NodeId from, Role role)
        => state.Knows(from) || role.LeaderId == from || state.HardState.VotedFor == from || role.ExpectsResponsesFrom(from);
}
