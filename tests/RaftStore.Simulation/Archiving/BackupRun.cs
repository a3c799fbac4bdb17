using RaftStore.Backup;
using RaftStore.Cluster.Settings;
using RaftStore.Kv.Commands;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Runtime;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Archiving;

/// <summary>A cluster that backs up to a faulty bucket, while machines crash and clocks step. Restores are compared with a model all the time. After the
/// faults, the cluster must repair its archive, and must notice and repair the loss of single objects.</summary>
internal sealed class BackupRun : SimulatedWorld, IDisposable
{
    private const long FaultyMs = 30_000;

    /// <summary>The time for noticing or repairing any damage. Retries back off, so the next one may be as far away as the faults have lasted.</summary>
    private const long MaxRepairMs = 4 * FaultyMs;

    private const long PollMs = 2_000;
    private const long WriteTimeoutMs = 3_000;
    private const int Keys = 8, Users = 3, SingleLosses = 3, CalmChecks = 10;

    private readonly RandomStream _random;
    private readonly ServerSettings _settings;
    private readonly SimulatedBucket _bucket;
    private readonly ArchiveModel _model;
    private readonly ArchiveInvariants _invariants;
    private readonly Dictionary<SimulatedMachine, BackupProcess> _processes = [];
    private readonly List<SimulatedThread> _threads = [];
    private int _values;

    public BackupRun(ulong seed, Action<string>? listener)
        : base(seed, ProfileOf(seed), listener)
    {
        _random = new RandomStream(seed, "backups");
        _bucket = new SimulatedBucket(this) { Faults = BucketFaults.Draw(_random) };
        _model = new ArchiveModel(this);
        _invariants = new ArchiveInvariants(this, _bucket, _model);
        _settings = new ServerSettings
        {
            MaxMemoryBytes = 256 << 20,
            BackupTarget = "the bucket",
            BackupIntervalMs = _random.OneIn(2) ? 3_600_000 : (int)_random.Between(8_000, 20_000),
            BackupArchiveIntervalMs = (int)_random.Between(400, 1_000),
            BackupsKept = (int)_random.Between(2, 4),
            BackupBytesPerSecond = 64 << 10,
        };
    }

    /// <summary>The number of real threads that this run has started and that have not exited.</summary>
    public int LiveThreads => _threads.Count(thread => thread.IsAlive);

    private IEnumerable<BackupProcess> Processes => Machines.Where(machine => machine.IsUp).Select(machine => _processes[machine]);

    /// <summary>The seed's usual crashes, pauses and partitions, without the faults that have nothing to do with backups.</summary>
    public static FaultProfile ProfileOf(ulong seed)
    {
        FaultProfile drawn = FaultProfile.Draw(seed);
        return new FaultProfile
        {
            Machines = Math.Min(drawn.Machines, 3),
            Network = NetworkFaults.None,
            LinkFaults = drawn.LinkFaults,
            PartitionEveryMs = 2 * drawn.PartitionEveryMs,
            CrashEveryMs = drawn.CrashEveryMs,
            PauseEveryMs = drawn.PauseEveryMs,
            DiskErrorEveryMs = 0,
            DiskStallPerMille = 0,
            MaxDriftPercent = 0,
            SnapshotLogBytes = drawn.SnapshotLogBytes,
            CatchUpBytes = drawn.CatchUpBytes,
            MembershipEveryMs = 0,
            WipeEveryMs = 0,
            FalsifiesHashes = false,
            CorruptsState = false,
        };
    }

    /// <summary>Runs all phases. A broken rule is an exception.</summary>
    public void Run()
    {
        Trace.Print($"a backup every {_settings.BackupIntervalMs} ms, changes every {_settings.BackupArchiveIntervalMs} ms, {_bucket.Faults}");
        Found(InitialCluster.Create(Enumerable.Range(1, Profile.Machines).Select(i => (NameOf(i), AddressOf(i)))), new ClusterId(Seed | 1));
        foreach (Member member in InitialMembers.Voters)
        {
            Admit(AddMachine(member.Name), new NodeIdentity(Cluster, member.Id, member.Name, BootstrapPhase.Formed, InitialMembers));
        }

        Commit(DrawPut);
        StartFaults();
        RunFor(FaultyMs);
        Heal();
        Commit(DrawPut);
        Await("the archive is not repaired", FindUnrepaired);
        for (int i = 0; i < CalmChecks; i++)
        {
            _invariants.CheckRandomPoints(reported: 0);
        }

        for (int i = 0; i < SingleLosses; i++)
        {
            LoseOneObject();
        }

        CheckCalmRestores();
    }

