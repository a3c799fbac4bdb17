using RaftStore.Kv.Store;
using RaftStore.Raft.Membership;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.Node;

/// <summary>Everything that a node recovered from its disk to start from.</summary>
/// <param name="Initial">The core's state.</param>
/// <param name="Store">The state machine, loaded from the snapshot or empty.</param>
/// <param name="Log">The log writer.</param>
/// <param name="Snapshots">The snapshot directory; the snapshot worker owns it from now on.</param>
/// <param name="Quarantine">The mark for a state that is known to be wrong; the snapshot worker owns it from now on.</param>
/// <param name="InitialMembers">The members in its identity: the initial members, or for a node that joined, the members at that time.</param>
/// <param name="Microseconds">A monotonic clock, with which the event loop measures how long it has been applying.</param>
public sealed record NodeStart(RaftInitialState Initial, KvStore Store, LogWriter Log, SnapshotStore Snapshots, QuarantineMarker Quarantine,
    Configuration InitialMembers, Func<long> Microseconds);
