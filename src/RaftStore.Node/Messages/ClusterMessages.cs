namespace RaftStore.Node.Messages;

/// <summary>Asks the leader what it knows of the cluster.</summary>
internal sealed record ClusterStatusRequest(NodeId From, NodeId To, long Term, ulong Id) : PeerRpcRequest(From, To, Term, Id);

/// <summary>The leader's response; null if the receiver of the request does not lead.</summary>
internal sealed record ClusterStatusResponse(NodeId From, NodeId To, long Term, ulong Id, ClusterView? View) : PeerRpcResponse(From, To, Term, Id)
{
    /// <summary>The newest rules that the sender supports, whether it leads or not; 0 from a build that knows no versions.</summary>
    public RulesVersion MaxRulesVersion { get; init; }

    /// <summary>The sender's <see cref="NodeOptions.MemoryQuotaBytes"/>; 0 if it has none.</summary>
    public long MemoryQuotaBytes { get; init; }
}
