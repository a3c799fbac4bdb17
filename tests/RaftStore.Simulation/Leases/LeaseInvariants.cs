using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Raft.Core;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Leases;

/// <summary>What was committed when a renewal was sent.</summary>
/// <param name="Term">The term of the last committed entry.</param>
/// <param name="Index">Its index.</param>
/// <param name="Committed">The lease; null if it had ended.</param>
internal readonly record struct SentRenewal(LeaseGrant Lease, long SentMs, long Term, long Index, KvLease? Committed);

/// <summary>
/// The three promises of ADR 42. A deposed leader never confirms a renewal. A lease lives as long as its response said.
/// A lease that nobody renews ends, however often leaders change.
/// </summary>
internal sealed class LeaseInvariants
{
    /// <summary>
    /// How much sooner than promised a lease may end, in milliseconds. An event loop's clock may be one tick old.
    /// </summary>
    public const long ToleranceMs = 20;

    /// <summary>All changes of leader together may extend a lease by this many milliseconds.</summary>
    private const long MaxGraceMs = 10_000;

    /// <summary>A margin for renewals that are dated ahead, and for the entries that end the leases.</summary>
    private const long MarginMs = 1_000;

    /// <summary>
    /// A leader's entries record at least half of its term, apart from this many milliseconds for ticks and commits.
    /// </summary>
    private const long UnrecordedMs = 50;

    private readonly SimulatedWorld _world;
    private readonly ReferenceStore _reference;

    // For each lease that nobody has revoked: the true time until which it must live.
    private readonly SortedDictionary<long, long> _promises = [];

    // The same for renewals through the log, counted from their responses. Only the leader of that term knows how late
    // a response was.
    private readonly Dictionary<long, (long UntilMs, long Term)> _promisesInTerm = [];

    // The true time at which each entry was appended.
    private readonly Dictionary<EntryId, long> _appendedMs = [];

    // For each lease: its last renewal and its last checkpoint in the committed log.
    private readonly Dictionary<long, EntryId> _renewals = [];
    private readonly Dictionary<long, EntryId> _checkpoints = [];
    private EntryId _committed;

    // The true time minus the cluster time, at the last committed entry. Changes of leader only increase it.
    private long _lagMs;

    // The cluster time that must have passed since all leases were abandoned.
    private long _abandonedMs;

    public LeaseInvariants(SimulatedWorld world, ReferenceStore reference)
    {
        (_world, _reference) = (world, reference);
        reference.Committed += OnCommitted;
    }

    private LeasesView Leases => _reference.View.Table<LeasesView>();

    private long NowMs => _world.Events.NowMs;

