using RaftStore.Contracts;
using RaftStore.Services.Members;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>Makes an operator's mistakes at random times, among crashes, pauses and partitions. The seed switches each kind on or off. This class also replaces
/// a node whose directory was refused, as the node's error advises.</summary>
internal sealed class DeploymentNemesis(DeploymentRun run)
{
    private readonly RandomStream _random = new(run.Seed, "mistakes");
    private readonly Dictionary<SimulatedMachine, SimulatedDisk> _images = [];

    public void Start()
    {
        int mistakes = (int)_random.Between(1, 7);
        Every((mistakes & 1) != 0, 8_000, Clone);
        Every((mistakes & 2) != 0, 3_000, RollBack);
        Every((mistakes & 4) != 0, 8_000, SwapAddresses);
        Every(_random.OneIn(2), 8_000, () => Any(run.Nodes).Restart("it crashes", cutsPower: _random.OneIn(2)));
        Every(_random.OneIn(3), 8_000, Pause);
        Every(_random.OneIn(3), 8_000, Split);
    }

    /// <summary>Replaces a member after a while, through any node that responds. Tries until the cluster has agreed.</summary>
    public void ReplaceLater(DeployedNode node, SimulatedMachine refused) => run.Events.After(_random.Between(1_000_000, 5_000_000), () =>
    {
        if (node.Machine != refused)
        {
            return;
        }

        ReplaceLater(node, refused);
        if (Any(run.Originals).Process is { Transport: not null } asked)
        {
            asked.Start(async () =>
            {
                MemberChangeOutcome outcome = await asked.AddMemberAsync(new AddMemberRequest(node.Name, node.Address, node.ClientAddress), refused.Id);
                run.Trace.Print($"an operator asks {asked.Node} to replace {node}: {outcome.Problem?.Detail ?? "done"}");
                if (outcome.Problem is null && node.Machine == refused)
                {
                    run.Coverage.Hit("refused node replaced");
                    node.Wipe();
                }
            });
        }
    });

    private void Every(bool isOn, int meanMs, Action strike)
    {
        if (isOn)
        {
            run.Events.After(_random.Between(1, 2000L * meanMs), () =>
            {
                if (!run.IsHealed)
                {
                    strike();
                    Every(isOn, meanMs, strike);
                }
            });
        }
    }

    private DeployedNode Any(IReadOnlyList<DeployedNode> nodes) => nodes[_random.Below(nodes.Count)];

    /// <summary>All nodes, or a random part of them, in a random order.</summary>
    private List<DeployedNode> Some(IReadOnlyList<DeployedNode> nodes, int least) =>
        [.. nodes.OrderBy(_ => _random.NextBits()).Take(_random.OneIn(2) ? nodes.Count : (int)_random.Between(least, nodes.Count))];

    // The copies run at new addresses for a while. Their --cluster lists them in place of their originals.
    private void Clone()
    {
        List<DeployedNode> copies = [.. Some(run.Originals, least: 1).Where(node => node.Machine.IsUp).Select(run.AddCopyOf)];
        long lifeUs = _random.Between(2_000_000, 10_000_000);
        foreach (DeployedNode copy in copies)
        {
            copy.Group = [.. run.Originals.Select(original => copies.Find(other => other.Name == original.Name) ?? original)];
            copy.StartAfter(_random.Between(1, 1_000_000));
            run.Events.After(lifeUs, () => run.Remove(copy));
        }
    }

    // Restores the image of one disk, and saves an image of another. Only one disk at a time is behind, so that a quorum remains.
    private void RollBack()
    {
        DeployedNode node = Any(run.Originals);
        if (node.Machine.Replica is { } replica && _images.TryGetValue(node.Machine, out SimulatedDisk? image) && !run.Rules.IsDiskBehind
            && replica.Status.Configuration.Members.Length == run.Originals.Count && (replica.Status.Role != RaftRole.Leader || _random.OneIn(4)))
        {
            run.Rules.RollsBack(node.Machine);
            node.Restart("its disk is rolled back");
            node.Machine.Disk.RestoreFrom(image);
        }

        if (Any(run.Originals).Machine is { IsUp: true } saved)
        {
            _images[saved] = saved.Disk.CopyAsSeen();
        }
    }

    // Each node restarts at the next one's address, as pods do.
    private void SwapAddresses()
    {
        List<DeployedNode> nodes = Some(run.Originals, least: 2);
        string[] addresses = [.. nodes.Select(node => node.Address)];
        for (int i = 0; i < nodes.Count; i++)
        {
            string next = addresses[(i + 1) % nodes.Count];
            nodes[i].Restart($"it moves to {next}", cutsPower: _random.OneIn(4));
            nodes[i].Address = next;
        }

        run.Coverage.Hit("members swapped addresses");
    }

    private void Pause()
    {
        if (Any(run.Nodes).Machine is { IsUp: true, IsPaused: false } machine)
        {
            machine.Pause();
            run.Events.After(_random.Between(100_000, 8_000_000), machine.Resume);
        }
    }

    private void Split()
    {
        ILookup<bool, DeployedNode> sides = run.Nodes.ToLookup(_ => _random.OneIn(2));
        Partition partition = Partition.Between([.. sides[true].Select(node => node.Key)], [.. sides[false].Select(node => node.Key)]);
        run.Trace.Print($"the network cuts off [{string.Join(", ", sides[true])}]");
        run.Network.Raise(partition);
        run.Events.After(_random.Between(100_000, 8_000_000), () => run.Network.Clear(partition));
    }
}
