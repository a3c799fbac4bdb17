namespace RaftStore.Node.Writes;

/// <summary>Measures how long a leader's proposals take to commit. Event loop only.</summary>
internal sealed class CommitTimer(RaftNode core, INodeObserver observer, Func<long> microseconds)
{
    // This queue needs no size limit, because the leader already limits its unapplied entries.
    private readonly Queue<(EntryId Last, long ProposedUs)> _pending = new();

    /// <summary>Starts timing a proposal that ends with the entry <paramref name="last"/>.</summary>
    public void Proposed(EntryId last) => _pending.Enqueue((last, microseconds()));

    /// <summary>
    /// Reports the proposals that are committed now. Proposals from an earlier term are not reported, because a later
    /// leader may have overwritten their entries.
    /// </summary>
    public void ReportCommitted()
    {
        while (
            _pending.TryPeek(out (EntryId Last, long ProposedUs) oldest)
            && (oldest.Last.Term != core.Term || oldest.Last.Index <= core.CommitIndex)
        )
        {
            _pending.Dequeue();
            if (oldest.Last.Term == core.Term)
            {
                observer.Committed(TimeSpan.FromMicroseconds(microseconds() - oldest.ProposedUs));
            }
        }
    }
}
