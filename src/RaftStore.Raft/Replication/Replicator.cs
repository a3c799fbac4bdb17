using System.Runtime.InteropServices;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Replication;

/// <summary>
/// Replicates the leader's log. The replicator decides what to send to each follower next, and handles the responses
/// (Figure 2, rules for leaders; thesis §3.5).
/// </summary>
/// <remarks>
/// As in etcd, each follower has a <see cref="Progress"/> in one of three states. In Probe, the leader sends one
/// request at a time, to find where the logs match. In Replicate, it streams entries within a window. In Snapshot, it
/// sends no entries. The log in memory holds only the entries after its base. Older ones are fetched from the log on
/// disk, and arrive in <see cref="LogFetched"/>. Only if they are gone there too does the follower need a snapshot.
/// Entries are stored and sent in whole batches, and a boundary is the last entry of a batch.
/// </remarks>
internal sealed class Replicator
{
    /// <summary>
    /// While a read replica catches up from the log on disk, its fetch size and in-flight limit are divided by this
    /// number. Read replicas get lower limits, because many of them may be catching up at once.
    /// </summary>
    private const int ReadReplicaDivisor = 4;

    /// <summary>A follower's report of free log space counts for this many heartbeat intervals.</summary>
    private const long RecentHeartbeats = 3;

    private readonly CoreState _state;
    private readonly StallTimer _commitStall = new();
    private long _tickMs;
    private Progress[] _followers = [];

    // The progress of the current voters and of the outgoing voters. In both arrays of voters, null stands for this
    // node.
    private Progress?[] _voters = [];
    private Progress?[] _outgoing = [];

    // A buffer with one value per voter, reused to find the majority's value.
    private long[] _values = [];

    /// <summary>
    /// Starts with every follower at the end of the leader's log (Figure 2: nextIndex is initialised to last + 1).
    /// </summary>
    public Replicator(CoreState state)
    {
        _state = state;
        _tickMs = state.NowMs;
        Reconfigure();
    }

    /// <summary>
    /// All other voters and learners, ordered by id. Removed members are included until they learn of their removal.
    /// </summary>
    public ReadOnlySpan<Progress> Followers => _followers;

    /// <summary>
    /// True if entries have waited for <see cref="RaftOptions.StallTimeoutMs"/>, and none was committed, whatever the
    /// reason.
    /// </summary>
    public bool IsCommitStalled => _commitStall.StalledMs >= _state.Options.StallTimeoutMs;

    /// <summary>The follower with the given id.</summary>
    public Progress this[NodeId id] => Find(id) ?? throw new RaftInvariantException($"no follower {id}");

    /// <summary>The follower with the given id, or null.</summary>
    public Progress? Find(NodeId id)
    {
        foreach (Progress follower in _followers)
        {
            if (follower.Id == id)
            {
                return follower;
            }
        }

        return null;
    }

    /// <summary>
    /// Adopts the active configuration. New members are probed from the end of the log. A removed member keeps
    /// receiving entries until it has applied its removal.
    /// </summary>
    public void Reconfigure()
    {
        Configuration configuration = _state.Configuration;
        var followers = new List<Progress>();
        foreach (Member member in configuration.Members)
        {
            if (member.Id != _state.Id)
            {
                Progress follower = Find(member.Id)
                    ?? new Progress(member.Id, _state.Options, _state.Log.Last.Index + 1);
                if (configuration.IsVoter(member.Id))
                {
                    follower.CatchUp = null;
                }
                else
                {
                    follower.CatchUp ??= new CatchUpTracker(_state.Options, _state.Log.Last.Index, _state.NowMs);
                }

                follower.IsReadReplica = member.IsReadReplica;
                follower.Fetched.FetchBytes = Math.Max(
                    1,
                    _state.Options.LogFetchBytes / (member.IsReadReplica ? ReadReplicaDivisor : 1)
                );
                followers.Add(follower);
            }
        }

        foreach (Progress old in _followers)
        {
            if (!configuration.IsMember(old.Id))
            {
                old.MarkRemoved(_state.ConfigurationIndex, _state.NowMs);
                followers.Add(old);
            }
        }

        _followers = [.. followers.OrderBy(follower => follower.Id)];
        _voters = [.. configuration.VoterIds.Select(Find)];
        _outgoing = [.. configuration.OutgoingIds.Select(Find)];
        _values = new long[Math.Max(_voters.Length, _outgoing.Length)];
    }

