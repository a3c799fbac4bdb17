namespace RaftStore.Node.Writes;

/// <summary>What a leader knows about an incoming forwarded command.</summary>
internal enum DeduplicationResult
{
    /// <summary>The command has arrived for the first time.</summary>
    New,

    /// <summary>The command may have arrived before, so the leader must neither execute nor refuse this copy.</summary>
    MaybeDuplicate,
}

/// <summary>
/// Accepts each forwarded command at most once, even if the transport delivers it twice. A forwarded command carries a
/// term, and only the leader of that term accepts the command. The node remembers the commands of its last few terms as
/// leader, but not across restarts. If the node no longer remembers a command's term, it cannot detect duplicates, so
/// it does not respond. Refusing a possible duplicate would be wrong, because the original may have been applied. Event
/// loop only.
/// </summary>
internal sealed class ForwardDeduplicator
{
    /// <summary>
    /// How many recent ids to remember per sender. Commands may arrive out of order, but a late command is always well
    /// within this window of ids.
    /// </summary>
    private const int WindowIds = 1 << 16;

    /// <summary>
    /// A node remembers command ids for this many of its most recent terms as leader. A command that was forwarded in
    /// an older term gets no response and times out.
    /// </summary>
    private const int MaxTerms = 4;

    /// <summary>
    /// The maximum number of senders to remember across all terms. A restarted member counts as a new sender.
    /// Remembering one sender takes 8 KiB of memory.
    /// </summary>
    /// <remarks>
    /// The sender that has been idle for longest is forgotten first. A sender with a pending write never counts as
    /// idle, because it keeps asking the leader for the response.
    /// </remarks>
    public const int MaxSenders = 128;

    private readonly List<long> _terms = [];
    private readonly List<SeenRequestIdWindow> _senders = [];

    // Counts the checks. The count serves as a clock, to find the sender that has been idle for longest.
    private long _checks;

    public int SenderCount => _senders.Count;

    /// <summary>Starts remembering the commands of a term in which this node has become leader.</summary>
    public void Lead(long term)
    {
        if (_terms.Count > 0 && _terms[^1] == term)
        {
            return;
        }

        if (_terms.Count == MaxTerms)
        {
            _terms.RemoveAt(0);
            _senders.RemoveAll(sender => sender.Term < _terms[0]);
        }

        _terms.Add(term);
    }

    /// <summary>
    /// True if this node still remembers the commands that it received as the leader of the given term.
    /// </summary>
    public bool Remembers(long term) => _terms.Contains(term);

    /// <summary>Checks whether a forwarded command has arrived before, and records its id.</summary>
    public DeduplicationResult Check(long term, NodeId from, ulong id)
    {
        if (!Remembers(term))
        {
            return DeduplicationResult.MaybeDuplicate;
        }

        // An id's upper half identifies one run of the sender's process, and its lower half is a counter.
        SeenRequestIdWindow sender = SenderOf(term, from, run: id >> 32);
        sender.LastCheck = ++_checks;
        return sender.TryAdd((long)(id & uint.MaxValue)) ? DeduplicationResult.New : DeduplicationResult.MaybeDuplicate;
    }

    private SeenRequestIdWindow SenderOf(long term, NodeId from, ulong run)
    {
        for (int i = _senders.Count - 1; i >= 0; i--)
        {
            if (_senders[i].Term == term && _senders[i].From == from && _senders[i].Run == run)
            {
                return _senders[i];
            }
        }

        if (_senders.Count == MaxSenders)
        {
            _senders.Remove(_senders.MinBy(idle => idle.LastCheck)!);
        }

        SeenRequestIdWindow sender = new(term, from, run);
        _senders.Add(sender);
        return sender;
    }

    /// <summary>
    /// A bitmap of the recent request ids from one member. After a member restarts, its request ids are tracked in a
    /// new bitmap.
    /// </summary>
    private sealed class SeenRequestIdWindow(long term, NodeId from, ulong run)
    {
        private readonly ulong[] _seen = new ulong[WindowIds / 64];
        private long _newest = -1;

        public long Term { get; } = term;

        public NodeId From { get; } = from;

        public ulong Run { get; } = run;

        public long LastCheck { get; set; }

        /// <summary>Records an id. Returns false if it was seen before, or is too old to tell.</summary>
        public bool TryAdd(long id)
        {
            if (id <= _newest - WindowIds)
            {
                return false;
            }

            // The bitmap is a ring. Clear the bits that the window reuses as it moves up to this id.
            for (long gap = Math.Max(_newest + 1, id - WindowIds + 1); gap <= id; gap++)
            {
                Clear(gap);
            }

            _newest = Math.Max(_newest, id);
            ref ulong word = ref _seen[(id % WindowIds) / 64];
            ulong bit = 1UL << (int)(id % 64);
            bool isNew = (word & bit) == 0;
            word |= bit;
            return isNew;
        }

        private void Clear(long id) => _seen[(id % WindowIds) / 64] &= ~(1UL << (int)(id % 64));
    }
}
