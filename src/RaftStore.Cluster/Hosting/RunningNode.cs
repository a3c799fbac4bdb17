using System.Diagnostics;
using System.Security.Cryptography;
using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Node.Threads;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Cluster.Hosting;

/// <summary>A running member of a formed cluster: its log, event loop and peer connections.</summary>
internal sealed class RunningNode : IDisposable
{
    /// <summary>ETIMEDOUT.</summary>
    private const int TimedOutErrno = 110;

    /// <summary>
    /// How much of the replayed log stays in memory, for followers that are slightly behind. Other followers are served
    /// from the disk. Keeping more would slow down the replay, because the garbage collector would copy every batch.
    /// </summary>
    private const long ReplayedLogCacheBytes = 512 << 10;

    private readonly NodeRuntime _runtime;
    private readonly WriteAheadLog _log;
    private readonly StatusLogger _statusLogger;
    private readonly MemoryMonitor _memory;
    private readonly FaultInjector? _faults;
    private readonly string _directory;

    private RunningNode(
        NodeIdentity identity,
        Replica replica,
        PeerTransport transport,
        NodeRuntime runtime,
        WriteAheadLog log,
        NodeDependencies dependencies,
        ServerSettings settings,
        Action<Removal> onRemoved
    )
    {
        Started = new StartedNode(identity, replica, dependencies.Clock.NowMs);
        Transport = transport;
        _runtime = runtime;
        _log = log;
        _statusLogger = new StatusLogger(replica, transport.NameOf, settings, dependencies.Log, onRemoved);
        _memory = new MemoryMonitor(
            replica,
            dependencies.Budget,
            dependencies.Tuning,
            dependencies.Supervisor,
            dependencies.Log
        );
        _faults = dependencies.Faults;
        _directory = settings.DataPath;
    }

    public StartedNode Started { get; }

    public Replica Replica => Started.Replica;

    public ClusterTimeline Timeline => _statusLogger.Timeline;

    /// <summary>The connections to the node's peers.</summary>
    public PeerTransport Transport { get; }

    /// <summary>
    /// Loads the snapshot and replays the log. Nobody can reach the result until <see cref="Start"/>.
    /// </summary>
    /// <param name="directory">The open data directory; the caller still owns it.</param>
    /// <param name="identity">The node's identity in a formed cluster.</param>
    /// <param name="progress">Receives the progress of recovery.</param>
    /// <returns>The recovered node. Pass it to <see cref="Start"/>, or dispose of its log.</returns>
    /// <exception cref="DataDirectoryException">The data directory is corrupt.</exception>
    /// <exception cref="OperationCanceledException">The start was abandoned.</exception>
    public static RecoveredNode Recover(
        ServerSettings settings,
        IFileSystem files,
        DataDirectory directory,
        NodeIdentity identity,
        NodeClock clock,
        StartupProgress progress,
        ILogger log
    )
    {
        Stopwatch watch = Stopwatch.StartNew();
        RecoveredNode recovered = NodeRecovery.Recover(
            files,
            directory,
            identity,
            new WalOptions { MaxRetainedBytes = settings.KeptLogBytes },
            clock.NowMs,
            NowMicroseconds,
            progress.Take,
            ReplayedLogCacheBytes
        );
        LogRecovery(log, identity, recovered, watch.ElapsedMilliseconds);
        return recovered;
    }

