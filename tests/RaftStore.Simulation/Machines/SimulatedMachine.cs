using RaftStore.Node.Runtime;
using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// A machine with a disk, a clock and a process. The process runs the product's own host and all layers below it.
/// Simulation events decide when the event loop runs, when the log writer accesses the disk, and whether the write
/// succeeds.
/// </summary>
internal sealed class SimulatedMachine
{
    public const string DataPath = "/data";

    /// <summary>The log uses small segments, so that a run creates many of them.</summary>
    public static readonly WalOptions Wal = new() { SegmentBytes = 128 << 10, MaxRecycledSegments = 1 };

    private const long MaxLoopDelayUs = 150;

    /// <summary>
    /// The longest stall of an event loop: 20 ms to sync the log, 5 ms to apply entries, and 5 ms to complete requests.
    /// </summary>
    private const long MaxLoopStallUs = 30_000;

    private const long TickUs = 10_000;
    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly RandomStream _loopTimes;
    private readonly MachineWorkers _workers;
    private readonly int _clockPercent;
    private readonly Action _runLoop;
    private bool _isLoopScheduled;
    private long _wakeMs;

    /// <summary>Creates a machine that belongs to no cluster yet.</summary>
    /// <param name="number">The machine's number in the world, from 1.</param>
    /// <param name="name">The machine's name; null to derive the name from the machine's number.</param>
    /// <param name="address">The machine's peer address; null to derive the address from the machine's number.</param>
    public SimulatedMachine(SimulatedWorld world, int number, string? name, string? address)
    {
        _world = world;
        Number = number;
        Name = name ?? SimulatedWorld.NameOf(number);
        Address = address ?? SimulatedWorld.AddressOf(number);
        Zone = world.ZoneOf(number);
        MemoryQuotaBytes = MemoryQuotas.Draw(world.Seed, number);
        SnapshotLogBytes = world.Profile.SnapshotLogBytes;
        _random = new RandomStream(world.Seed, $"machine {number}");
        _loopTimes = new RandomStream(world.Seed, $"pump times {number}");
        _workers = new MachineWorkers(world, this);
        Disk = new SimulatedDisk(new RandomStream(world.Seed, $"disk {number}"));
        Installation = new DirectNode(world, this);
        ApplyDelay = new ApplyDelay(world, this);

        // Create the delegate once, because it is scheduled repeatedly.
        _runLoop = RunLoop;
        int drift = world.Profile.MaxDriftPercent;
        _clockPercent = 100 + (drift == 0 ? 0 : (int)_random.Between(-drift, drift));
    }

    public int Number { get; }

    public string Name { get; }

    public string Address { get; }

    /// <summary>The machine's <c>--zone</c>; empty for none. Change the zone only while the process is down.</summary>
    public string Zone { get; set; }

    /// <summary>The machine's member id; none until the machine joins.</summary>
    public NodeId Id { get; private set; }

    public IInstallation Installation { get; set; }

    /// <summary>The installation, if the machine finds its peers by address; otherwise null.</summary>
    public DeployedNode? Deployed => Installation as DeployedNode;

    /// <summary>
    /// The machine's key in the network. Where machines are cloned, a member id would not tell them apart.
    /// </summary>
    public NodeId LinkId => Deployed is null ? Id : new NodeId((uint)Number);

    /// <summary>
    /// True once the machine's disk is lost. A machine that has lost its disk never returns under the same member id.
    /// </summary>
    public bool IsWiped { get; private set; }

    /// <summary>True once the machine has learned that it was removed. It never starts again.</summary>
    public bool HasLeft { get; private set; }

    /// <summary>True if the machine stays off after the faults have ended.</summary>
    public bool IsOffForGood { get; private set; }

    /// <summary>True once the machine's disk was damaged. A node with a damaged disk may refuse to start.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>
    /// True from the moment that files vanish under the process until they are back, or the process ends.
    /// </summary>
    public bool HasLostFiles { get; set; }

    /// <summary>True if the machine is running or may be started.</summary>
    public bool MayRun => !Id.IsNone && !IsWiped && !HasLeft && !IsOffForGood;

    /// <summary>The identity with which the machine first started; null until the machine joins.</summary>
    public NodeIdentity? Identity { get; private set; }

    public SimulatedDisk Disk { get; }

    /// <summary>No new log write completes before this time of the world, in microseconds.</summary>
    public long DiskHangsUntilUs { get; set; }

