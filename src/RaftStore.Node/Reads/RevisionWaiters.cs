using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Reads;

/// <summary>
/// Reads that wait until this node has applied a revision, sorted by revision. Checking the lowest awaited revision is
/// enough to tell whether any read can complete. Event loop only.
/// </summary>
internal sealed class RevisionWaiters(LoopContext context)
{
    private readonly SortedSet<ReadWaiter> _waiting = new(
        Comparer<ReadWaiter>.Create(
            static (left, right) => (left.Revision, left.RevisionOrder).CompareTo((right.Revision, right.RevisionOrder))
        )
    );

    // The lowest revision that a read is waiting for.
    private long _minRevision = long.MaxValue;
    private long _order;

    public int Count => _waiting.Count;

    /// <summary>Adds a read that waits for <see cref="ReadWaiter.Revision"/>.</summary>
    /// <param name="revision">The revision that readers see now.</param>
    public void Handle(ReadWaiter read, long revision)
    {
        if (context.Loading is not null)
        {
            Finish(read, RefusalReason.Loading);
        }
        else if (read.Revision <= revision)
        {
            Finish(read, RefusalReason.None);
        }
        else if (read.DeadlineMs <= context.NowMs)
        {
            Finish(read, RefusalReason.TimedOut);
        }
        else
        {
            read.RevisionOrder = ++_order;
            context.Deadlines.Add(read);
            _waiting.Add(read);
            _minRevision = Math.Min(_minRevision, read.Revision);
        }
    }

    /// <summary>Completes the reads that are waiting for any revision up to the newly visible revision.</summary>
    public void Applied(long revision)
    {
        while (_minRevision <= revision)
        {
            ReadWaiter read = _waiting.Min!;
            Remove(read);
            Finish(read, RefusalReason.None);
        }
    }

    /// <summary>Handles a read that timed out; the timer wheel has already removed the read.</summary>
    public void Expired(ReadWaiter read)
    {
        Remove(read);
        Finish(read, RefusalReason.TimedOut);
    }

    /// <summary>Refuses all waiting reads, because the node is stopping or has no state.</summary>
    public void Refuse(RefusalReason reason)
    {
        while (_waiting.Min is ReadWaiter read)
        {
            Remove(read);
            Finish(read, reason);
        }
    }

    private void Remove(ReadWaiter read)
    {
        _waiting.Remove(read);
        _minRevision = _waiting.Min?.Revision ?? long.MaxValue;
    }

    private void Finish(ReadWaiter read, RefusalReason reason)
    {
        // Even if the awaited revision is applied, refuse the read while the state is corrupt or a snapshot is being
        // loaded.
        if (reason == RefusalReason.None)
        {
            reason = context.StateRefusal;
        }

        context.Deadlines.Remove(read);
        context.ReleaseWaiter();
        context.Completions.Add(read, reason);
    }
}
