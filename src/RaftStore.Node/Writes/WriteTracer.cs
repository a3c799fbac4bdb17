using System.Diagnostics;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>Records spans for sampled writes as they become durable and commit. On a follower, also asks whether the leader accepts trace contexts. Event loop
/// only.</summary>
internal sealed class WriteTracer(LoopContext context, PeerRpc rpc)
{
    /// <summary>How often a follower asks again if the leader does not accept trace contexts. The leader may turn tracing on later.</summary>
    private const int AskIntervalMs = 1000;

    // The two span queues need no size limit, because the leader already limits its unapplied entries.
    private readonly Queue<(EntryId Entry, Activity Span)> _unsynced = new();
    private readonly Queue<(EntryId Entry, Activity Span, RequestTrace Trace)> _uncommitted = new();
    private (NodeId Leader, long Term)? _accepting;
    private long _nextAskMs = long.MinValue;

    /// <summary>True if forwarded writes may carry trace contexts. An older build would refuse a frame with trace contexts and close the connection.</summary>
    public bool LeaderAcceptsTraces => _accepting == (context.Core.Leader, context.Core.Term);

    /// <summary>Begins the spans of a write that this leader has appended.</summary>
    public void Proposed(RequestTrace trace, EntryId entry)
    {
        trace.Enter(RequestTrace.Quorum);
        if (trace.Stage is { } quorum)
        {
            _uncommitted.Enqueue((entry, quorum.SetTag("raft.term", entry.Term).SetTag("raft.index", entry.Index), trace));
        }

        if (trace.Start(RequestTrace.Log) is { } log)
        {
            _unsynced.Enqueue((entry, log));
        }
    }

    /// <summary>Ends the spans of the entries that are now durable or committed. Entries from an earlier term are no longer traced, because a later leader may
    /// have overwritten them.</summary>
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

        while (_uncommitted.TryPeek(out var quorum) && (quorum.Entry.Term != core.Term || quorum.Entry.Index <= core.CommitIndex))
        {
            _uncommitted.Dequeue();
            if (quorum.Entry.Term == core.Term && quorum.Trace.Stage == quorum.Span)
            {
                quorum.Trace.Enter(RequestTrace.Apply);
            }
        }
    }

    /// <summary>Asks a new leader whether it accepts trace contexts. Sends nothing while this node has tracing off.</summary>
    public void Tick()
    {
        (NodeId leader, long term) = (context.Core.Leader, context.Core.Term);
        if (!context.IsTracing || leader.IsNone || leader == context.Self || LeaderAcceptsTraces || context.NowMs < _nextAskMs)
        {
            return;
        }

        _nextAskMs = context.NowMs + AskIntervalMs;
        rpc.TrySend<ClusterStatusResponse>(new ClusterStatusRequest(context.Self, leader, term, context.Ids.Next()), _nextAskMs,
            response => _accepting = response is { AcceptsTraces: true } ? (leader, term) : null);
    }

    /// <summary>Stops sending trace contexts if the connection to the leader has changed, because the leader may have restarted with an older build.</summary>
    public void Handle(PeerConnectionChange change)
    {
        if (change.Channel == PeerChannel.Bulk && change.Peer == _accepting?.Leader)
        {
            _accepting = null;
        }
    }
}