    /// <summary>Every write to the log takes this many microseconds longer.</summary>
    public long DiskDelayUs { get; set; }

    /// <summary>How long the machine's event loop is busy applying entries.</summary>
    public ApplyDelay ApplyDelay { get; }

    /// <summary>The process, or null. It may still be starting, or looking for its cluster.</summary>
    public SimulatedProcess? Process { get; private set; }

    /// <summary>The process's replica, once its event loop runs; null while the machine is down.</summary>
    public Replica? Replica { get; private set; }

    /// <summary>The process's fair queuing; null while the machine is down, and in runs without fair queuing.</summary>
    public SimulatedAdmission? Admission { get; private set; }

    /// <summary>The process's services; null while the machine is down, and in runs without services.</summary>
    public SimulatedServices? Services => IsUp ? Process!.Services : null;

    /// <summary>The leader priority for the next start; null to let the seed decide.</summary>
    public int? LeaderPriority { get; set; }

    /// <summary>The <see cref="NodeOptions.MemoryQuotaBytes"/> for the next start.</summary>
    public long MemoryQuotaBytes { get; set; }

    /// <summary>The <see cref="NodeOptions.SnapshotLogBytes"/> for the next start.</summary>
    public long SnapshotLogBytes { get; set; }

    public bool IsUp => Replica is not null;

    /// <summary>The machine's snapshot directory; valid only while the machine is running.</summary>
    public string SnapshotPath => Directory.SnapshotPath;

    /// <summary>The open data directory; valid only while the machine is running.</summary>
    public DataDirectory Directory => Process!.Node.DataDirectory;

    /// <summary>The options of the machine's log.</summary>
    public WalOptions LogOptions =>
        new()
        {
            SegmentBytes = Scale * Wal.SegmentBytes,
            MaxRecycledSegments = Wal.MaxRecycledSegments,
            MaxRetainedBytes = _world.Profile.KeptLogBytes,
        };

    public bool IsPaused { get; private set; }

    /// <summary>The world's time at which the last pause ended, in milliseconds; -1 if there was none.</summary>
    public long ResumedMs { get; private set; } = -1;

    /// <summary>
    /// A counter that increases whenever the process starts or ends. Events that an earlier process scheduled are
    /// skipped.
    /// </summary>
    public int Incarnation { get; private set; }

    /// <summary>The machine's own monotonic clock, in milliseconds.</summary>
    public long NowMs => NowUs / 1000;

    /// <summary>The machine's own monotonic clock, in microseconds.</summary>
    public long NowUs => (1_000_000_000L * Number) + (_world.Events.NowUs * _clockPercent / 100);

    /// <summary>How far the machine's time of day is ahead, in milliseconds.</summary>
    public long TimeOfDayOffsetMs { get; set; }

    /// <summary>The machine's time of day, which may step.</summary>
    public DateTimeOffset TimeOfDay => _world.TimeOfDay.AddMilliseconds(TimeOfDayOffsetMs);

    // The log must hold the largest batch, and hostile clients write much more at once.
    private int Scale => _world.Profile.Services is null ? 1 : 8;

    /// <summary>How long it takes until this machine's clock has advanced by some microseconds.</summary>
    public long ToWorldUs(long durationUs) => ((durationUs * 100) + _clockPercent - 1) / _clockPercent;

    public void WriteFirstIdentity(NodeIdentity identity)
    {
        using DataDirectory directory = Disk.OpenDataDirectory(DataPath);
        directory.WriteIdentity(identity);
    }

    /// <summary>Gives the machine an identity, and with it a member id.</summary>
    public void AssumeIdentity(NodeIdentity identity)
    {
        Identity = identity;
        Id = identity.Node;
    }

    /// <summary>
    /// Records that the machine was assigned the given member id, but lost its disk before it could start as a member.
    /// </summary>
    public void MarkLost(NodeId id)
    {
        Id = id;
        IsWiped = true;
    }

    /// <summary>Starts the process, unless it runs, or this machine must stay down.</summary>
    public void Start()
    {
        if (IsUp || !MayRun)
        {
            return;
        }

        if (Process is null)
        {
            Launch();
        }
        else if (Process.Transport is not null)
        {
            StartLoop(Process);
        }
    }

    public void StartAfter(long delayUs) => _world.Events.After(delayUs, Start);

