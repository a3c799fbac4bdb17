using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Harness;

/// <summary>One machine: a disk, and the node while it runs.</summary>
internal sealed class TestNode(ReplicaCluster cluster, NodeId id) : IPeerTransport
{
    private const string Directory = "data";

    private DataDirectory? _directory;
    private WriteAheadLog? _log;
    private uint _starts;
    private long _wakeMs;

    public NodeId Id { get; } = id;

    /// <summary>The members right after it was added; null to start with the initial members.</summary>
    public Configuration? JoinedWith { get; init; }

    public MemoryFileSystem Disk { get; } = new();

    /// <summary>Whether it is running.</summary>
    public bool IsUp => _log is not null;

    /// <summary>While true, its log writer does nothing, so that all its writes stay pending.</summary>
    public bool IsDiskStalled { get; set; }

    /// <summary>While true, its snapshot worker does nothing.</summary>
    public bool IsWorkerStalled { get; set; }

    /// <summary>While true, its event loop does nothing.</summary>
    public bool IsPaused { get; set; }

    /// <summary>
    /// How long its event loop takes for each version that its state machine writes or drops, in microseconds.
    /// </summary>
    public int UsPerStep { get; set; }

    /// <summary>
    /// Above 0, the event loop runs only for input, when it is due, or after this long. With 0, it runs at every step.
    /// </summary>
    public int MaxSleepMs { get; set; }

    public int Iterations { get; private set; }

    public Replica Replica { get; private set; } = null!;

    public LogWriter Log { get; private set; } = null!;

    public ReplicaStatus Status => Replica.Status;

    /// <summary>The value of a key in this node's own state; null if it has none.</summary>
    public string? Get(string key)
    {
        KvView view = Replica.View!;
        return view.TryGet(Encoding.UTF8.GetBytes(key), view.Revision, out StoredItem item)
            ? Encoding.UTF8.GetString(item.Value.Span)
            : null;
    }

    /// <summary>Starts it from what its disk holds.</summary>
    public void Start()
    {
        _starts++;
        IsDiskStalled = IsWorkerStalled = IsPaused = false;
        _directory?.Dispose();
        DataDirectory directory = _directory = DataDirectory.Open(Disk, Directory);
        if (directory.Identity is null)
        {
            Configuration members = JoinedWith ?? cluster.InitialMembers;
            directory.WriteIdentity(
                new NodeIdentity(ReplicaCluster.ClusterId, Id, $"n{Id}", BootstrapPhase.Formed, members)
                {
                    Instance = members.Find(Id)?.Instance ?? 0,
                }
            );
        }

        RecoveredNode recovered = NodeRecovery.Recover(
            Disk,
            directory,
            directory.Identity!,
            cluster.Wal,
            cluster.NowMs,
            () => (cluster.NowMs * 1000) + ((Replica.Store?.Steps ?? 0) * UsPerStep)
        );
        _log = recovered.Log;
        Log = recovered.Start.Log;
        Replica = new Replica(cluster.OptionsFor(Id, _starts), recovered.Start, this);
    }

    /// <summary>Kills it. Its disk keeps everything written.</summary>
    public void Kill()
    {
        _log!.Dispose();
        _log = null;
        _directory!.Dispose();
        _directory = null;
        cluster.ConnectionsLost(Id);
    }

    public bool Send(NodeId to, PeerChannel channel, PeerFrame frame) => cluster.Send(Id, to, channel, frame);

    /// <summary>The last configuration that the node gave its transport; null if it has not changed.</summary>
    public Configuration? Followed { get; private set; }

    public void Follow(Configuration configuration) => Followed = configuration;

    /// <summary>Runs event loop, log and worker once each.</summary>
    /// <returns>True if one of them had something to do.</returns>
    public bool Step()
    {
        if (!IsUp || IsPaused)
        {
            return false;
        }

        bool worked = false;
        if (cluster.NowMs >= _wakeMs || Replica.HasWork || Replica.WaitForInput(timeoutMs: 0))
        {
            Iterations++;
            worked = Replica.RunOnce(cluster.NowMs);
            _wakeMs = MaxSleepMs > 0 ? Math.Min(Replica.PlanSleep(), cluster.NowMs + MaxSleepMs) : 0;
        }

        if (!IsDiskStalled && Log.HasWork)
        {
            if (Log.RunOnce() is LogCompletion completion)
            {
                Replica.LogCompleted(completion);
            }

            worked = true;
        }

        if (!IsWorkerStalled && Replica.SnapshotWorker.HasWork)
        {
            Replica.SnapshotWorker.RunOnce(cluster.NowMs);
            worked = true;
        }

        return Replica.LogFetchWorker.RunOnce() || worked;
    }
}