    /// <summary>Ends all processes.</summary>
    public void Dispose()
    {
        foreach (SimulatedMachine machine in Machines)
        {
            OnEnded(machine);
        }

        _invariants.Dispose();
    }

    public override Replica CreateReplica(SimulatedMachine machine, NodeOptions options, NodeInitialState start) =>
        (_processes[machine] = new BackupProcess(this, machine, _bucket, _settings, options, start)).StartedReplica;

    public override void StartJoining(SimulatedMachine machine) => throw new NotSupportedException("The members of this run never change.");

    public override bool TryBoot(SimulatedMachine machine, Action boot) => TryRun(machine, boot);

    public override bool TryRun(SimulatedMachine machine, Action work)
    {
        try
        {
            work();
            return true;
        }
        catch (SimulatedPowerCutException)
        {
            machine.PowerCut();
            StartLater(machine);
            return false;
        }
    }

    public override bool TryRunLoop(SimulatedMachine machine) => TryRun(machine, () =>
    {
        machine.ApplyDelay.RunLoop();
        _model.Observe(machine);
        _processes[machine].Thread.Poll();
        _invariants.NoteReported(_processes[machine].Scheduler.ArchivedRevision);
    });

    public override void OnRecovered(NodeId id, RecoveredNode recovered) => Trace.Note(recovered.Found.HardState.Term);

    public override void OnStarted(SimulatedMachine machine)
    {
        _threads.Add(_processes[machine].Thread);
        _processes[machine].Scheduler.Start();
    }

    public override void OnEnded(SimulatedMachine machine)
    {
        if (_processes.Remove(machine, out BackupProcess? process))
        {
            process.Dispose();
        }
    }

