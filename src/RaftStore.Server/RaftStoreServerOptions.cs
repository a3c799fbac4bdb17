using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Storage.Files;

namespace RaftStore.Server;

/// <summary>
/// The options of an embedded <see cref="RaftStoreServer"/>. The defaults give a one-node cluster on free loopback
/// ports.
/// </summary>
/// <remarks>
/// Options are validated like the flags of <c>raftstore</c>, so an error message may name the corresponding flag. The
/// server does not read <c>RAFTSTORE_</c> environment variables or <c>appsettings.json</c>.
/// </remarks>
public sealed class RaftStoreServerOptions
{
    /// <summary>
    /// The node's data directory, created if it is missing (<c>--data</c>). Only one server at a time can use the
    /// directory.
    /// </summary>
    public required string DataDirectory { get; init; }

    /// <summary>
    /// The node's name: 1 to 63 letters, digits, '.', '_' or '-' (<c>--name</c>). The name is required in a cluster
    /// with several members, and otherwise defaults to <c>n1</c>.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>
    /// Where to serve clients, as <c>http://ADDRESS:PORT</c> (<c>--listen</c>). Port 0, the default, picks a free port.
    /// In a cluster with several members, the URL must specify a port other than 0.
    /// </summary>
    public string ListenUrl { get; init; } = "http://127.0.0.1:0";

    /// <summary>
    /// The address to listen on for peers, as <c>ADDRESS:PORT</c> (<c>--peer-listen</c>). The default is this node's
    /// address in <see cref="InitialCluster"/>, or a free loopback port if there is no such address.
    /// </summary>
    public string? PeerListenAddress { get; init; }

    /// <summary>
    /// The initial members of a new cluster, including this node (<c>--cluster</c>). Maps each name to a peer address,
    /// as <c>HOST:PORT</c>. Leave this option null for a single-node cluster.
    /// </summary>
    public IReadOnlyDictionary<string, string>? InitialCluster { get; init; }

    /// <summary>
    /// The node's failure domain, such as an availability zone (<c>--zone</c>): 1 to 63 letters, digits, '.', '_' or
    /// '-'. Null for none.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>
    /// This node's priority for leadership (<c>--leader-priority</c>), from -1,000,000 to 1,000,000; 0 by default.
    /// Leadership moves to a healthy voter with the highest priority.
    /// </summary>
    public int LeaderPriority { get; init; }

    /// <summary>
    /// True to join as a read replica, which never votes (<c>--read-replica</c>). A read replica also needs the
    /// <c>join</c> or <c>discover</c> flag in <see cref="Flags"/>.
    /// </summary>
    public bool IsReadReplica { get; init; }

    /// <summary>
    /// The node's memory budget in bytes, from 128 MiB to 1 TiB (<c>--max-memory</c>). The default is all the memory
    /// that the process may use, so set a budget if the rest of the process needs much memory.
    /// </summary>
    public long? MaxMemoryBytes { get; init; }

    /// <summary>
    /// Any other flag of <c>raftstore</c>, by its name without the dashes: <c>["request-timeout"] = "2s"</c>. A flag
    /// here overrides the corresponding option. <c>docs/reference/flags.md</c> lists the flags.
    /// </summary>
    public IDictionary<string, string> Flags { get; init; } = new Dictionary<string, string>();

    /// <summary>
    /// The data directory's file system; null for <see cref="FileSystems.Default"/>. Certificate files and the audit
    /// log always use the operating system's file system.
    /// </summary>
    public IFileSystem? FileSystem { get; init; }

    /// <summary>
    /// The factory for the server's loggers; by default nothing is logged. The loggers must not block, because the
    /// node's event loop calls them. The server does not dispose of the factory.
    /// </summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <summary>
    /// Changes the web host after the server has set it up, as <c>WebApplicationFactory</c> does in tests.
    /// </summary>
    internal Action<IWebHostBuilder>? ConfigureWebHost { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="SettingsException">An option is invalid, or contradicts another.</exception>
    internal ServerSettings ToSettings()
    {
        FlagSet flags = new();
        Set("data", DataDirectory ?? "", nameof(DataDirectory));
        Set("name", Name, nameof(Name));
        Set("listen", ListenUrl, nameof(ListenUrl));
        Set(
            "peer-listen",
            PeerListenAddress ?? (InitialCluster is null && !Flags.ContainsKey("cluster") ? "127.0.0.1:0" : null),
            nameof(PeerListenAddress)
        );
        Set(
            "cluster",
            InitialCluster is null ? null : string.Join(',', InitialCluster.Select(pair => $"{pair.Key}={pair.Value}")),
            nameof(InitialCluster)
        );
        Set("max-memory", MaxMemoryBytes?.ToString(CultureInfo.InvariantCulture), nameof(MaxMemoryBytes));
        Set("zone", Zone, nameof(Zone));
        Set("leader-priority", LeaderPriority.ToString(CultureInfo.InvariantCulture), nameof(LeaderPriority));
        Set("read-replica", IsReadReplica ? "true" : null, nameof(IsReadReplica));
        foreach ((string name, string value) in Flags)
        {
            Set(name, value, $"Flags[\"{name}\"]");
        }

        if (Array.Find(["log-format", "otlp-endpoint"], flags.Has) is { } processWide)
        {
            throw flags.Invalid(
                processWide,
                "has no effect on an embedded server: configure logs and traces in your program. See docs/monitoring.md."
            );
        }

        return SettingsLoader.Load(flags);

        void Set(string name, string? value, string source)
        {
            if (value is not null && !flags.TrySet(name, value, source))
            {
                throw new SettingsException(
                    $"{source} is not a setting. docs/reference/flags.md lists them; leave out the dashes."
                );
            }
        }
    }
}
