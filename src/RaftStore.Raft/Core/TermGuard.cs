using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>
/// Decides which messages and terms this node accepts. In standard Raft (Figure 2 of the paper), a node adopts any
/// higher term it receives. Anybody who can reach a peer port can send a message with an arbitrary term. Because terms
/// never decrease, one message with the highest possible term would prevent every later election.
/// </summary>
/// <remarks>
/// <list type="bullet">
/// <item>A member's term is accepted unless it is implausibly far ahead (<see cref="MaxTermsAhead"/>).</item>
/// <item>While there is a leader, an unknown sender cannot change this node's term or role. Unknown senders cannot be
/// ignored forever, because this node's log may not list a new member yet. A newly added member may even be the only
/// node that can win an election (thesis §4.1). This node therefore accepts messages from unknown senders after a long
/// time without a leader.</item> </list>
/// </remarks>
internal sealed class TermGuard(CoreState state)
{
    /// <summary>
    /// How far a message's term may exceed the highest term that this node has seen from any member. The limit is high
    /// enough for a node to rejoin after twelve days offline, even if the cluster held an election every second.
    /// </summary>
    public const long MaxTermsAhead = 1 << 20;

    /// <summary>
    /// How far a non-member's term may exceed the highest term seen from a member. The limit for non-members is far
    /// below <see cref="MaxTermsAhead"/>. The low limit ensures that the members still accept this node's messages
    /// after it adopts a non-member's term.
    /// </summary>
    public const long MaxNonMemberTermsAhead = MaxTermsAhead / 64;

    /// <summary>
    /// The highest term accepted from a member. The terms of non-members are not counted, because non-members could
    /// then raise this node's term step by step, until the members rejected its messages.
    /// </summary>
    private long _highestMemberTerm = state.Term;

    /// <summary>
    /// True if this node accepts this kind of message from the message's sender. A removed node may not campaign. A
    /// response from a non-member is accepted only if this node expects it. A leader that is being removed from the
    /// cluster may keep sending messages until its removal is committed.
    /// </summary>
    public bool MayReceive(Message message, Role role) =>
        message switch
        {
            PreVoteRequest or VoteRequest => !state.Configuration.WasRemoved(message.From) && !state.IsReadReplica,

            // A removed member may still transfer leadership, and may acknowledge the entry that removed it. A removed
            // member's messages must not raise this node's term.
            _ when state.IsRemoved(message.From) => message.Term == state.Term
                && (message is TimeoutNow || role.ExpectsResponsesFrom(message.From)),
            AppendEntries or Heartbeat or InstallSnapshot or TimeoutNow => true,
            _ => state.Configuration.IsMember(message.From) || role.ExpectsResponsesFrom(message.From),
        };

    /// <summary>True if the sender may raise this node's term to the term in the message.</summary>
    public bool IsPlausible(Message message, Role role) => IsPlausible(message.Term, IsTrusted(message.From, role));

    /// <summary>
    /// True if this node accepts the message and its term. The message's term must not be below this node's term.
    /// </summary>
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

    private bool IsPlausible(long term, bool isTrusted) =>
        isTrusted
            ? term <= _highestMemberTerm + MaxTermsAhead
            : state.IsLongWithoutLeader && term <= _highestMemberTerm + MaxNonMemberTermsAhead;

    // Besides the known members, trust the current leader and the candidate that this node voted for. A leader or a
    // candidate may have joined so recently that this node's log does not list it yet.
    private bool IsTrusted(NodeId from, Role role) =>
        state.Knows(from)
        || role.LeaderId == from
        || state.HardState.VotedFor == from
        || role.ExpectsResponsesFrom(from);
}
