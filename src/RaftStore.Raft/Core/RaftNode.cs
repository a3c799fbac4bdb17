using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>
/// The consensus core of one member. The core takes inputs and produces ordered batches of work. The core does no I/O,
/// starts no thread and reads no clock, so its inputs and its seed fully determine its behavior. Not thread-safe.
/// </summary>
public sealed partial class RaftNode
{
    private readonly CoreState _state;
    private readonly TermGuard _termGuard;
    private Role _role;

    // Until this time, a successor to the last leader is expected at any moment; see ExpectsLeader. It is set when a
    // role ends while it is still in contact with a leader.
    private long _successorDueMs = long.MinValue;

    /// <summary>Starts as a follower in the term that was read from disk.</summary>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    /// <exception cref="RaftInvariantException">
    /// The data on disk is inconsistent: the log has gaps, or an entry's term is too high.
    /// </exception>
    public RaftNode(RaftOptions options, RaftInitialState initial)
    {
        options.Validate();
        _state = new CoreState(options, initial);
        _termGuard = new TermGuard(_state);
        _role = new Follower(_state);
        _role.Enter();
        _state.Election.Reset();
        if (_state.Configuration.IsSoleVoter(options.Id))
        {
            _state.Election.MakeDue();
        }
        else if (options.ShortensFirstElection && Term > 0)
        {
            _state.Election.Shorten();
        }
    }

    /// <summary>Advances the node's clock and runs all timers that are due.</summary>
    /// <param name="nowMs">
    /// Monotonic time in milliseconds. A time earlier than that of the previous call is ignored.
    /// </param>
    public void Tick(long nowMs)
    {
        if (nowMs >= _state.NowMs)
        {
            _state.NowMs = nowMs;
            _state.RoundTrips.Tick();
            Become(_role.Tick());
        }
    }

    /// <summary>
    /// Handles a message. An invalid message (wrong recipient, misaligned batches, an impossible term) is dropped.
    /// </summary>
    /// <remarks>
    /// The caller has checked that the sender belongs to this cluster. The sender may still be missing from this node's
    /// configuration, because configurations can differ temporarily. <see cref="TermGuard"/> decides whether to accept
    /// the message.
    /// </remarks>
    /// <exception cref="LostEntriesException">
    /// This node has lost entries that it acknowledged to the leader.
    /// </exception>
    /// <exception cref="RaftInvariantException">A safety rule is broken.</exception>
    public void Step(Message message)
    {
        if (
            message.To != Id
            || message.From == Id
            || message.From.IsNone
            || !MessageChecks.IsValid(message)
            || !_termGuard.MayReceive(message, _role)
        )
        {
            _state.DroppedMessages++;
            return;
        }

        // Even a message of another term shows that its sender is alive, so the failure detector sees it first.
        _state.LeaderSilence.Heard(message);

        // These messages never change this node's term, so they are handled before the terms are compared.
        switch (message)
        {
            case RoundTripProbe probe:
                _state.RoundTrips.Step(probe);
                return;
            case RoundTripResponse response:
                _state.RoundTrips.Step(response);
                return;
            case PreVoteRequest request:
                bool mayGrant = !_role.IsInContactWithLeader && _termGuard.IsPlausible(request, _role);
                Become(
                    _role.PreVoted(
                        request.From,
                        VoteRules.Respond(request, _state, mayGrant && !_role.Outranks(request))
                    )
                );
                return;
            case VoteRequest { IsTransfer: false } request when request.Term > Term && _role.IsInContactWithLeader:
                // Thesis §4.2.3: a candidate that cannot reach a working leader must not change this node's term or get
                // its vote.
                return;
            case PreVoteResponse { VoteGranted: true } response:
                // A granted pre-vote carries the term that was asked for. Any other term belongs to an earlier attempt.
                if (response.Term == Term + 1)
                {
                    Become(_role.Step(response));
                }

                return;
        }

        if (message.Term < Term)
        {
            StaleMessages.Respond(message, _state);
            return;
        }

        if (!_termGuard.TryAcceptTerm(message, _role))
        {
            _state.DroppedMessages++;
            return;
        }

        if (message.Term > Term)
        {
            if (message is VoteRequest { IsTransfer: true })
            {
                // The leader is handing over, so the end of its term must not count as its failure.
                _state.Incumbent = NodeId.None;
            }

            EnterTerm(message.Term);
        }

        StepInTerm(message);
    }

