using RaftStore.Node;
using RaftStore.Raft;

namespace RaftStore.Cluster.Transport;

/// <summary>The methods of the node that the transport calls.</summary>
/// <param name="Receive">A frame has arrived. Returns what is wrong with it, or null.</param>
/// <param name="Connected">A channel to a peer is ready to send.</param>
/// <param name="Lost">A channel to a peer is lost, with everything that was queued.</param>
/// <param name="Removed">A member says that this node was removed from the cluster; the text says who and why.</param>
internal sealed record PeerEvents(
    Func<NodeId, PeerChannel, ReadOnlyMemory<byte>, string?> Receive,
    Action<NodeId, PeerChannel> Connected,
    Action<NodeId, PeerChannel> Lost,
    Action<string> Removed);