    protected override void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        if (Machine(to) is { IsUp: true } machine)
        {
            machine.Receive(from, channel, frame);
        }
    }

    private void StartFaults()
    {
        new Nemesis(this).Start();
        Every(isOn: true, 150, () => Send(DrawCommand()));
        Every(isOn: true, 1_000, () => _invariants.CheckRandomPoints(DrawRunning(_random) is { } up ? _processes[up].Scheduler.ArchivedRevision : 0));
        Every(_random.OneIn(2), 2_000, () => Send(CompactCommand.Encode(_model.Newest.Revision)));
        Every(_random.OneIn(2), 10_000, () => _bucket.DownUntilMs = Events.NowMs + _random.Between(100, 8_000));
        Every(_random.OneIn(3), 5_000, _bucket.LoseObject);
        Every(_random.OneIn(2), 8_000, StepClock);
        Every(_random.OneIn(3), 12_000, KillAll);
    }

    private void Every(bool isOn, int meanMs, Action strike)
    {
        if (isOn)
        {
            Events.After(_random.Between(1, 2000L * meanMs), () =>
            {
                if (!IsHealed)
                {
                    strike();
                    Every(isOn, meanMs, strike);
                }
            });
        }
    }

    // One clock at a time is wrong, by so much that it cannot be taken for an election.
    private void StepClock()
    {
        if (Machines.All(other => other.TimeOfDayOffsetMs == 0) && DrawRunning(_random) is { } machine)
        {
            machine.TimeOfDayOffsetMs = _random.Between(600_000, 3_600_000) * (_random.OneIn(2) ? 1 : -1);
            Trace.Print($"the time of day of {machine.Id} steps by {machine.TimeOfDayOffsetMs} ms");
            Events.After(_random.Between(100_000, 4_000_000), () =>
            {
                machine.TimeOfDayOffsetMs = 0;
                Trace.Print($"the time of day of {machine.Id} is right");
            });
        }
    }

    private void KillAll()
    {
        foreach (SimulatedMachine machine in Machines.Where(machine => machine.IsUp))
        {
            machine.Kill("all processes are killed");
            StartLater(machine);
        }
    }

    private void StartLater(SimulatedMachine machine) => Events.After(_random.Between(1_000_000, 4_000_000), () =>
    {
        if (!machine.IsUp)
        {
            machine.Start();
        }
    });

    // Listings stay as they are: a server that lists badly does so for good.
    private void Heal()
    {
        IsHealed = true;
        Trace.Print("the faults end");
        Network.Heal();
        (_bucket.DownUntilMs, _bucket.Faults) = (0, _bucket.Faults with { ErrorPerMille = 0, StallPerMille = 0 });
        foreach (SimulatedMachine machine in Machines)
        {
            machine.Disk.CutPowerAfter(-1);
        }

        // Every pause, crash and step of a clock ends by itself within this time.
        RunFor(5_000);
    }

    // While the bucket refuses writes, the cluster cannot repair the loss, and must report it.
    private void LoseOneObject()
    {
        string ranges = _invariants.Ranges();
        _bucket.IsReadOnly = true;
        _bucket.LoseObject();
        if ((!_bucket.Faults.HasIncompleteListings && _invariants.Ranges() != ranges) || _invariants.FindDefect() is not null)
        {
            Await("the loss is not noticed", () => Processes.Any(process => process.Scheduler.Error is not null) ? null : "no node reports an error");
            Coverage.Hit("loss reported until it was repaired");
        }

        _bucket.IsReadOnly = false;
        Await("the loss is not repaired", FindUnrepaired);
        Commit(DrawPut);
        Await("archiving does not go on", FindUnrepaired);
    }

    // A restore that always refused would pass all other checks of revisions and times.
    private void CheckCalmRestores()
    {
        _bucket.Faults = _bucket.Faults with { HiddenPerMille = 0, ShortListingPerMille = 0 };
        foreach (Func<ReadOnlyMemory<byte>> draw in new[] { DrawPut, () => _model.ChangeUser("intruder", $"secret-{++_values}") })
        {
            Commit(draw);
            RunFor(PollMs);
        }

        _invariants.Require(new RestorePoint(_model.Newest.Revision));
        _invariants.Require(_invariants.At(Events.NowMs - (PollMs / 2)));
        _invariants.Require(new RestorePoint());
    }

    private string? FindUnrepaired() => Processes.Select(process => process.Scheduler.Error is { } error ? $"{process.Id} reports: {error}"
        : process.Scheduler.ArchivedRevision == _model.Newest.Revision ? null
        : $"{process.Id} reports revision {process.Scheduler.ArchivedRevision} of {_model.Newest.Revision}").FirstOrDefault(why => why is not null)
        ?? _invariants.FindDefect();

    private ReadOnlyMemory<byte> DrawCommand() => _random.Below(20) switch
    {
        0 => _model.ChangeUser($"user-{_random.Below(Users)}", _random.OneIn(3) ? null : $"secret-{++_values}"),
        1 => new AcquireLockCommand(ModelStore.LockName, "", TtlMs: 1000, Ticket: 0, Waits: true).Encode(),
        2 or 3 => new PutCommand(DrawKey(), DrawValue(), lease: LeaseBinding.WithTtl(1000)).Encode(),
        4 or 5 or 6 => DeleteCommand.Encode(DrawKey()),
        7 or 8 or 9 => DrawTransaction(),
        _ => DrawPut(),
    };

    private ReadOnlyMemory<byte> DrawPut() => PutCommand.Encode(DrawKey(), DrawValue());

    private ReadOnlyMemory<byte> DrawTransaction()
    {
        KvOperations operations = new();
        operations.Put(new PutCommand(DrawKey(), DrawValue()));
        operations.Put(new PutCommand("pair"u8, DrawValue()));
        return new KvTransaction([], operations, new KvOperations()).Encode();
    }

    private byte[] DrawKey() => [(byte)('a' + _random.Below(Keys))];

    private byte[] DrawValue() => Encoding.ASCII.GetBytes($"{++_values}".PadRight(_random.Below(100)));

    // The model learns the outcome from the log.
    private void Send(ReadOnlyMemory<byte> command)
    {
        if (DrawRunning(_random) is { } machine)
        {
            _ = machine.Replica!.WriteAsync(command, machine.NowMs + WriteTimeoutMs).AsTask();
            machine.ScheduleLoopSoon();
        }
    }

    private void Commit(Func<ReadOnlyMemory<byte>> draw)
    {
        int states = _model.States.Count;
        Send(draw());
        Await("the cluster commits nothing", () =>
        {
            if (_model.States.Count > states)
            {
                return null;
            }

            Send(draw());
            return "a write is waiting";
        });
    }

    /// <param name="findObstacle">Says what is still missing; null if nothing is.</param>
    private void Await(string failure, Func<string?> findObstacle)
    {
        long endMs = Events.NowMs + MaxRepairMs;
        for (RunFor(PollMs); findObstacle() is { } obstacle; RunFor(PollMs))
        {
            SimAssert.That(Events.NowMs < endMs, $"{failure} within {MaxRepairMs} ms: {obstacle}");
        }
    }

    private void RunFor(long durationMs)
    {
        for (long endMs = Events.NowMs + durationMs; Events.NowMs < endMs;)
        {
            SimAssert.That(Events.Step(), "no event is left: the cluster is stuck");
        }
    }
}
