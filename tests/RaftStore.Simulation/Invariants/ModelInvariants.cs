using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Applies the committed log to a <see cref="ModelStore"/>, and compares states and responses with it. Unlike a
/// comparison of hashes, the model also reveals bugs that affect all nodes alike.
/// </summary>
internal sealed class ModelInvariants(ClusterInvariants invariants)
{
    private readonly ModelStore _store = new(invariants.Coverage);

    // For each log index: the command's checksum, its response, and the highest revision that may have been dropped.
    private readonly List<(uint Crc, ModelResult Response, long Droppable)> _entries = [default];
    private readonly List<(SimulatedRequest Request, long After, ModelResult Response)> _responses = [];
    private long _droppable;

    /// <summary>The last entry that is known to be committed.</summary>
    public long Index => _entries.Count - 1;

    /// <summary>Replaces the model in a run with services; otherwise null.</summary>
    public ReferenceStore? Reference { get; init; }

    public ModelKeyspace Keys => _store.Keys;

    /// <summary>
    /// A real store that applies the changes to settings, because the model does not support them. The store is created
    /// lazily, so that an exception from its constructor is reported as a failure of the run.
    /// </summary>
    private KvStore Settings => field ??= new();

    /// <summary>
    /// The highest revision that a node may have dropped at the given log index, through compaction or the retention
    /// settings.
    /// </summary>
    public long DroppableAt(long index) => _entries[(int)index].Droppable;

    /// <summary>Called once for each committed batch, in order.</summary>
    public void Commit(EntryBatch batch)
    {
        if (Reference is not null)
        {
            Reference.Commit(batch);
            return;
        }

        SimAssert.That(batch.FirstIndex == Index + 1, $"{batch} is committed, but the model has entries up to {Index}");
        foreach (Entry entry in batch)
        {
            ModelResult response =
                entry.Kind == EntryKind.Command && !entry.Payload.IsEmpty ? Apply(entry, batch.ClusterTimeMs) : default;
            KvLimits limits = Settings.Current.Limits;
            while (
                _droppable < Keys.Revision - limits.MinHistoryRevisions
                && batch.ClusterTimeMs - Keys[_droppable + 1].TimeMs >= limits.HistoryAgeMs
            )
            {
                _droppable++;
            }

            _entries.Add((Crc32C.Compute(entry.Payload), response, _droppable));
        }
    }

    /// <summary>
    /// Compares a state with the model if both are at the same index. It leaves out the keys, because
    /// <see cref="HistoryInvariants"/> does.
    /// </summary>
    public void CheckState(NodeId id, KvView view)
    {
        if (view.AppliedIndex != Index)
        {
            return;
        }

        SimAssert.That(
            view.Revision == Keys.Revision,
            $"{id} is at revision {view.Revision} after entry {Index}, but the model at {Keys.Revision}"
        );
        LeasesView leases = view.Table<LeasesView>();
        int count = 0;
        foreach (KvLease lease in leases.All)
        {
            long? endMs = _store.Leases.GetValueOrDefault(lease.Id)?.EndMs;
            SimAssert.That(
                leases.EndOf(lease) == endMs,
                $"{id} ends lease {lease.Id} at {leases.EndOf(lease)} ms, but the model at {endMs ?? 0}"
            );
            count++;
        }

        SimAssert.That(
            count == _store.Leases.Count,
            $"{id} has {count} leases after entry {Index}, but the model has {_store.Leases.Count}"
        );
        IEnumerable<(long, long)> claims = view
            .Locks.Queue(Encoding.ASCII.GetBytes(ModelStore.LockName))
            .Select(claim => (claim.Lease, claim.Token));
        SimAssert.That(
            claims.SequenceEqual(_store.Claims),
            $"{id} has the claims [{string.Join(", ", claims)}] after entry {Index}, but the model has [{string.Join(", ", _store.Claims)}]"
        );
        IEnumerable<(string, (long, long), (long, long))> quotas = view.Table<QuotasView>()
            .All.Select(quota => (quota.Name, (quota.MaxBytes, quota.MaxKeys), (quota.UsedBytes, quota.UsedKeys)));
        SimAssert.That(
            quotas.SequenceEqual(_store.Quotas.All),
            $"{id} has the quotas [{string.Join(", ", quotas)}] after entry {Index}, but the model has [{string.Join(", ", _store.Quotas.All)}]"
        );
        invariants.Coverage.Hit("state compared with the model");
    }

    /// <summary>
    /// Saves a response for <see cref="CheckResponses"/> to check. A response cannot be checked at once, because after
    /// a leader crash the model may not have applied the request's log entry yet.
    /// </summary>
    /// <param name="after">The value of <see cref="Index"/> when the request was sent.</param>
    public void OnResponse(SimulatedRequest request, long after, KvResult result)
    {
        KvResult told = CommandLayout.TryRead(request.Command, out RenewLeasesCommand _) ? result.Parts[0] : result;
        _responses.Add(
            (request, after, new ModelResult(told.Status, told.Revision, told.Version, told.Lease?.Id ?? 0))
        );
    }

    /// <summary>
    /// Checks each response against the model's response to the same command. The command's log entry must have been
    /// committed after the request was sent.
    /// </summary>
    public void CheckResponses()
    {
        foreach ((SimulatedRequest request, long after, ModelResult response) in _responses)
        {
            uint crc = Crc32C.Compute(request.Command);
            SimAssert.That(
                _entries.FindIndex((int)after + 1, entry => entry.Crc == crc && entry.Response.Allows(response)) > 0,
                $"'{request.Value}', sent after entry {after}, got a response that the model never gave: {response}"
            );
        }

        invariants.Coverage.Hit("response compared with the model", _responses.Count);
    }

    private ModelResult Apply(Entry entry, long timeMs)
    {
        // The cluster's own compactions may name its account.
        ReadOnlySpan<byte> inner = CommandLayout.TryRead(entry.Payload, out GuardedCommand guarded)
            ? guarded.Inner
            : entry.Payload;
        if (CommandLayout.TryRead(inner, out CompactCommand compact))
        {
            _droppable = compact.Revision <= Keys.Revision ? Math.Max(_droppable, compact.Revision) : _droppable;
            return default;
        }

        if (CommandLayout.TryRead(entry.Payload, out SettingsCommand _))
        {
            Settings.Apply(Settings.Current.AppliedIndex + 1, timeMs, entry.Payload);
            Settings.Publish();
            return default;
        }

        _store.Droppable = _droppable;
        return _store.Apply(entry.Id.Index, timeMs, entry.Payload);
    }
}
