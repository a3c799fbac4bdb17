namespace RaftStore.Cluster.Bootstrap;

/// <summary>Log lines of discovery and of address updates: event ids 2400 to 2499.</summary>
internal static partial class DiscoveryLog
{
    [LoggerMessage(2400, LogLevel.Information, "{Name} is looking for other nodes at {Target}: {Detail}")]
    public static partial void Discovering(ILogger log, string name, string target, string detail);

    [LoggerMessage(
        2401,
        LogLevel.Information,
        "{Name} bootstraps a cluster with {InitialMembers}: every node at {Target} agrees"
    )]
    public static partial void Bootstrapping(ILogger log, string name, string initialMembers, string target);

    [LoggerMessage(
        2402,
        LogLevel.Information,
        "This node (id {Id}) has moved. Old addresses: {OldPeer} for peers, {OldClient} for clients. Telling the cluster the new ones: {NewPeer}, {NewClient}"
    )]
    public static partial void Moving(
        ILogger log,
        NodeId id,
        string oldPeer,
        string oldClient,
        string newPeer,
        string newClient
    );

    [LoggerMessage(
        2403,
        LogLevel.Information,
        "The cluster has this node's new addresses (id {Id}, term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void Moved(ILogger log, NodeId id, long term, long appliedIndex);

    [LoggerMessage(
        2404,
        LogLevel.Warning,
        "Could not tell the cluster this node's new addresses (id {Id}): {Result}; retrying. If the configuration gives that address to another member, "
            + "change that one first (kvctl member update)"
    )]
    public static partial void NotMoved(ILogger log, NodeId id, RaftStore.Node.AdminResult result);
}
