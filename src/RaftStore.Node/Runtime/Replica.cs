using System.Diagnostics;
using RaftStore.Node.Codec;
using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Snapshots;
using RaftStore.Node.Waiters;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>
/// One member of a cluster. A replica connects the Raft core with the log, the state machine and the peers. One thread,
/// the event loop, handles every input and never waits for disk or network. A replica starts no threads:
/// <see cref="NodeRuntime"/> or the simulator drives it. Thread-safe, except for the members marked "Event loop only".
/// </summary>
public sealed class Replica
{
    private readonly NodeOptions _options;
    private readonly ActivitySource? _tracing;
    private readonly InputQueue _inputs;
    private readonly FrameDecoder _decoder;
    private readonly WaiterPool<WriteWaiter> _writePool = new(pool => new WriteWaiter(pool));
    private readonly WaiterPool<ReadWaiter> _readPool = new(pool => new ReadWaiter(pool));
    private readonly EventLoop _loop;

    /// <summary>
    /// Creates a replica from recovered state. The replica does nothing until <see cref="RunOnce"/> is called.
    /// </summary>
    public Replica(NodeOptions options, NodeInitialState start, IPeerTransport transport)
    {
        _options = options;
        _tracing = options.Observer?.Tracing;
        _inputs = new InputQueue(options);
        _decoder = new FrameDecoder(options.Cluster, options.Raft.Id);
        SnapshotFile? latest = start.Snapshots.Latest;
        SnapshotWorker = new SnapshotWorker(options, start.Snapshots, start.Quarantine, _inputs);
        LogFetchWorker = new LogFetchWorker(start.Log.Reader, _inputs);
        Core = new RaftNode(options.Raft, start.Initial);
        LoopContext context = new()
        {
            Options = options,
            Core = Core,
            Inputs = _inputs,
            Outbox = new Outbox(options.Cluster, transport, Counters, ReportSendFailure),
            Deadlines = new TimerWheel(start.Initial.NowMs),
            Ids = new RequestIdGenerator(options.Raft, start.Initial),
            Counters = Counters,
            NowMs = start.Initial.NowMs,
        };
        _loop = new EventLoop(
            context,
            new LoopComponents(context, start, (SnapshotWorker, LogFetchWorker), latest, _writePool)
        );
    }

    /// <summary>The node's status after the last iteration.</summary>
    public ReplicaStatus Status => _loop.Status;

    /// <summary>
    /// The applied state; null while a snapshot is being loaded (<see cref="ReplicaStatus.Loading"/>).
    /// </summary>
    public KvView? View => _loop.Store?.Current;

    /// <summary>
    /// The leader's time of day as this node last heard it, minus the time on the node's clock, in milliseconds.
    /// </summary>
    public long LeaderTimeOffsetMs => _loop.LeaderTimeOffsetMs;

    /// <inheritdoc cref="KvStore.MemoryBytes"/>
    public long StoreMemoryBytes => _loop.Store?.MemoryBytes ?? 0;

    /// <inheritdoc cref="KvStore.MemoryParts"/>
    public (long UsedBytes, long ReclaimableBytes) StoreMemory => _loop.Store?.MemoryParts ?? default;

    /// <summary>Writes, sends, receives and loads snapshots. This worker must not run on the event loop.</summary>
    public SnapshotWorker SnapshotWorker { get; }

    /// <summary>Reads old log entries for lagging followers. This worker must not run on the event loop.</summary>
    public LogFetchWorker LogFetchWorker { get; }

    /// <summary>The node's counters, accumulated since the node started.</summary>
    public NodeCounters Counters { get; } = new();

    /// <summary>
    /// How many writes and reads the event loop has completed since the start. Requests refused before they were queued
    /// are not counted. Event loop only.
    /// </summary>
    internal long ResponseCount => _loop.ResponseCount;

    /// <summary>The longest command that <see cref="WriteAsync"/> takes, in bytes.</summary>
    public static int MaxCommandBytes => ForwardCodec.MaxCommandBytes;

    /// <summary>Unfinished requests from callers here and on other nodes.</summary>
    public int Waiters => _inputs.Waiters;

    /// <summary>Opens a read scope on the applied state; see <see cref="KvStore.OpenReader"/>.</summary>
    /// <returns>The reader, or null while a snapshot is being loaded.</returns>
    public KvReader? OpenReader(ReaderKind kind = ReaderKind.Client, KvReader? continued = null) =>
        _loop.Store?.OpenReader(kind, continued);

