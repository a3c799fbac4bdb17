using RaftStore.Backup;
using RaftStore.Cluster.Settings;
using RaftStore.Kv.Commands;
using RaftStore.Simulation.Archiving;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// A cluster that backs up to a faulty bucket, while machines crash and clocks step. Restores are compared with a model
/// all the time. After the faults, the cluster must repair its archive, and must notice and repair the loss of single
/// objects.
/// </summary>
internal sealed class BackupScenario : IDisposable
{
    private const long FaultyMs = 30_000;

    /// <summary>
    /// The time for noticing or repairing any damage. Retries back off, so the next one may be as far away as the
    /// faults have lasted.
    /// </summary>
    private const long MaxRepairMs = 4 * FaultyMs;

    private const long PollMs = 2_000;
    private const long WriteTimeoutMs = 3_000;
    private const int Keys = 8,
        Users = 3,
        SingleLosses = 3,
        CalmChecks = 10;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly ServerSettings _settings;
    private readonly SimulatedBucket _bucket;
    private readonly ArchiveModel _model;
    private readonly ArchiveInvariants _invariants;
    private readonly Dictionary<SimulatedMachine, BackupProcess> _processes = [];
    private readonly List<SimulatedThread> _threads = [];
    private int _values;

    public BackupScenario(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "backups");
        _bucket = new SimulatedBucket(world) { Faults = BucketFaults.Draw(_random) };
        _model = new ArchiveModel(world);
        _invariants = new ArchiveInvariants(world, _bucket, _model);
        world.Bucket = _bucket;
        world.Started += OnStarted;
        world.BeforeChecks += _model.Observe;
        world.Invariants.Model.Reference!.Committed += _model.Commit;
        world.AfterChecks += OnIteration;
        world.Ended += OnEnded;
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

    private IEnumerable<BackupProcess> Processes =>
        _world.Machines.Where(machine => machine.IsUp).Select(machine => _processes[machine]);

    /// <summary>The seed's usual crashes, pauses and partitions, and the faults of buckets and clocks.</summary>
    public static FaultProfile Draw(ulong seed)
    {
        FaultProfile drawn = FaultProfile.Draw(seed);
        RandomStream random = new(seed, "faults of backups");
        FaultProfile profile = new()
        {
            Services = new ServiceProfile(
                HasMachineFaults: true,
                HasAccounts: false,
                HostileTenants: 0,
                Logins: 0,
                CompactEveryMs: 0
            ),
            Machines = Math.Min(drawn.Machines, 3),
            LinkFaults = drawn.LinkFaults,
            SnapshotLogBytes = drawn.SnapshotLogBytes,
            CatchUpBytes = drawn.CatchUpBytes,
            HasPriorities = drawn.HasPriorities,
        };
        return profile
            .WithFaultsOf(drawn, Fault.Crash, Fault.Pause)
            .With(Fault.Links, 2 * drawn.MeanMs(Fault.Links))
            .WithIf(random.OneIn(2), Fault.BucketOutage)
            .WithIf(random.OneIn(3), Fault.BucketLoss)
            .WithIf(random.OneIn(2), Fault.ClockStep)
            .WithIf(random.OneIn(3), Fault.Outage);
    }

    public static void Run(SimulatedWorld world)
    {
        using BackupScenario scenario = new(world);
        scenario.Run();
    }

    /// <summary>Runs all phases. A broken rule is an exception.</summary>
    public void Run()
    {
        _world.Trace.Print(
            $"a backup every {_settings.BackupIntervalMs} ms, changes every {_settings.BackupArchiveIntervalMs} ms, {_bucket.Faults}"
        );
        _world.FormCluster();
        Commit(DrawPut);
        StartClients();
        _world.StartFaults();
        _world.RunFor(FaultyMs);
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
        CheckFollowerTakesOver();
    }

    /// <summary>Ends all processes.</summary>
    public void Dispose()
    {
        foreach (SimulatedMachine machine in _world.Machines)
        {
            OnEnded(machine);
        }

        _invariants.Dispose();
    }

