namespace RaftStore.Raft.Reads;

/// <summary>A read that the leader confirms.</summary>
/// <param name="From">The node that asked: a follower, or the leader itself.</param>
/// <param name="Index">The commit index when the read's round began; -1 until the read joins a round.</param>
internal readonly record struct LeaderConfirmedRead(NodeId From, ReadId Id, long Index);

/// <summary>
/// The reads that are waiting for this leader to confirm its leadership (thesis §6.4). A read joins the first round
/// that starts after the read arrived. A read never joins a running round: that round's responses may predate the
/// election of a newer leader. A read is confirmed once a majority responds to its round or to a later round.
/// </summary>
internal sealed class ReadIndexQueue(int maxReads)
{
    private readonly List<LeaderConfirmedRead> _waiting = [];
    private readonly Queue<(long Round, LeaderConfirmedRead Read)> _inRound = new();

    /// <summary>The number of the newest heartbeat round; 0 before the first round.</summary>
    public long Round { get; private set; }

    /// <summary>The number of waiting reads.</summary>
    public int Count => _waiting.Count + _inRound.Count;

    /// <summary>
    /// True if reads are waiting for a new heartbeat round, and no read is still waiting for an earlier round.
    /// </summary>
    public bool WantsRound => _waiting.Count > 0 && _inRound.Count == 0;

    /// <summary>Adds a read.</summary>
    /// <returns>False if too many reads are already waiting.</returns>
    public bool TryAdd(NodeId from, ReadId id)
    {
        if (Count >= maxReads)
        {
            return false;
        }

        _waiting.Add(new LeaderConfirmedRead(from, id, -1));
        return true;
    }

    /// <summary>Removes the first read that matches the predicate and has not joined a round yet.</summary>
    public bool TryTakeWaiting(Predicate<LeaderConfirmedRead> match, out LeaderConfirmedRead read)
    {
        int position = _waiting.FindIndex(match);
        read = position < 0 ? default : _waiting[position];
        if (position >= 0)
        {
            _waiting.RemoveAt(position);
        }

        return position >= 0;
    }

    /// <summary>
    /// Starts the next round, and assigns <paramref name="readIndex"/> (the current commit index) to the waiting reads.
    /// The commit index may be out of date until an entry of this term is committed, so pass null until then. If
    /// <paramref name="readIndex"/> is null, the queued reads wait for a later heartbeat round.
    /// </summary>
    public void StartRound(long? readIndex)
    {
        Round++;
        if (readIndex is not { } index)
        {
            return;
        }

        foreach (LeaderConfirmedRead read in _waiting)
        {
            _inRound.Enqueue((Round, read with { Index = index }));
        }

        _waiting.Clear();
    }

    /// <summary>
    /// Removes one confirmed read. <paramref name="round"/> must be a heartbeat round that a majority has acknowledged.
    /// </summary>
    public bool TryTakeConfirmed(long round, out LeaderConfirmedRead read)
    {
        if (_inRound.TryPeek(out (long Round, LeaderConfirmedRead Read) first) && first.Round <= round)
        {
            read = _inRound.Dequeue().Read;
            return true;
        }

        read = default;
        return false;
    }

    /// <summary>
    /// Removes one read from the queue, whether or not it is confirmed. Called when this node stops leading.
    /// </summary>
    public bool TryTakeAny(out LeaderConfirmedRead read)
    {
        if (TryTakeConfirmed(Round, out read))
        {
            return true;
        }

        if (_waiting.Count == 0)
        {
            return false;
        }

        read = _waiting[^1];
        _waiting.RemoveAt(_waiting.Count - 1);
        return true;
    }
}
