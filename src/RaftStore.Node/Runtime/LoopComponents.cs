using RaftStore.Node.Corruption;
using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.Membership;
using RaftStore.Node.Reads;
using RaftStore.Node.Snapshots;
using RaftStore.Node.StateMachine;
using RaftStore.Node.Waiters;
using RaftStore.Node.Writes;
using RaftStore.Raft.State;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>Creates and lists the pump's parts. Pump thread, unless marked otherwise.</summary>
internal sealed class LoopComponents
{
    private readonly LoopContext _context;
    private readonly LogState _log;
    private readonly HeldMessages _held;
    private readonly WritePath _writes;
    private readonly ReadPath _reads;
    private readonly PeerRpc _calls;

    public LoopComponents(
        LoopContext context,
        NodeStart start,
        (SnapshotWorker Snapshots, LogFetchWorker Backlogs) workers,
        SnapshotFile? latest,
        WaiterPool<WriteWaiter> writePool)
    {
        _context = context;

        // Parts that others need.
        _log = new LogState(start.Log, context.Options.LogReserveBytes);
        _held = new HeldMessages(message => context.Outbox.Send(message));
        LeaderlessTimer absence = new(context);
        _writes = new WritePath(context, _log, absence, writePool, start.Microseconds);
        Applier = new Applier(start, context, _writes.Proposed);
        _reads = new ReadPath(context, absence, Applier);
        LogRetention retention = new(context, _log);
        SnapshotScheduler snapshots = new(context, Applier, _log, retention, workers.Snapshots, latest, start.Told);
        SnapshotDispatcher delivery = new(context, _log, retention, snapshots, workers.Snapshots);
        SnapshotInstaller installation = new(context, Applier, retention, snapshots, workers.Snapshots);
        CorruptionChecker comparison = new(context, Applier);
        StateRepair repair = new(context, comparison, (snapshots, installation), workers.Snapshots, start.Quarantine.Read());
        _calls = new PeerRpc(context);
        AdminExecutor admin = new(context, _calls, repair);

        // In the order in which a pass calls each method.
        InOrder =
        [
            new CoreInputs(context, _log, _held),
            absence,
            delivery,
            snapshots,
            installation,
            _calls,
            new ClusterStatusHandler(context, _calls),
            admin,
            new AdminRouter(context, absence, _calls, admin),
            _writes,
            new AutoCompactor(context, MakeJob(), Applier),
            new LeaseExpirer(context, MakeJob(), Applier),
            new RulesUpgrader(context, _calls, MakeJob()),
            new QuotaUpdater(context, _calls, MakeJob(), Applier),
            comparison,
            _reads,
            repair,
            new Checkpointer(context, Applier, start.Log),
            new WaiterDeadlines(context, _writes, _reads),
        ];

        Ready = new ReadyHandler(context, _log, _held, _reads, (delivery, installation), workers.Backlogs);
        Board = new StatusPublisher(context, _log, repair, snapshots);
    }

    /// <summary>All parts, in the order in which a pass calls each method.</summary>
    public LoopComponent[] InOrder { get; }

    /// <summary>Linearizable reads.</summary>
    public ReadPath Reads => _reads;

    /// <summary>Applies committed entries.</summary>
    public Applier Applier { get; }

    /// <summary>Carries out the core's requests.</summary>
    public ReadyHandler Ready { get; }

    /// <summary>Publishes the node's status.</summary>
    public StatusPublisher Board { get; }

    /// <summary>The load of the queues and tables.</summary>
    public LoopLoad Load => new(
        _log.UnderWayBytes, _held.Count, _writes.Count, _reads.Count, _reads.ConfirmedGroups, _calls.Count, _writes.RememberedSenders);

    /// <summary>Makes the proposals of one more background job.</summary>
    public JobProposer MakeJob() => new(_context, _log, Applier);
}

/// <summary>The load of the pump's queues and tables, for simulations that check their limits.</summary>
/// <param name="LogBytes">Maximum log space that pending requests may take.</param>
/// <param name="HeldMessages">Messages waiting for the disk.</param>
/// <param name="Writes">Unfinished writes from callers here and on other nodes.</param>
/// <param name="Reads">Unfinished reads: waiting for a confirmation, for its index, or for a revision.</param>
/// <param name="ConfirmedGroups">Groups of reads waiting for their index.</param>
/// <param name="PendingRpcs">Pending questions to other members.</param>
/// <param name="ForwardSenders">Runs of members whose forwarded writes are remembered.</param>
internal readonly record struct LoopLoad(long LogBytes, int HeldMessages, int Writes, int Reads, int ConfirmedGroups, int PendingRpcs, int ForwardSenders);