    private void OnStarted(SimulatedMachine machine)
    {
        BackupProcess process = new(_world, machine.Services!, _settings);
        _processes[machine] = process;
        _threads.Add(process.Thread);
        process.Scheduler.Start();
    }

    private void OnIteration(SimulatedMachine machine)
    {
        _processes[machine].Thread.Poll();
        _invariants.NoteReported(_processes[machine].Scheduler.ArchivedRevision);
    }

    private void OnEnded(SimulatedMachine machine)
    {
        if (_processes.Remove(machine, out BackupProcess? process))
        {
            process.Dispose();
        }
    }

    private void StartClients()
    {
        _world.Every("writes", 150, () => Send(DrawCommand()));
        _world.Every("compactions", _random.OneIn(2) ? 2_000 : 0, () =>
            Send(CompactCommand.Encode(_model.Newest.Revision))
        );
        _world.Every("restores", 1_000, () =>
            _invariants.CheckRandomPoints(
                _world.DrawRunning(_random) is { } up ? _processes[up].Scheduler.ArchivedRevision : 0
            )
        );
    }

    // Listings stay as they are: a server that lists badly does so for good.
    private void Heal()
    {
        _world.Heal();
        _bucket.DownUntilMs = 0;
        _bucket.Faults = _bucket.Faults with { ErrorPerMille = 0, StallPerMille = 0 };
        _world.Settle();

        // Every step of a clock ends by itself within this time.
        _world.RunFor(5_000);
    }

    // While the bucket refuses writes, the cluster cannot repair the loss, and must report it.
    private void LoseOneObject()
    {
        string ranges = _invariants.Ranges();
        _bucket.IsReadOnly = true;
        _bucket.LoseObject();
        if (
            (!_bucket.Faults.HasIncompleteListings && _invariants.Ranges() != ranges)
            || _invariants.FindDefect() is not null
        )
        {
            Await("the loss is not noticed", () =>
                Processes.Any(process => process.Scheduler.Error is not null) ? null : "no node reports an error"
            );
            _world.Coverage.Hit("loss reported until it was repaired");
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
        foreach (
            Func<ReadOnlyMemory<byte>> draw in new[]
            {
                DrawPut,
                () => _model.ChangeUser("intruder", $"secret-{++_values}"),
            }
        )
        {
            Commit(draw);
            _world.RunFor(PollMs);
        }

        _invariants.Require(new RestorePoint(_model.Newest.Revision));
        _invariants.Require(_invariants.At(_world.Events.NowMs - (PollMs / 2)));
        _invariants.Require(new RestorePoint());
    }

    // A change of users creates no revision, but followers must notice that the target lacks it.
    private void CheckFollowerTakesOver()
    {
        if (Processes.Count() > 1 && _world.Leader is { } leader)
        {
            _bucket.Unreachable = $"{leader.Id}";
            Commit(() => _model.ChangeUser("intruder", $"secret-{++_values}"));
            Await("no follower archives a change of users", _invariants.FindDefect);
        }
    }

    private string? FindUnrepaired() =>
        Processes
            .Select(process =>
                process.Scheduler.Error is { } error ? $"{process.Id} reports: {error}"
                : process.Scheduler.ArchivedRevision == _model.Newest.Revision ? null
                : $"{process.Id} reports revision {process.Scheduler.ArchivedRevision} of {_model.Newest.Revision}"
            )
            .FirstOrDefault(why => why is not null)
        ?? _invariants.FindDefect();

    private ReadOnlyMemory<byte> DrawCommand() =>
        _random.Below(20) switch
        {
            0 => _model.ChangeUser($"user-{_random.Below(Users)}", _random.OneIn(3) ? null : $"secret-{++_values}"),
            1 => ModelStore.LockRequest(ttlMs: 1000).Encode(),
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
        if (_world.DrawRunning(_random) is { } machine)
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
        long endMs = _world.Events.NowMs + MaxRepairMs;
        for (_world.RunFor(PollMs); findObstacle() is { } obstacle; _world.RunFor(PollMs))
        {
            SimAssert.That(_world.Events.NowMs < endMs, $"{failure} within {MaxRepairMs} ms: {obstacle}");
        }
    }
}
