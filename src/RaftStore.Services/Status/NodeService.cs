using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Node.Threads;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Errors;
using RaftStore.Storage;

namespace RaftStore.Services.Status;

/// <summary>Exposes this node's identity, status and lifecycle to the APIs. Thread-safe.</summary>
internal sealed class NodeService(ReplicaHost host, ServerSettings settings)
{
    /// <summary>
    /// How long a starting node waits to catch up with the leader, in milliseconds. After this timeout, clients get
    /// errors instead of waiting.
    /// </summary>
    private const int CatchUpTimeoutMs = 30_000;

    /// <summary>
    /// The pause before a refused read is repeated if the node's status does not explain the refusal, in milliseconds.
    /// </summary>
    private const int RetryMs = 10;

    private readonly TaskCompletionSource _serving = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The part of the node that other services need.</summary>
    public ReplicaHost Host => host;

    /// <inheritdoc cref="ReplicaHost.Id"/>
    public NodeId Id => host.Id;

    /// <inheritdoc cref="ReplicaHost.Cluster"/>
    public ClusterId Cluster => host.Cluster;

    /// <inheritdoc cref="ReplicaHost.Members"/>
    public Configuration? Members => host.Members;

    /// <inheritdoc cref="ReplicaHost.IsReadReplica"/>
    public bool IsReadReplica => host.IsReadReplica;

    /// <inheritdoc cref="ReplicaHost.IsNewReadReplica"/>
    public bool IsNewReadReplica => host.IsNewReadReplica;

    /// <summary>
    /// True if this read replica is short of memory or disk space. The leader then sends it no entries, so it cannot
    /// even learn the outcome of a write that it forwards.
    /// </summary>
    public bool IsSuspended => IsReadReplica && StatusOrNull is ({ HasMemory: false } or { HasLogSpace: false });

    /// <summary>Why this read replica serves no data; null if it does, or if this node is not a read replica.</summary>
    public Problem? ReadReplicaProblem
    {
        get
        {
            if (IsSuspended)
            {
                return OutcomeMapper.SuspendedReadReplica(Status.HasMemory);
            }

            return IsNewReadReplica ? OutcomeMapper.NewReadReplica() : null;
        }
    }

    /// <summary>
    /// Why this node may have formed a cluster of its own by mistake, so that its clients' writes would be lost; null
    /// if it has not. Several voters are not stopped, because old flags may name addresses that others now use.
    /// </summary>
    public Problem? StrayProblem
    {
        get
        {
            if (Members?.IsSoleVoter(Id) != true)
            {
                return null;
            }

            ForeignNodes found = host.ForeignNodes;
            if (found.IsOutnumbering)
            {
                return new Problem(
                    ProblemType.NotReady,
                    "Another cluster runs at the addresses of this node's peers. Ask another node, and see 'Another cluster' in docs/troubleshooting.md."
                );
            }

            // A node that was frozen holds its writes instead, until it has asked again.
            if (found.IsKnown || host.MustAskForSuccessor)
            {
                return null;
            }

            return new Problem(
                ProblemType.NotReady,
                "This node is asking its peers which cluster they belong to. Try again."
            );
        }
    }

    /// <inheritdoc cref="ReplicaHost.Clock"/>
    public NodeClock Clock => host.Clock;

    /// <inheritdoc cref="NodeHost.Phase"/>
    public NodePhase Phase => Machine.Phase;

    /// <inheritdoc cref="NodeHost.PhaseDetail"/>
    public string PhaseDetail => Machine.PhaseDetail;

    /// <summary>
    /// <c>held</c> or <c>superseded</c> if this node leaves the clients to another cluster; otherwise null.
    /// </summary>
    public string? StandsAside =>
        host.Standing switch
        {
            Storage.Standing.Held => "held",
            Storage.Standing.Superseded => "superseded",
            _ => null,
        };

    /// <inheritdoc cref="NodeHost.WaitsFor"/>
    public string? WaitsFor => Machine.WaitsFor;

    /// <inheritdoc cref="NodeHost.Stopping"/>
    public CancellationToken Stopping => host.Stopping;

    /// <inheritdoc cref="NodeHost.Failed"/>
    public CancellationToken Failed => Machine.Failed;

    /// <inheritdoc cref="ReplicaHost.Certificates"/>
    public IEnumerable<TlsFiles> Certificates => host.Certificates;

    /// <inheritdoc cref="NodeHost.ClientCertificates"/>
    public TlsFiles? ClientCertificates => Machine.ClientCertificates;

    /// <inheritdoc cref="NodeHost.PeerCertificates"/>
    public TlsFiles? PeerCertificates => Machine.PeerCertificates;

    /// <inheritdoc cref="NodeHost.Events"/>
    public IReadOnlyList<TimelineEvent> Events => Machine.Events;

    /// <inheritdoc cref="NodeHost.DisconnectedPeers"/>
    public IEnumerable<Member> DisconnectedPeers => Machine.DisconnectedPeers;

    /// <inheritdoc cref="NodeHost.DuplicatePeers"/>
    public IReadOnlyList<DuplicateProcess> DuplicatePeers => Machine.DuplicatePeers;

    /// <inheritdoc cref="NodeHost.OlderCopyPeers"/>
    public IEnumerable<Member> OlderCopyPeers => Machine.OlderCopyPeers;

    /// <inheritdoc cref="NodeHost.Clients"/>
    public ActiveClientCounter Clients => Machine.Clients;

