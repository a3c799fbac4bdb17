using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Reads;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>The leader role (Figure 2, rules for leaders).</summary>
/// <remarks>
/// Four helpers do most of the work. <see cref="Replicator"/> sends entries, <see cref="ReadIndexRounds"/> sends
/// heartbeats and confirms reads, <see cref="MembershipChanger"/> decides on configurations, and
/// <see cref="LeadershipTransfer"/> hands leadership over. This class appends, commits, and decides when to step down.
/// Proposals and reads only change its state. Their messages are sent together, in <see cref="PrepareReady"/>.
/// </remarks>
internal sealed class Leader : Role
{
    private readonly Replicator _replicator;
    private readonly ReadIndexRounds _rounds;
    private readonly MembershipChanger _membership;
    private readonly LeadershipTransfer _transfer;
    private readonly Func<Progress, long> _contactMs;
    private readonly long _electedMs;
    private readonly long _clusterTimeAtElectionMs;
    private readonly long _noOpIndex;
    private long _nextHeartbeatMs;

    public Leader(CoreState state)
        : base(state)
    {
        _replicator = new Replicator(state);
        _rounds = new ReadIndexRounds(state, _replicator);
        _membership = new MembershipChanger(state, _replicator);
        _transfer = new LeadershipTransfer(state, _replicator);
        _electedMs = state.NowMs;

        // This reason applies unless the leader steps down or transfers leadership by its own decision.
        state.StepDownReason = StepDownReason.NewerTerm;

        // The election itself counts as contact with the followers.
        _contactMs = follower => Math.Max(follower.LastContactMs, _electedMs);
        _nextHeartbeatMs = state.NowMs;
        _clusterTimeAtElectionMs = state.Log.LastClusterTimeMs;
        _noOpIndex = state.Log.Last.Index + 1;
    }

    /// <summary>
    /// The highest log index that all followers have stored. Read replicas are ignored while replication to them is
    /// suspended, or while they catch up from the log on disk.
    /// </summary>
    public long ReplicatedIndex
    {
        get
        {
            long index = State.Log.Last.Index;
            foreach (Progress follower in _replicator.Followers)
            {
                bool readsFromDisk = follower.NextIndex <= State.Log.Base.Index;
                bool isIgnored = follower.IsReadReplica && (readsFromDisk || _replicator.IsSuspended(follower));
                if (!isIgnored)
                {
                    index = Math.Min(index, follower.MatchIndex);
                }
            }

            return index;
        }
    }

    public override RaftRole Kind => RaftRole.Leader;

    public override NodeId LeaderId => State.Id;

    /// <summary>
    /// True while this leader is in contact with a quorum. While it has a quorum, the leader ignores other nodes'
    /// campaigns (thesis §4.2.3).
    /// </summary>
    public override bool IsInContactWithLeader => HasQuorumContact();

    public override bool IsCommitStalled => _replicator.IsCommitStalled;

    public override int ReadsWaiting => _rounds.ReadsWaiting;

    public override long DueMs => _transfer.Target.IsNone ? Math.Min(_nextHeartbeatMs, QuorumLostMs) : State.NowMs;

    /// <summary>Every node that this leader sends entries to, ordered by id.</summary>
    public ReadOnlySpan<Progress> Followers => _replicator.Followers;

    /// <summary>The target of the leadership transfer; <see cref="NodeId.None"/> if there is none.</summary>
    public NodeId TransferTarget => _transfer.Target;

    /// <summary>True if, at the last tick, enough voters had log space for a proposal to commit.</summary>
    public bool HasCapacityOnMajority { get; private set; } = true;

    /// <summary>True once this leader has applied the no-op entry that it appended at the start of its term.</summary>
    public bool IsEstablished => State.Log.AppliedIndex >= _noOpIndex;

    // When this leader steps down, unless it hears from more followers.
    private long QuorumLostMs =>
        _replicator.ReachedByMajority(State.NowMs, _contactMs) + State.Options.MinElectionTimeoutMs;

