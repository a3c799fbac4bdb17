namespace RaftStore.Raft.Reads;

/// <summary>A read whose leadership check has succeeded.</summary>
/// <param name="From">Who asked: a follower, or the leader itself for its own reads.</param>
/// <param name="Index">The commit index when its round began.</param>
internal readonly record struct CheckedRead(NodeId From, ReadId Id, long Index);

/// <summary>The reads that wait until this leader has shown that it still leads (thesis §6.4). A read joins the first confirmation round that starts
/// after it arrived, never a running one: the answers to that may predate a newer leader that took over before the read began. A majority of answers to
/// a round, or to a later one, confirms all its reads.</summary>
internal sealed class ReadIndexQueue(int maxReads)
{
    private readonly List<CheckedRead> _gathering = [];
    private readonly Queue<(long Round, CheckedRead Read)> _underWay = new();

    /// <summary>The newest round; 0 before the first.</summary>
    public long Round { get; private set; }

    /// <summary>The number of waiting reads.</summary>
    public int Count => _gathering.Count + _underWay.Count;

    /// <summary>True if reads are waiting for a round and none of theirs is running.</summary>
    public bool WantsRound => _gathering.Count > 0 && _underWay.Count == 0;

    /// <summary>Adds a read.</summary>
    /// <returns>False if too many are waiting.</returns>
    public bool TryAdd(NodeId from, ReadId id)
    {
        if (Count >= maxReads)
        {
            return false;
        }

        _gathering.Add(new CheckedRead(from, id, -1));
        return true;
    }

    /// <summary>Removes the first read that waits for a round and has a quality.</summary>
    public bool TryTakeGathering(Predicate<CheckedRead> quality, out CheckedRead read)
    {
        int place = _gathering.FindIndex(quality);
        read = place < 0 ? default : _gathering[place];
        if (place >= 0)
        {
            _gathering.RemoveAt(place);
        }

        return place >= 0;
    }

    /// <summary>Starts the next round for the waiting reads, which take <paramref name="readIndex"/>, the current commit index. If it is null they keep
    /// waiting: no entry of this term is committed yet, so the commit index may lack entries that an earlier leader showed to readers.</summary>
    public void StartRound(long? readIndex)
    {
        Round++;
        if (readIndex is not { } index)
        {
            return;
        }

        foreach (CheckedRead read in _gathering)
        {
            _underWay.Enqueue((Round, read with { Index = index }));
        }

        _gathering.Clear();
    }

    /// <summary>Removes one read that a majority's answers to <paramref name="round"/> confirm.</summary>
    public bool TryTakeConfirmed(long round, out CheckedRead read)
    {
        if (_underWay.TryPeek(out (long Round, CheckedRead Read) first) && first.Round <= round)
        {
            read = _underWay.Dequeue().Read;
            return true;
        }

        read = default;
        return false;
    }

    /// <summary>Removes one read, confirmed or not, because this node no longer leads.</summary>
    public bool TryTakeAny(out CheckedRead read)
    {
        if (TryTakeConfirmed(Round, out read))
        {
            return true;
        }

        if (_gathering.Count == 0)
        {
            return false;
        }

        read = _gathering[^1];
        _gathering.RemoveAt(_gathering.Count - 1);
        return true;
    }
}
