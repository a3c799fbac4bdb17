using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Reads;

/// <summary>
/// The leader's heartbeat rounds. If a quorum acknowledges a round, this node was still the leader when the round
/// began. Acknowledged rounds confirm reads (thesis §6.4), and give the time of the last contact with a quorum.
/// </summary>
internal sealed class ReadIndexRounds
{
    /// <summary>
    /// The number of recent heartbeat rounds whose start times are kept. A response to a forgotten round is too stale
    /// to be useful.
    /// </summary>
    private const int RememberedRounds = 64;

    private readonly CoreState _state;
    private readonly Replicator _replicator;
    private readonly ReadIndexQueue _reads;
    private readonly long[] _roundStartMs = new long[RememberedRounds];

    // True if a read's follower and this leader form a quorum. The predicate passes the follower to _isRequester in
    // _requester, so that no delegate is allocated per read.
    private readonly Predicate<LeaderConfirmedRead> _isConfirmedByRequest;
    private readonly Func<Progress, long> _isRequester;
    private NodeId _requester;

    public ReadIndexRounds(CoreState state, Replicator replicator)
    {
        _state = state;
        _replicator = replicator;
        _reads = new ReadIndexQueue(state.Options.MaxPendingReads);

        // ReachedByMajority compares numbers, so 1 stands for yes and 0 for no. The leader and the requester say yes.
        _isRequester = follower => follower.Id == _requester ? 1 : 0;
        _isConfirmedByRequest = read =>
        {
            _requester = read.From;
            return read.From != _state.Id && _replicator.ReachedByMajority(1, _isRequester) > 0;
        };
    }

    /// <summary>The number of waiting reads.</summary>
    public int ReadsWaiting => _reads.Count;

    /// <summary>Adds a read; false if too many are waiting.</summary>
    public bool TryAdd(NodeId from, ReadId id) => _reads.TryAdd(from, id);

    /// <summary>
    /// Confirms a follower's read without a heartbeat round, if the follower and this leader form a quorum, as in a
    /// cluster of three voters.
    /// </summary>
    /// <remarks>
    /// The ReadIndex request proves that the follower was still in this term after the read began. Any new leader needs
    /// a vote from the requesting follower or from this leader, so no newer leader existed when the read began. Without
    /// a newer leader, this leader has every write that was acknowledged before the read began.
    /// </remarks>
    public void ConfirmFollowerReads(bool hasCommittedInTerm)
    {
        while (hasCommittedInTerm && _reads.TryTakeWaiting(_isConfirmedByRequest, out LeaderConfirmedRead read))
        {
            _state.Output.Send(new ReadIndexResponse(_state.Id, read.From, _state.Term, read.Id, _state.CommitIndex));
        }
    }

    /// <summary>Starts a round when heartbeats are due, whether or not a read is waiting.</summary>
    /// <param name="isForReads">
    /// True if the round only confirms reads. A round that only confirms reads skips read replicas, which are not part
    /// of any quorum.
    /// </param>
    public void Broadcast(bool hasCommittedInTerm, bool isForReads = false)
    {
        _reads.StartRound(hasCommittedInTerm ? _state.CommitIndex : null);
        _roundStartMs[_reads.Round % RememberedRounds] = _state.NowMs;
        long contactMs = hasCommittedInTerm ? QuorumContactMs() : -1;
        if (contactMs >= 0)
        {
            // Like its followers, the leader bounds the age of its own state: once it has applied this commit index, it
            // has every write from before the last contact with a quorum. It needs the bound after it steps down.
            _state.Staleness.Offer(contactMs, _state.CommitIndex, _state.Log.AppliedIndex);
        }

        foreach (Progress follower in _replicator.Followers)
        {
            if (!(isForReads && follower.IsReadReplica))
            {
                SendHeartbeat(follower, hasCommittedInTerm);
            }
        }
    }

    /// <summary>Starts a round for the reads that arrived during the previous round.</summary>
    /// <returns>True if a round was started.</returns>
    public bool StartRoundIfWanted(bool hasCommittedInTerm)
    {
        if (!hasCommittedInTerm || !_reads.WantsRound)
        {
            return false;
        }

        Broadcast(hasCommittedInTerm, isForReads: true);
        return true;
    }