    /// <summary>
    /// Called after an iteration of a machine's event loop, before its commits reach the reference store.
    /// </summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        long index = core.LastEntry.Index;
        while (
            core.LastEntry.Term == core.Term
            && index > _committed.Index
            && _appendedMs.TryAdd(new EntryId(index, core.Term), NowMs)
        )
        {
            index--;
        }
    }

    /// <summary>Records that a lease must live until the given true time.</summary>
    public void Promise(long id, long untilMs)
    {
        _promises[id] = Math.Max(untilMs, _promises.GetValueOrDefault(id));
        CheckPromises();
    }

    /// <summary>Called before a holder revokes its lease.</summary>
    public void Release(long id) => _promises.Remove(id);

    /// <summary>Called when a holder sends a renewal.</summary>
    public SentRenewal Renewing(LeaseGrant lease) =>
        new(lease, NowMs, _committed.Term, _committed.Index, Leases.Find(lease.Id));

    /// <summary>Called when a machine confirms a renewal.</summary>
    /// <param name="isDelayed">True if the machine was paused, so that the response may be older than it seems.</param>
    public void Renewed(SentRenewal sent, SimulatedMachine machine, bool isDelayed)
    {
        (long id, RaftNode core) = (sent.Lease.Id, machine.Replica!.Core);
        SimAssert.That(
            core.Term >= sent.Term,
            $"{machine.Id} confirms a renewal in term {core.Term}, although term {sent.Term} began before it was sent"
        );
        SimAssert.That(
            sent.Committed is not null,
            $"{machine.Id} confirms a renewal of lease {id}, which ended before it was sent"
        );

        bool isLogged = _renewals.GetValueOrDefault(id).Index > sent.Index;
        Promise(id, (isLogged || isDelayed ? sent.SentMs : NowMs) + sent.Lease.TtlMs);
        if (isLogged && !isDelayed)
        {
            _promisesInTerm[id] = (NowMs + sent.Lease.TtlMs, sent.Term);
        }

        bool metCheckpoint =
            _checkpoints.TryGetValue(id, out EntryId checkpoint)
            && checkpoint.Index > sent.Index
            && _appendedMs[checkpoint] < sent.SentMs;
        _world.Coverage.Hit(
            !isLogged
                ? core.Role == RaftRole.Leader
                    ? "lease renewed in memory on the leader"
                    : "lease renewed in memory through a follower"
                : metCheckpoint
                    ? "renewal went to the log while its checkpoint was in flight"
                    : sent.Committed!.IsRenewedInMemory
                        ? "renewal in memory fell back to the log"
                        : "lease renewed in the log"
        );
    }

    /// <summary>Called after each term that follows the last renewal.</summary>
    /// <param name="ledMs">How long the term's leader worked undisturbed; 0 if that is unknown.</param>
    /// <returns>True if no lease is left.</returns>
    public bool AreAllEnded(long ledMs)
    {
        // The first of these leaders may restart the TTL. Time without a leader does not count, because nobody could
        // renew a lease then.
        _abandonedMs += Math.Max(0, ledMs - UnrecordedMs) / 2;
        foreach (KvLease lease in Leases.All)
        {
            SimAssert.That(
                _abandonedMs <= lease.TtlMs + MaxGraceMs + MarginMs,
                $"nobody renews lease {lease.Id} of {lease.TtlMs} ms, but it is alive after leaders have worked for {2 * _abandonedMs} ms"
            );
        }

        return Leases.LeaseCount == 0;
    }

    private void OnCommitted(EntryBatch batch)
    {
        (_committed, _lagMs) = (batch.Last, _appendedMs[batch.Last] - batch.ClusterTimeMs);
        foreach (Entry entry in batch)
        {
            if (entry.Kind != EntryKind.Command || entry.Payload.IsEmpty)
            {
                continue;
            }

            ReadOnlySpan<byte> command = CommandLayout.TryRead(entry.Payload, out GuardedCommand guarded)
                ? guarded.Inner
                : entry.Payload;
            if (CommandLayout.TryRead(command, out RenewLeasesCommand renewal))
            {
                foreach (long id in renewal.Ids)
                {
                    _renewals[id] = entry.Id;
                }
            }
            else if (CommandLayout.TryRead(command, out CheckpointLeasesCommand checkpoint))
            {
                foreach ((long id, _) in checkpoint.Leases)
                {
                    _checkpoints[id] = entry.Id;
                    _world.Coverage.Hit(
                        _renewals[id].Term == entry.Id.Term ? "idle lease checkpointed" : "inherited lease checkpointed"
                    );
                }
            }
        }

        CheckPromises();
    }

    // A promise is broken as soon as the committed state lets the lease end too early, even if a later renewal or
    // leader happens to save it.
    private void CheckPromises()
    {
        foreach ((long id, long untilMs) in _promises.ToArray())
        {
            KvLease? lease = Leases.Find(id);
            long endMs =
                lease is null ? NowMs
                : lease.IsRenewedInMemory ? untilMs
                : Leases.EndOf(lease) + _lagMs;
            SimAssert.That(
                endMs >= untilMs - ToleranceMs,
                $"lease {id} can end {untilMs - endMs} ms sooner than its holder was told"
            );
            if (lease is null)
            {
                (long dueMs, long term) = _promisesInTerm.GetValueOrDefault(id);
                SimAssert.That(
                    term != _committed.Term || NowMs >= dueMs - ToleranceMs,
                    $"lease {id} ends {dueMs - NowMs} ms sooner than its holder was told"
                );
                _promises.Remove(id);
            }
        }
    }
}