    /// <summary>Starts the threads of a recovered node.</summary>
    /// <param name="recovered">The result of <see cref="Recover"/>. This method takes ownership of its log.</param>
    /// <param name="directory">The open data directory; the caller still owns it.</param>
    /// <param name="identity">The node's identity in a formed cluster.</param>
    /// <param name="addressesOf">
    /// Returns the addresses to try for a member. Called before every connection attempt.
    /// </param>
    /// <param name="dependencies">What the node needs from its host.</param>
    /// <param name="onRemoved">Called, possibly repeatedly, when this node learns of its removal.</param>
    public static RunningNode Start(
        ServerSettings settings,
        RecoveredNode recovered,
        DataDirectory directory,
        NodeIdentity identity,
        Func<Member, IReadOnlyList<string>> addressesOf,
        NodeDependencies dependencies,
        Action<Removal> onRemoved
    )
    {
        PeerNetwork network = dependencies.Network;
        NodeClock clock = dependencies.Clock;
        FaultInjector? faults = dependencies.Faults;
        ILogger log = dependencies.Log;
        Supervisor supervisor = dependencies.Supervisor;
        try
        {
            Configuration members = recovered.Start.Initial.Configuration;
            PeerIdentity self = new(
                identity.Cluster,
                identity.Node,
                identity.Name,
                settings.Advertise,
                settings.PeerAdvertise,
                identity.IsReadReplica
            )
            {
                Incarnation = network.Incarnation,
            };

            // The transport and the replica need each other, so the transport learns of the replica through this
            // variable.
            Replica? started = null;
            PeerTransport transport = new(
                self,
                () => Volatile.Read(ref started)?.Status.AppliedConfiguration ?? members,
                addressesOf,
                network.Limits,
                network.Sockets,
                supervisor,
                network.Log
            )
            {
                HasLeader = () => Volatile.Read(ref started)?.Status.Leader.IsNone == false,
            };
            NodeOptions options = MakeOptions(
                settings,
                directory.Identity!,
                dependencies.Budget,
                clock,
                dependencies.Observer
            );
            Replica replica = new(options, recovered.Start, faults?.WrapTransport(transport) ?? transport);
            Volatile.Write(ref started, replica);
            NodeRuntime runtime = new(
                replica,
                recovered.Start.Log,
                supervisor,
                clock,
                dependencies.Clients,
                dependencies.Tuning
            );
            faults?.Attach(runtime);
            RunningNode running = new(
                identity,
                replica,
                transport,
                runtime,
                recovered.Log,
                dependencies,
                settings,
                onRemoved
            );
            runtime.Start();

            // Connect to the peers only now that the event loop runs.
            PeerCallbacks callbacks = new(
                faults?.WrapReceiver(running.Receive) ?? running.Receive,
                replica.PeerConnected,
                replica.PeerLost,
                onRemoved
            )
            {
                Disconnected = replica.PeerDisconnected,
                Down = replica.PeerDown,
                // The startup job is critical, so this report stops the node.
                RefusedAsDuplicate = refusal => supervisor.Report(Job.Startup, refusal),
            };
            transport.Start(callbacks, replica.Status.Configuration);

            supervisor.Start(Job.StatusLog, () => Offload.RunAsync(running._statusLogger.RunAsync));
            AddressPublisher addresses = new(
                replica,
                clock,
                self,
                (address, timeoutMs) => PeerProbeResult.AskAsync(self, address, timeoutMs, network.Sockets),
                log
            );
            supervisor.Start(Job.AddressUpdate, () => Offload.RunAsync(addresses.RunAsync));
            NodeLog.Running(
                log,
                identity.Name,
                identity.Node,
                identity.Cluster,
                recovered.Found.HardState.Term,
                LastIndexOf(recovered.Found)
            );
            return running;
        }
        catch
        {
            recovered.Log.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Refuses new requests, waits up to <paramref name="limit"/> for pending requests, syncs, and stops every thread.
    /// </summary>
    /// <exception cref="StorageIoException">
    /// A thread is still blocked on disk I/O, so the last log entries have not been synced.
    /// </exception>
    public void Stop(TimeSpan limit)
    {
        Replica.BeginShutdown();
        if (!_runtime.Stop((int)Math.Clamp(limit.TotalMilliseconds, 0, int.MaxValue)))
        {
            throw new StorageIoException(
                "fdatasync",
                _directory,
                offsetBytes: -1,
                TimedOutErrno,
                "the disk hangs, and the node was told to stop"
            );
        }
    }

    /// <summary>
    /// Stops the node's threads and closes its connections after a fatal error. Does not block, so any thread may call
    /// this method.
    /// </summary>
    public void Halt()
    {
        _runtime.Halt();
        Transport.Close();
    }

    /// <summary>Closes the connections and the log. Call <see cref="Stop"/> first.</summary>
    public void Dispose()
    {
        _memory.Dispose();
        _faults?.Dispose();
        Transport.Dispose();
        _runtime.Dispose();
        _log.Dispose();
    }

    private static NodeOptions MakeOptions(
        ServerSettings settings,
        NodeIdentity identity,
        MemoryBudget budget,
        NodeClock clock,
        INodeObserver? observer
    )
    {
        return new NodeOptions
        {
            Raft = new RaftOptions
            {
                Id = identity.Node,
                Seed = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))),
                HeartbeatIntervalMs = settings.HeartbeatMs,
                MinElectionTimeoutMs = settings.MinElectionTimeoutMs,
                MaxElectionTimeoutMs = settings.MaxElectionTimeoutMs,
                ShortensFirstElection = true,
                ReadReplicaTimeoutMs = settings.ReadReplicaTimeoutMs,
                DeadMemberTimeoutMs = settings.DeadMemberTimeoutMs,
                CatchUpBytes = budget.Shares.LogCache,
                MaxUnappliedBytes = budget.Shares.Unapplied,
            },
            Cluster = identity.Cluster,
            Placement = new Placement(settings.Zone, settings.LeaderPriority),
            HandsOverVote = settings.ReplacesVoters,
            Observer = observer,
            Time = clock.Time,
            TimeOfDayOffsetMs = clock.TimeOfDayOffsetMs,
            SnapshotLogBytes = settings.SnapshotLogBytes,
            MaxInputBytes = budget.Shares.Queued,
            MemoryQuotaBytes = budget.Shares.Quota,
            MaxStoreBytes = budget.Shares.MaxStore,
        };
    }

    private string? Receive(NodeId from, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        _memory.MakeRoomFor(frame.Length);
        return Started.Replica.Receive(from, channel, frame);
    }

    private static void LogRecovery(ILogger log, NodeIdentity identity, RecoveredNode recovered, long elapsedMs)
    {
        RecoveredLog found = recovered.Found;
        long lastIndex = LastIndexOf(found);
        long snapshotIndex = recovered.Start.Snapshots.Latest?.Metadata.LastIncluded.Index ?? 0;
        NodeLog.Recovered(
            log,
            identity.Cluster,
            identity.Name,
            identity.Node,
            snapshotIndex,
            lastIndex,
            recovered.Start.Initial.Applied.Index,
            found.HardState.Term,
            elapsedMs
        );
        if (found.TornBytes > 0)
        {
            NodeLog.TornTail(log, found.TornBytes, lastIndex, found.HardState.Term);
        }
    }

    private static long LastIndexOf(RecoveredLog found) =>
        found.Batches.Count == 0 ? found.Base.Index : found.Batches[^1].LastIndex;

    private static long NowMicroseconds() => Stopwatch.GetTimestamp() / (Stopwatch.Frequency / 1_000_000);
}

/// <summary>What a running node needs from its host.</summary>
/// <param name="Network">The state shared by the node's peer connections.</param>
/// <param name="Faults">The fault injector, or null if it is off.</param>
/// <param name="Log">The node's own log.</param>
internal sealed record NodeDependencies(
    PeerNetwork Network,
    NodeClock Clock,
    ActiveClientCounter Clients,
    FaultInjector? Faults,
    ILogger Log,
    MemoryBudget Budget,
    IProcessTuning? Tuning,
    INodeObserver? Observer,
    Supervisor Supervisor
);
