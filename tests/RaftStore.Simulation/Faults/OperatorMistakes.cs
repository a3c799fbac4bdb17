using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Clones machines, rolls disks back and swaps addresses.</summary>
/// <param name="stream">Names the stream of random choices.</param>
internal sealed class OperatorMistakes(SimulatedWorld world, string stream)
{
    private readonly DeployedCluster _cluster = world.Deployment!;
    private readonly RandomStream _random = new(world.Seed, stream);
    private readonly Dictionary<SimulatedMachine, SimulatedDisk> _images = [];

    // The copies run at new addresses for a while. Their --cluster lists them in place of their originals.
    public void Clone()
    {
        List<DeployedNode> copies =
        [
            .. Some(_cluster.Originals, least: 1).Where(node => node.Machine.IsUp).Select(_cluster.AddCopyOf),
        ];
        long lifeUs = _random.Between(2_000_000, 10_000_000);
        foreach (DeployedNode copy in copies)
        {
            copy.Group =
            [
                .. _cluster.Originals.Select(original => copies.Find(other => other.Name == original.Name) ?? original),
            ];
            copy.StartAfter(_random.Between(1, 1_000_000));
            world.Events.After(lifeUs, () => _cluster.Remove(copy));
        }
    }

    // Restores the image of one disk, and saves an image of another. Only one disk at a time is behind, so that a
    // quorum remains.
    public void RollBack()
    {
        DeployedNode node = Any(_cluster.Originals);
        if (
            node.Machine.Replica is { } replica
            && _images.TryGetValue(node.Machine, out SimulatedDisk? image)
            && !_cluster.Rules.IsDiskBehind
            && replica.Status.Configuration.Members.Length == _cluster.Originals.Count
            && (replica.Status.Role != RaftRole.Leader || _random.OneIn(4))
        )
        {
            _cluster.Rules.RollsBack(node.Machine);
            node.Restart("its disk is rolled back");
            node.Machine.Disk.RestoreFrom(image);
        }

        if (Any(_cluster.Originals).Machine is { IsUp: true } saved)
        {
            _images[saved] = saved.Disk.CopyAsSeen();
        }
    }

    // Each node restarts at the next one's address, as pods do.
    public void Swap()
    {
        List<DeployedNode> nodes = Some(_cluster.Originals, least: 2);
        string[] addresses = [.. nodes.Select(node => node.Address)];
        for (int i = 0; i < nodes.Count; i++)
        {
            string next = addresses[(i + 1) % nodes.Count];
            nodes[i].Restart($"it moves to {next}", cutsPower: _random.OneIn(4));
            nodes[i].Address = next;
        }

        world.Coverage.Hit("members swapped addresses");
    }

    private DeployedNode Any(IReadOnlyList<DeployedNode> nodes) => nodes[_random.Below(nodes.Count)];

    /// <summary>All nodes, or a random part of them, in a random order.</summary>
    private List<DeployedNode> Some(IReadOnlyList<DeployedNode> nodes, int least) =>
        [
            .. nodes
                .OrderBy(_ => _random.NextBits())
                .Take(_random.OneIn(2) ? nodes.Count : (int)_random.Between(least, nodes.Count)),
        ];
}
