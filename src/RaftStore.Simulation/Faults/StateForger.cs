using System.Text;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Node;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.World;

namespace RaftStore.Simulation.Faults;

/// <summary>Really corrupts the state of one machine: while it is down, one value in its newest snapshot is changed, with every checksum right. Only
/// comparing states between machines can find that.</summary>
/// <remarks>The false value is known, so every wrong state and every wrong answer can be recognised. They are excused from the rules about equal states and
/// explained answers, and from no others. The value can reach another machine only in a snapshot from a leader that has it.</remarks>
internal sealed class StateForger
{
    /// <summary>After the last write, a machine whose state differs from the leader's at the same index must be quarantined within this time.</summary>
    private const long FoundWithinUs = 10_000_000;

    private readonly World _world;
    private readonly RandomStream _random;
    private readonly List<QuarantineCare> _cares = [];
    private readonly SortedDictionary<int, long> _differsSinceUs = [];
    private SimulatedMachine? _victim;
    private FalseVersion? _false;
    private bool _hasLed;
    private bool _hasSpread;

    public StateForger(World world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "state forger");
    }

    public void Start()
    {
        if (_world.Profile.ForgesState)
        {
            _victim = _world.Machines[_random.Below(_world.Profile.Machines)];
            _cares.AddRange(
                _world.Machines.Select(machine => new QuarantineCare(_world, _random, machine, () => machine.Replica!.View is { } view && !IsIn(view))));
            Forge();
            Again();
        }
    }

    /// <summary>True if a state contains the false version.</summary>
    public bool IsIn(KvView? view)
    {
        if (_false is null || view is null)
        {
            return false;
        }

        using StoreLock.Scope scope = view.Versions.Lock.Read();
        byte[] key = Encoding.ASCII.GetBytes(_false.Key);

        // A version that the state has dropped may still be in memory.
        return view.Versions.Find(key, ChangeId.EndOf(Math.Max(_false.ModRevision, view.Summary.DroppedRevision))) is { } version
            && version.ModRevision == _false.ModRevision && version.Value is [FalseVersion.Mark, ..];
    }

    /// <summary>Called when a pump has run.</summary>
    public void AfterPump(SimulatedMachine machine)
    {
        if (_false is null || !IsIn(machine.Replica!.View))
        {
            return;
        }

        if (machine != _victim && !_hasSpread)
        {
            _hasSpread = true;
            ClusterInvariants.Check(_hasLed, $"the false value of {_victim!.Id} is in the state of {machine.Id}, although it has not led");
            _world.Trace.Tell($"{machine.Id} has received the false state in a snapshot");
            _world.Invariants.Saw("false state spread by a leader's snapshot");
        }

        _hasLed |= machine.Replica.Core.Role == Raft.RaftRole.Leader;
    }

    /// <summary>Called when a client received this value; if it is false, it proves nothing about the writes.</summary>
    /// <returns>True if the value is false but allowed: the machine has it, or answered through a leader that had it.</returns>
    public bool Excuses(SimulatedMachine machine, string? value)
    {
        if (!FalseVersion.IsFalse(value))
        {
            return false;
        }

        ClusterInvariants.Check(_hasLed || IsIn(machine.Replica!.View), $"{machine.Id} answers {value}, which is false, although its state is right");
        _world.Invariants.Saw("false answer given before the state was found wrong");
        return true;
    }

    private void Again() => _world.Events.After(_random.Between(100_000, 1_000_000), () =>
    {
        _cares.ForEach(care => care.Look());
        foreach (SimulatedMachine machine in _world.Machines)
        {
            CheckFound(machine);
        }

        Again();
    });

    private void Forge() => _world.Events.After(_random.Between(500_000, 4_000_000), () =>
    {
        if (_world.IsHealed)
        {
            return;
        }

        if (_victim!.IsUp)
        {
            _victim.Kill("somebody turns it off");
        }

        _victim.Disk.ProcessKilled();
        _false = FalseSnapshot.Rewrite(_victim.Disk, SimulatedMachine.DataPath);
        if (_false is null)
        {
            Forge();
        }
        else
        {
            _world.Invariants.Saw("state corrupted on disk");
            _world.Trace.Tell($"{_victim.Id}'s state is corrupted: the value of '{_false.Key}' at revision {_false.ModRevision}");
        }

        _victim.Start();
    });

    private void CheckFound(SimulatedMachine machine)
    {
        if (_false is null || machine.Replica is not { } replica)
        {
            return;
        }

        if (replica.Status.Divergence is DivergenceReport report)
        {
            bool isWrong = IsIn(replica.View);
            _world.Invariants.Saw("false state found", isWrong ? 1 : 0);
            ClusterInvariants.Check(isWrong || _hasSpread || !report.HasMajority || machine == _victim,
                $"{machine.Id} is right, but is quarantined because of a majority's report: {report}");
            _differsSinceUs.Remove(machine.Number);
            return;
        }

        SimulatedMachine? leader = _world.Machines.FirstOrDefault(one => one.Replica is { Core.Role: Raft.RaftRole.Leader } leading
            && leading.Core.Term == replica.Core.Term);
        bool differs = _world.Workload.IsFinished && replica.View is { } own && leader?.Replica!.View is { } leaders && leaders.AppliedIndex == own.AppliedIndex
            && leaders.Hash != own.Hash;
        if (!differs)
        {
            _differsSinceUs.Remove(machine.Number);
        }
        else if (!_differsSinceUs.TryAdd(machine.Number, _world.Events.NowUs))
        {
            long sinceUs = _differsSinceUs[machine.Number];
            ClusterInvariants.Check(_world.Events.NowUs - sinceUs < FoundWithinUs,
                $"{machine.Id} has differed from its leader for {sinceUs / 1000} ms, and nobody has noticed");
        }
    }
}