    // An entry of this term is committed, so the commit index now covers everything that earlier leaders acknowledged
    // (thesis §6.4).
    private bool HasCommittedInTerm => State.CommitIndex >= _noOpIndex;

    // A new leader resumes the cluster's clock from the timestamp of the last batch in its log. Cluster time does not
    // advance while there is no leader. NowMs moves only at ticks, so ProposalTimeMs may be a later reading of the same
    // clock.
    private long ClusterTimeMs =>
        Math.Max(
            State.Log.LastClusterTimeMs,
            _clusterTimeAtElectionMs + (Math.Max(State.NowMs, State.ProposalTimeMs) - _electedMs)
        );

    public override void Enter() => AppendNoOp();

    public override long AppendNoOp()
    {
        if (!_transfer.Target.IsNone)
        {
            return 0;
        }

        EntryId id = new(State.Log.Last.Index + 1, State.Term);
        State.Append(EntryBatch.Seal(id, ClusterTimeMs, EntryKind.NoOp, [ReadOnlyMemory<byte>.Empty]));
        return id.Index;
    }

    public override void Leave()
    {
        // Record how fresh the state is, so that this node can still bound the age of stale reads as a follower.
        long asOfMs = FreshAsOfMs();
        if (asOfMs >= 0)
        {
            State.Staleness.Prove(asOfMs);
        }

        State.Backoff.SteppedDown(State.StepDownReason);
        State.Output.Pending.SnapshotsWanted.Clear();
        _rounds.FailAll();
    }

    public override Role Tick()
    {
        // Check-quorum (thesis §6.2): a leader that cannot reach a majority steps down, so that clients do not wait and
        // others can be elected.
        if (!HasQuorumContact())
        {
            return StepDown(StepDownReason.NoQuorum);
        }

        State.LeaderSeenMs = State.NowMs;

        // A leader whose disk hangs cannot count towards a commit quorum. Transfer leadership, unless this node is the
        // only voter.
        if (State.IsDiskStuck && !State.Configuration.IsSoleVoter(State.Id))
        {
            _transfer.SendTimeoutNowToBest();
            return StepDown(StepDownReason.DiskStuck);
        }

        _replicator.Tick();
        if (_transfer.TryEndStall())
        {
            return StepDown(StepDownReason.Stalled);
        }

        _membership.Tick();
        _replicator.DropRemoved();
        HasCapacityOnMajority = _replicator.HasCapacityOnMajority();
        _transfer.Tick();

        if (State.NowMs >= _nextHeartbeatMs)
        {
            _nextHeartbeatMs = State.NowMs + State.Options.HeartbeatIntervalMs;
            _rounds.Broadcast(HasCommittedInTerm);
            _replicator.AnnounceStall();
            if (HasCommittedInTerm && _transfer.Target.IsNone && _membership.NextMove() is { } next)
            {
                Append(next);
            }
        }

        return this;
    }

    public override Role Step(Message message)
    {
        if (_replicator.Find(message.From) is not { } follower)
        {
            State.DroppedMessages++;
            return this;
        }

        follower.LastContactMs = State.NowMs;
        switch (message)
        {
            case AppendEntriesResponse response:
                if (!_replicator.OnResponse(response))
                {
                    State.DroppedMessages++;
                }

                AdvanceCommit();
                break;
            case HeartbeatResponse response:
                if (!_rounds.OnResponse(follower, response))
                {
                    State.DroppedMessages++;
                    break;
                }

                _replicator.OnHeartbeatResponse(follower);
                break;
            case InstallSnapshotResponse response when response.LastIncluded.Index <= State.Log.Last.Index:
                // The snapshot sender reports when the transfer ends. When an InstallSnapshot response arrives, the
                // leader only records the follower's progress. One beyond our log cannot be about our snapshot.
                follower.SnapshotIndex = Math.Max(follower.SnapshotIndex, response.LastIncluded.Index);
                follower.SnapshotOffsetBytes = response.NextOffsetBytes;
                follower.IsCheckingSnapshot = response.IsChecking;
                break;
            case ReadIndexRequest request:
                if (!_rounds.TryAdd(request.From, request.Id))
                {
                    RefuseRead(request);
                }

                break;
        }

        return StepDownIfNotVoter();
    }

