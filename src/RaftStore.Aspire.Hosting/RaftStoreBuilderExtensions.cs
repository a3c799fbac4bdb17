using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using RaftStore.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Adds RaftStore to an AppHost.</summary>
public static class RaftStoreBuilderExtensions
{
    /// <summary>The flags for a node's name, directory and addresses, which <see cref="WithFlag"/> refuses.</summary>
    private static readonly string[] OwnFlags =
    [
        "name",
        "data",
        "listen",
        "advertise",
        "peer-listen",
        "peer-advertise",
        "cluster",
        "join",
        "discover",
    ];

    /// <summary>
    /// Runs a cluster as processes on this machine. To use the cluster from a project, pass the resource to
    /// <c>WithReference</c>. In the project, call <c>AddRaftStoreClient</c> with the resource's name. The data is kept
    /// between runs.
    /// </summary>
    /// <remarks>
    /// Publishing deploys no nodes. For a published application, set the secret parameter <c>NAME-connection-string</c>
    /// to the connection string of your own cluster.
    /// </remarks>
    /// <param name="name">The name of the resource and of its connection string.</param>
    /// <param name="nodeCount">
    /// The number of nodes: 1, 3 or 5. Clusters of different sizes use different data directories.
    /// </param>
    /// <param name="port">
    /// The first node's port for clients; the other nodes use the next ports. Null picks free ports.
    /// </param>
    /// <exception cref="ArgumentOutOfRangeException">The node count or the port is invalid.</exception>
    public static IResourceBuilder<RaftStoreResource> AddRaftStore(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        int nodeCount = 3,
        int? port = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (nodeCount is not (1 or 3 or 5))
        {
            throw new ArgumentOutOfRangeException(nameof(nodeCount), nodeCount, "Use 1, 3 or 5 nodes.");
        }

        if (port < 1 || port > ushort.MaxValue - (nodeCount - 1))
        {
            throw new ArgumentOutOfRangeException(
                nameof(port),
                port,
                "The port of every node must be from 1 to 65535."
            );
        }

        RaftStoreResource cluster = new(name);
        IResourceBuilder<RaftStoreResource> resource = builder.AddResource(cluster);
        if (builder.ExecutionContext.IsPublishMode)
        {
            cluster.ConnectionStringExpression = ReferenceExpression.Create(
                $"{builder.AddParameter($"{name}-connection-string", secret: true).Resource}"
            );
            return resource;
        }

        cluster.Nodes = [.. Enumerable.Range(0, nodeCount).Select(index => AddNode(resource, index, port + index))];
        cluster.ConnectionStringExpression = Join(cluster, (node, _) =>
            ReferenceExpression.Create($"{node.GetEndpoint(RaftStoreResource.ClientEndpoint)}")
        );
        builder.Services.AddHealthChecks().AddCheck($"{name}-quorum", new QuorumHealthCheck(cluster));
        return resource
            .WithHealthCheck($"{name}-quorum")
            .WithIconName("DatabaseMultiple")
            .WithInitialState(
                new CustomResourceSnapshot
                {
                    ResourceType = "RaftStore",
                    State = KnownResourceStates.Starting,
                    Properties = [],
                }
            )
            .OnInitializeResource(
                async (_, initialize, cancellationToken) =>
                {
                    // The cluster resource has no process, so mark it as running here. Aspire checks the health of
                    // running resources only.
                    await cluster.ConnectionStringExpression.GetValueAsync(cancellationToken).ConfigureAwait(false);
                    ConnectionStringAvailableEvent available = new(cluster, initialize.Services);
                    await initialize.Eventing.PublishAsync(available, cancellationToken).ConfigureAwait(false);
                    await initialize
                        .Notifications.PublishUpdateAsync(cluster, state =>
                            state with
                            {
                                State = KnownResourceStates.Running,
                            }
                        )
                        .ConfigureAwait(false);
                }
            );
    }

    /// <summary>
    /// Keeps the data in this directory, instead of in the AppHost's <c>obj</c> folder. Only one running AppHost can
    /// use a directory.
    /// </summary>
    /// <param name="path">The directory's path, either absolute or relative to the AppHost's project.</param>
    public static IResourceBuilder<RaftStoreResource> WithDataDirectory(
        this IResourceBuilder<RaftStoreResource> builder,
        string path
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        builder.Resource.DataDirectory = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    /// <summary>
    /// Runs another <c>raftstore</c> program, such as a native build, instead of the one in this package.
    /// </summary>
    /// <param name="path">The program's path, either absolute or relative to the AppHost's project.</param>
    /// <exception cref="FileNotFoundException">
    /// The program does not exist. The path is not checked when the application is published.
    /// </exception>
    public static IResourceBuilder<RaftStoreResource> WithServer(
        this IResourceBuilder<RaftStoreResource> builder,
        string path
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        path = builder.Resource.ServerPath = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);

        // A published application has no nodes, so its path is not checked.
        foreach (ExecutableResource node in builder.Resource.Nodes)
        {
            if (!File.Exists(path))
            {
                throw new FileNotFoundException($"WithServer: {path} does not exist.", path);
            }

            builder.ApplicationBuilder.CreateResourceBuilder(node).WithCommand(path);
        }

        return builder;
    }