    /// <summary>
    /// Proposes a command, or forwards it to the leader. Completes when this node has applied the command, or at
    /// <paramref name="deadlineMs"/>. The command's memory must not change before the task completes.
    /// </summary>
    /// <param name="command">A command encoded by <see cref="KvCommand"/>.</param>
    /// <param name="deadlineMs">The deadline in milliseconds, on the same clock as <see cref="RunOnce"/>.</param>
    /// <param name="resumeOn">The thread on which the caller continues.</param>
    /// <param name="waitsForLeader">
    /// True to wait until the deadline even if the cluster has had no leader for a long time.
    /// </param>
    public ValueTask<ProposalOutcome> WriteAsync(
        ReadOnlyMemory<byte> command,
        long deadlineMs,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool,
        bool waitsForLeader = false
    )
    {
        ArgumentOutOfRangeException.ThrowIfZero(command.Length, nameof(command));
        if (KvCommand.Check(command.Span) is { } broken)
        {
            // If an invalid command were committed, every node would halt on it, and would halt again after each
            // restart.
            throw new ArgumentException($"This command cannot be applied: {broken}.", nameof(command));
        }

        long uncompressedBytes = KvCommand.UncompressedLength(command.Span);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(uncompressedBytes, MaxCommandBytes, nameof(command));
        WriteWaiter write = _writePool.Rent();
        write.Command = command;
        write.UncompressedBytes = uncompressedBytes;
        write.HeldBytes = command.Length;
        write.DeadlineMs = deadlineMs;
        write.ResumeOn = resumeOn;
        write.WaitsForLeader = waitsForLeader;
        write.Trace = TraceOfCaller();

        // Create the task first: once the waiter is queued, the event loop may complete it at any moment.
        ValueTask<ProposalOutcome> task = write.CreateTask();
        RefusalReason refusal = _inputs.TryAdd(write);
        if (refusal == RefusalReason.None)
        {
            return task;
        }

        write.Reset();
        return new ValueTask<ProposalOutcome>(new ProposalOutcome(WriteCertainty.NotApplied, refusal, default));
    }

    /// <summary>
    /// Completes once <see cref="View"/> includes every write acknowledged by any node before the call. Reading
    /// <see cref="View"/> is linearizable once the returned task has completed. All waiting reads share one ReadIndex.
    /// </summary>
    /// <returns>Why the read is refused; <see cref="RefusalReason.None"/> if it may proceed.</returns>
    public ValueTask<RefusalReason> ConfirmReadAsync(
        long deadlineMs,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool,
        bool waitsForLeader = false
    ) => EnqueueRead(revision: 0, deadlineMs, resumeOn, waitsForLeader);

    /// <summary>Completes once <see cref="View"/> has reached the given revision.</summary>
    /// <returns>Why the read is refused; <see cref="RefusalReason.None"/> if it may proceed.</returns>
    public ValueTask<RefusalReason> WaitForRevisionAsync(
        long revision,
        long deadlineMs,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool
    )
    {
        if (View is { } view && revision <= view.Revision)
        {
            return ValueTask.FromResult(Status.Divergence is null ? RefusalReason.None : RefusalReason.Diverged);
        }

        return EnqueueRead(revision, deadlineMs, resumeOn);
    }

    /// <summary>
    /// Waits until a condition on <see cref="Status"/> or <see cref="View"/> holds. The condition is checked at once,
    /// and on the thread pool after each change. Heartbeats, latencies, and the commit, durable and first indexes do
    /// not count as changes. A brief state may be missed.
    /// </summary>
    /// <param name="condition">Its calls never overlap.</param>
    /// <param name="timeoutMs">The longest wait, in milliseconds on the machine's clock.</param>
    /// <param name="isBackground">
    /// True to check at most ten times a second. Use this for long waits, which every write would otherwise wake.
    /// </param>
    /// <param name="cancellationToken">Ends the wait without an exception.</param>
    /// <returns>False after the timeout, after cancellation, or once <see cref="BeginShutdown"/> was called.</returns>
    public Task<bool> WaitUntilAsync(
        Func<bool> condition,
        int timeoutMs = Timeout.Infinite,
        bool isBackground = false,
        CancellationToken cancellationToken = default
    ) => _loop.Changes.WaitUntilAsync(condition, timeoutMs, isBackground, cancellationToken);