    /// <summary>Called at every tick: measures how long the commit index and each follower have stood still.</summary>
    public void Tick()
    {
        // Cap the elapsed time, so that a pause of this process does not look like a stall.
        long elapsedMs = Math.Min(_state.NowMs - _tickMs, _state.Options.HeartbeatIntervalMs);
        _tickMs = _state.NowMs;
        _commitStall.Tick(_state.CommitIndex, isExpectedToMove: _state.CommitIndex < _state.Log.Last.Index, elapsedMs);
        foreach (Progress follower in _followers)
        {
            follower.Tick(isAwaited: follower.MatchIndex < _state.Log.Last.Index && IsResponsive(follower), elapsedMs);
        }
    }

    /// <summary>
    /// Stops replicating to a removed member once the member has applied its removal or has timed out.
    /// </summary>
    public void DropRemoved()
    {
        foreach (Progress follower in _followers)
        {
            if (follower.CanBeDropped(_state.NowMs))
            {
                _followers = [.. _followers.Where(one => !one.CanBeDropped(_state.NowMs))];
                return;
            }
        }
    }

    /// <summary>
    /// The highest index that is durable on a majority, or on both majorities of a joint configuration. This node
    /// counts towards a majority only if it is a voter.
    /// </summary>
    public long DurableOnMajority() =>
        ReachedByMajority(_state.Durability.DurableIndex, static follower => follower.MatchIndex);

    /// <summary>
    /// The highest value that a majority of the voters has reached. In a joint configuration, a majority of the
    /// outgoing voters must also have reached the value.
    /// </summary>
    /// <param name="own">This node's own value, such as its durable index; ignored if this node is not a voter.</param>
    /// <param name="value">Gives a follower's value.</param>
    public long ReachedByMajority(long own, Func<Progress, long> value)
    {
        long reached = ReachedByMajorityOf(_voters, own, value);
        return _outgoing.Length == 0 ? reached : Math.Min(reached, ReachedByMajorityOf(_outgoing, own, value));
    }

    /// <summary>
    /// True if no voter's log is full, or if a majority of the voters still has log space. A follower counts as having
    /// log space only if it has responded recently and is nearly caught up. A lagging follower needs its free space for
    /// the entries that it is missing.
    /// </summary>
    public bool HasCapacityOnMajority()
    {
        bool isAnyFull = !_state.Capacity.InLog;
        foreach (Progress follower in _followers)
        {
            isAnyFull |= !follower.Capacity.InLog && _state.Configuration.IsVoter(follower.Id);
        }

        return !isAnyFull || ReachedByMajority(_state.Capacity.InLog ? 1 : 0, HasLogSpace) > 0;
    }

    /// <summary>
    /// True if a read replica is suspended because it is silent, or short of memory or disk space. A suspended replica
    /// receives only heartbeats, and the leader retains no entries for it. Commits do not depend on read replicas.
    /// </summary>
    /// <remarks>
    /// When the leader removes a silent read replica, replication to that replica stays suspended. If a read replica
    /// received the entry that removes it, the replica would shut down instead of rejoining.
    /// </remarks>
    public bool IsSuspended(Progress follower) =>
        follower.IsReadReplica
        && (
            !follower.Capacity.IsEnough
            || !IsResponsive(follower)
            || follower.SilentMs >= _state.Options.ReadReplicaTimeoutMs
        );

    /// <summary>True if the follower sent a message within the minimum election timeout.</summary>
    public bool IsResponsive(Progress follower) =>
        follower.LastContactMs >= 0 && _state.NowMs - follower.LastContactMs < _state.Options.MinElectionTimeoutMs;

    /// <summary>Sends every follower as much as its state and window allow.</summary>
    public void SendEntries()
    {
        foreach (Progress follower in _followers)
        {
            if (IsSuspended(follower))
            {
                follower.Fetched.Clear();
                continue;
            }

            while (
                follower.CanSend
                && (follower.State == ProgressState.Probe || follower.NextIndex <= _state.Log.Last.Index)
            )
            {
                if (!TrySend(follower))
                {
                    break;
                }
            }
        }
    }

