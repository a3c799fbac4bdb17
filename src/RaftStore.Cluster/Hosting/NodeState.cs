using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Successors;
using RaftStore.Kv.Tables;
using RaftStore.Node;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>The steps of a node's start, in their order.</summary>
internal enum NodePhase
{
    /// <summary>The node has no cluster yet, and forms or joins one.</summary>
    Forming,

    /// <summary>The node opens its directory, asks for an ancestor or a successor, and loads its data.</summary>
    Starting,

    /// <summary>The replica runs, and tries its first linearizable read.</summary>
    CatchingUp,

    /// <summary>The node has caught up, or has found that there is no leader.</summary>
    Running,
}

/// <summary>
/// Every fact that decides whether a node serves, at one moment. <c>Availability</c> has the table that combines them.
/// </summary>
internal readonly record struct NodeState
{
    public NodePhase Phase { get; init; }

    /// <summary>What the start is waiting for, as a clause; null once the replica runs.</summary>
    public string? Obstacle { get; init; }

    /// <summary>True once the shutdown has begun, in any phase.</summary>
    public bool IsStopping { get; init; }

    /// <inheritdoc cref="Lineage.Standing"/>
    public Standing Standing { get; init; }

    /// <summary>What the event loop last published; null until the replica runs.</summary>
    public ReplicaStatus? Status { get; init; }

    public bool IsReadReplica { get; init; }

    /// <summary>
    /// True if this read replica has not yet applied the entry that added it. Its state may even lack the users.
    /// </summary>
    public bool IsNewReadReplica { get; init; }

    /// <summary>
    /// True if authentication is off in this node's state, but may have been turned on before it joined or while it was
    /// down.
    /// </summary>
    public bool MayLackUsers { get; init; }

    /// <inheritdoc cref="RunningNode.IsStray"/>
    public bool IsStray { get; init; }

    /// <summary>
    /// True for a sole voter that an unrelated cluster outnumbers. Several voters are not stopped, because old flags
    /// may name addresses that others now use.
    /// </summary>
    public bool IsOutnumbered { get; init; }

    /// <summary>True once the <see cref="AcknowledgementDeadline"/> has passed.</summary>
    public bool IsOverdue { get; init; }

    /// <summary>Collects the facts. Allocates nothing once the replica runs.</summary>
    public static NodeState Of(LocalNode node, ServerSettings settings)
    {
        // The phase comes first, because the host publishes a replica before the phase that has one.
        NodeState state = new()
        {
            Phase = node.Phase,
            IsStopping = node.Stopping.IsCancellationRequested,
            Standing = node.Finder?.Lineage.Standing ?? Standing.Serving,
        };
        if (state.Phase < NodePhase.CatchingUp)
        {
            return state with { Obstacle = node.DescribeStart(), MayLackUsers = true };
        }

        RunningNode running = node.Running!;
        NodeIdentity identity = running.Identity;
        ReplicaStatus status = running.Replica.Status;

        // A node that has joined starts with the member list of the join response, which already includes it. Ids only
        // grow, so a configuration whose next id is not above this node's comes from before the join.
        Configuration applied = status.AppliedConfiguration;
        bool isReadReplica = identity.IsReadReplica;
        bool isNew =
            isReadReplica && (ReferenceEquals(applied, identity.InitialMembers) || applied.NextId <= identity.Node);
        return state with
        {
            Status = status,
            IsReadReplica = isReadReplica,
            IsNewReadReplica = isNew,
            MayLackUsers = !node.HasCaughtUp && !KnowsUsers(),
            IsStray = running.IsStray,
            IsOutnumbered = node.ForeignNodes.IsOutnumbering && status.Configuration.IsSoleVoter(status.Id),
            IsOverdue = node.Finder!.MustAsk,
        };

        // Data without any account was never protected, so a node that is alone serves it. A learner never campaigns,
        // and may not have the cluster's state yet.
        bool KnowsUsers()
        {
            bool isAlone =
                node.Clock.NowMs - running.StartedMs >= settings.MinElectionTimeoutMs
                && (
                    status.Role is RaftRole.PreCandidate or RaftRole.Candidate
                    || (isReadReplica && !isNew && status.Leader.IsNone)
                );
            return node.View?.Table<AuthView>() is { } rules && (rules.IsEnabled || (isAlone && !rules.Accounts.Any()));
        }
    }
}