    /// <summary>Starts a process, whether the machine belongs to a cluster or not.</summary>
    public void Launch()
    {
        Incarnation++;
        Process = new SimulatedProcess(_world, this);
        Process.Run();
    }

    /// <summary>Scales the host's options down, so that a short run reaches every limit.</summary>
    public NodeOptions Adapt(NodeOptions options)
    {
        RaftOptions raft = new()
        {
            Id = options.Raft.Id,
            Seed = options.Raft.Seed,
            ShortensFirstElection = options.Raft.ShortensFirstElection,
            CatchUpBytes = _world.Profile.CatchUpBytes,
            LogFetchBytes = 4 << 10,
            ReadReplicaTimeoutMs = Deployed is null ? 3_000 : options.Raft.ReadReplicaTimeoutMs,
            DeadMemberTimeoutMs = _world.Deployment?.DeadMemberTimeoutMs,
        };
        NodeOptions limits = _world.Profile.Services is null
            ? new()
            {
                Cluster = options.Cluster,
                Raft = raft,
                MemoryQuotaBytes = MemoryQuotaBytes,
            }
            : options;
        return options with
        {
            Raft = raft,
            SnapshotLogBytes = SnapshotLogBytes,
            Placement = new Placement(Zone, LeaderPriority ?? DrawPriority()),
            SnapshotChunkBytes = 4 << 10,
            LogReserveBytes = Scale * (32 << 10),
            MemoryQuotaBytes = limits.MemoryQuotaBytes,
            MaxStoreBytes = limits.MaxStoreBytes,
            MaxInputBytes = limits.MaxInputBytes,
            TimeOfDayOffsetMs = limits.TimeOfDayOffsetMs,
        };
    }

    /// <summary>Cuts the power: unsynced data may be lost.</summary>
    public void PowerCut()
    {
        long lostBefore = Disk.SectorsLost;
        End(isSilent: true);
        Disk.PowerCut();
        _world.Coverage.Hit("machine lost power");
        _world.Trace.Print($"{this} loses power ({Disk.SectorsLost - lostBefore} unsynced sectors lost)");
    }

    /// <summary>Ends the process; the machine keeps running, and nothing it wrote is lost.</summary>
    public void Kill(string why)
    {
        End();
        Disk.ProcessKilled();
        if (!Id.IsNone)
        {
            _world.Evidence.ProcessEnded(this);
        }

        _world.Trace.Print($"{this} stops: {why}");
    }

    /// <summary>Destroys the disk with everything on it, and ends the process.</summary>
    public void Wipe()
    {
        End();
        Disk.Wipe();
        IsWiped = true;
        _world.Trace.Print($"{Id} loses its disk");
    }

    /// <summary>Cuts the power permanently.</summary>
    public void PowerOffForGood()
    {
        IsOffForGood = true;
        if (Process is not null)
        {
            PowerCut();
        }
    }

    /// <summary>
    /// Called when the machine has stopped after its removal from the cluster. It never starts again.
    /// </summary>
    public void Leave()
    {
        HasLeft = true;
        IsWiped = Process!.Node.DataDirectory?.Identity is null;
        _world.Coverage.Hit("removed node stopped");
        Kill("exit code 0: removed");
    }

    public void Pause()
    {
        IsPaused = true;
        _world.Trace.Print($"{this} is paused");
    }

    /// <summary>Pauses the process for a while, if it runs.</summary>
    public void PauseFor(long durationUs)
    {
        if (IsUp && !IsPaused)
        {
            Pause();
            _world.Coverage.Hit(Replica!.Status.Role == RaftRole.Leader ? "leader paused" : "process paused");
            _world.Later(durationUs, Resume);
        }
    }

    public void Resume()
    {
        if (!IsPaused)
        {
            return;
        }

        IsPaused = false;
        ResumedMs = _world.Events.NowMs;
        _world.Trace.Print($"{this} resumes");
        if (IsUp)
        {
            ScheduleLoop(0);
            _workers.Schedule();
        }
    }

    /// <summary>Ends the faults of the disk, and lets the process run.</summary>
    public void Heal()
    {
        Resume();
        Disk.CutPowerAfter(-1);
        Disk.FailAfter(-1);
        Disk.CapacityBytes = long.MaxValue;
        if (IsUp && Disk.HasGivenUp)
        {
            // A paused process may not have noticed the failed file system yet. It would exit at its next write, and
            // then stay down.
            Kill("its file system has to be mounted again");
        }

        Start();
    }