    /// <summary>
    /// Tells the followers that the last entry of the log is committed. Sends nothing while there are uncommitted
    /// entries. If nothing is sent, followers learn the commit index from the next AppendEntries or from a later call
    /// to this method.
    /// </summary>
    public void AnnounceCommit()
    {
        if (_state.CommitIndex < _state.Log.Last.Index)
        {
            return;
        }

        foreach (Progress follower in _followers)
        {
            // A follower that still lacks entries learns the index from the AppendEntries that brings them.
            if (follower.SentCommitIndex < _state.CommitIndex && follower.Frontier == _state.Log.Last)
            {
                follower.SentCommitIndex = _state.CommitIndex;
                _state.Output.Send(Heartbeat.OfCommit(_state.Id, follower.Id, _state.Term, _state.CommitIndex));
            }
        }
    }

    /// <summary>
    /// Tells the followers if the commit index is stalled, so that they do not report themselves as ready.
    /// </summary>
    public void AnnounceStall()
    {
        if (!IsCommitStalled)
        {
            return;
        }

        foreach (Progress follower in _followers)
        {
            _state.Output.Send(
                Heartbeat.OfCommit(_state.Id, follower.Id, _state.Term, _state.CommitIndex) with
                {
                    IsCommitStalled = true,
                }
            );
        }
    }

    /// <summary>Handles a response to AppendEntries.</summary>
    /// <returns>False if the response is invalid: a correct follower could not have sent it.</returns>
    public bool OnResponse(AppendEntriesResponse response)
    {
        Progress follower = this[response.From];
        RaftLog log = _state.Log;
        if (response.Success)
        {
            // A follower can only acknowledge the last entry of one of this log's batches.
            if (
                response.MatchIndex > log.Last.Index
                || (
                    response.MatchIndex > log.Base.Index
                    && log.LastBoundary(response.MatchIndex, long.MaxValue)?.Index != response.MatchIndex
                )
            )
            {
                return false;
            }

            follower.Accepted(response.MatchIndex, _state.NowMs);
            return true;
        }

        if (follower.IsRefusalNew(response.PrevLogIndex))
        {
            BackUp(follower, response);
        }

        return true;
    }

    /// <summary>
    /// Called after a heartbeat response. Sends an empty AppendEntries if the follower's acknowledgement is overdue. If
    /// the follower no longer needs a snapshot, the leader resumes probing.
    /// </summary>
    public void OnHeartbeatResponse(Progress follower)
    {
        if (follower.State == ProgressState.Snapshot)
        {
            if (follower.AppliedIndex >= follower.LeastIndex)
            {
                Probe(follower);
            }
        }
        else
        {
            if (follower.State == ProgressState.Probe)
            {
                ResumeAfterApplied(follower);
            }

            if (follower.IsOverdue(_state.NowMs))
            {
                SendEmptyAppend(follower);
            }
        }
    }

    /// <summary>
    /// Called when the connection to a follower is lost or reestablished. Entries in flight to the follower are treated
    /// as lost. A snapshot transfer needs no action here, because it resumes automatically.
    /// </summary>
    public void Reconnected(Progress follower)
    {
        if (follower.State != ProgressState.Snapshot)
        {
            follower.Reconnected();
            Probe(follower);
        }
    }

    /// <summary>
    /// Starts probing again for the last entry that the follower shares with the leader. Messages in flight count as
    /// lost.
    /// </summary>
    public void Probe(Progress follower)
    {
        switch (follower.State)
        {
            case ProgressState.Probe:
                // Repeat the probe at the same NextIndex.
                follower.BecomeProbe(follower.NextIndex);
                break;
            case ProgressState.Replicate:
                // Probe after the last entry that the follower has acknowledged or applied. It may have acknowledged
                // nothing to this leader, and a probe from the log's beginning would end in a needless snapshot.
                ProbeNotAfter(
                    follower,
                    new EntryId(Math.Max(follower.MatchIndex, follower.AppliedIndex), long.MaxValue)
                );
                break;
            case ProgressState.Snapshot:
                // Start the probe at the higher of two indexes: the snapshot's last index and the follower's applied
                // index. The response to the probe shows whether the two logs really match.
                ProbeNotAfter(
                    follower,
                    new EntryId(Math.Max(follower.SnapshotIndex, follower.AppliedIndex), long.MaxValue)
                );
                break;
            default:
                throw new InvalidOperationException($"unknown state {follower.State}");
        }
    }