    /// <summary>
    /// Asks the leader for the status of all members. Without a leader, returns this node's own view.
    /// </summary>
    public ValueTask<ClusterView> DescribeClusterAsync(long deadlineMs)
    {
        ClusterStatusInput input = new(new(TaskCreationOptions.RunContinuationsAsynchronously), deadlineMs);
        return new ValueTask<ClusterView>(
            _inputs.TryAddControlRequest(input) ? input.Completion.Task : Task.FromResult(LastView())
        );
    }

    /// <summary>
    /// Reads the last entries of the log; null if the node is stopping, or if too many requests are queued.
    /// </summary>
    public ValueTask<LogEnd?> ReadLogEndAsync(int count, long throughIndex = 0)
    {
        LogEndInput input = new(count, throughIndex, new(TaskCreationOptions.RunContinuationsAsynchronously));
        return _inputs.TryAddControlRequest(input) ? new(input.Completion.Task) : default;
    }

    /// <summary>
    /// Asks every member for its newest supported rules version. Waits for responses for at most the minimum election
    /// timeout.
    /// </summary>
    /// <returns>
    /// The versions of the members that responded; null if the node is stopping, or if too many requests are queued.
    /// </returns>
    public ValueTask<IReadOnlyDictionary<NodeId, RulesVersion>?> PollRulesAsync()
    {
        RulesVersionsInput input = new(new(TaskCreationOptions.RunContinuationsAsynchronously));
        return _inputs.TryAddControlRequest(input) ? new(input.Completion.Task) : default;
    }

    /// <summary>Asks the leader about leases that are renewed in its memory (ADR 42).</summary>
    /// <param name="leases">The ids, from 1 to <see cref="RenewLeasesCommand.MaxCount"/> of them.</param>
    /// <param name="renews">
    /// True to renew them. This does not prove that the leader still leads: the caller must also confirm a read.
    /// </param>
    /// <param name="deadlineMs">The deadline in milliseconds, on the same clock as <see cref="RunOnce"/>.</param>
    /// <returns>
    /// The leader's response; null if there is no established leader, or if it did not respond in time.
    /// </returns>
    public ValueTask<LeaseReport?> AskAboutLeasesAsync(long[] leases, bool renews, long deadlineMs)
    {
        LeasesInput input = new(leases, renews, new(TaskCreationOptions.RunContinuationsAsynchronously), deadlineMs);
        return _inputs.TryAddControlRequest(input) ? new(input.Completion.Task) : default;
    }

    /// <summary>Captures the applied state at its current index. The caller must dispose of the result.</summary>
    /// <returns>
    /// The captured state. The result is null if the node is stopping, is quarantined or has no state, or if too many
    /// requests are queued.
    /// </returns>
    public ValueTask<CapturedState?> CaptureAsync()
    {
        StateCaptureInput capture = new(new(TaskCreationOptions.RunContinuationsAsynchronously));
        return _inputs.TryAddControlRequest(capture)
            ? new ValueTask<CapturedState?>(capture.Completion.Task)
            : ValueTask.FromResult<CapturedState?>(null);
    }