    public override Role Persisted()
    {
        AdvanceCommit();
        return StepDownIfNotVoter();
    }

    public override void PrepareReady()
    {
        if (_membership.NextAutomaticChange(HasCommittedInTerm) is { } next)
        {
            Append(next);
        }

        _rounds.ConfirmFollowerReads(HasCommittedInTerm);
        _rounds.ReleaseConfirmed();
        if (_rounds.StartRoundIfWanted(HasCommittedInTerm))
        {
            // In a single-node cluster, a heartbeat round ends as soon as it begins.
            _rounds.ReleaseConfirmed();
        }

        _replicator.SendEntries();
        _replicator.AnnounceCommit();
        _transfer.Advance();
    }

    public override ProposeResult Propose(
        ReadOnlySpan<ReadOnlyMemory<byte>> commands,
        ReadOnlySpan<EntryOrigin> origins,
        long lengthBytes
    )
    {
        if (!_transfer.Target.IsNone)
        {
            return new ProposeResult(ProposeStatus.NotLeader, FirstIndex: 0, Term: 0);
        }

        // Ignore MaxUnappliedBytes when all entries are applied, so that even an oversized proposal is eventually
        // accepted.
        if (State.Log.UnappliedBytes > 0 && State.Log.UnappliedBytes + lengthBytes > State.Options.MaxUnappliedBytes)
        {
            return new ProposeResult(ProposeStatus.Overloaded, FirstIndex: 0, Term: 0);
        }

        long firstIndex = State.Log.Last.Index + 1;
        while (!commands.IsEmpty)
        {
            EntryId first = new(State.Log.Last.Index + 1, State.Term);
            EntryBatch batch = EntryBatch.Seal(
                first,
                ClusterTimeMs,
                EntryKind.Command,
                commands,
                EntryBatch.SealBytes,
                origins
            );
            State.Append(batch);
            commands = commands[batch.Count..];
            if (!origins.IsEmpty)
            {
                origins = origins[batch.Count..];
            }
        }

        return new ProposeResult(ProposeStatus.Appended, firstIndex, State.Term);
    }

    public override void ReadIndex(ReadId id)
    {
        if (!_rounds.TryAdd(State.Id, id))
        {
            // Too many reads are waiting. The base class fails the read.
            base.ReadIndex(id);
        }
    }

    public override MembershipResult ChangeMembership(MembershipChange change)
    {
        if (!_transfer.Target.IsNone)
        {
            return new MembershipResult(MembershipStatus.NotLeader, NodeId.None, Index: 0, Term: 0);
        }

        (MembershipStatus status, Configuration? next, NodeId member) = _membership.Decide(change, HasCommittedInTerm);
        if (next is null)
        {
            return new MembershipResult(status, member, Index: 0, Term: 0);
        }

        Append(next);
        return new MembershipResult(MembershipStatus.Appended, member, State.ConfigurationIndex, State.Term);
    }

    public override TransferStatus TransferLeadership(NodeId target) => _transfer.Begin(target);

    public override bool ExpectsResponsesFrom(NodeId node) => _replicator.Find(node) is not null;

    /// <summary>Called when entries that were requested from the log on disk have arrived.</summary>
    public void LogFetched(LogFetchResponse fetched) => _replicator.LogFetched(fetched);

    public override void PeerUnreachable(NodeId peer)
    {
        if (_replicator.Find(peer) is { } follower)
        {
            _replicator.Reconnected(follower);
        }
    }

    public override void SnapshotSendingEnded(NodeId peer)
    {
        if (_replicator.Find(peer) is { State: ProgressState.Snapshot } follower)
        {
            _replicator.Probe(follower);
        }
    }

