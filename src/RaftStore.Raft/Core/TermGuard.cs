using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>Decides which messages and terms this node accepts. In Figure 2, a node adopts any higher term it receives. However, anybody who can reach a peer
/// port can send a message with any term. Because terms never decrease, one message with the highest possible term would prevent every later
/// election.</summary>
/// <remarks>
/// <list type="bullet">
/// <item>A member's term is accepted unless it is implausibly far ahead (<see cref="MaxTermsAhead"/>).</item>
/// <item>While there is a leader, an unknown sender cannot change this node's term or role. However, an unknown sender may be a new member that is not in this
/// node's log yet. The new member may even be the only node that can win an election (thesis §4.1). An unknown sender is therefore accepted once this node has
/// had no leader for a long time.</item> </list>
/// </remarks>
internal sealed class TermGuard(CoreState state)
{
    /// <summary>How far a term may exceed the highest term seen from a member. At one election per second, reaching this limit takes twelve days, so a node
    /// that was offline can still rejoin.</summary>
    public const long MaxTermsAhead = 1 << 20;

    /// <summary>How far a non-member's term may exceed the highest term seen from a member. This limit is far below <see cref="MaxTermsAhead"/>, so that the
    /// other members still accept this node's messages after it adopts a non-member's term.</summary>
    public const long MaxNonMemberTermsAhead = MaxTermsAhead / 64;

    /// <summary>The highest term accepted from a member. Terms from non-members are not recorded. If their terms were recorded, non-members could keep raising
    /// this node's term until the members rejected this node's messages.</summary>
    private long _highestMemberTerm = state.Term;

    /// <summary>True if this sender may send this kind of message. A removed node may not campaign. A response is accepted only if a request was sent to that
    /// node. Messages from a leader are accepted until that leader's removal is committed.</summary>
    public bool MayReceive(Message message, Role role) => message switch
    {
        PreVoteRequest or VoteRequest => !state.Configuration.WasRemoved(message.From) && !state.IsReadReplica,

        // A removed member may still transfer its leadership and acknowledge its own removal. A removed member's messages must not raise this node's term.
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

    // Also trust the leader, and the candidate that this node voted for. The leader or the candidate may be a new member that is not in this node's log yet.
    private bool IsTrusted(NodeId from, Role role)
        => state.Knows(from) || role.LeaderId == from || state.HardState.VotedFor == from || role.ExpectsResponsesFrom(from);
}
