using RaftStore.Storage.Snapshots;

namespace RaftStore.Node;

/// <summary>The state that a node recovered from its data directory.</summary>
/// <param name="Initial">The initial state of the Raft core.</param>
/// <param name="Store">The state machine, loaded from the snapshot or empty.</param>
/// <param name="Snapshots">The snapshot directory; the snapshot worker owns it from now on.</param>
/// <param name="Quarantine">The on-disk quarantine mark; the snapshot worker owns it from now on.</param>
/// <param name="InitialMembers">
/// The members recorded in the node's identity file. For a node that joined an existing cluster, the identity file
/// lists the members at the time of joining.
/// </param>
/// <param name="Microseconds">
/// A monotonic clock that the event loop uses to measure the time spent applying entries.
/// </param>
public sealed record NodeInitialState(
    RaftInitialState Initial,
    KvStore Store,
    LogWriter Log,
    SnapshotStore Snapshots,
    QuarantineMarker Quarantine,
    Configuration InitialMembers,
    Func<long> Microseconds
)
{
    /// <summary>
    /// The last entry that is stored with another key than the current one, in the log or in the snapshot; null if
    /// there is none. The node takes a snapshot once it has applied that entry, which replaces those files.
    /// </summary>
    public long? LastIndexOfOldKeys { get; init; }
}
