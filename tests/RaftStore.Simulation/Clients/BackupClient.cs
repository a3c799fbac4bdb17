using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Takes backups of running machines, like <c>GET /v1/snapshot</c>. Some backups start with a linearizable read. The
/// client captures the node's state, and receives the backup in chunks while faults are still being injected.
/// </summary>
internal sealed class BackupClient
{
    private const long MaxEveryUs = 6_000_000;
    private const long MaxStepUs = 400_000;
    private const long TimeoutMs = 3_000;

    private readonly SimulatedWorld _world;
    private readonly Workload _workload;
    private readonly RandomStream _random;
    private readonly BackupInvariants _rules;
    private SimulatedMachine? _machine;
    private PendingResponse<RefusalReason>? _confirmation;
    private PendingResponse<CapturedState?>? _capture;
    private long _begun;

    public BackupClient(SimulatedWorld world, Workload workload)
    {
        _world = world;
        _workload = workload;
        _random = new RandomStream(world.Seed, "backups");
        _rules = new BackupInvariants(world, workload, _random);
    }

    /// <summary>Waits, and then takes a backup.</summary>
    public void Start() => _world.Later(_random.Between(1, MaxEveryUs), () =>
        {
            Start();
            if (_machine is null && _world.DrawRunning(_random) is { } machine)
            {
                Ask(machine);
            }
        });

    /// <summary>
    /// Called after an iteration of a machine's event loop: checks whether the machine has responded.
    /// </summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (machine != _machine)
        {
            return;
        }

        if (_confirmation is not null && _confirmation.TryTake(out RefusalReason reason))
        {
            _confirmation = null;
            if (reason == RefusalReason.None)
            {
                Capture(machine);
            }
            else
            {
                _machine = null;
            }
        }
        else if (_capture is not null && _capture.TryTake(out CapturedState? captured))
        {
            _capture = null;
            _machine = null;
            if (captured is { View.AppliedIndex: > 0 })
            {
                Stream(machine, captured);
            }
            else
            {
                captured?.Dispose();
            }
        }
    }

    /// <summary>Called when the machine has stopped and will not respond.</summary>
    public void MachineEnded(SimulatedMachine machine)
    {
        if (machine == _machine)
        {
            (_machine, _confirmation, _capture) = (null, null, null);
        }
    }

    private void Ask(SimulatedMachine machine)
    {
        _machine = machine;
        bool isStale = _random.OneIn(3);
        _begun = isStale ? 0 : _workload.History.Begin();
        if (isStale)
        {
            Capture(machine);
            return;
        }

        _confirmation = new PendingResponse<RefusalReason>(
            machine.Replica!.ConfirmReadAsync(machine.NowMs + TimeoutMs)
        );
        machine.ScheduleLoop(0);
    }

    private void Capture(SimulatedMachine machine)
    {
        _capture = new PendingResponse<CapturedState?>(machine.Replica!.CaptureAsync());
        machine.ScheduleLoop(0);
    }

    // Sends the backup in chunks, with a delay between them. If the machine dies between two chunks, the stream is cut
    // off.
    private void Stream(SimulatedMachine machine, CapturedState captured)
    {
        List<byte> bytes = [];
        SnapshotEncoder encoder = new(_world.Cluster, captured.Metadata, more => bytes.AddRange(more));
        IEnumerator<long> steps = captured.Reader.WriteSnapshotInSteps(encoder).GetEnumerator();
        int incarnation = machine.Incarnation;
        long begun = _begun;
        void Go()
        {
            if (machine.Incarnation != incarnation)
            {
                _world.Coverage.Hit("backup cut off by a crash");
                _rules.CheckCut([.. bytes]);
            }
            else if (captured.Dropped.IsCancellationRequested)
            {
                _world.Coverage.Hit("backup cut off by an installed snapshot");
                _rules.CheckCut([.. bytes]);
            }
            else if (steps.MoveNext())
            {
                _world.Events.After(_random.Between(1, MaxStepUs), Go);
                return;
            }
            else
            {
                encoder.Complete();
                _rules.Check([.. bytes], captured.View, begun);
            }

            captured.Dispose();
        }

        Go();
    }
}
