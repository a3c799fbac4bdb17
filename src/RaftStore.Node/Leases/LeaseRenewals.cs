using System.Runtime.InteropServices;
using RaftStore.Kv.Tables;
using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Leases;

/// <summary>
/// Renews leases in the leader's memory, and checkpoints those whose renewals have stopped (ADR 42). A checkpoint is a
/// log entry that records a lease's last renewal, so that the lease can expire. Event loop only.
/// </summary>
/// <remarks>
/// A lease that is <see cref="KvLease.IsRenewedInMemory"/> cannot expire, so the log need not hear of its renewals. A
/// new leader does not know when the leases that it inherits were last renewed. It checkpoints them as renewed at its
/// takeover. The next leader finds that checkpoint, and does not extend them again.
/// </remarks>
internal sealed class LeaseRenewals(LoopContext context, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>
    /// A lease is checkpointed once it has not been renewed for two thirds of its TTL, or for this long. So a change of
    /// leader adds no more than this to the life of an abandoned lease. Renewals that are even rarer cost little in the
    /// log.
    /// </summary>
    private const long MaxIdleMs = 300_000;

    /// <summary>The leases that become idle within this many milliseconds share a log entry.</summary>
    private const int CheckIntervalMs = 100;

    private readonly Dictionary<long, Renewal> _leases = [];

    // Each lease of _leases, by a time at or before which it becomes idle. A renewal does not move it.
    private readonly SortedSet<(long CheckMs, long Id)> _queue = [];

    // The leases in the checkpoint that is not applied yet. A renewal in memory would be lost.
    private readonly HashSet<long> _checkpointing = [];

    // The term in which this node has taken over as the leader; 0 if it does not lead.
    private long _term;

    // The time at which inherited leases count as renewed: no earlier leader can have responded to a renewal later.
    private long _inheritedMs;

    // The lowest id that may belong to an inherited lease without a checkpoint; null once all have one.
    private long? _nextInherited;
    private long _nextCheckMs;

    public override long DueMs => _term != 0 && _nextCheckMs <= context.NowMs ? NextTick : Never;

    /// <summary>True while a checkpoint is not applied yet. It can make leases due at once.</summary>
    public bool IsCheckpointing => !proposer.IsFree;

    /// <summary>The latest time at which a client can get the response to a renewal that arrives now.</summary>
    private long ResponseMs => context.NowMs + LeaseReport.ResponseTimeMs;

    /// <summary>
    /// Reports on leases, and renews those that can be renewed in memory if <paramref name="renews"/> is true.
    /// </summary>
    /// <returns>
    /// An element for each lease; none unless this node has taken over as the leader of the given term.
    /// </returns>
    public LeaseTime[] Handle(long term, long[] ids, bool renews)
    {
        if (_term == 0 || term != _term)
        {
            return [];
        }

        KvView view = applier.Store!.Current;
        return Array.ConvertAll(ids, id => Handle(view, id, renews));
    }

    public override void Submit()
    {
        if (_term != 0 && (!context.IsLeader || _term != context.Core.Term || applier.Store is null))
        {
            StepDown();
        }

        // The proposer is free on a leader that has applied all entries of earlier terms, and its own last checkpoint.
        if (!proposer.IsFree || applier.Store is not { } store)
        {
            return;
        }

        if (_term == 0)
        {
            // Take over as the leader.
            _term = context.Core.Term;
            _inheritedMs = ResponseMs;
            _nextInherited = long.MinValue;
            _nextCheckMs = context.NowMs;
            store.LeaseObserver = Changed;
        }

        _checkpointing.Clear();
        if (context.NowMs >= _nextCheckMs)
        {
            bool hasMore = _nextInherited is { } fromId ? CheckpointInherited(store, fromId) : CheckpointIdle();
            _nextCheckMs = context.NowMs + (hasMore ? 0 : CheckIntervalMs);
        }
    }

    private LeaseTime Handle(KvView view, long id, bool renews)
    {
        // In the result, a LoggedMs of -1 says that the lease cannot be renewed in memory now.
        if (!_leases.TryGetValue(id, out Renewal? lease))
        {
            KvLease? logged = view.Table<LeasesView>().Find(id);
            return new LeaseTime(LoggedMs: -1, RemainingMs: logged is null ? 0 : view.RemainingMsOf(logged));
        }

        bool isRenewable = !_checkpointing.Contains(id);
        if (renews && isRenewable)
        {
            lease.RenewedMs = ResponseMs;
        }

        long remainingMs = Math.Clamp(lease.RenewedMs + lease.TtlMs - context.NowMs, 0, lease.TtlMs);
        return new LeaseTime(isRenewable ? lease.LoggedMs : -1, remainingMs);
    }

    private void StepDown()
    {
        _term = 0;
        applier.Store?.LeaseObserver = null;
        _leases.Clear();
        _leases.TrimExcess();
        _queue.Clear();
    }

    /// <returns>True if there is more to do at once.</returns>
    private bool CheckpointInherited(KvStore store, long fromId)
    {
        // Take one id more than fits in a command. The next call starts at that id.
        long[] ids = [.. store.FindLeasesInMemory(fromId).Take(CheckpointLeasesCommand.MaxCount + 1)];

        // A lease in _leases was renewed through the log in this term, so it no longer counts as inherited.
        if (!TryCheckpoint([.. ids.Take(CheckpointLeasesCommand.MaxCount).Where(id => !_leases.ContainsKey(id))]))
        {
            return false;
        }

        _nextInherited = ids.Length > CheckpointLeasesCommand.MaxCount ? ids[^1] : null;
        return _nextInherited is not null;
    }

    /// <returns>True if there is more to do at once.</returns>
    private bool CheckpointIdle()
    {
        if (_queue.Count == 0 || _queue.Min.CheckMs > context.NowMs)
        {
            return false;
        }

        long[] due =
        [
            .. _queue
                .TakeWhile(queued => queued.CheckMs <= context.NowMs)
                .Take(CheckpointLeasesCommand.MaxCount)
                .Select(queued => queued.Id),
        ];

        // A lease that was renewed meanwhile moves back in the queue. The others are idle.
        Array.ForEach(due, id => Requeue(id, _leases[id]));
        long[] idle = Array.FindAll(due, id => _leases[id].CheckMs <= context.NowMs);
        return TryCheckpoint(idle) && due.Length == CheckpointLeasesCommand.MaxCount;
    }

    private bool TryCheckpoint(long[] ids)
    {
        if (ids.Length == 0)
        {
            return true;
        }

        // The command gives the age of each renewal, counted back from the entry's time. So the entry's time must not
        // be older than this iteration.
        context.Core.ProposalTimeMs = context.NowMs;
        CheckpointLeasesCommand command = new([
            .. ids.Select(id => (id, context.NowMs - (_leases.GetValueOrDefault(id)?.RenewedMs ?? _inheritedMs))),
        ]);
        if (!proposer.TryPropose(command))
        {
            return false;
        }

        _checkpointing.UnionWith(ids);
        return true;
    }

    /// <summary>
    /// Called by the store when an entry renews a lease that then lives in memory, or checkpoints or ends such a lease.
    /// </summary>
    private void Changed(KvLease logged, bool isRenewedInMemory)
    {
        if (!isRenewedInMemory)
        {
            if (_leases.Remove(logged.Id, out Renewal? ended))
            {
                _queue.Remove((ended.CheckMs, logged.Id));
            }

            return;
        }

        Renewal lease = CollectionsMarshal.GetValueRefOrAddDefault(_leases, logged.Id, out _) ??= new Renewal();
        lease.LoggedMs = logged.RenewedMs;
        lease.TtlMs = logged.TtlMs;
        lease.RenewedMs = ResponseMs;
        Requeue(logged.Id, lease);
    }

    private void Requeue(long id, Renewal lease)
    {
        _queue.Remove((lease.CheckMs, id));
        lease.CheckMs = lease.RenewedMs + Math.Min(lease.TtlMs / 3 * 2, MaxIdleMs);
        _queue.Add((lease.CheckMs, id));
    }

    private sealed class Renewal
    {
        public long TtlMs { get; set; }

        /// <summary>The lease's <see cref="KvLease.RenewedMs"/>, in cluster time.</summary>
        public long LoggedMs { get; set; }

        /// <summary>The time from which the TTL counts, on this node's clock.</summary>
        public long RenewedMs { get; set; }

        /// <summary>The lease's place in the queue, on this node's clock.</summary>
        public long CheckMs { get; set; }
    }
}