    /// <summary>
    /// Handles the result of a read from the log on disk: either the requested entries, or a report that they are
    /// unavailable.
    /// </summary>
    public void LogFetched(LogFetchResponse fetched)
    {
        if (Find(fetched.Request.Follower) is not { } follower || !follower.Fetched.TryTake(fetched))
        {
            return;
        }

        if (fetched.Before is not EntryId before)
        {
            // The log on disk no longer holds the entries.
            follower.BecomeSnapshot(fetched.LogBaseIndex);
            _state.Output.Pending.SnapshotsWanted.Add(follower.Id);
        }
        else if (
            follower is { State: ProgressState.Probe, CanSend: true }
            && follower.NextIndex == fetched.Request.NotAfter.Index + 1
        )
        {
            // The probe was waiting for this search. It starts after the entry that was found.
            follower.BecomeProbe(Math.Max(before.Index, follower.MatchIndex) + 1);
        }
    }

    // If a follower has applied every entry before its NextIndex, those entries match the leader's log. A follower
    // whose disk hangs cannot acknowledge the probe, so only its applied index shows that its log matches the leader's.
    private void ResumeAfterApplied(Progress follower)
    {
        long applied = follower.AppliedIndex;
        if (
            applied >= follower.NextIndex - 1
            && _state.Log.LastBoundary(applied, long.MaxValue) is { } boundary
            && boundary.Index == applied
        )
        {
            follower.HasApplied(boundary, follower.MatchIndex > 0 ? BytesBetween(follower.MatchIndex, applied) : 0);
        }
    }

    // Counts only the batches that are still in memory.
    private long BytesBetween(long after, long last)
    {
        RaftLog log = _state.Log;
        long bytes = 0;
        for (int position = log.Count - 1; position >= 0 && log[position].FirstIndex > after; position--)
        {
            bytes += log[position].LastIndex <= last ? log[position].LengthBytes : 0;
        }

        return bytes;
    }

    // Returns 1 for yes and 0 for no, because ReachedByMajority compares numbers.
    private long HasLogSpace(Progress follower)
    {
        bool hasResponded =
            _state.NowMs - follower.LastContactMs <= RecentHeartbeats * _state.Options.HeartbeatIntervalMs;
        return follower.Capacity.InLog && hasResponded && !LacksMoreThan(_state.Options.MaxInflightBytes, follower)
            ? 1
            : 0;
    }

    private bool LacksMoreThan(long bytes, Progress follower)
    {
        RaftLog log = _state.Log;
        if (follower.MatchIndex < log.Base.Index)
        {
            return true;
        }

        for (
            int position = log.Count - 1;
            position >= 0 && log[position].FirstIndex > follower.MatchIndex && bytes >= 0;
            position--
        )
        {
            bytes -= log[position].LengthBytes;
        }

        return bytes < 0;
    }

    private long ReachedByMajorityOf(Progress?[] voters, long own, Func<Progress, long> value)
    {
        for (int i = 0; i < voters.Length; i++)
        {
            _values[i] = voters[i] is { } follower ? value(follower) : own;
        }

        return Majority.Reached(_values.AsSpan(0, voters.Length));
    }

    // The hint in a rejection is the follower's last entry that could match the leader's log. The next probe starts at
    // the leader's last entry that has neither a higher index nor a higher term than the hint. With hints, each
    // rejected probe skips all conflicting entries of a term, in either the leader's log or the follower's (thesis
    // §3.5).
    private void BackUp(Progress follower, AppendEntriesResponse refusal) =>
        ProbeNotAfter(follower, new EntryId(Math.Min(refusal.Hint.Index, refusal.PrevLogIndex - 1), refusal.Hint.Term));

