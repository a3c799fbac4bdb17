namespace RaftStore.Client;

/// <summary>What one node reports about itself. A field is null if the node did not report it.</summary>
public sealed class NodeStatus
{
    /// <summary>The node's member id, a decimal number.</summary>
    public string? Id { get; init; }

    /// <summary>The node's name.</summary>
    public string? Name { get; init; }

    /// <summary>The id of the node's cluster; null while it has none.</summary>
    public string? ClusterId { get; init; }

    /// <summary><c>starting</c>, or <c>forming</c> while a new cluster waits for its founders; then <c>running</c>. <c>loading</c> while a snapshot
    /// replaces its state, <c>quarantined</c> while that state is known to be wrong, <c>stopping</c> at the end.</summary>
    public string? Phase { get; init; }

    /// <summary><c>leader</c>, <c>follower</c>, <c>candidate</c> or <c>pre-candidate</c>; null while forming.</summary>
    public string? Role { get; init; }

    /// <summary>The node's current term.</summary>
    public long Term { get; init; }

    /// <summary>The name of the leader this node follows; null while it knows none.</summary>
    public string? Leader { get; init; }

    /// <summary>The highest index known to be committed.</summary>
    public long CommitIndex { get; init; }

    /// <summary>The highest index applied to the state machine.</summary>
    public long AppliedIndex { get; init; }

    /// <summary>The highest index synced to this node's disk.</summary>
    public long? DurableIndex { get; init; }

    /// <summary>The first index still in the log.</summary>
    public long? FirstIndex { get; init; }

    /// <summary>The last index of the newest snapshot; 0 or null when there is none.</summary>
    public long? SnapshotIndex { get; init; }

    /// <summary>The store's revision on this node.</summary>
    public long Revision { get; init; }

    /// <summary>The oldest revision that can still be read.</summary>
    public long? CompactedRevision { get; init; }

    /// <summary>How many keys exist.</summary>
    public long? Keys { get; init; }

    /// <summary>The bytes of live keys and values.</summary>
    public long? Bytes { get; init; }

    /// <summary>How full the store is; null while the node has no state.</summary>
    public NodeQuota? Quota { get; init; }

    /// <summary>False while the node's disk is full.</summary>
    public bool? HasLogSpace { get; init; }

    /// <summary>False while the node's memory is nearly used up.</summary>
    public bool? HasMemory { get; init; }

    /// <summary>Its memory; null if the node does not watch it.</summary>
    public MemoryUse? Memory { get; init; }

    /// <summary>How fast its disk takes the log.</summary>
    public SyncLatency? SyncLatency { get; init; }

    /// <summary>The server's version.</summary>
    public string? Version { get; init; }

    /// <summary>The hash of the replicated state at a recent index, equal on all healthy nodes.</summary>
    public NodeStateHash? StateHash { get; init; }
}
