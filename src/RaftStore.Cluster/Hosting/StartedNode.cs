using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>A member of a formed cluster that has loaded its data.</summary>
/// <param name="StartedMs">When the node had loaded its data, on the node's clock.</param>
internal sealed record StartedNode(NodeIdentity Identity, Replica Replica, long StartedMs);
