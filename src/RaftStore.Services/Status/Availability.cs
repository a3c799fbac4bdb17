using RaftStore.Cluster.Successors;
using RaftStore.Node;
using RaftStore.Services.Errors;
using RaftStore.Storage;
using static RaftStore.Services.Status.Verdict;

namespace RaftStore.Services.Status;

/// <summary>What a request needs from its node. Probes and the node's own status need nothing.</summary>
internal enum RequestKind
{
    /// <summary>A question about the cluster, such as for its members or its alarms.</summary>
    ClusterStatus,

    /// <summary>A change of the members or of the leader.</summary>
    Administration,

    /// <summary>A read of the node's own state. Every other request for data needs at least this.</summary>
    StaleRead,

    /// <summary>A write, a renewal or a linearizable read.</summary>
    Linearizable,
}

/// <summary>What a node does with a request.</summary>
internal enum Verdict
{
    Serve,

    /// <summary>Refuses new requests of the HTTP API, and serves all others.</summary>
    Drain,

    /// <summary>Holds the request until the state changes, and refuses it after its timeout.</summary>
    Wait,

    /// <summary>Refuses the request, unless it comes from etcd's clients. They do not retry, so they wait.</summary>
    Delay,

    Refuse,
}

/// <summary>A row of the table.</summary>
/// <param name="When">Continues "While the node", in the reference.</param>
/// <param name="Problem">The error of a refused request, and the message of a failing probe.</param>
/// <param name="Verdicts">One for each <see cref="RequestKind"/>, in its order.</param>
internal sealed record AvailabilityRule(
    string When,
    Func<NodeState, bool> Applies,
    Func<NodeState, Problem> Problem,
    params Verdict[] Verdicts
);

/// <summary>
/// The one table that says whether a node serves a request, holds it or refuses it. The guard, the services and all
/// probes ask it through <see cref="NodeGate"/>. It only adds refusals: the event loop still decides whether there is a
/// quorum. To add a condition, add a row.
/// </summary>
internal static class Availability
{
    /// <summary>The first row that applies, and that does not serve the request, decides.</summary>
    public static readonly AvailabilityRule[] Rules =
    [
        new(
            "forms, joins, loads its data, or is held or superseded",
            node => node.Phase < NodePhase.CatchingUp,
            node => node.IsStopping ? OutcomeMapper.ShuttingDown() : new(ProblemType.Forming, node.Obstacle!),
            [Refuse, Refuse, Delay, Delay]
        ),
        new(
            "has just met a successor",
            node => node.Standing == Standing.Superseded,
            _ => OutcomeMapper.ShuttingDown(),
            [Serve, Refuse, Refuse, Refuse]
        ),
        new(
            "is quarantined",
            node => node.Status?.Divergence is not null,
            _ => OutcomeMapper.Diverged(),
            [Serve, Serve, Refuse, Refuse]
        ),
        new(
            "is a read replica that is short of memory or disk space",
            node => node is { IsReadReplica: true, Status: { HasMemory: false } or { HasLogSpace: false } },
            node => OutcomeMapper.SuspendedReadReplica(node.Status!.HasMemory),
            [Serve, Refuse, Refuse, Refuse]
        ),
        new(
            "loads a snapshot",
            node => node.Status?.Loading is not null,
            _ => OutcomeMapper.Loading(),
            [Serve, Serve, Delay, Delay]
        ),
        new(
            "is a read replica that still copies the store",
            node => node.IsNewReadReplica,
            _ =>
                new(
                    ProblemType.NotCaughtUp,
                    "This read replica is still copying the store. Ask another node, or try again."
                ),
            [Serve, Serve, Delay, Delay]
        ),
        new(
            "has not caught up, and authentication may be on",
            node => node.MayLackUsers,
            _ => OutcomeMapper.MayLackUsers(),
            [Serve, Serve, Delay, Wait]
        ),
        new(
            "has lost its files",
            node => node.Status?.LostFiles is not null,
            _ => OutcomeMapper.OfRead(RefusalReason.FilesLost)!,
            [Serve, Serve, Serve, Refuse]
        ),
        new(
            "formed alone, but its flags name other nodes",
            node => node.IsStray,
            _ => new(ProblemType.NotReady, $"This node serves only stale reads: {ForeignNodes.StrayAdvice}."),
            [Serve, Serve, Serve, Refuse]
        ),
        new(
            "is a sole voter, and finds another cluster",
            node => node.IsOutnumbered,
            _ =>
                new(
                    ProblemType.NotReady,
                    "Another cluster runs at the addresses of this node's peers. Ask another node, and see 'Another cluster' in docs/troubleshooting.md."
                ),
            [Serve, Serve, Serve, Refuse]
        ),
        new(
            "must ask for a successor",
            node => node.IsOverdue,
            node =>
                node.Status!.IsLeaderless
                    ? OutcomeMapper.OfRead(RefusalReason.NoLeader)!
                    : new(
                        ProblemType.NotReady,
                        "This node is asking its peers which cluster they belong to. Try again."
                    ),
            [Serve, Wait, Serve, Wait]
        ),
        new("shuts down", node => node.IsStopping, _ => OutcomeMapper.ShuttingDown(), [Serve, Drain, Drain, Drain]),
    ];

    /// <returns>The verdict, and the row that it comes from; null if the request is served.</returns>
    public static (Verdict Verdict, AvailabilityRule? Rule) Decide(in NodeState state, RequestKind kind)
    {
        foreach (AvailabilityRule rule in Rules)
        {
            Verdict verdict = rule.Verdicts[(int)kind];
            if (verdict != Serve && rule.Applies(state))
            {
                // Nothing waits for a node that stops. Without a leader, a client is better off at another node.
                return verdict switch
                {
                    Wait or Delay when state.IsStopping => (Refuse, rule),
                    Wait when state is { Phase: NodePhase.Running, Status.IsLeaderless: true } => (Delay, rule),
                    _ => (verdict, rule),
                };
            }
        }

        return (Serve, null);
    }
}
