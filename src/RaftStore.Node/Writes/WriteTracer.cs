using System.Diagnostics;
using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>Records spans for sampled writes as they become durable and commit. Event loop only.</summary>
internal sealed class WriteTracer(LoopContext context)
{
    // The two span queues need no size limit, because the leader already limits its unapplied entries.
    private readonly Queue<(EntryId Entry, Activity Span)> _unsynced = new();
    private readonly Queue<(EntryId Entry, Activity Span, RequestTrace Trace)> _uncommitted = new();

    /// <summary>Begins the spans of a write that this leader has appended.</summary>
    public void Proposed(RequestTrace trace, EntryId entry)
    {
        trace.Enter(RequestTrace.Quorum);
        if (trace.Stage is { } quorum)
        {
            _uncommitted.Enqueue(
                (entry, quorum.SetTag("raft.term", entry.Term).SetTag("raft.index", entry.Index), trace)
            );
        }

        if (trace.Start(RequestTrace.Log) is { } log)
        {
            _unsynced.Enqueue((entry, log));
        }
    }

    /// <summary>
    /// Ends the spans of the entries that are now durable or committed. Entries from an earlier term are no longer
    /// traced, because a later leader may have overwritten them.
    /// </summary>
    public void Advance()
    {
        RaftNode core = context.Core;
        while (_unsynced.TryPeek(out var log) && (log.Entry.Term != core.Term || log.Entry.Index <= core.DurableIndex))
        {
            _unsynced.Dequeue();
            if (log.Entry.Term == core.Term)
            {
                log.Span.Stop();
            }
            else
            {
                RequestTrace.Fail(log.Span, "TermEnded");
            }
        }

        while (
            _uncommitted.TryPeek(out var quorum)
            && (quorum.Entry.Term != core.Term || quorum.Entry.Index <= core.CommitIndex)
        )
        {
            _uncommitted.Dequeue();
            if (quorum.Entry.Term == core.Term && quorum.Trace.Stage == quorum.Span)
            {
                quorum.Trace.Enter(RequestTrace.Apply);
            }
        }
    }
}
