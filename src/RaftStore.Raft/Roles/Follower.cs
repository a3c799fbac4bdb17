using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Reads;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Follows the leader of its term, or waits for a leader (Figure 2, rules for followers, and AppendEntries, receiver).
/// </summary>
/// <remarks>
/// AppendEntries requests are not acknowledged one by one. The follower remembers the one acknowledgement that it owes,
/// and sends it when the entries are durable: see <see cref="PrepareReady"/> and <see cref="FinishReady"/>. The
/// follower gives up on its leader after the election timeout. It does so sooner if the leader's process has ended, or
/// if the leader ignores a probe. That shortcut is called a failover, and begins in <see cref="PeerDown"/>.
/// </remarks>
internal sealed class Follower(CoreState state) : Role(state)
{
    private readonly ForwardedReads _reads = new(state);
    private NodeId _leader;
    private long _leaderContactMs = -1;

    // This log is known to match the leader's log up to this index; 0 before the first matching AppendEntries.
    private long _matchIndex;

    // The highest commit index that this leader has reported. The leader's commit index may exceed this node's last
    // index.
    private long _leaderCommit;

    // The commit index at which this leader last announced a stall; -1 for none. A stall ends when the commit index
    // moves.
    private long _stalledCommit = -1;

    // The PrevLogIndex of a request that still needs a success response; -1 for none. A success response to one
    // AppendEntries also acknowledges all earlier ones.
    private long _ackPrevLogIndex = -1;

    // The match index for that response. It must be durable here before the response is sent.
    private long _ackMatchIndex;

    public override RaftRole Kind => RaftRole.Follower;

    public override NodeId LeaderId => _leader;

    public override bool IsInContactWithLeader =>
        _leaderContactMs >= 0 && State.NowMs - _leaderContactMs < State.Options.MinElectionTimeoutMs;

    public override bool IsCommitStalled => _stalledCommit == _leaderCommit;

    public override int ReadsWaiting => _reads.Count;

    public override long DueMs =>
        _leader.IsNone || _reads.Count > 0 ? State.NowMs : Math.Min(State.Election.DueMs, State.LeaderSilence.DueMs);

    /// <summary>
    /// Resumes following the previous leader after a failover is abandoned. If the leader stays silent, this node
    /// campaigns after the normal election timeout.
    /// </summary>
    public static Follower Resume(CoreState state, NodeId leader) =>
        new(state) { _leader = leader, _leaderContactMs = state.LeaderSeenMs };

    public override void Leave() => _reads.FailAll();

    /// <summary>Records that a message arrived from the leader of this term.</summary>
    /// <returns>
    /// False if the sender would be a second leader in this term, in which case the caller must drop the message.
    /// </returns>
    public bool HeardFrom(NodeId leader)
    {
        if (!_leader.IsNone && _leader != leader)
        {
            // A term has one leader, so if two nodes claim to lead this term, one is an impostor. Switch to the sender
            // only if the sender is a known member and the current leader is not. Never switch leaders once the log has
            // entries of this term. The log consistency check cannot tell an impostor's entries from the real leader's.
            if (State.Knows(_leader) || !State.Knows(leader) || State.Log.Last.Term == State.Term)
            {
                return false;
            }

            _reads.FailAll();
            _matchIndex = 0;
            _leaderCommit = 0;
            _stalledCommit = -1;
            _ackPrevLogIndex = -1;
        }

        _leader = leader;
        _leaderContactMs = State.NowMs;
        State.LeaderSeenMs = State.NowMs;
        State.Incumbent = leader;
        State.LeaderSilence.Restart(leader);
        State.Election.Reset();
        return true;
    }

    public override Role Tick()
    {
        _reads.FailOverdue();
        if (State.Election.IsDue)
        {
            return StartCampaign();
        }

        bool isLeaderSilent = !_leader.IsNone && State.LeaderSilence.Tick();
        return isLeaderSilent ? PeerDown(_leader) : this;
    }

    public override Role Step(Message message)
    {
        switch (message)
        {
            case AppendEntries append:
                OnAppendEntries(append);
                break;
            case Heartbeat heartbeat:
                OnHeartbeat(heartbeat);
                break;
            case InstallSnapshot chunk:
                OnInstallSnapshot(chunk);
                break;
            case ReadIndexRequest request:
                RefuseRead(request);
                break;
            case ReadIndexResponse response when response.From == _leader:
                LearnCommit(response.Index);
                _reads.OnResponse(response);
                break;
            case TimeoutNow when State.IsVoter && State.MayLead && !State.IsDiskStuck:
                // The leader is waiting for this election, so skip the pre-vote and the election timeout (thesis
                // §3.10).
                State.Incumbent = NodeId.None;
                return new Candidate(State, isTransfer: true);
        }

        return this;
    }