    /// <summary>Handles the response to a heartbeat.</summary>
    /// <returns>False if the response names a round or an entry that does not exist.</returns>
    public bool OnResponse(Progress follower, HeartbeatResponse response)
    {
        if (response.ReadRound > _reads.Round || response.AppliedIndex > _state.Log.Last.Index)
        {
            return false;
        }

        // Skip these values if a response to a newer round has overtaken this one.
        if (response.ReadRound >= follower.AcknowledgedRound)
        {
            // Accept the timestamp and applied index that the follower reports, even if they are lower than in its
            // previous response. After a restart, a node's clock may start from zero, and its applied index may be
            // lower.
            follower.StampMs = response.StampMs;
            follower.AppliedIndex = response.AppliedIndex;

            // What the follower has applied has arrived, even if its disk has not acknowledged it yet. Those messages
            // no longer count as in transit, so a follower with a slow disk keeps getting entries.
            follower.Inflight.ArrivedTo(response.AppliedIndex);
        }

        follower.Capacity = response.Capacity;
        follower.MayLead = response.MayLead;
        if (response.ReadRound > follower.AcknowledgedRound)
        {
            follower.AcknowledgedRound = response.ReadRound;
            if (_reads.Round - response.ReadRound < RememberedRounds)
            {
                follower.ProvenContactMs = _roundStartMs[response.ReadRound % RememberedRounds];
            }
        }

        return true;
    }

    /// <summary>
    /// Releases each read once a majority has responded to the read's round or to a later round. The leader counts
    /// itself at once, because confirming its own term needs no disk write.
    /// </summary>
    public void ReleaseConfirmed()
    {
        long confirmed = ConfirmedRound();
        while (_reads.TryTakeConfirmed(confirmed, out LeaderConfirmedRead read))
        {
            if (read.From == _state.Id)
            {
                _state.Output.Pending.ConfirmedReads.Add(new ConfirmedRead(read.Id, read.Index));
                continue;
            }

            _state.Output.Send(new ReadIndexResponse(_state.Id, read.From, _state.Term, read.Id, read.Index));
        }
    }

    /// <summary>Fails every read, because this node no longer leads.</summary>
    public void FailAll()
    {
        while (_reads.TryTakeAny(out LeaderConfirmedRead read))
        {
            if (read.From == _state.Id)
            {
                _state.Output.Pending.FailedReads.Add(new FailedRead(read.Id));
            }
            else
            {
                _state.Output.Send(new ReadIndexResponse(_state.Id, read.From, _state.Term, read.Id, Index: -1));
            }
        }
    }

    /// <summary>
    /// The start time of the newest round that a quorum acknowledged, in monotonic milliseconds; -1 if there is none
    /// yet. Acknowledgements may arrive much later, so they prove only that this node was the leader when the round
    /// started.
    /// </summary>
    public long QuorumContactMs() =>
        _replicator.ReachedByMajority(_state.NowMs, static follower => follower.ProvenContactMs);

    private long ConfirmedRound() =>
        _replicator.ReachedByMajority(_reads.Round, static follower => follower.AcknowledgedRound);

    private void SendHeartbeat(Progress follower, bool hasCommittedInTerm)
    {
        // Before an entry of this term is committed, the commit index may not cover entries that an earlier leader
        // acknowledged. A follower must not compute its staleness from an outdated commit index. Heartbeats echo the
        // follower's timestamp only after the first commit in this term.
        long contactMs = QuorumContactMs();
        bool echoesStamp = hasCommittedInTerm && contactMs >= 0;
        follower.SentCommitIndex = _state.CommitIndex;

        // The commit index is sent twice. LeaderCommit is capped at what the follower has acknowledged, so it is safe
        // to commit as it is. CommitAtEcho is not capped: the follower must apply that far for its staleness bound.
        _state.Output.Send(
            new Heartbeat(
                _state.Id,
                follower.Id,
                _state.Term,
                LeaderCommit: Math.Min(_state.CommitIndex, follower.MatchIndex),
                ReadRound: _reads.Round,
                EchoedStampMs: echoesStamp ? follower.StampMs : -1,
                QuorumAgeMs: echoesStamp ? _state.NowMs - contactMs : 0,
                CommitAtEcho: _state.CommitIndex
            )
        );
    }
}
