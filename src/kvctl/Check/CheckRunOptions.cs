using System.Net.Http.Headers;
using System.Net.Security;

namespace RaftStore.Kvctl.Check;

/// <summary>The faults of <c>check --chaos</c>.</summary>
internal enum FaultKind
{
    /// <summary>A node is killed and started again.</summary>
    Kill,

    /// <summary>A node is paused and resumed.</summary>
    Pause,

    /// <summary>Two groups of nodes cannot reach each other.</summary>
    Partition,

    /// <summary>Messages are lost in one direction only.</summary>
    OneWay,

    /// <summary>All messages to and from a node are delayed.</summary>
    Delay,

    /// <summary>
    /// All messages to and from the leader are delayed, for long enough that it transfers leadership.
    /// </summary>
    Grey,

    /// <summary>Writes to a node's log are delayed.</summary>
    Stall,

    /// <summary>The leader is killed and started again.</summary>
    Failover,

    /// <summary>The connections between two nodes are closed again and again.</summary>
    Reset,

    /// <summary>All nodes of a zone are cut off from the other nodes.</summary>
    Zone,

    /// <summary>All nodes of a zone are killed and started again.</summary>
    ZoneKill,

    /// <summary>One client overloads a node with requests.</summary>
    Flood,
}

/// <summary>The options of a check.</summary>
internal sealed record CheckRunOptions
{
    public const int DefaultMaxOperations = 4_000_000;

    /// <summary>
    /// The maximum number of operations. The history is kept in memory, at about 300 bytes per operation.
    /// </summary>
    public int MaxOperations { get; init; } = DefaultMaxOperations;

    /// <summary>How long the clients run.</summary>
    public required TimeSpan Duration { get; init; }

    /// <summary>The TLS options; null for the system's defaults.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The <c>Authorization</c> header; null to send none.</summary>
    public AuthenticationHeaderValue? Authorization { get; init; }

    /// <summary>The faults to inject while the clients run; may be empty.</summary>
    public required IReadOnlyList<FaultKind> Faults { get; init; }

    /// <summary>
    /// Seed of the random choices. The same seed does not reproduce a run, because the timing differs.
    /// </summary>
    public required int Seed { get; init; }

    /// <summary>The number of clients. Each client sends one request at a time.</summary>
    public required int Clients { get; init; }

    /// <summary>The number of keys that are written repeatedly.</summary>
    public required int Keys { get; init; }

    /// <summary>The maximum requests per second of all clients together; 0 for no limit.</summary>
    public required int Rate { get; init; }

    /// <summary>How long a client waits for a response. A write that times out has an unknown outcome.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>The HTML file to write.</summary>
    public required string ReportPath { get; init; }

    /// <summary>Kills, starts, pauses and resumes nodes; null unless <see cref="ControlsNodes"/> is true.</summary>
    public INodeControl? NodeControl { get; init; }

    /// <summary>Whether to keep the keys that the check wrote.</summary>
    public bool KeepsKeys { get; init; }

    /// <summary>The prefix of all keys of this run.</summary>
    public required string Prefix { get; init; }

    /// <summary>The command line, for the report.</summary>
    public required string CommandLine { get; init; }

    /// <summary>Whether the nodes need --enable-fault-injection.</summary>
    public bool NeedsFaultInjection =>
        Faults.Any(fault =>
            fault
                is not (
                    FaultKind.Flood
                    or FaultKind.Kill
                    or FaultKind.Failover
                    or FaultKind.Pause
                    or FaultKind.ZoneKill
                )
        );

    /// <summary>Whether the faults kill or pause nodes.</summary>
    public bool ControlsNodes =>
        Faults.Any(fault => fault is FaultKind.Kill or FaultKind.Failover or FaultKind.Pause or FaultKind.ZoneKill);
}

/// <summary>A node that receives requests.</summary>
/// <param name="Endpoint">The node's client address.</param>
/// <param name="Zone">The node's zone; null for none.</param>
internal sealed record CheckTargetNode(string Name, Uri Endpoint, bool IsLearner = false, string? Zone = null);

/// <summary>A member that receives no requests, because its client address is not known.</summary>
internal sealed record SkippedMember(string Name, bool IsLearner)
{
    /// <summary>The sentence that tells the user why the member was skipped.</summary>
    public string Message =>
        $"{Name}{(IsLearner ? ", a learner," : string.Empty)} is left out: its client address is not known or has no TLS, so it gets no requests "
        + $"and its state is not compared";
}

/// <summary>The members of the cluster.</summary>
/// <param name="Nodes">The members that receive requests; at least one.</param>
/// <param name="Skipped">The members whose client address is unknown.</param>
internal sealed record CheckMembers(IReadOnlyList<CheckTargetNode> Nodes, IReadOnlyList<SkippedMember> Skipped);

/// <summary>A fault with its start and end, in microseconds since the run began.</summary>
/// <param name="What">The affected nodes, such as "n1 | n2, n3".</param>
internal sealed record FaultInterval(FaultKind Kind, string What, long FromUs, long ToUs);
