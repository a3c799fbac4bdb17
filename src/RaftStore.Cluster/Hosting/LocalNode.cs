using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Successors;
using RaftStore.Cluster.Transport;
using RaftStore.Kv.Reads;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// A node as its services and APIs see it: its state, its replica, its clock and its memory budget. Only its
/// <see cref="NodeHost"/> sets the properties. Thread-safe.
/// </summary>
/// <param name="stopping">Cancelled when the shutdown begins.</param>
/// <param name="failed">Cancelled by a fatal error.</param>
internal sealed class LocalNode(
    ServerSettings settings,
    NodeEnvironment machine,
    CancellationToken stopping,
    CancellationToken failed
)
{
    /// <summary>
    /// The running waits for the loss of the leader, by their duration. Each caller uses one fixed duration.
    /// </summary>
    private readonly Dictionary<int, Task> _leaderLosses = [];

    private readonly TaskCompletionSource _running = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile NodePhase _phase = NodePhase.Starting;

    /// <summary>What decides whether the node serves. Ask <c>Availability</c> about it.</summary>
    public NodeState State => NodeState.Of(this, settings);

    /// <summary>Signals changes of the state and of the replica's view, until the replica stops.</summary>
    public ChangeSignal Changes { get; } = new(machine.Supervisor.Time);

    public NodePhase Phase
    {
        get => _phase;
        set
        {
            _phase = value;
            Changes.Notify();
            if (value == NodePhase.Running)
            {
                _running.TrySetResult();
            }
        }
    }

    /// <summary>Completes when the node has reached <see cref="NodePhase.Running"/>.</summary>
    public Task WhenRunning => _running.Task;

    /// <inheritdoc cref="NodeState.Obstacle"/>
    public required Func<string> DescribeStart { get; init; }

    /// <summary>The open data directory. Use this only after the host has started.</summary>
    public DataDirectory DataDirectory { get; set; } = null!;

    /// <summary>Null until the node belongs to a cluster.</summary>
    public ForeignNodeFinder? Finder { get; set; }

    /// <summary>Null until the node has loaded its data.</summary>
    public RunningNode? Running { get; set; }

    public NodeEnvironment Machine => machine;

    /// <inheritdoc cref="NodeEnvironment.Supervisor"/>
    public Supervisor Supervisor => machine.Supervisor;

    /// <summary>The source of all clocks, delays and timeouts.</summary>
    public TimeProvider Time => Supervisor.Time;

    /// <inheritdoc cref="NodeEnvironment.Clock"/>
    public NodeClock Clock => machine.Clock;

    /// <summary>The deadline of a call that begins now, in milliseconds on <see cref="Clock"/>.</summary>
    public long DefaultDeadlineMs => Clock.NowMs + settings.RequestTimeoutMs;

    /// <summary>This machine's time of day, in milliseconds since 1970. It may be wrong, and it may step.</summary>
    public long UnixTimeMs => Time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// The time by which credentials expire, in milliseconds since 1970: the leader's last report, plus the monotonic
    /// time since.
    /// </summary>
    public long LeaderTimeMs => Clock.NowMs + (Replica?.LeaderTimeOffsetMs ?? 0);

    /// <summary>How the node's memory is divided.</summary>
    public MemoryBudget Budget { get; } =
        new(settings.MaxMemoryBytes, new ClientLoads(machine.Processors, machine.Supervisor));

    /// <summary>Cancelled when the shutdown begins. Requests may still be in progress.</summary>
    public CancellationToken Stopping => stopping;

    /// <summary>Cancelled by a fatal error. All client connections must then be aborted.</summary>
    public CancellationToken Failed => failed;

    /// <summary>The replica; null until the node has loaded its data.</summary>
    public Replica? Replica => Running?.Replica;

    /// <summary>The replica. Use this property only after the node has loaded its data.</summary>
    /// <exception cref="InvalidOperationException">The node has not started.</exception>
    public Replica StartedReplica => Replica ?? throw new InvalidOperationException("The node has not started.");

    /// <summary>The replica's latest status. Use this property only after the node has loaded its data.</summary>
    public ReplicaStatus Status => StartedReplica.Status;

    /// <summary>The replica's latest status; null until the node has loaded its data.</summary>
    public ReplicaStatus? StatusOrNull => Replica?.Status;

    /// <summary>Counters for metrics. Use this property only after the node has loaded its data.</summary>
    public NodeCounters Counters => StartedReplica.Counters;

    /// <summary>
    /// The latest applied state; null before the node starts and while a snapshot loads. Reading this view bypasses
    /// permission checks, so use it only to get revisions, sizes and hashes.
    /// </summary>
    public KvView? View => Replica?.View;

    /// <summary>This node's id; none until it has loaded its data.</summary>
    public NodeId Id => Running?.Identity.Node ?? NodeId.None;

    /// <summary>
    /// The cluster's id; none until the node has loaded its data. A superseded node names its cluster too, so that
    /// clients follow the successor (ADR 46).
    /// </summary>
    public ClusterId Cluster =>
        Running?.Identity.Cluster
        ?? (Finder is { Lineage.Standing: Standing.Superseded } finder ? finder.Prober.Self.Cluster : ClusterId.None);

    /// <inheritdoc cref="RunningNode.Members"/>
    public Configuration? Members => Running?.Members;

    /// <inheritdoc cref="ForeignNodeFinder.Found"/>
    public ForeignNodes ForeignNodes => Finder?.Found ?? ForeignNodes.None;

    /// <summary>True if this node is a read replica; false until it has loaded its data.</summary>
    public bool IsReadReplica => Running is { Identity.IsReadReplica: true };

    /// <summary>True once this node has been up to date at some time since its start.</summary>
    public bool HasCaughtUp =>
        field || (Replica is { Status.FreshAsOfMs: >= 0 } or { Counters.ConfirmedReads: > 0 } && (field = true));

    /// <summary>Asks which node listens at a peer address. Use this method only after the node has started.</summary>
    public Task<PeerProbeResult> ProbeAsync(string peer, int timeoutMs) =>
        machine.Bootstrap.Network.ProbeAsync(Running!.Transport.Self, peer, timeoutMs);

    /// <summary>Waits for some milliseconds, or for <see cref="Timeout.Infinite"/>.</summary>
    /// <exception cref="OperationCanceledException">The caller has cancelled.</exception>
    public Task DelayAsync(int delayMs, CancellationToken cancellationToken = default) =>
        Task.Delay(TimeSpan.FromMilliseconds(delayMs), Time, cancellationToken);

    /// <summary>
    /// Completes when there has been no leader for the given time, or when the server begins to stop. All callers share
    /// one wait, because Kubernetes alone opens about a hundred streams. Use this method only after the node has
    /// started.
    /// </summary>
    public Task WhenLeaderIsLostAsync(int durationMs)
    {
        lock (_leaderLosses)
        {
            if (_leaderLosses.GetValueOrDefault(durationMs) is { IsCompleted: false } running)
            {
                return running;
            }

            Task wait = WaitForLeaderLossAsync(durationMs);
            _leaderLosses[durationMs] = wait;
            return wait;
        }
    }

    /// <summary>Tries a linearizable read. Use this method only after the node has loaded its data.</summary>
    public async Task<RefusalReason> ConfirmReadAsync(int timeoutMs) =>
        await StartedReplica.ConfirmReadAsync(Clock.NowMs + timeoutMs);

    /// <summary>
    /// Waits until a condition holds and the replica has a leader, and then tries a linearizable read.
    /// </summary>
    /// <returns>True if the read was confirmed. A refusal costs a short pause, so the caller may repeat this.</returns>
    /// <exception cref="OperationCanceledException">The caller has cancelled.</exception>
    public async Task<bool> TryReadWhenAsync(Func<NodeState, bool> condition, CancellationToken cancellationToken)
    {
        const int RetryMs = 10;
        bool isConfirmed =
            await Changes.WaitUntilAsync(MayRead, cancellationToken: cancellationToken)
            && await ConfirmReadAsync(settings.RequestTimeoutMs).WaitAsync(cancellationToken) == RefusalReason.None;
        await DelayAsync(isConfirmed ? 0 : RetryMs, cancellationToken);
        return isConfirmed;

        bool MayRead() => State is { Status.Leader.IsNone: false } state && condition(state);
    }

    private async Task WaitForLeaderLossAsync(int durationMs)
    {
        // Wait until the leader is gone, and then for a new one. Start over if that comes in time.
        while (
            await Changes.WaitUntilAsync(() => Status.Leader.IsNone, isBackground: true, cancellationToken: Stopping)
        )
        {
            if (!await Changes.WaitUntilAsync(() => !Status.Leader.IsNone, durationMs, cancellationToken: Stopping))
            {
                return;
            }
        }
    }
}