    /// <summary>
    /// Appends commands to the log if this node is the leader. Either all commands are appended, or none. The commands
    /// are grouped into batches of at most <see cref="EntryBatch.SealBytes"/>. The payloads are copied.
    /// </summary>
    /// <param name="origins">The origin to record for each command, or empty.</param>
    /// <exception cref="ArgumentException">There is no command, or one is too large for a batch.</exception>
    public ProposeResult Propose(
        ReadOnlySpan<ReadOnlyMemory<byte>> commands,
        ReadOnlySpan<EntryOrigin> origins = default
    )
    {
        if (commands.IsEmpty)
        {
            throw new ArgumentException("A proposal needs at least one command.", nameof(commands));
        }

        long lengthBytes = EntryBatch.HeaderBytes;
        for (int i = 0; i < commands.Length; i++)
        {
            int payloadBytes = EntryBatch.OriginBytes(origins, i) + commands[i].Length;
            if (payloadBytes > EntryBatch.MaxLengthBytes - EntryBatch.HeaderBytes - EntryBatch.EntryHeaderBytes)
            {
                throw new ArgumentException(
                    $"A command of {payloadBytes} bytes is too large for a batch.",
                    nameof(commands)
                );
            }

            lengthBytes += EntryBatch.EntryHeaderBytes + payloadBytes;
        }

        return _role.Propose(commands, origins, lengthBytes);
    }

    /// <summary>
    /// Changes the members, if this node leads. A change of voters uses a joint configuration. Once the joint
    /// configuration is committed, the leader automatically appends the final configuration (thesis §4.3).
    /// </summary>
    /// <returns>
    /// Whether the change started. An appended change is complete once its entry is committed and no joint
    /// configuration is active. A new leader may undo a change that is not complete.
    /// </returns>
    public MembershipResult ChangeMembership(MembershipChange change) => _role.ChangeMembership(change);

    /// <summary>Appends an entry without an effect, to see which members store it.</summary>
    /// <returns>Its index; 0 if this node does not lead, or is transferring leadership.</returns>
    public long AppendNoOp() => _role.AppendNoOp();

    /// <summary>
    /// Transfers leadership to another voter (thesis §3.10). Proposals are refused during the transfer. If no other
    /// node becomes leader within the minimum election timeout plus two round trips, the transfer is aborted and this
    /// node accepts proposals again.
    /// </summary>
    /// <param name="target">
    /// The voter that should lead; <see cref="NodeId.None"/> lets the leader choose the best voter.
    /// </param>
    public TransferStatus TransferLeadership(NodeId target) => _role.TransferLeadership(target);

    /// <summary>
    /// Asks for the index that a linearizable read must wait for; a follower forwards the request to the leader. The
    /// read index, or the failure to get it, is reported in a later <see cref="Ready"/>.
    /// </summary>
    public void ReadIndex(ReadId id) => _role.ReadIndex(id);

    /// <summary>
    /// Accepts a commit index that was piggybacked on a non-Raft message. The commit index is ignored unless the
    /// message came from the current leader.
    /// </summary>
    public void LearnCommit(Message carrier, long commitIndex)
    {
        if (_role is Follower follower && (carrier.From, carrier.Term) == (follower.LeaderId, Term))
        {
            follower.LearnCommit(commitIndex);
        }
    }

    /// <summary>
    /// Returns the core's pending output for the caller to process. Call this after every series of inputs, until the
    /// result is empty.
    /// </summary>
    public Ready TakeReady()
    {
        ReadyBuilder output = _state.Output;
        _role.PrepareReady();
        output.Seal(CommitIndex, _state.NowMs);
        _role.FinishReady();
        return output.Take();
    }

    /// <summary>
    /// Returns the next committed batch after the given entry, or null. The batch may not be durable on this node yet.
    /// Committed batches are not part of a <see cref="Ready"/>, so that the caller can apply them at its own pace.
    /// </summary>
    /// <param name="afterIndex">The last index of the previous batch; must be at least the applied index.</param>
    public EntryBatch? NextToApply(long afterIndex) => _state.NextToApply(afterIndex);

    /// <summary>Call this once the batches up to the given index are applied and visible to readers.</summary>
    /// <exception cref="RaftInvariantException">
    /// The given index was already applied, or is not the last index of a committed batch.
    /// </exception>
    public void Applied(long index) => _state.ApplyTo(index, _role is Leader leader ? leader.ReplicatedIndex : index);

