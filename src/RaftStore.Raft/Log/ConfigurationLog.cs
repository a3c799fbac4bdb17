using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Log;

/// <summary>
/// The active configuration, and the earlier configurations that a truncation or a snapshot may still need. A
/// configuration takes effect as soon as its entry is appended (thesis §4.1).
/// </summary>
/// <remarks>
/// Invariants: the indexes are strictly increasing, and the first configuration is the one that was active at the
/// applied index.
/// </remarks>
internal sealed class ConfigurationLog
{
    private readonly List<(long Index, Configuration Configuration)> _entries = [];

    // A joining node is given the current member list, but the log that it then replays contains older configurations.
    // Keep the starting configuration, so that a joining node still recognizes the current members while it replays the
    // log.
    private readonly Configuration _first;

    /// <summary>Starts with the configuration that is active after entry <paramref name="index"/>.</summary>
    public ConfigurationLog(long index, Configuration configuration)
    {
        _first = configuration;
        _entries.Add((index, configuration));
    }

    /// <summary>The active configuration.</summary>
    public Configuration Current => _entries[^1].Configuration;

    /// <summary>
    /// The index of the entry or snapshot that holds <see cref="Current"/>; 0 for the initial configuration.
    /// </summary>
    public long CurrentIndex => _entries[^1].Index;

    /// <summary>
    /// True if <paramref name="id"/> is a member of any retained configuration, or of the starting configuration.
    /// </summary>
    public bool Knows(NodeId id)
    {
        foreach ((_, Configuration configuration) in _entries)
        {
            if (configuration.IsMember(id))
            {
                return true;
            }
        }

        return _first.IsMember(id);
    }

    /// <summary>
    /// The configuration that is active after the given index. The given index must be at least the applied index.
    /// </summary>
    public Configuration At(long index)
    {
        for (int position = _entries.Count - 1; position > 0; position--)
        {
            if (_entries[position].Index <= index)
            {
                return _entries[position].Configuration;
            }
        }

        return _entries[0].Configuration;
    }

    /// <summary>Records that a batch was appended.</summary>
    public void Appended(EntryBatch batch)
    {
        if (batch.Kind != EntryKind.Configuration)
        {
            return;
        }

        foreach (Entry entry in batch)
        {
            _entries.Add((entry.Id.Index, entry.DecodeConfiguration()));
        }
    }

    /// <summary>
    /// Records that everything from <paramref name="index"/> onwards was truncated, so the configurations of those
    /// entries no longer count.
    /// </summary>
    public void TruncatedFrom(long index)
    {
        while (CurrentIndex >= index)
        {
            Invariant.Check(
                _entries.Count > 1,
                $"removing entries from {index} onwards would remove the configuration of {CurrentIndex}"
            );
            _entries.RemoveAt(_entries.Count - 1);
        }
    }

    /// <summary>
    /// Records that everything up to <paramref name="index"/> was applied: older configurations are no longer needed.
    /// </summary>
    public void AppliedTo(long index)
    {
        while (_entries.Count > 1 && _entries[1].Index <= index)
        {
            _entries.RemoveAt(0);
        }
    }

    /// <summary>
    /// Records that a snapshot was installed at <paramref name="index"/>. Configurations after the snapshot are kept
    /// only if <paramref name="keepsSuffix"/> is true.
    /// </summary>
    public void Installed(long index, Configuration configuration, bool keepsSuffix)
    {
        _entries.RemoveAll(entry => entry.Index <= index || !keepsSuffix);
        _entries.Insert(0, (index, configuration));
    }
}
