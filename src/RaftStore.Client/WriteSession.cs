namespace RaftStore.Client;

/// <summary>A server session: numbers the writes, and tracks which results the server may forget (thesis §6.3).</summary>
/// <remarks>Thread-safe. The client acknowledges a write to let the server forget the write's result. A write can be acknowledged as soon as its call has
/// ended, even if the call failed. A stuck write delays acknowledgements only until its call times out. If a write reaches the server after the client has
/// acknowledged it, the server refuses the write.</remarks>
internal sealed class WriteSession(long id)
{
    /// <summary>Maximum writes per acknowledgement. One acknowledgement makes the server forget at most this many write results. The server keeps the remaining
    /// results for 10 minutes.</summary>
    private const int MaxAckStep = 1000;

    /// <summary>Under load, writes are acknowledged in batches of this size, because every acknowledgement changes the replicated state.</summary>
    private const int WritesPerAck = 16;

    private readonly HashSet<long> _endedEarly = [];
    private long _last;
    private long _endedUpTo;
    private long _sentAck;
    private long _confirmedAck;
    private long _lastInDoubt;

    public long Id => id;

    /// <summary>When the server last renewed the session. Every write renews it.</summary>
    public TimeSpan RenewedAt { get; set; }

    public SessionWrite Begin()
    {
        lock (_endedEarly)
        {
            long ack = Math.Min(_endedUpTo, _confirmedAck + MaxAckStep);
            bool isDue = _endedUpTo == _last || _endedUpTo - _sentAck >= WritesPerAck || _lastInDoubt > _confirmedAck;
            _sentAck = isDue ? ack : _sentAck;
            return new SessionWrite(this, ++_last, isDue ? ack : 0);
        }
    }

    /// <param name="isConfirmed">True if the state machine has certainly received the write, including its acknowledgement of earlier writes.</param>
    public void End(SessionWrite write, bool isConfirmed)
    {
        lock (_endedEarly)
        {
            _confirmedAck = isConfirmed ? Math.Max(_confirmedAck, write.Ack) : _confirmedAck;
            _lastInDoubt = isConfirmed ? _lastInDoubt : Math.Max(_lastInDoubt, write.Sequence);
            _endedEarly.Add(write.Sequence);
            while (_endedEarly.Remove(_endedUpTo + 1))
            {
                _endedUpTo++;
            }
        }
    }
}

/// <summary>One write of a session.</summary>
/// <param name="Ack">The write acknowledges all results up to this sequence number; 0 for none.</param>
internal readonly record struct SessionWrite(WriteSession Session, long Sequence, long Ack)
{
    public string Key => string.Create(CultureInfo.InvariantCulture, $"{Session.Id}.{Sequence}");
}
