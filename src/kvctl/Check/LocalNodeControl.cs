using RaftStore.Kvctl.LocalCluster;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>Controls the nodes of a local cluster, by running <c>kvctl cluster</c> in this process.</summary>
internal sealed class LocalNodeControl(KvctlRunner kvctl, CommandIo io) : INodeControl
{
    /// <inheritdoc/>
    public async Task<NodeControlResult> RunAsync(string verb, CheckTargetNode node)
    {
        using StringWriter error = new();
        CommandIo nested = io with
        {
            Output = Stream.Null,
            Error = error,
            Environment = name =>
                name == ClusterContext.NodeAddressVariable ? node.Endpoint.Authority : io.Environment(name),
        };
        int code = await kvctl(["cluster", verb, node.Name], nested, CancellationToken.None);
        return NodeControlResult.Of($"kvctl cluster {verb} {node.Name}", code, error.ToString());
    }
}