    /// <summary>
    /// Call this once the disk has made the given persist request durable. Persist requests finish in order, so
    /// reporting one request also reports all earlier requests as durable.
    /// </summary>
    /// <exception cref="RaftInvariantException">The token does not belong to any persist request.</exception>
    public void Persisted(PersistToken token)
    {
        bool wasVoting = !_state.Output.IsHardStateDurable && !_state.HardState.VotedFor.IsNone;
        _state.Persisted(token);
        if (wasVoting && _state.Output.IsHardStateDurable)
        {
            // Nobody could hear of the vote until now.
            _state.Election.ResetAfterVote();
        }

        Become(_role.Persisted());
    }

    /// <summary>
    /// Whether this node has log space and memory left. A leader that is short of log space or memory transfers
    /// leadership to a voter that has both. A follower that is short of log space or memory lets other nodes campaign
    /// first.
    /// </summary>
    public Capacity Capacity
    {
        get => _state.Capacity;
        set => _state.Capacity = value;
    }

    /// <summary>
    /// The monotonic time in milliseconds from which new entries get their cluster time, if it is later than the last
    /// tick. Setting it runs no timer.
    /// </summary>
    public long ProposalTimeMs
    {
        get => _state.ProposalTimeMs;
        set => _state.ProposalTimeMs = value;
    }

    /// <summary>
    /// Says whether a learner has enough memory for the store; the result is null while that is unknown. The leader
    /// asks before it promotes a learner that has caught up.
    /// </summary>
    public Func<NodeId, bool?> CanHoldStore
    {
        get => _state.CanHoldStore;
        set => _state.CanHoldStore = value;
    }

    /// <summary>
    /// Whether this node measures round trips to the other voters. Without round-trip measurements, latency and leader
    /// priority never trigger a leadership transfer, and only the election timeout replaces a silent leader.
    /// </summary>
    public bool MeasuresRoundTrips
    {
        get => _state.RoundTrips.IsEnabled;
        set => _state.RoundTrips.IsEnabled = value;
    }

    /// <summary>
    /// Call this when the process is about to stop. A stopping node reports itself as unhealthy, so leadership
    /// transfers prefer other voters.
    /// </summary>
    public void Drain() => _state.IsDraining = true;

    /// <summary>True once <see cref="Drain"/> has been called.</summary>
    public bool IsDraining => _state.IsDraining;

    /// <summary>
    /// Why this node last stopped leading. The step-down reason is meaningless while this node is the leader.
    /// </summary>
    public StepDownReason StepDownReason => _state.StepDownReason;

    /// <summary>
    /// False if too few voters have log space. Without log space on a majority, this leader's proposals might never
    /// commit.
    /// </summary>
    public bool HasCapacityOnMajority => _role is not Leader leader || leader.HasCapacityOnMajority;

    /// <summary>
    /// Call this when the connection to a peer is lost or reestablished. Messages in flight are lost, so the peer is
    /// probed again.
    /// </summary>
    public void PeerUnreachable(NodeId peer)
    {
        if (peer != Id)
        {
            _role.PeerUnreachable(peer);
        }
    }

    /// <summary>Call this when all connections from a peer have ended, after their last message.</summary>
    public void PeerDisconnected(NodeId peer) => Become(_role.PeerDisconnected(peer));

    /// <summary>
    /// Call this if a disconnected peer accepts no new connection, or has restarted. If the peer is the leader, this
    /// node starts a pre-vote without waiting for its election timeout. Wrongly reporting a live leader as down is
    /// safe, because voters that still hear from the leader reject the pre-vote.
    /// </summary>
    public void PeerDown(NodeId peer) => Become(_role.PeerDown(peer));

    /// <summary>
    /// Call this when the state machine is corrupt, or the node is otherwise unfit to lead. After this call, the node
    /// still votes and replicates the log, but does not act as leader.
    /// </summary>
    public void ForbidLeading(StepDownReason reason = StepDownReason.StateCorrupt)
    {
        _state.MayLead = false;
        _state.StepDownReason = reason;
        Become(_role.Kind == RaftRole.Follower ? _role : new Follower(_state));
    }

