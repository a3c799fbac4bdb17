namespace RaftStore.Node.Messages;

/// <summary>Asks the leader for its view of the cluster.</summary>
internal sealed record ClusterStatusRequest(NodeId From, NodeId To, long Term, ulong Id)
    : PeerRpcRequest(From, To, Term, Id);

/// <summary>The response to a cluster status request. The view is null if the responder is not the leader.</summary>
internal sealed record ClusterStatusResponse(NodeId From, NodeId To, long Term, ulong Id, ClusterView? View)
    : PeerRpcResponse(From, To, Term, Id)
{
    /// <summary>
    /// The newest rules version that the sender supports. Every member reports its rules version, whether or not it is
    /// the leader.
    /// </summary>
    public RulesVersion MaxRulesVersion { get; init; }

    /// <summary>The sender's <see cref="NodeOptions.MemoryQuotaBytes"/>; 0 if it has none.</summary>
    public long MemoryQuotaBytes { get; init; }

    /// <summary>
    /// The largest state for which the sender's disk has ample space, in bytes; 0 if no compaction would help.
    /// Unlimited until measured.
    /// </summary>
    public long DiskQuotaBytes { get; init; }

    /// <summary>The least index of a snapshot that the sender needs to shorten its log; 0 if it needs none.</summary>
    public long NeededSnapshotIndex { get; init; }

    /// <summary>The size of the sender's keys, history and tables, in bytes; 0 while it has no state.</summary>
    public long UsedBytes { get; init; }
}