    /// <summary>
    /// Milliseconds since a quorum last confirmed this leader. The leader's applied state is stale by at most this many
    /// milliseconds. Returns -1 if no quorum has responded yet, or if this node has not applied all committed entries.
    /// </summary>
    public long QuorumAgeMs(long nowMs)
    {
        long asOfMs = FreshAsOfMs();
        if (asOfMs < 0)
        {
            return -1;
        }

        return State.Configuration.IsSoleVoter(State.Id) ? 0 : Math.Max(0, nowMs - asOfMs);
    }

    /// <summary>What the leader knows about every member, ordered by id.</summary>
    public List<MemberProgress> DescribeProgress()
    {
        var members = new List<MemberProgress>(State.Configuration.Members.Length);
        foreach (Member member in State.Configuration.Members)
        {
            if (member.Id == State.Id)
            {
                members.Add(
                    new MemberProgress(
                        member.Id,
                        State.Durability.DurableIndex,
                        ProgressState.Replicate,
                        LastContactMs: 0,
                        State.Log.AppliedIndex,
                        IsCaughtUp: false
                    )
                    {
                        Capacity = State.Capacity,
                    }
                );
                continue;
            }

            Progress follower = _replicator[member.Id];
            long contactMs = follower.LastContactMs < 0 ? -1 : State.NowMs - follower.LastContactMs;
            members.Add(
                new MemberProgress(
                    member.Id,
                    follower.MatchIndex,
                    follower.State,
                    contactMs,
                    follower.AppliedIndex,
                    _membership.IsCaughtUp(follower)
                )
                {
                    Capacity = follower.Capacity,
                    IsSuspended = _replicator.IsSuspended(follower),
                    IsStalled = follower.IsStalled,
                }
            );
        }

        return members;
    }

    // Figure 2, last rule for leaders: only entries of the current term are committed by counting replicas; all earlier
    // entries are then committed with them (thesis §3.6.2 and its Figure 3.7).
    private void AdvanceCommit()
    {
        long index = _replicator.DurableOnMajority();
        if (index > State.CommitIndex && State.Log.TermAt(index) == State.Term)
        {
            State.CommitTo(index);
        }
    }

    // The time as of which the applied state is known to be up to date. It is -1 (unknown) until all committed entries
    // are applied, because a busy leader may apply writes later than its followers do.
    private long FreshAsOfMs() =>
        IsEstablished && State.Log.AppliedIndex >= State.CommitIndex ? _rounds.QuorumContactMs() : -1;

    private bool HasQuorumContact() => State.NowMs < QuorumLostMs;

    private void Append(Configuration configuration)
    {
        ReadOnlyMemory<byte> payload = ConfigurationCodec.Encode(configuration);
        State.Append(
            EntryBatch.Seal(
                new EntryId(State.Log.Last.Index + 1, State.Term),
                ClusterTimeMs,
                EntryKind.Configuration,
                [payload]
            )
        );
        _replicator.Reconfigure();
    }

    private Follower StepDown(StepDownReason reason)
    {
        State.StepDownReason = reason;
        State.Election.Reset();
        return new Follower(State);
    }

    // A removed leader steps down once its removal is committed (thesis §4.2.2). A learner may campaign as a last
    // resort (CoreState.MayCampaign), and then steps down once the first entry of its term is committed. A leader that
    // is not a voter does not count towards the commit quorum. Before stepping down, the leader sends TimeoutNow to the
    // best voter, so that the cluster need not wait for an election timeout.
    private Role StepDownIfNotVoter()
    {
        if (State.IsVoter || !HasCommittedInTerm || State.ConfigurationIndex > State.CommitIndex)
        {
            return this;
        }

        // The last heartbeats tell the followers that the configuration is committed.
        _rounds.Broadcast(HasCommittedInTerm);
        _transfer.SendTimeoutNowToBest();
        return StepDown(StepDownReason.NotVoter);
    }
}