    /// <summary>
    /// Called when a frame arrives. In production a refused frame would close the peer's connection; here the frame is
    /// just lost.
    /// </summary>
    public void Receive(NodeId from, PeerChannel channel, byte[] frame)
    {
        string? error = Replica!.Receive(from, channel, frame);
        if (error is not null)
        {
            throw new SimulationFailureException(
                $"machine {Id} refuses a frame of {from}, which arrived unchanged: {error}"
            );
        }

        ScheduleLoopSoon();
    }

    /// <summary>Schedules a loop iteration soon, because there is input.</summary>
    public void ScheduleLoop(long delayUs)
    {
        if (_isLoopScheduled || !IsUp)
        {
            return;
        }

        _isLoopScheduled = true;
        Schedule(Math.Max(delayUs, ApplyDelay.LeftUs), _runLoop);
    }

    /// <summary>
    /// Schedules a loop iteration after a delay that simulates the thread waking up or finishing other work.
    /// </summary>
    public void ScheduleLoopSoon()
    {
        long delayUs = _random.Between(1, MaxLoopDelayUs);
        ScheduleLoop(
            !_isLoopScheduled && _loopTimes.PerMille(_world.Profile.LoopStallPerMille)
                ? _loopTimes.Between(delayUs, MaxLoopStallUs)
                : delayUs
        );
    }

    public override string ToString() => Id.IsNone ? Name : $"{Id}";

    private void StartLoop(SimulatedProcess process)
    {
        _world.Invariants.Recovered(Id, process.Recovered);
        _workers.Log = process.Recovered.Start.Log;
        Replica = process.Node.StartedReplica;
        Services?.OnStarted();
        Admission = _world.Profile.MinSeats > 0 ? new SimulatedAdmission(_world, this) : null;
        _world.Disks.CheckKnown(this);
        _world.Trace.Print(
            $"{Id} starts: term {Replica.Status.Term}, log up to {Replica.Status.DurableIndex}, applied {Replica.Status.AppliedIndex}"
        );
        _world.OnStarted(this);
        _world.Coverage.Hit("clock ran fast or slow", _clockPercent == 100 ? 0 : 1);
        _world.Network.Restarted(LinkId);
        ScheduleLoop(0);
        ScheduleTick(Incarnation);
    }

    // A machine keeps its priority across restarts.
    private int DrawPriority() =>
        _world.Profile.HasPriorities ? new RandomStream(_world.Seed, $"priority of {Name}").Below(3) - 1 : 0;

    private void End(bool isSilent = false)
    {
        Process?.Transport?.Close(isSilent);
        Incarnation++;
        Replica = null;
        Admission = null;
        Process?.Dispose();
        Process = null;
        _workers.End();
        IsPaused = false;
        _isLoopScheduled = false;
        _world.OnEnded(this);
    }

    private void RunLoop()
    {
        _isLoopScheduled = false;
        if (!_world.Disks.RunLoop(this))
        {
            return;
        }

        _world.OnIteration(this);
        _wakeMs = Replica!.PlanSleep();
        _workers.Schedule();
    }

    private void ScheduleTick(int incarnation)
    {
        _world.Events.After(TickUs, Tick);
        void Tick()
        {
            if (incarnation == Incarnation)
            {
                WakeIfDue();
                _world.Events.After(TickUs, Tick);
            }
        }
    }

    /// <summary>As in production, the event loop sleeps until its planned time, or until there is input.</summary>
    private void WakeIfDue()
    {
        if (NowMs >= _wakeMs || Replica!.WaitForInput(timeoutMs: 0))
        {
            ScheduleLoop(0);
        }
        else if (_wakeMs - NowMs > TickUs / 1000)
        {
            _world.Coverage.Hit("event loop slept through a tick");
        }
    }

    /// <summary>
    /// Schedules an action, which is skipped if the current process ends first. If the process is paused, the action
    /// waits until the process resumes.
    /// </summary>
    public void Schedule(long delayUs, Action happen)
    {
        int incarnation = Incarnation;
        _world.Events.After(delayUs, () => RunIn(incarnation, happen));
    }

    private void RunIn(int incarnation, Action happen)
    {
        if (incarnation != Incarnation)
        {
            return;
        }

        if (IsPaused)
        {
            // The process is paused, so the event waits until it resumes.
            _world.Events.After(TickUs, () => RunIn(incarnation, happen));
            return;
        }

        happen();
    }
}