    private void ProbeNotAfter(Progress follower, EntryId highest)
    {
        RaftLog log = _state.Log;
        EntryId? agreed = log.LastBoundary(highest.Index, highest.Term);
        if (agreed is null && follower.MatchIndex < Math.Min(highest.Index, log.Base.Index))
        {
            // The matching entry is older than the entries in memory, so look for it in the log on disk.
            follower.BecomeProbeNotAfter(new EntryId(Math.Min(highest.Index, log.Base.Index - 1), highest.Term));
            return;
        }

        follower.BecomeProbe(Math.Max(agreed?.Index ?? 0, follower.MatchIndex) + 1);
    }

    // The PrevLog of an empty AppendEntries is the last entry sent to the follower. A successful response acknowledges
    // all sent entries, and a rejection makes the leader resend the lost entries. An empty AppendEntries costs only a
    // hundred bytes, and avoids resending entries that are merely delayed on a slow link.
    private void SendEmptyAppend(Progress follower)
    {
        _state.Output.Send(
            new AppendEntries(_state.Id, follower.Id, _state.Term, follower.Frontier, [], _state.CommitIndex)
        );
        follower.EmptyAppendSent(_state.NowMs);
    }

    // Returns the source of the follower's next entries: the in-memory log, or entries fetched from disk. Null if the
    // entries must be read from disk first.
    private RaftLog? LogFor(Progress follower)
    {
        RaftLog log = _state.Log;
        if (follower.NextIndex > log.Base.Index)
        {
            follower.Fetched.Clear();
            return log;
        }

        RaftLog? entries = follower.Fetched.From(follower.NextIndex);

        // Fetch the entries that are needed now. Or fetch ahead, before the fetched entries run out.
        if (entries is null)
        {
            RequestFetch(follower, new EntryId(follower.NextIndex - 1, follower.MaxTerm));
        }
        else if (follower.Fetched.IsLow && entries.Last.Index < log.Base.Index)
        {
            RequestFetch(follower, entries.Last);
        }

        return entries;
    }

    private void RequestFetch(Progress follower, EntryId notAfter)
    {
        if (follower.Fetched.Request(follower.Id, _state.Term, notAfter, _state.Log.Base.Index) is { } request)
        {
            _state.Output.Pending.LogFetchRequests.Add(request);
        }
    }

    private bool TrySend(Progress follower)
    {
        if (LogFor(follower) is not { } log)
        {
            return false;
        }

        bool isFromDisk = log != _state.Log;
        if (
            follower.IsReadReplica
            && isFromDisk
            && follower.Inflight.Bytes > _state.Options.MaxInflightBytes / ReadReplicaDivisor
        )
        {
            return false;
        }

        int position = log.PositionOf(follower.NextIndex);
        EntryId prev = position == 0 ? log.Base : log[position - 1].Last;
        Invariant.Check(
            prev.Index == follower.NextIndex - 1,
            $"no batch begins at the next index {follower.NextIndex} of {follower.Id}"
        );
        int count = CountThatFits(log, follower, position, out long bytes);

        // The window has no room for the next batch. An empty request is sent only to probe at the end of the log.
        if (count == 0 && position < log.Count)
        {
            return false;
        }

        var batches = new EntryBatch[count];
        for (int i = 0; i < count; i++)
        {
            batches[i] = log[position + i];
        }

        _state.Output.Send(
            new AppendEntries(
                _state.Id,
                follower.Id,
                _state.Term,
                prev,
                ImmutableCollectionsMarshal.AsImmutableArray(batches),
                _state.CommitIndex
            )
        );
        follower.Sent(count == 0 ? prev : batches[^1].Last, bytes, _state.NowMs);
        follower.SentCommitIndex = _state.CommitIndex;
        return true;
    }

    private int CountThatFits(RaftLog log, Progress follower, int position, out long bytes)
    {
        long freeBytes = Math.Min(_state.Options.MaxAppendBytes, follower.Inflight.BytesFree);
        int count = 0;
        bytes = 0;
        while (position + count < log.Count)
        {
            int length = log[position + count].LengthBytes;

            // The first batch may exceed MaxAppendBytes. If nothing is in flight, it may even exceed the window.
            bool fits =
                count > 0
                    ? bytes + length <= freeBytes
                    : follower.Inflight.Count == 0 || length <= follower.Inflight.BytesFree;
            if (!fits)
            {
                break;
            }

            bytes += length;
            count++;
        }

        return count;
    }
}
