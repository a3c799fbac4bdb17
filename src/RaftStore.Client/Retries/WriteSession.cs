namespace RaftStore.Client;

/// <summary>
/// The client's side of a session (Raft thesis §6.3). Numbers the writes, and tracks which write results the server may
/// discard.
/// </summary>
/// <remarks>
/// Thread-safe. The server stores each write's result until the client acknowledges the write. The client can
/// acknowledge a write as soon as it stops waiting for the result, even after a failure. A stuck write blocks the
/// acknowledgement of later writes, but only until it times out. The server refuses a delayed write that the client has
/// already acknowledged.
/// </remarks>
internal sealed class WriteSession(long id)
{
    /// <summary>
    /// Maximum writes per acknowledgement. One acknowledgement makes the server forget at most this many write results.
    /// The server keeps unacknowledged write results for 10 minutes.
    /// </summary>
    private const int MaxAckStep = 1000;

    /// <summary>
    /// Under load, writes are acknowledged in batches of this size, because every acknowledgement changes the
    /// replicated state.
    /// </summary>
    private const int WritesPerAck = 16;

    /// <summary>The sequence numbers of ended writes above <see cref="_endedUpTo"/>. Also the lock.</summary>
    private readonly HashSet<long> _endedEarly = [];

    /// <summary>The sequence number of the latest write.</summary>
    private long _last;

    /// <summary>All writes up to this one have ended, so they may be acknowledged.</summary>
    private long _endedUpTo;

    // The latest acknowledgement that was sent, and the highest that is known to have arrived.
    private long _sentAck;
    private long _confirmedAck;

    /// <summary>The highest write that ended without a confirmation.</summary>
    private long _lastInDoubt;

    public long Id => id;

    /// <summary>When the server last renewed the session. Every write renews it.</summary>
    public TimeSpan RenewedAt { get; set; }

    public SessionWrite Begin()
    {
        lock (_endedEarly)
        {
            long ack = Math.Min(_endedUpTo, _confirmedAck + MaxAckStep);

            // Acknowledge if no other write is running, or a batch is full. Also acknowledge after a write with an
            // unknown outcome, so that the server refuses that write if it arrives late.
            bool isDue = _endedUpTo == _last || _endedUpTo - _sentAck >= WritesPerAck || _lastInDoubt > _confirmedAck;
            if (isDue)
            {
                _sentAck = ack;
            }

            return new SessionWrite(this, ++_last, isDue ? ack : 0);
        }
    }

    /// <param name="isConfirmed">
    /// True if the write is known to have reached the state machine, so the acknowledgement that it carried has arrived
    /// too.
    /// </param>
    public void End(SessionWrite write, bool isConfirmed)
    {
        lock (_endedEarly)
        {
            if (isConfirmed)
            {
                _confirmedAck = Math.Max(_confirmedAck, write.Ack);
            }
            else
            {
                _lastInDoubt = Math.Max(_lastInDoubt, write.Sequence);
            }

            _endedEarly.Add(write.Sequence);
            while (_endedEarly.Remove(_endedUpTo + 1))
            {
                _endedUpTo++;
            }
        }
    }
}

/// <summary>One write of a session.</summary>
/// <param name="Ack">
/// The highest sequence number whose result the server may discard; 0 if this write carries no acknowledgement.
/// </param>
internal readonly record struct SessionWrite(WriteSession Session, long Sequence, long Ack)
{
    public string Key => string.Create(CultureInfo.InvariantCulture, $"{Session.Id}.{Sequence}");
}