    public override void ReadIndex(ReadId id) => _reads.Request(id, _leader);

    public override Role PeerDown(NodeId peer)
    {
        if (peer != _leader || !State.Evidence.IsConclusive(peer))
        {
            return this;
        }

        // A node that is unfit to lead does not campaign. Even a node that does not campaign forgets the failed leader,
        // so that it can grant pre-votes and queue requests for the next leader.
        State.Evidence.Accuse(peer);
        bool campaigns =
            State.IsVoter
            && State.MayCampaign
            && State.Capacity.IsEnough
            && !State.IsDiskStuck
            && !State.IsDraining
            && !State.Backoff.HasStalled;
        return campaigns ? new FailoverPreCandidate(State, peer) : new Follower(State);
    }

    /// <summary>
    /// Called when a snapshot has replaced the log. The snapshot's entries are committed, so they match the leader's
    /// log.
    /// </summary>
    /// <param name="wasReset">True if the whole log was discarded. The response then waits for that disk write.</param>
    public void Installed(SnapshotMetadata snapshot, bool wasReset)
    {
        _matchIndex = Math.Max(_matchIndex, snapshot.LastIncluded.Index);
        _ackPrevLogIndex = -1;
        if (_leader.IsNone)
        {
            return;
        }

        var response = new InstallSnapshotResponse(
            State.Id,
            _leader,
            State.Term,
            snapshot.LastIncluded,
            snapshot.LengthBytes
        );
        if (wasReset)
        {
            State.Output.SendAfterPersist(response);
        }
        else
        {
            State.Output.Send(response);
        }
    }

    public override void PrepareReady()
    {
        if (_ackPrevLogIndex >= 0 && State.Output.NeedsDisk)
        {
            State.Output.SendAfterPersist(Acknowledgement());
        }
    }

    public override void FinishReady()
    {
        // This Ready has no new disk write for the acknowledgement to wait for. Acknowledge now if the entries are
        // durable; otherwise the response waits for the write in progress.
        if (_ackPrevLogIndex >= 0 && State.Durability.DurableIndex >= _ackMatchIndex)
        {
            State.Output.Send(Acknowledgement());
        }
    }

    private AppendEntriesResponse Acknowledgement()
    {
        var response = new AppendEntriesResponse(
            State.Id,
            _leader,
            State.Term,
            Success: true,
            _ackPrevLogIndex,
            _ackMatchIndex,
            Hint: EntryId.Zero
        );
        _ackPrevLogIndex = -1;
        _ackMatchIndex = 0;
        return response;
    }

    private void OnAppendEntries(AppendEntries append)
    {
        RaftLog log = State.Log;
        EntryId prev = append.PrevLog;

        // Entries before log.Base are no longer in memory. All entries before log.Base have been applied, so they are
        // committed and match the leader's log. Skip the log consistency check if PrevLog is before log.Base. Step 2 in
        // Figure 2 never skips the check, because the paper's log begins at index 1.
        if (prev.Index >= log.Base.Index && !log.HoldsBoundary(prev))
        {
            EntryId hint = log.LastBoundary(prev.Index - 1, prev.Term) ?? EntryId.Zero;
            State.Output.Send(
                new AppendEntriesResponse(
                    State.Id,
                    append.From,
                    State.Term,
                    Success: false,
                    prev.Index,
                    MatchIndex: 0,
                    hint
                )
            );
            return;
        }

        if (!TryMerge(append))
        {
            State.DroppedMessages++;
            return;
        }

        // Acknowledge only PrevLog and the entries in this request, even if the log has more: the request may be stale
        // (thesis §3.5).
        long matchIndex = append.Batches.IsDefaultOrEmpty ? prev.Index : append.Batches[^1].LastIndex;
        _matchIndex = Math.Max(_matchIndex, matchIndex);
        _ackPrevLogIndex = prev.Index;
        _ackMatchIndex = Math.Max(_ackMatchIndex, matchIndex);
        LearnCommit(append.LeaderCommit);
    }

    /// <summary>
    /// Adopts the leader's commit index, capped at the last entry known to match the leader's log. Entries can be
    /// committed before they are on this node's disk, so a node whose disk hangs still serves reads.
    /// </summary>
    public void LearnCommit(long leaderCommit)
    {
        _leaderCommit = Math.Max(_leaderCommit, leaderCommit);
        State.CommitTo(Math.Min(_leaderCommit, _matchIndex));
    }

