using System.Security.Cryptography;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// What the services need from a node: its replica, its clock and its memory budget. <see cref="NodeHost"/> provides
/// them on a real machine, and the simulator on a simulated one. Thread-safe.
/// </summary>
internal abstract class ReplicaHost
{
    /// <summary>
    /// The running waits for the loss of the leader, by their duration. Each caller uses one fixed duration.
    /// </summary>
    private readonly Dictionary<int, Task> _leaderLosses = [];

    private readonly int _electionTimeoutMs;
    private readonly int _requestTimeoutMs;

    /// <param name="time">The machine's clock; null for the real one.</param>
    /// <param name="processors">The number of processors that the node may use.</param>
    protected ReplicaHost(ServerSettings settings, TimeProvider? time, int processors)
    {
        _electionTimeoutMs = settings.MinElectionTimeoutMs;
        _requestTimeoutMs = settings.RequestTimeoutMs;
        Supervisor = new Supervisor(time, Fail, LogFailure);
        Clock = new NodeClock(Time);
        Budget = new MemoryBudget(settings.MaxMemoryBytes, new ClientLoads(processors, Supervisor));
    }

    /// <summary>Starts all tasks, threads and timers.</summary>
    public Supervisor Supervisor { get; }

    /// <summary>The source of all clocks, delays and timeouts.</summary>
    public TimeProvider Time => Supervisor.Time;

    /// <summary>The node's clock. All deadlines passed to the node refer to this clock.</summary>
    public NodeClock Clock { get; }

    /// <summary>The deadline of a call that begins now, in milliseconds on <see cref="Clock"/>.</summary>
    public long DefaultDeadlineMs => Clock.NowMs + _requestTimeoutMs;

    /// <summary>This machine's time of day, in milliseconds since 1970. It may be wrong, and it may step.</summary>
    public long UnixTimeMs => Time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// The time by which credentials expire, in milliseconds since 1970: the leader's last report, plus the monotonic
    /// time since.
    /// </summary>
    public long LeaderTimeMs => Clock.NowMs + (Replica?.LeaderTimeOffsetMs ?? 0);

    /// <summary>How the node's memory is divided.</summary>
    public MemoryBudget Budget { get; }

    /// <summary>
    /// Cancelled when the server begins to shut down. Requests may still be in progress when this token is cancelled.
    /// </summary>
    public abstract CancellationToken Stopping { get; }

    /// <summary>The replica; null until the node has started.</summary>
    public Replica? Replica => Started?.Replica;

    /// <summary>The replica. Use this property only after the node has started.</summary>
    /// <exception cref="InvalidOperationException">The node has not started.</exception>
    public Replica StartedReplica => Replica ?? throw new InvalidOperationException("The node has not started.");

    /// <summary>This node's id; none before the node has started.</summary>
    public NodeId Id => Started?.Identity.Node ?? NodeId.None;

    /// <summary>The cluster's id; none before the node has started.</summary>
    public virtual ClusterId Cluster => Started?.Identity.Cluster ?? ClusterId.None;

    /// <summary>The members in the applied state; null before the node has started.</summary>
    public virtual Configuration? Members => Replica?.Status.AppliedConfiguration;

    /// <summary>All certificates of this node.</summary>
    public virtual IEnumerable<TlsFiles> Certificates => [];

    /// <inheritdoc cref="ForeignNodeFinder.Found"/>
    public virtual ForeignNodes ForeignNodes => ForeignNodes.None;

    /// <inheritdoc cref="ForeignNodeFinder.IsCutOff"/>
    public virtual bool MustAskForSuccessor => false;

    /// <inheritdoc cref="Lineage.Standing"/>
    public virtual Standing Standing => Standing.Serving;

    /// <summary>True if this node is a read replica; false before the node has started.</summary>
    public bool IsReadReplica => Started is { Identity.IsReadReplica: true };

    /// <summary>
    /// True if this read replica has not yet applied the entry that added it to the cluster. Until a new read replica
    /// has applied that entry, it must not serve clients: its state may even lack the cluster's users.
    /// </summary>
    public bool IsNewReadReplica
    {
        get
        {
            if (Started is not { Identity: { IsReadReplica: true } identity } started)
            {
                return false;
            }

            // A node that has joined starts with the member list of the join response, which already includes it. Ids
            // only grow, so a configuration whose next id is not above this node's comes from before the join.
            Configuration applied = started.Replica.Status.AppliedConfiguration;
            bool hasAppliedNoConfiguration = ReferenceEquals(applied, identity.InitialMembers);
            return hasAppliedNoConfiguration || applied.NextId <= identity.Node;
        }
    }

    /// <summary>
    /// True if this node has run for an election timeout, and has no leader. A learner and a new read replica are left
    /// out, because they may not have the cluster's state yet.
    /// </summary>
    public bool IsCutOff =>
        Started is { Replica.Status: var status } started
        && Clock.NowMs - started.StartedMs >= _electionTimeoutMs
        && (
            status.Role is RaftRole.PreCandidate or RaftRole.Candidate
            || (IsReadReplica && !IsNewReadReplica && status.Leader.IsNone)
        );

    /// <summary>The node; null until it has started.</summary>
    protected abstract StartedNode? Started { get; }

    /// <summary>
    /// Halts the node after a fatal error: from now on it applies nothing and sends nothing. Only the first fatal error
    /// is handled.
    /// </summary>
    public abstract void Fail(Exception exception);

    /// <summary>Fills a span with bytes that nobody can guess.</summary>
    public virtual void FillRandom(Span<byte> bytes) => RandomNumberGenerator.Fill(bytes);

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

    /// <summary>Logs a failure that the node survives.</summary>
    protected abstract void LogFailure(Job job, Exception failure);

    private async Task WaitForLeaderLossAsync(int durationMs)
    {
        // Wait until the leader is gone, and then for a new one. Start over if that comes in time.
        Replica replica = StartedReplica;
        while (
            await replica.WaitUntilAsync(
                () => replica.Status.Leader.IsNone,
                isBackground: true,
                cancellationToken: Stopping
            )
        )
        {
            bool hasLeaderAgain = await replica.WaitUntilAsync(
                () => !replica.Status.Leader.IsNone,
                durationMs,
                cancellationToken: Stopping
            );
            if (!hasLeaderAgain)
            {
                return;
            }
        }
    }
}
