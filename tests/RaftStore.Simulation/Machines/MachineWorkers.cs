using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// A machine's background workers: the log writer, the snapshot worker, and the log reader for lagging followers.
/// Simulation events decide when each worker accesses the disk.
/// </summary>
internal sealed class MachineWorkers
{
    private const long MaxStallUs = 3_000_000;

    private readonly SimulatedWorld _world;
    private readonly SimulatedMachine _machine;
    private readonly RandomStream _diskTimes;
    private readonly Action _runLog;
    private readonly Action _runLogOnce;
    private bool _isLogScheduled;
    private bool _isSnapshotScheduled;
    private bool _isFetchScheduled;

    public MachineWorkers(SimulatedWorld world, SimulatedMachine machine)
    {
        _world = world;
        _machine = machine;
        _diskTimes = new RandomStream(world.Seed, $"disk times {machine.Number}");

        // Create these delegates once, because they are scheduled repeatedly.
        (_runLog, _runLogOnce) = (() => OnDisk(_runLogOnce!), RunLogOnce);
    }

    /// <summary>The log writer; null while the machine is down.</summary>
    public LogWriter? Log { get; set; }

    /// <summary>Called when the process has ended: nothing more is scheduled.</summary>
    public void End()
    {
        Log = null;
        _isLogScheduled = _isSnapshotScheduled = _isFetchScheduled = false;
    }

    /// <summary>Schedules a run of each worker that has something to do.</summary>
    public void Schedule()
    {
        if (!_isLogScheduled && Log!.HasWork)
        {
            _isLogScheduled = true;
            bool stalls = _diskTimes.PerMille(_world.Profile.DiskStallPerMille) && !_world.IsHealed;
            _world.Coverage.Hit("disk stalled", stalls ? 1 : 0);
            long delayUs = stalls ? _diskTimes.Between(10_000, MaxStallUs) : _diskTimes.Between(80, 2_000);
            _machine.Schedule(
                Math.Max(delayUs + _machine.DiskDelayUs, _machine.DiskHangsUntilUs - _world.Events.NowUs),
                _runLog
            );
        }

        if (Log!.Files!.Loss is not null)
        {
            // In production, the other threads block until the files are back.
            return;
        }

        if (!_isSnapshotScheduled && _machine.Replica!.SnapshotWorker.HasWork)
        {
            _isSnapshotScheduled = true;
            _machine.Schedule(_diskTimes.Between(200, 5_000), () => OnDisk(RunSnapshots));
        }

        if (!_isFetchScheduled && _machine.Replica!.LogFetchWorker.HasWork)
        {
            _isFetchScheduled = true;
            _machine.Schedule(_diskTimes.Between(50, 5_000), () => OnDisk(RunBacklogs));
        }
    }

    private void RunLogOnce()
    {
        _isLogScheduled = false;
        LogCompletion? completion = Log!.RunOnce();
        _world.Trace.Note(_machine.Disk.Operations);
        if (completion is { } done)
        {
            _machine.Replica!.LogCompleted(done);
        }
    }

    private void RunSnapshots()
    {
        _isSnapshotScheduled = false;
        _machine.Replica!.SnapshotWorker.RunOnce(_machine.NowMs);
    }

    private void RunBacklogs()
    {
        _isFetchScheduled = false;
        _machine.Replica!.LogFetchWorker.RunOnce();
        _world.Coverage.Hit("entries read from disk for a follower");
    }

    private void OnDisk(Action work)
    {
        if (_world.Disks.Run(_machine, work))
        {
            _machine.ScheduleLoopSoon();
            Schedule();
        }
    }
}
