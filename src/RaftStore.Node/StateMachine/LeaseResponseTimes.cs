using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;

namespace RaftStore.Node.StateMachine;

/// <summary>
/// Remembers when clients got the responses to their grants and renewals. The state machine counts a TTL from the
/// proposal, but a client counts it from the response. A slow entry, a slow disk or a lagging follower can put seconds
/// between the two. Event loop only.
/// </summary>
internal sealed class LeaseResponseTimes(LoopContext context) : LoopComponent
{
    /// <summary>
    /// Responses to proposals within this many milliseconds share a record. Their leases may end that much later.
    /// </summary>
    private const int ResolutionMs = 100;

    /// <summary>
    /// How long to wait for the member that forwarded a renewal. After the default request timeout, its client has got
    /// an error instead.
    /// </summary>
    private const int MaxWaitMs = 5000;

    /// <summary>
    /// The maximum number of pending responses, and of records. At the limit, the older half of the records is dropped.
    /// The rest cover at least 13 minutes, and a late response hardly matters to a longer TTL.
    /// </summary>
    private const int MaxCount = 16_384;

    // The responses that may not have been sent yet, oldest first.
    private readonly Queue<(PendingResponse Response, long AppliedMs)> _pending = new();

    // The last response that was queued. Entries of one batch and one origin share it.
    private PendingResponse _newest;

    // The records: the proposals from cluster time _proposedMs[i] up to the next record had their responses by
    // _respondedMs[i] on this node's clock.
    private readonly List<long> _proposedMs = [];
    private readonly List<long> _respondedMs = [];

    /// <summary>Notes that an entry of a batch has granted or renewed a lease.</summary>
    /// <param name="origin">
    /// The member that forwarded the entry, and responds once it has applied the batch; none for this node.
    /// </param>
    public void Add(EntryBatch batch, NodeId origin)
    {
        PendingResponse response = new(origin, batch.LastIndex, batch.ClusterTimeMs);
        if (context.IsLeader && response != _newest && _pending.Count < MaxCount)
        {
            _newest = response;
            _pending.Enqueue((response, context.NowMs));
        }
        else if (
            !context.IsLeader
            && _pending.Count == 0
            && context.Core.StalenessMs(context.NowMs) is >= 0 and <= MaxWaitMs
        )
        {
            // This follower may lead next. It applies the entry at about the time of the response, unless it is
            // catching up.
            Record(batch.ClusterTimeMs);
        }
    }

    /// <summary>True if a lease's TTL has passed since the response to its last renewal.</summary>
    public bool HasLivedItsTtl(KvLease lease)
    {
        // Find the last record at or before the renewal. Without an exact match, the search returns the complement of
        // the next record's position.
        int found = _proposedMs.BinarySearch(lease.RenewedMs);
        int record = found >= 0 ? found : ~found - 1;
        return record < 0 || context.NowMs - _respondedMs[record] >= lease.TtlMs;
    }

    public override void Tick()
    {
        // A response that is found sent below may have left only just now, so record the time before it is dequeued.
        RecordOldest();
        IReadOnlyList<MemberProgress>? members = null;
        while (
            _pending.TryPeek(out (PendingResponse Response, long AppliedMs) oldest)
            && (IsSent(oldest.Response) || context.NowMs - oldest.AppliedMs >= MaxWaitMs)
        )
        {
            _pending.Dequeue();
        }

        // A response is sent once both this node and the member that forwarded the entry have applied it. Core.Progress
        // builds a list, so it is read at most once.
        bool IsSent(PendingResponse response) =>
            context.Core.AppliedIndex >= response.Index
            && (
                response.Origin.IsNone
                || !(members ??= context.Core.Progress).Any(member =>
                    member.Id == response.Origin && member.AppliedIndex < response.Index
                )
            );
    }

    public override void Submit() => RecordOldest();

    /// <summary>Records that the oldest pending response, and every later one, may be sent only now.</summary>
    private void RecordOldest()
    {
        if (_pending.TryPeek(out (PendingResponse Response, long AppliedMs) oldest))
        {
            Record(oldest.Response.ProposedMs);
        }
    }

    private void Record(long proposedMs)
    {
        if (_proposedMs.Count > 0 && proposedMs - _proposedMs[^1] < ResolutionMs)
        {
            _respondedMs[^1] = context.NowMs;
            return;
        }

        if (_proposedMs.Count == MaxCount)
        {
            _proposedMs.RemoveRange(0, MaxCount / 2);
            _respondedMs.RemoveRange(0, MaxCount / 2);
        }

        _proposedMs.Add(proposedMs);
        _respondedMs.Add(context.NowMs);
    }

    private readonly record struct PendingResponse(NodeId Origin, long Index, long ProposedMs);
}