    /// <inheritdoc cref="NodeHost.PeerCounters"/>
    public PeerCounters PeerCounters => Machine.PeerCounters;

    /// <inheritdoc cref="NodeHost.DataDirectory"/>
    public DataDirectory DataDirectory => Machine.DataDirectory;

    /// <inheritdoc cref="NodeHost.Faults"/>
    public FaultInjector? Faults => Machine.Faults;

    /// <inheritdoc cref="ReplicaHost.Budget"/>
    public MemoryBudget Budget => host.Budget;

    /// <summary>True once the node is a member of a cluster and has loaded its data.</summary>
    public bool IsStarted => host.Replica is not null;

    /// <summary>
    /// True once the node has caught up, or has found that there is no leader. While this property is true, the node
    /// can serve stale reads.
    /// </summary>
    public bool IsServing => _serving.Task.IsCompleted;

    /// <summary>The node's latest status. Needs <see cref="IsStarted"/>.</summary>
    public ReplicaStatus Status => host.StartedReplica.Status;

    /// <summary>The node's latest status; null before it has started.</summary>
    public ReplicaStatus? StatusOrNull => host.Replica?.Status;

    /// <summary>How many requests are waiting for the cluster. Needs <see cref="IsStarted"/>.</summary>
    public int Waiters => host.StartedReplica.Waiters;

    /// <summary>Counters for metrics. Needs <see cref="IsStarted"/>.</summary>
    public NodeCounters Counters => host.StartedReplica.Counters;

    /// <summary>
    /// The latest applied state; null before the node starts and while a snapshot loads. Reading this view bypasses
    /// permission checks, so use it only to get revisions, sizes and hashes.
    /// </summary>
    public KvView? View => host.Replica?.View;

    /// <summary>
    /// The host as a real node, with peers, certificates and a startup. The cast would fail in the simulator, whose
    /// requests never need these.
    /// </summary>
    private NodeHost Machine => (NodeHost)host;

    /// <summary>
    /// Waits until this node has applied everything that the cluster has committed. Needs <see cref="IsStarted"/>.
    /// </summary>
    public ValueTask<RefusalReason> ConfirmReadAsync(int timeoutMs) =>
        host.StartedReplica.ConfirmReadAsync(Clock.NowMs + timeoutMs);

    /// <summary>
    /// Asks the leader about every member, within the request timeout. Needs <see cref="IsStarted"/>.
    /// </summary>
    public ValueTask<ClusterView> DescribeClusterAsync() =>
        host.StartedReplica.DescribeClusterAsync(host.DefaultDeadlineMs);

    /// <inheritdoc cref="NodeHost.VersionOf"/>
    public string? VersionOf(NodeId member) => Machine.VersionOf(member);

    /// <summary>Completes once <see cref="IsServing"/> is true.</summary>
    public Task WaitUntilServingAsync(CancellationToken cancellationToken) =>
        _serving.Task.WaitAsync(cancellationToken);

    /// <summary>
    /// Waits until the node has started and caught up, then sets <see cref="IsServing"/>. The server calls this method
    /// once.
    /// </summary>
    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        await Machine.WaitUntilStartedAsync(cancellationToken);

        // Any other refusal, such as a missing leader, ends the wait too, so that the node can serve stale reads.
        while (
            await ConfirmReadAsync(CatchUpTimeoutMs) is RefusalReason.Loading or RefusalReason.Overloaded
            || IsNewReadReplica
        )
        {
            await WaitToRetryAsync(() => Status.Loading is null && !IsNewReadReplica, cancellationToken);
        }

        _serving.SetResult();
    }

    /// <summary>Waits until the node has started and has confirmed a linearizable read.</summary>
    public async Task WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        await Machine.WaitUntilStartedAsync(cancellationToken);
        while (
            await ConfirmReadAsync(settings.RequestTimeoutMs).AsTask().WaitAsync(cancellationToken)
            != RefusalReason.None
        )
        {
            await WaitToRetryAsync(
                () => Status is { Leader.IsNone: false, Loading: null, Divergence: null },
                cancellationToken
            );
        }
    }

    /// <summary>
    /// Waits until the node has started and a condition holds; see <see cref="Replica.WaitUntilAsync"/>. The wait also
    /// ends after the request timeout, or when the server begins to stop.
    /// </summary>
    /// <exception cref="OperationCanceledException">The caller has cancelled.</exception>
    public async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(settings.RequestTimeoutMs), host.Time);
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken,
            Stopping,
            timeout.Token
        );
        Task started = Machine.WaitUntilStartedAsync(end.Token);
        await started.SuppressThrowing();
        if (host.Replica is { } replica)
        {
            await replica.WaitUntilAsync(condition, cancellationToken: end.Token);
        }

        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <inheritdoc cref="ReplicaHost.WhenLeaderIsLostAsync"/>
    public Task WhenLeaderIsLostAsync(int durationMs) => host.WhenLeaderIsLostAsync(durationMs);

    /// <summary>
    /// Waits until a refused read may succeed. The status does not show a full input queue, so that case gets a short
    /// pause.
    /// </summary>
    private async Task WaitToRetryAsync(Func<bool> maySucceed, CancellationToken cancellationToken)
    {
        if (maySucceed() || !await host.StartedReplica.WaitUntilAsync(maySucceed, cancellationToken: cancellationToken))
        {
            await host.DelayAsync(RetryMs, cancellationToken);
        }
    }
}
