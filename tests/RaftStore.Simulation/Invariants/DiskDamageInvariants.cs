using RaftStore.Raft.State;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Checks startup after a single disk fault: the node must either refuse to start and name the file, or recover all its
/// data. The node must never run with a shortened log, a different vote or a different state. The check damages a copy
/// of a running machine's disk, taken as if the process had just been killed.
/// </summary>
internal sealed class DiskDamageInvariants(SimulatedWorld world)
{
    private const long MaxEveryUs = 8_000_000;

    private readonly RandomStream _random = new RandomStream(world.Seed, "damage");

    public void Start() => world.Later(_random.Between(1, MaxEveryUs), () =>
        {
            if (world.DrawRunning(_random) is { IsDamaged: false } machine)
            {
                Try(machine);
            }

            Start();
        });

    private void Try(SimulatedMachine machine)
    {
        SimulatedDisk harmed = machine.Disk.CopyAsSeen();
        if (DiskDamage.Inflict(harmed, _random) is not { } damage)
        {
            return;
        }

        RecoveredState whole = Recover(machine.Disk.CopyAsSeen());
        RecoveredState found;
        try
        {
            found = Recover(harmed);
        }
        catch (DataDirectoryException refusal)
        {
            bool isNamed = refusal.Path.StartsWith(SimulatedMachine.DataPath);
            SimAssert.That(
                isNamed && refusal.Message.Contains(refusal.Path),
                $"{damage} is refused without naming a file: {refusal.Message}"
            );
            world.Coverage.Hit($"damaged {damage.Region} refused");
            return;
        }

        string which = $"{damage} on a copy of the disk of {machine.Id}";
        SimAssert.That(
            found.Start.HardState == whole.Start.HardState,
            $"{which}: startup finds {found.Start.HardState}, not {whole.Start.HardState}"
        );

        // Part of the unacknowledged tail of the log may be lost, together with the commit indexes recorded there.
        bool isSameState = found.StateHash == whole.StateHash || found.Start.Applied.Index < whole.Start.Applied.Index;
        SimAssert.That(
            found.Start.Base == whole.Start.Base && isSameState,
            $"{which}: startup begins after {found.Start.Base} with state {found.StateHash}, not after {whole.Start.Base} with {whole.StateHash}"
        );
        long durable = machine.Replica!.Core.DurableIndex;
        SimAssert.That(
            found.LastIndex >= durable,
            $"{which}: startup finds the log up to {found.LastIndex}, although {durable} was known to be durable"
        );
        for (int place = 0; place < found.Start.Batches.Count; place++)
        {
            // Compare the bytes, because a matching checksum does not prove that the whole record is intact.
            EntryBatch batch = found.Start.Batches[place];
            bool isSame = batch.Bytes.Span.SequenceEqual(whole.Start.Batches[place].Bytes.Span);
            SimAssert.That(isSame, $"{which}: startup finds {batch} in place of {whole.Start.Batches[place]}");
        }

        world.Coverage.Hit($"damaged {damage.Region} repaired or harmless");
    }

    private static RecoveredState Recover(SimulatedDisk disk)
    {
        using DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath);
        NodeIdentity identity = directory.Identity
            ?? throw new SimulationFailureException("a damaged directory is accepted as an empty one");
        RecoveredNode recovered = NodeRecovery.Recover(disk, directory, identity, SimulatedMachine.Wal, nowMs: 0, () =>
            0
        );
        using WriteAheadLog log = recovered.Log;
        return new RecoveredState(recovered.Start.Initial, recovered.Start.Store.Current.Hash);
    }

    private sealed record RecoveredState(RaftInitialState Start, string StateHash)
    {
        public long LastIndex => Start.Batches.Count == 0 ? Start.Base.Index : Start.Batches[^1].LastIndex;
    }
}