    /// <summary>Call this when the node is fit to lead again. After this call, the node may campaign.</summary>
    public void AllowLeading() => _state.MayLead = true;

    /// <summary>Delivers the result of one of the <see cref="Ready.LogFetchRequests"/>.</summary>
    public void LogFetched(LogFetchResponse fetched) => (_role as Leader)?.LogFetched(fetched);

    /// <summary>
    /// Call this when a snapshot transfer to the peer has ended: the peer acknowledged the whole file, or the sender
    /// gave up. After a transfer, the leader probes the peer at once, instead of waiting for the next heartbeat
    /// response.
    /// </summary>
    public void SnapshotSendingEnded(NodeId peer)
    {
        if (peer != Id)
        {
            _role.SnapshotSendingEnded(peer);
        }
    }

    /// <summary>
    /// Replaces the log with a received snapshot. Call this once every chunk has arrived and the file is verified and
    /// durable.
    /// </summary>
    /// <returns>
    /// False if this node has already committed everything in the snapshot. If the result is false, nothing has
    /// changed, and the caller keeps its state. If the result is true, the caller must switch to the snapshot's state
    /// now, before it applies anything else.
    /// </returns>
    public bool InstallSnapshot(SnapshotMetadata snapshot)
    {
        if (snapshot.LastIncluded.Index <= CommitIndex)
        {
            return false;
        }

        bool wasReset = _state.Install(snapshot);
        if (wasReset && _role is PreCandidate or Candidate)
        {
            // Abandon the campaign, because the snapshot has replaced the configuration and the voters may have
            // changed.
            Become(new Follower(_state));
        }

        Invariant.Check(
            !wasReset || _role.Kind != RaftRole.Leader,
            $"the leader of term {Term} lacks entry {snapshot.LastIncluded}, which is committed"
        );

        // The snapshot has advanced the applied index, which may make the state fresher for stale reads.
        _state.Staleness.Applied(AppliedIndex);
        if (_role is Follower follower)
        {
            follower.Installed(snapshot, wasReset);
        }

        return true;
    }

    private void StepInTerm(Message message)
    {
        switch (message)
        {
            case VoteRequest request:
                if (VoteRules.Respond(request, _state))
                {
                    // Figure 2, rules for followers: granting a vote restarts the election timeout.
                    _state.Election.ResetAfterVote();
                    if (_role.Kind != RaftRole.Follower)
                    {
                        Become(new Follower(_state));
                    }
                }

                return;
            case TimeoutNow when _role.LeaderId != message.From:
                // Accept a leadership transfer only from the leader that this node follows.
                _state.DroppedMessages++;
                return;
            case AppendEntries
            or Heartbeat
            or Protocol.InstallSnapshot when _role.LeaderId.IsNone && _state.Evidence.ExpectsVoteRequest:
                // The leader that this node took for dead is back. But this node has granted a pre-vote against it, and
                // that candidate's new term will depose it. If this node followed the old leader again, it would refuse
                // its vote, and the candidate would lose too.
                return;
            case AppendEntries or Heartbeat or Protocol.InstallSnapshot or TimeoutNow:
                // Only the leader of the term sends these messages, so a candidate becomes a follower (Figure 2, rules
                // for candidates).
                if (_role is PreCandidate or Candidate)
                {
                    Become(new Follower(_state));
                }

                if (_role is not Follower follower || !follower.HeardFrom(message.From))
                {
                    _state.DroppedMessages++;
                    return;
                }

                break;
        }

        Become(_role.Step(message));
    }

    // Figure 2, rules for all servers: a higher term makes every node a follower. A higher term does not reset the
    // election timer, so that a candidate that cannot win does not delay other nodes' campaigns. Only a leader resets
    // its election timer when it steps down, because the timer was not running while it led.
    private void EnterTerm(long term)
    {
        if (_role.Kind == RaftRole.Leader)
        {
            _state.Election.Reset();
        }

        LeaveRole();
        _state.RaiseTerm(term);
        _role = new Follower(_state);
        _role.Enter();
    }

    private void Become(Role next)
    {
        if (next != _role)
        {
            LeaveRole();
            _role = next;
            _role.Enter();
        }
    }

    private void LeaveRole()
    {
        if (_role.IsInContactWithLeader)
        {
            _successorDueMs = _state.NowMs + _state.Options.MinElectionTimeoutMs;
        }

        _role.Leave();
    }
}
