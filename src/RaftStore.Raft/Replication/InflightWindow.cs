namespace RaftStore.Raft.Replication;

/// <summary>
/// The AppendEntries messages that one follower has not acknowledged, oldest first. The window holds at most
/// <see cref="RaftOptions.MaxInflightBytes"/> bytes, except for a single larger batch. At most
/// <see cref="RaftOptions.MaxInflightMessages"/> messages may be in transit.
/// </summary>
/// <remarks>
/// A follower whose disk hangs acknowledges nothing, but it still applies committed entries and reports its applied
/// index. If a follower's disk hangs, the leader keeps sending new entries until the in-flight window is full.
/// </remarks>
internal sealed class InflightWindow(RaftOptions options)
{
    private readonly Queue<(long LastIndex, long Bytes)> _unacknowledged = new();
    private readonly Queue<long> _inTransit = new();

    /// <summary>Unacknowledged bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>Unacknowledged messages.</summary>
    public int Count => _unacknowledged.Count;

    /// <summary>The size of the oldest unacknowledged message in bytes; 0 if there is none.</summary>
    public long OldestBytes => _unacknowledged.TryPeek(out (long LastIndex, long Bytes) oldest) ? oldest.Bytes : 0;

    /// <summary>The number of messages that may not have reached the follower yet.</summary>
    public int InTransit => _inTransit.Count;

    /// <summary>
    /// The maximum size of the next message in bytes; 0 or less if none may be sent. If the window is empty, one
    /// message of any size may be sent.
    /// </summary>
    public long BytesFree => InTransit >= options.MaxInflightMessages ? 0 : options.MaxInflightBytes - Bytes;

    /// <summary>Records that a message with entries up to <paramref name="lastIndex"/> is sent.</summary>
    public void Add(long lastIndex, long bytes)
    {
        _unacknowledged.Enqueue((lastIndex, bytes));
        _inTransit.Enqueue(lastIndex);
        Bytes += bytes;
    }

    /// <summary>
    /// Records that the follower has received all entries up to <paramref name="index"/>. The entries may not be
    /// durable yet.
    /// </summary>
    public void ArrivedTo(long index)
    {
        while (_inTransit.TryPeek(out long first) && first <= index)
        {
            _inTransit.Dequeue();
        }
    }

    /// <summary>Records that the follower acknowledged everything up to <paramref name="matchIndex"/>.</summary>
    public void FreeTo(long matchIndex)
    {
        ArrivedTo(matchIndex);
        while (_unacknowledged.TryPeek(out (long LastIndex, long Bytes) first) && first.LastIndex <= matchIndex)
        {
            Bytes -= _unacknowledged.Dequeue().Bytes;
        }
    }

    /// <summary>Treats all messages in flight as lost.</summary>
    public void Clear()
    {
        _unacknowledged.Clear();
        _inTransit.Clear();
        Bytes = 0;
    }
}
