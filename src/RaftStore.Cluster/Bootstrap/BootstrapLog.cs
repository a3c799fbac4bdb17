using RaftStore.Storage;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Log lines of bootstrapping and joining: event ids 2100 to 2199, 2309 and 2310.</summary>
internal static partial class BootstrapLog
{
    [LoggerMessage(2100, LogLevel.Information, "{Name} is forming its cluster: {Detail}")]
    public static partial void Waiting(ILogger log, string name, string detail);

    [LoggerMessage(2101, LogLevel.Information, "{Name} (id {Id}) recorded on disk: cluster {Cluster} is {State}")]
    public static partial void IdentityWritten(
        ILogger log,
        ClusterId cluster,
        string name,
        NodeId id,
        BootstrapPhase state
    );

    [LoggerMessage(
        2102,
        LogLevel.Warning,
        "{Name} wants to form a cluster, but this one is already formed. If it was a member, it has lost its data and will be refused"
    )]
    public static partial void EmptyInitialMember(ILogger log, string name);

    [LoggerMessage(2309, LogLevel.Information, "Joining: {Detail}")]
    public static partial void Joining(ILogger log, string detail);

    [LoggerMessage(2310, LogLevel.Information, "Joined cluster {Cluster} as {Name} (id {Id}), without a vote at first")]
    public static partial void Joined(ILogger log, ClusterId cluster, string name, NodeId id);

    [LoggerMessage(2362, LogLevel.Warning, "The cluster has added this node, with a warning. {Warning}")]
    public static partial void JoinWarning(ILogger log, string warning);

    [LoggerMessage(
        2393,
        LogLevel.Warning,
        "{Name} of another cluster, {Cluster}, is at {Address}{Note}, where this node expects a peer. See 'Another cluster' in docs/troubleshooting.md"
    )]
    public static partial void ForeignNode(ILogger log, string name, ClusterId cluster, string address, string note);

    [LoggerMessage(2103, LogLevel.Error, "This node does not serve: {Obstacle}")]
    public static partial void DoesNotServe(ILogger log, string obstacle);
}
