using System.Runtime.InteropServices;
using RaftStore.Kv.Commands;
using RaftStore.Kv.State;

namespace RaftStore.Kv;

/// <summary>The replicated state machine. One thread applies entries; any thread can read through <see cref="Current"/>.</summary>
public sealed class KvStore
{
    /// <summary>The state hash is recorded each time the applied index is a multiple of this.</summary>
    public const int RecordedHashInterval = 1000;

    /// <summary>How many recorded hashes are kept: enough for a node that is 15,000 entries behind another to share one with it.</summary>
    public const int RecordedHashesMax = 16;

    private readonly KvState _state;
    private StateHash[] _recorded = [];
    private KvView _current;
    private ChangeObserver? _observer;

    private readonly AppliedEntry _entry;

    /// <summary>An empty store at revision 0 and index 0.</summary>
    public KvStore()
        : this(new KvState(KvLimits.Default))
    {
    }

    internal KvStore(KvState state)
    {
        _state = state;
        _entry = new AppliedEntry(state);
        _current = View();
    }

    /// <summary>The state after the last <see cref="Publish"/>. Any thread may read it, without a lock.</summary>
    public KvView Current => Volatile.Read(ref _current);

    /// <summary>The state hashes recorded at the last few multiples of 1,000, as of the last <see cref="Publish"/>, newest last. A store loaded from a
    /// snapshot has none from before it. Any thread may read them.</summary>
    public IReadOnlyList<StateHash> RecordedHashes => Current.RecordedHashes;

    /// <summary>What must happen before history gets shorter. Applying thread.</summary>
    public HistoryWait HistoryWait => _state.HistoryWait;

    /// <summary>How much cluster time must pass before the oldest revision is old enough to drop, in milliseconds; 0 if it already is. Applying
    /// thread.</summary>
    public long HistoryAgeLeftMs => _state.HistoryAgeLeftMs;

    /// <summary>True if there are leases. Applying thread.</summary>
    public bool HasLeases => _state.Leases.Count > 0;

    /// <summary>The cluster time from which the leader of a term should propose <see cref="ExpireLeasesCommand"/>; 0 if it has not yet done so in its term,
    /// and <see cref="long.MaxValue"/> if there is nothing to do. Applying thread.</summary>
    public long ExpiryMs(long term) => HasLeases && _state.Leases.Term != term
        ? 0 : Math.Min(_state.Leases.FirstEndMs, _state.Results.OldestMs == long.MaxValue ? long.MaxValue : _state.Results.OldestMs + OnceCommand.RememberedMs);

    /// <summary>Maximum bytes that keys, values and tables take in a snapshot. Applying thread.</summary>
    public long SnapshotBytes => _state.SnapshotBytes;

    /// <summary>The work done since this store was created: entries applied, and versions written or dropped. Applying thread.</summary>
    public long Steps => _state.Steps;

    /// <summary>Applies a whole entry, however long that takes. See <see cref="Begin"/>.</summary>
    /// <returns>The result for the proposer.</returns>
    public KvResult Apply(long index, long clusterTimeMs, ReadOnlySpan<byte> command)
    {
        Begin(index, clusterTimeMs, command);
        KvResult result;
        while (!GoOn(int.MaxValue, out result))
        {
        }

        return result;
    }

    /// <summary>Starts to apply an entry; <see cref="GoOn"/> completes it. An empty command (a no-op) only advances the index. The effect is invisible until
    /// <see cref="Publish"/>.</summary>
    /// <param name="index">One more than the last index; anything else is a broken invariant.</param>
    /// <param name="clusterTimeMs">Cluster time of the entry's batch; never less than that of the previous one.</param>
    /// <param name="command">A command encoded by one of the command types, or empty. One that cannot be decoded stops the node, because a newer version
    /// wrote it.</param>
    /// <exception cref="UnknownCommandException">The command is of a kind or format that this version does not know; the store is unchanged.</exception>
    /// <exception cref="KvInvariantException">The index or the time is not the expected next one, or a rule of the store is broken.</exception>
    public void Begin(long index, long clusterTimeMs, ReadOnlySpan<byte> command)
    {
        KvInvariant.Check(!_entry.IsOpen, "an entry began before the previous one had ended");
        if (!command.IsEmpty && KvCommand.Check(command) is { } error)
        {
            throw new UnknownCommandException(error);
        }

        _entry.Begin(index, clusterTimeMs);
        if (CommandList.Find(command) is { } kind)
        {
            _entry.Result = kind.Apply(command, _entry);
        }
    }

    /// <summary>Continues with the current entry. Most entries need one call. An entry that touches many keys may take several, so that the applying thread
    /// can do other work in between.</summary>
    /// <param name="versionsMax">Maximum number of versions to write or drop; above 0.</param>
    /// <param name="result">The result for the proposer, once the entry is done.</param>
    /// <returns>True once it is done.</returns>
    public bool GoOn(int versionsMax, out KvResult result)
    {
        KvInvariant.Check(_entry.IsOpen, "no entry is open");
        result = default;
        if (!_entry.GoOn(ref versionsMax) || !_state.TryEndEntry(versionsMax))
        {
            return false;
        }

        result = _entry.End();
        if (_state.AppliedIndex % RecordedHashInterval == 0)
        {
            ReadOnlySpan<StateHash> kept = _recorded.AsSpan(Math.Max(0, _recorded.Length - RecordedHashesMax + 1));
            _recorded = [.. kept, new StateHash(_state.AppliedIndex, _state.Summarise().HashText())];
        }

        return true;
    }

    /// <summary>Raises index and revision and compacts all history, for a new cluster that starts from this state. Published at once.</summary>
    /// <param name="index">The new applied index, from which the ids of leases are made; a lower one changes nothing.</param>
    /// <param name="revision">The new revision, at most <see cref="BumpRevisionCommand.MaxRevision"/>; a lower one changes nothing.</param>
    public void Fork(long index, long revision)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Math.Max(index, revision), BumpRevisionCommand.MaxRevision, nameof(revision));
        _state.BumpIndex(index);
        _state.BumpRevision(revision);
        _recorded = [];
        Volatile.Write(ref _current, View());
    }

    /// <summary>Reports all later changes. Call it only when everything applied is published.</summary>
    public void Observe(ChangeObserver observer) => (_observer, _state.Changes) = (observer, []);

    /// <summary>Makes everything applied since the last call visible to readers. Call it only between two entries.</summary>
    public void Publish()
    {
        KvInvariant.Check(!_entry.IsOpen, "an entry was published before it was fully applied");
        if (_observer is not null && _state.Revision != _current.Revision)
        {
            _observer(_current.Revision, CollectionsMarshal.AsSpan(_state.Changes), _state.Revision);
            _state.Changes!.Clear();
        }

        if (_state.AppliedIndex != _current.AppliedIndex)
        {
            Volatile.Write(ref _current, View());
        }
    }

    private KvView View() => new(_state.Freeze(), _state.FreezeEvents(), _state.Summarise(), _recorded)
    {
        UsedBytes = _state.UsedBytes,
        HasDroppedRevision = _state.HasDroppedRevision,
    };
}