    /// <summary>
    /// Passes a <c>raftstore</c> command-line flag to every node. A node with an invalid flag exits, and its log names
    /// the flag.
    /// </summary>
    /// <param name="name">The flag's name without the leading dashes, such as <c>request-timeout</c>.</param>
    /// <param name="value">The flag's value; <c>true</c> to turn on a Boolean flag.</param>
    /// <exception cref="ArgumentException">The flag would override a node's name, directory or address.</exception>
    public static IResourceBuilder<RaftStoreResource> WithFlag(
        this IResourceBuilder<RaftStoreResource> builder,
        string name,
        string value
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(value);
        if (OwnFlags.Contains(name))
        {
            throw new ArgumentException($"AddRaftStore sets the flag '{name}' itself.", nameof(name));
        }

        builder.Resource.Flags[name] = value;
        return builder;
    }

    private static ExecutableResource AddNode(IResourceBuilder<RaftStoreResource> cluster, int index, int? port)
    {
        IDistributedApplicationBuilder builder = cluster.ApplicationBuilder;

        // Bypass Aspire's proxy. With Aspire's proxy in between, a connection to a stopped node would time out instead
        // of failing at once.
        return builder
            .AddExecutable($"{cluster.Resource.Name}-{NodeName(index)}", "dotnet", builder.AppHostDirectory)
            .WithHttpEndpoint(port, name: RaftStoreResource.ClientEndpoint, isProxied: false)
            .WithEndpoint(name: RaftStoreResource.PeerEndpoint, scheme: "tcp", isProxied: false)
            .WithArgs(context => AddArguments(context, cluster.Resource, index))
            .WithHttpHealthCheck("/readyz", endpointName: RaftStoreResource.ClientEndpoint)
            .WithUrlForEndpoint(RaftStoreResource.ClientEndpoint, url =>
            {
                url.Url = url.Url.TrimEnd('/') + "/ui/";
                url.DisplayText = "Dashboard";
            })
            .WithUrlForEndpoint(RaftStoreResource.PeerEndpoint, url =>
                url.DisplayLocation = UrlDisplayLocation.DetailsOnly
            )
            .WithParentRelationship(cluster)
            .Resource;
    }

    private static void AddArguments(CommandLineArgsCallbackContext context, RaftStoreResource cluster, int index)
    {
        // Each cluster size has its own data directories, because a member's data cannot be reused in a cluster of
        // another size.
        string data = cluster.DataDirectory
            ?? context.ExecutionContext.Services.GetRequiredService<IAspireStore>().BasePath;
        object[] arguments =
        [
            .. cluster.ServerPath is null
                ? [Path.Combine(AppContext.BaseDirectory, "raftstore-server", "raftstore.dll")]
                : Array.Empty<string>(),
            "--name",
            NodeName(index),
            "--data",
            Path.Combine(data, $"{cluster.Name}-{cluster.Nodes.Count}-nodes", NodeName(index)),
            "--listen",
            ReferenceExpression.Create(
                $"http://localhost:{PortOf(cluster.Nodes[index], RaftStoreResource.ClientEndpoint)}"
            ),
            "--cluster",
            Join(cluster, (node, i) =>
                ReferenceExpression.Create($"{NodeName(i)}=127.0.0.1:{PortOf(node, RaftStoreResource.PeerEndpoint)}")
            ),
            .. cluster.Flags.Select(flag => $"--{flag.Key}={flag.Value}"),
        ];
        Array.ForEach(arguments, context.Args.Add);
    }

    private static string NodeName(int index) => $"n{index + 1}";

    private static EndpointReferenceExpression PortOf(ExecutableResource node, string endpoint) =>
        node.GetEndpoint(endpoint).Property(EndpointProperty.Port);

    /// <summary>Builds a comma-separated list with one item per node.</summary>
    private static ReferenceExpression Join(
        RaftStoreResource cluster,
        Func<ExecutableResource, int, ReferenceExpression> item
    ) => cluster.Nodes.Select(item).Aggregate((left, right) => ReferenceExpression.Create($"{left},{right}"));
}
