using Aspire.Hosting.ApplicationModel;

namespace RaftStore.Aspire.Hosting;

/// <summary>A RaftStore cluster in an AppHost. The resource is healthy while the cluster has a quorum.</summary>
public sealed class RaftStoreResource : Resource, IResourceWithConnectionString
{
    internal const string ClientEndpoint = "http";
    internal const string PeerEndpoint = "peer";

    internal RaftStoreResource(string name)
        : base(name) { }

    /// <summary>
    /// The processes of the nodes, named <c>NAME-n1</c>, <c>NAME-n2</c> and so on. The list is empty in Aspire's
    /// publish mode.
    /// </summary>
    public IReadOnlyList<ExecutableResource> Nodes { get; internal set; } = [];

    /// <summary>
    /// The endpoints of all nodes. When the application is published, the connection string comes from the parameter
    /// <c>NAME-connection-string</c>.
    /// </summary>
    public ReferenceExpression ConnectionStringExpression { get; internal set; } = ReferenceExpression.Empty;

    /// <summary>The data directory; null to use a folder under the AppHost's <c>obj</c> folder.</summary>
    internal string? DataDirectory { get; set; }

    /// <summary>The path of the server program; null to use the server in this package.</summary>
    internal string? ServerPath { get; set; }

    internal Dictionary<string, string> Flags { get; } = [];
}