    // Steps 3 and 4 of AppendEntries: remove only the conflicting entries, then append the missing entries. Returns
    // false if a batch is invalid.
    private bool TryMerge(AppendEntries append)
    {
        if (append.Batches.IsDefaultOrEmpty)
        {
            return true;
        }

        foreach (EntryBatch batch in append.Batches)
        {
            if (!TryMerge(batch))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryMerge(EntryBatch batch)
    {
        RaftLog log = State.Log;
        if (batch.FirstIndex <= log.Base.Index)
        {
            // Entries up to log.Base are committed and no longer in memory. The batch is a duplicate if its last entry
            // is log.Base or an earlier entry. A batch with entries on both sides of log.Base is invalid, because
            // log.Base is always the last entry of a batch.
            return batch.LastIndex < log.Base.Index || batch.Last == log.Base;
        }

        int position = log.PositionOf(batch.FirstIndex);
        if (position < log.Count)
        {
            EntryBatch held = log[position];
            bool isSameRange = held.FirstIndex == batch.FirstIndex && held.LastIndex == batch.LastIndex;
            if (held.Term == batch.Term)
            {
                // Two batches with the same index and term are identical (thesis §3.5, Log Matching).
                return isSameRange;
            }

            if (held.FirstIndex != batch.FirstIndex || batch.FirstIndex <= State.CommitIndex)
            {
                return false;
            }
        }

        long termBefore = position == 0 ? log.Base.Term : log[position - 1].Term;
        long clusterTimeBefore = position == 0 ? log.BaseClusterTimeMs : log[position - 1].ClusterTimeMs;
        if (batch.Term < termBefore || batch.ClusterTimeMs < clusterTimeBefore)
        {
            return false;
        }

        if (position < log.Count)
        {
            State.TruncateFrom(batch.FirstIndex);
        }

        State.Append(batch);
        return true;
    }

    private void OnHeartbeat(Heartbeat heartbeat)
    {
        // A heartbeat has no log consistency check. The leader caps a heartbeat's LeaderCommit at the last entry that
        // this node acknowledged in this term. Entries acknowledged in this term are never truncated in this term, so
        // they can be missing only if the disk has lost them.
        if (heartbeat.LeaderCommit > State.Durability.DurableIndex)
        {
            throw new LostEntriesException(
                heartbeat.From,
                State.Term,
                heartbeat.LeaderCommit,
                State.Durability.DurableIndex
            );
        }

        _reads.OnHeartbeat();
        State.CommitTo(heartbeat.LeaderCommit);

        // CommitAtEcho is the leader's commit index without that cap. It also covers entries that this node has
        // received, but not acknowledged yet.
        LearnCommit(heartbeat.CommitAtEcho);

        // A heartbeat without a round only announces the commit index or a stall, and needs no response.
        if (heartbeat.ReadRound == 0)
        {
            if (heartbeat.IsCommitStalled)
            {
                _stalledCommit = heartbeat.CommitAtEcho;
            }

            return;
        }

        // Bound the age of stale reads. The heartbeat echoes a time from this node's own clock, and a quorum confirmed
        // the leader at most QuorumAgeMs before that time. Once CommitAtEcho is applied, this node has every write that
        // was acknowledged before then.
        if (heartbeat.EchoedStampMs >= 0 && heartbeat.EchoedStampMs <= State.NowMs && heartbeat.QuorumAgeMs >= 0)
        {
            State.Staleness.Offer(
                heartbeat.EchoedStampMs - heartbeat.QuorumAgeMs,
                heartbeat.CommitAtEcho,
                State.Log.AppliedIndex
            );
        }

        State.Output.Send(
            new HeartbeatResponse(
                State.Id,
                heartbeat.From,
                State.Term,
                heartbeat.ReadRound,
                State.NowMs,
                State.Log.AppliedIndex
            )
            {
                Capacity = State.Capacity,
                MayLead = State.MayLead,
            }
        );
    }

    private void OnInstallSnapshot(InstallSnapshot chunk)
    {
        SnapshotMetadata snapshot = chunk.Snapshot;

        // A node whose state is corrupt is quarantined: it may not lead, and takes no snapshots. So it needs the
        // leader's file to shorten a full log.
        bool needsFile = !State.MayLead && !State.Capacity.InLog;
        if (State.CommitIndex >= snapshot.LastIncluded.Index && !needsFile)
        {
            // This node has already committed everything in the snapshot. Do not install the snapshot, because it would
            // replace the state with an older one.
            State.Output.Send(
                new InstallSnapshotResponse(
                    State.Id,
                    chunk.From,
                    State.Term,
                    snapshot.LastIncluded,
                    snapshot.LengthBytes
                )
            );
            return;
        }

        State.Output.Pending.SnapshotChunks.Add(chunk);
    }
}
