using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftStore.Testing;

/// <summary>The options of a <see cref="RaftStoreTestCluster"/>.</summary>
public sealed class RaftStoreTestClusterOptions
{
    /// <summary>How many nodes the cluster has: 1, 3 or 5. The default is 3.</summary>
    public int NodeCount { get; set; } = 3;

    /// <summary>
    /// The zones, which are assigned to the nodes round-robin. With five nodes, <c>{ "a", "b", "c" }</c> puts n1 and n4
    /// into zone a. Empty by default.
    /// </summary>
    public IList<string> Zones { get; } = [];

    /// <summary>
    /// Whether clients connect with TLS. The cluster creates its own CA; see
    /// <see cref="RaftStoreTestCluster.Certificates"/>.
    /// </summary>
    public bool UseTls { get; set; }

    /// <summary>Whether the nodes refuse clients without a certificate. This implies <see cref="UseTls"/>.</summary>
    public bool RequireClientCertificates { get; set; }

    /// <summary>
    /// Whether authentication is on. The cluster then has the user <c>root</c>; see also
    /// <see cref="RaftStoreTestCluster.AddUserAsync"/>.
    /// </summary>
    public bool UseAuthentication { get; set; }

    /// <summary>
    /// The <c>raftstore</c> flags that every node gets. Each key is a flag's name without the leading dashes, as in
    /// <c>["request-timeout"] = "2s"</c>. By default, an election starts after 0.5 to 1 s without a leader, and each
    /// node may use 256 MiB. Names and addresses are assigned by the cluster.
    /// </summary>
    public IDictionary<string, string> Flags { get; } =
        new Dictionary<string, string> { ["election-timeout-min"] = "500ms", ["max-memory"] = "256MiB" };

    /// <summary>Receives the logs of all nodes; by default nothing is logged. The loggers must not block.</summary>
    public ILoggerFactory LoggerFactory { get; set; } = NullLoggerFactory.Instance;
}