    /// <summary>
    /// Changes the cluster's members through the leader. Completes when the change is committed and the configuration
    /// is no longer joint. If another change is in progress, this change waits until <paramref name="deadlineMs"/>.
    /// </summary>
    public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change, long deadlineMs) =>
        SubmitAdminAction(new MembershipAction(change), deadlineMs);

    /// <summary>Transfers leadership. Completes when another node leads, or when the transfer has failed.</summary>
    /// <param name="target">The new leader; <see cref="NodeId.None"/> picks the best candidate.</param>
    /// <param name="deadlineMs">The deadline in milliseconds, on the same clock as <see cref="RunOnce"/>.</param>
    public ValueTask<AdminOutcome> TransferLeadershipAsync(NodeId target, long deadlineMs) =>
        SubmitAdminAction(new TransferAction(target), deadlineMs);

    /// <summary>
    /// Decodes and validates a complete frame on the calling thread, and queues it. The node takes ownership of the
    /// frame's memory. Calls for one connection must not overlap.
    /// </summary>
    /// <returns>The error, or null if the frame is valid. After an error, the connection must be closed.</returns>
    public string? Receive(NodeId from, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        string? error = _decoder.TryDecode(from, channel, frame, out Message? message) ?? CheckCommands(message);
        if (error is not null)
        {
            Counters.FrameRefused();
            return error;
        }

        bool isQueued = message is ForwardRequest request
            ? _inputs.TryAdd(request, frame.Length)
            : _inputs.TryAddFrame(message!, frame.Length);
        if (!isQueued)
        {
            Counters.FrameDropped();
        }

        return null;
    }

    /// <summary>
    /// Reports whether the process is low on memory. Call this only when memory becomes low or stops being low. While
    /// memory is low, a leader refuses puts, including forwarded puts (<see cref="RefusalReason.LowOnMemory"/>). A
    /// follower cannot refuse committed entries, so it applies them even while memory is low.
    /// </summary>
    public void ReportMemory(bool isLow) => _inputs.AddEvent(new MemoryPressureInput(isLow));

    /// <summary>Reports that a connection to a peer was opened or reopened.</summary>
    public void PeerConnected(NodeId peer, PeerChannel channel) =>
        _inputs.AddEvent(new PeerConnectionChange(peer, channel, IsConnected: true));

    /// <summary>Reports that a connection to a peer was lost, along with all frames queued on it.</summary>
    public void PeerLost(NodeId peer, PeerChannel channel) =>
        _inputs.AddEvent(new PeerConnectionChange(peer, channel, IsConnected: false));

    /// <summary>
    /// Reports that all connections from a peer have ended. Call this only after the peer's last frame has been passed
    /// to this replica.
    /// </summary>
    public void PeerDisconnected(NodeId peer) => _inputs.AddEvent(new PeerDisconnectedInput(peer));

    /// <summary>
    /// Reports evidence that a peer's process has ended. If the peer is the leader, a failover begins at once.
    /// </summary>
    public void PeerDown(NodeId peer) => _inputs.AddEvent(new PeerDownInput(peer));

    /// <summary>Reports that the log writer has finished a request.</summary>
    public void LogCompleted(LogCompletion completion) => _inputs.AddEvent(new LogCompletionInput(completion));

    /// <summary>
    /// Reports that the process is about to stop, so that the leader does not pick this node as its successor, and may
    /// give its vote to a spare. Requests are still served.
    /// </summary>
    public void Drain() => _inputs.AddEvent(new ShutdownInput());

    /// <summary>
    /// Refuses new requests from now on, and ends every <see cref="WaitUntilAsync"/>. Pending requests still complete.
    /// </summary>
    public void BeginShutdown()
    {
        _inputs.Close();
        _loop.Changes.Close();
        Wake();
    }

    /// <summary>Ends the event loop's sleep, so that it plans its next wake-up again.</summary>
    public void Wake() => _inputs.AddEvent(new WakeInput());

    /// <summary>
    /// Plans the sleep after an iteration. The next iteration makes up for the ticks that the sleep has skipped (ADR
    /// 38). Event loop only.
    /// </summary>
    /// <returns>
    /// When the next iteration is due if no input arrives, on the same clock as <see cref="RunOnce"/>.
    /// </returns>
    public long PlanSleep() => _loop.PlanSleep();

    /// <summary>Waits until there is input or the time is up. Event loop only.</summary>
    public bool WaitForInput(int timeoutMs) => _loop.WaitForInput(timeoutMs);

    /// <summary>
    /// True if the next iteration must not wait for input: entries are waiting to be applied, or the last iteration may
    /// have left a component with something to submit. Event loop only.
    /// </summary>
    public bool HasWork => _loop.HasWork;

    /// <summary>
    /// Runs one iteration of the event loop: handles every queued input, and applies committed entries for a few
    /// milliseconds. Event loop only.
    /// </summary>
    /// <param name="nowMs">Monotonic milliseconds.</param>
    /// <param name="clock">The clock to read after the inputs are dequeued; null if no time passes during an iteration.
    /// The clock is read again because <paramref name="nowMs"/> is out of date if the thread was paused. With an
    /// outdated time, a lease renewal could be dated before the client sent it.</param>
    /// <returns>True if the iteration did any work.</returns>
    /// <exception cref="RaftInvariantException">A safety rule is broken: the node must stop (exit code 5).</exception>
    /// <exception cref="LostEntriesException">
    /// The disk has lost synced data: the node must stop (exit code 3).
    /// </exception>
    public bool RunOnce(long nowMs, NodeClock? clock = null) => _loop.Run(nowMs, clock);

    /// <summary>Selects the threads on which callers' continuations run. Event loop only.</summary>
    internal ContinuationMode ContinuationMode
    {
        set => _loop.ContinuationMode = value;
    }

    /// <summary>The state machine, exposed for simulations that model the time spent applying entries.</summary>
    internal KvStore? Store => _loop.Store;

    /// <summary>The Raft core, for simulations that check its invariants between iterations.</summary>
    internal RaftNode Core { get; }

    /// <summary>The node's limits, for simulations.</summary>
    internal NodeOptions Options => _options;

    /// <summary>The load of the input queue.</summary>
    internal InputQueueStats InputQueueStats => _inputs.Load;

    /// <summary>The current sizes of the event loop's own queues and tables. Event loop only.</summary>
    internal EventLoopStats EventLoopStats => _loop.Load;

    /// <summary>Creates a proposer for a background job that a test runs between iterations. Event loop only.</summary>
    internal JobProposer CreateProposer() => _loop.CreateProposer();

    /// <summary>Makes current and future calls of <see cref="WaitForInput"/> return at once.</summary>
    internal void EndWaiting() => _inputs.Stop();

    /// <summary>
    /// Fails all pending requests, because the node has stopped. The event loop calls this method last, just before it
    /// exits.
    /// </summary>
    internal void AbandonWaiters() => _loop.Stop();

    /// <param name="revision">The revision to wait for; 0 for a linearizable read, which waits for a ReadIndex.</param>
    private ValueTask<RefusalReason> EnqueueRead(
        long revision,
        long deadlineMs,
        ContinuationThread resumeOn,
        bool waitsForLeader = false
    )
    {
        ReadWaiter read = _readPool.Rent();
        read.Revision = revision;
        read.DeadlineMs = deadlineMs;
        read.ResumeOn = resumeOn;
        read.WaitsForLeader = waitsForLeader;
        read.Trace = TraceOfCaller();
        ValueTask<RefusalReason> task = read.CreateTask();
        RefusalReason refusal = _inputs.TryAdd(read);
        if (refusal == RefusalReason.None)
        {
            return task;
        }

        read.Reset();
        return new ValueTask<RefusalReason>(refusal);
    }

    // Do not trace a request if the caller's span has already ended. Background work inherits the span of the request
    // that started it, and may outlive that span.
    private RequestTrace? TraceOfCaller() =>
        _tracing?.HasListeners() == true && Activity.Current is { Recorded: true, IsStopped: false } caller
            ? new RequestTrace(_tracing, caller.Context, Status.Configuration.Find(_options.Raft.Id)?.Name)
            : null;

    private void ReportSendFailure(NodeId to)
    {
        if (_options.Observer is { } observer && Core.Configuration.Find(to) is { } peer)
        {
            observer.PeerSendFailed(peer.Name);
        }
    }

    private ValueTask<AdminOutcome> SubmitAdminAction(AdminAction action, long deadlineMs)
    {
        AdminInput input = new(action, new(TaskCreationOptions.RunContinuationsAsynchronously), deadlineMs);
        return new ValueTask<AdminOutcome>(
            _inputs.TryAddControlRequest(input)
                ? input.Completion.Task
                : Task.FromResult(new AdminOutcome(AdminResult.Overloaded, NodeId.None))
        );
    }

    /// <summary>
    /// Builds a cluster view from the last published status. A status request returns this view if the node has stopped
    /// or is overloaded.
    /// </summary>
    private ClusterView LastView()
    {
        ReplicaStatus status = Status;
        List<ClusterMemberView> members =
        [
            .. status.Configuration.Members.Select(member => new ClusterMemberView(
                member,
                status.Configuration.IsVoter(member.Id),
                IsCaughtUp: false,
                MatchIndex: -1,
                AppliedIndex: -1,
                LastContactMs: -1
            )),
        ];
        return new ClusterView(FromLeader: false, status.Leader, status.Term, status.CommitIndex, members);
    }

    // Refuse an invalid command before it is proposed: once committed, the command would stop every node.
    private static string? CheckCommands(Message? message)
    {
        if (message is ForwardRequest request)
        {
            foreach (ForwardedCommand command in request.Commands)
            {
                if (KvCommand.CheckRequest(command.Command.Span) is string fault)
                {
                    return $"a forwarded command cannot be applied: {fault}";
                }

                if (KvCommand.UncompressedLength(command.Command.Span) > MaxCommandBytes)
                {
                    return "a forwarded command is too long once its values are decoded";
                }
            }
        }

        return null;
    }
}
