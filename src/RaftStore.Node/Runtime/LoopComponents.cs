using RaftStore.Node.Corruption;
using RaftStore.Node.Jobs;
using RaftStore.Node.Leases;
using RaftStore.Node.Loop;
using RaftStore.Node.Membership;
using RaftStore.Node.Reads;
using RaftStore.Node.Snapshots;
using RaftStore.Node.StateMachine;
using RaftStore.Node.Waiters;
using RaftStore.Node.Writes;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>Creates and lists the loop's components. Event loop only, unless marked otherwise.</summary>
internal sealed class LoopComponents
{
    private readonly LoopContext _context;
    private readonly LogState _log;
    private readonly HeldMessages _held;
    private readonly WritePath _writes;
    private readonly PeerRpc _rpc;

    public LoopComponents(
        LoopContext context,
        NodeInitialState start,
        (SnapshotWorker Snapshots, LogFetchWorker LogFetch) workers,
        SnapshotFile? latest,
        WaiterPool<WriteWaiter> writePool
    )
    {
        _context = context;

        // Create these components first, because the others depend on them.
        _log = new LogState(start.Log, context.Options.LogReserveBytes);
        _held = new HeldMessages(message => context.Outbox.Send(message));
        context.Core.MeasuresRoundTrips = true;
        LeaderlessTimer leaderless = new(context);
        _rpc = new PeerRpc(context, start.Microseconds);
        _writes = new WritePath(context, _log, leaderless, writePool, start.Microseconds);
        Applier = new Applier(start, context, _writes);
        Reads = new ReadPath(context, leaderless, Applier);
        LeaderClock = new LeaderClock(context, Applier);
        LogRetention retention = new(context, _log);
        SnapshotScheduler snapshots = new(
            context,
            Applier,
            _log,
            retention,
            workers.Snapshots,
            latest,
            start.InitialMembers,
            start.LastIndexOfOldKeys
        );
        SnapshotDispatcher dispatcher = new(context, Applier, _log, retention, snapshots, workers.Snapshots);
        SnapshotInstaller installer = new(context, Applier, retention, snapshots, workers.Snapshots);
        AdminExecutor admin = new(context, _rpc);
        ClusterStatusHandler status = new(context, _rpc, Applier);
        MemberPoller poller = new(context, _rpc, status.Report);
        poller.Reported += dispatcher.Unblock;
        QuotaUpdater quota = new(context, poller, CreateProposer(), Applier);
        context.Core.CanHoldStore = quota.CanHoldStore;
        LeaseRenewals renewals = new(context, CreateProposer(), Applier);

        AdminRouter router = new(context, leaderless, _rpc, admin);

        // The event loop calls the components in the order of the list below.
        InOrder =
        [
            new LostFilesMonitor(context, start.Log.Files),
            new CoreInputHandler(context, _log, _held, snapshots),
            LeaderClock,
            leaderless,
            dispatcher,
            snapshots,
            installer,
            _rpc,
            status,
            admin,
            router,
            new PlacementPublisher(context, router),
            new InitialRulesProposer(context),
            new ClockProposer(context, _log),
            _writes,
            new AutoCompactor(context, CreateProposer(), Applier),
            new SpaceCompactor(context, poller, CreateProposer(), Applier),
            Applier.LeaseResponses,
            new LeaseExpirer(context, CreateProposer(), Applier, renewals),
            renewals,
            new LeaseRouter(context, _rpc, renewals),
            new RulesVersionPoller(context, _rpc),
            quota,
            poller,
            new CorruptionChecker(context, Applier),
            Reads,
            new QuarantineRecorder(context, workers.Snapshots, start.Quarantine.Read()),
            new Checkpointer(context, Applier, start.Log),
            new WaiterDeadlines(context, _writes, Reads),
        ];

        Ready = new ReadyHandler(context, _log, _held, LeaderClock, Reads, (dispatcher, installer), workers.LogFetch);
        StatusPublisher = new StatusPublisher(context, _log, snapshots);
    }

    /// <summary>All components, in the order in which an iteration calls each method.</summary>
    public LoopComponent[] InOrder { get; }

    public ReadPath Reads { get; }

    public LeaderClock LeaderClock { get; }

    public Applier Applier { get; }

    public ReadyHandler Ready { get; }

    public StatusPublisher StatusPublisher { get; }

    public EventLoopStats Load =>
        new(
            _log.PendingBytes,
            _held.Count,
            _writes.Count,
            Reads.Count,
            Reads.ConfirmedGroups,
            _rpc.Count,
            _writes.RememberedSenders
        );

    /// <summary>Creates the proposer for one background job.</summary>
    public JobProposer CreateProposer() => new(_context, _log, Applier);
}

/// <summary>The sizes of the event loop's queues and tables. Simulations check each size against its limit.</summary>
/// <param name="LogBytes">An upper bound on the log space that pending log writes need.</param>
/// <param name="HeldMessages">Messages waiting for the disk.</param>
/// <param name="Writes">Unfinished writes from callers here and on other nodes.</param>
/// <param name="Reads">Reads that wait for a ReadIndex, or for an index or a revision to be applied.</param>
/// <param name="ConfirmedGroups">Groups of reads that wait for their confirmed index to be applied.</param>
/// <param name="PendingRpcs">Pending requests to other members.</param>
/// <param name="ForwardSenders">Senders whose forwarded writes are remembered for deduplication.</param>
internal readonly record struct EventLoopStats(
    long LogBytes,
    int HeldMessages,
    int Writes,
    int Reads,
    int ConfirmedGroups,
    int PendingRpcs,
    int ForwardSenders
);
