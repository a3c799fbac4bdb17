using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// The base class of the Raft roles (thesis Figure 3.3). Each instance holds the role-specific state, and is replaced
/// when the role or the term changes. Each input method returns the node's next role, which may be the same instance.
/// </summary>
/// <remarks>A role receives only messages of the current term, because the node handles other terms first.</remarks>
internal abstract class Role(CoreState state)
{
    /// <summary>The state that all roles share.</summary>
    protected CoreState State { get; } = state;

    public abstract RaftRole Kind { get; }

    /// <summary>The leader of this term, if known.</summary>
    public virtual NodeId LeaderId => NodeId.None;

    /// <summary>
    /// True if a working leader sent a message within the minimum election timeout. While the leader works, a campaign
    /// would only be disruptive (thesis §4.2.3).
    /// </summary>
    public virtual bool IsInContactWithLeader => false;

    /// <summary>True if the leader's entries have waited for a long time, and none was committed.</summary>
    public virtual bool IsCommitStalled => false;

    /// <summary>The number of reads waiting for a confirmation.</summary>
    public virtual int ReadsWaiting => 0;

    /// <summary>The time of this role's next timer; now if the role needs every tick.</summary>
    public virtual long DueMs => State.NowMs;

    /// <summary>Called once, when the role starts.</summary>
    public virtual void Enter() { }

    /// <summary>Called once, when the role ends.</summary>
    public virtual void Leave() { }

    public abstract Role Tick();

    /// <summary>Handles a message of the current term.</summary>
    public abstract Role Step(Message message);

    /// <summary>Called when the disk has completed a request.</summary>
    public virtual Role Persisted() => this;

    /// <summary>
    /// Adds batched work to the next <see cref="Ready"/>: entries for followers, acknowledgements and read
    /// confirmations.
    /// </summary>
    public virtual void PrepareReady() { }

    /// <summary>
    /// Called after the persist request is built. A follower overrides this method to acknowledge entries that are
    /// already durable.
    /// </summary>
    public virtual void FinishReady() { }

    public virtual ProposeResult Propose(
        ReadOnlySpan<ReadOnlyMemory<byte>> commands,
        ReadOnlySpan<EntryOrigin> origins,
        long lengthBytes
    ) => new(ProposeStatus.NotLeader, FirstIndex: 0, Term: 0);

    public virtual void ReadIndex(ReadId id) => State.Output.Pending.FailedReads.Add(new FailedRead(id));

    /// <summary>Called when the connection to a peer broke.</summary>
    public virtual void PeerUnreachable(NodeId peer) { }

    /// <summary>
    /// Called when all connections from a peer have ended. Abandons a failover in progress if the connected voters no
    /// longer form a quorum.
    /// </summary>
    public Role PeerDisconnected(NodeId peer)
    {
        State.Evidence.Disconnected(peer);
        NodeId suspect = State.Evidence.Suspect;
        bool isInFailover = LeaderId.IsNone && !suspect.IsNone;
        return isInFailover && !State.Evidence.IsConclusive(suspect) ? Follower.Resume(State, suspect) : this;
    }

    /// <summary>Called when there is evidence that a peer's process has ended.</summary>
    public virtual Role PeerDown(NodeId peer) => this;

    /// <summary>True if this node refuses a pre-vote because it is itself the better candidate.</summary>
    public virtual bool Outranks(PreVoteRequest rival) => false;

    /// <summary>Called after this node has responded to a pre-vote.</summary>
    public virtual Role PreVoted(NodeId rival, bool granted) => this;

    public virtual MembershipResult ChangeMembership(MembershipChange change) =>
        new(MembershipStatus.NotLeader, NodeId.None, Index: 0, Term: 0);

    public virtual long AppendNoOp() => 0;

    public virtual TransferStatus TransferLeadership(NodeId target) => TransferStatus.NotLeader;

    /// <summary>
    /// True if this node still replicates to the given node and expects its responses, as a leader does for a member
    /// that was just removed.
    /// </summary>
    public virtual bool ExpectsResponsesFrom(NodeId node) => false;

    /// <summary>Called when the transfer of a snapshot to a peer has ended, successfully or not.</summary>
    public virtual void SnapshotSendingEnded(NodeId peer) { }

    /// <summary>
    /// Called on an election timeout. Starts a pre-vote, or campaigns at once if this node is the only voter.
    /// </summary>
    protected Role StartCampaign()
    {
        if (State.IsDiskStuck || !State.Output.IsHardStateDurable || !State.MayCampaign)
        {
            // Do not start a new term if the node may not campaign, or if its disk is stuck, or has not even
            // stored the last one.
            State.Election.Reset();

            // A read replica never campaigns, but must still forget a silent leader, so that its clients learn that it
            // is cut off.
            return State.IsReadReplica && !LeaderId.IsNone ? new Follower(State) : this;
        }

        if (State.Configuration.IsSoleVoter(State.Id))
        {
            return new Candidate(State);
        }

        // A node that is unfit to lead lets the others campaign first.
        bool isUnfit = !State.Capacity.IsEnough || State.Backoff.HasStalled;
        if (isUnfit && State.Election.TryYield())
        {
            return this;
        }

        return new TimeoutPreCandidate(State);
    }

    /// <summary>Refuses a ReadIndex request, because this node is not the leader.</summary>
    protected void RefuseRead(ReadIndexRequest request) =>
        State.Output.Send(new ReadIndexResponse(State.Id, request.From, State.Term, request.Id, Index: -1));
}
