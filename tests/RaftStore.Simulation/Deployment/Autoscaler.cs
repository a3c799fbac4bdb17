using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Deletes machines, and starts a new one in the same zone for each that is gone. It never sends the cluster a request.
/// </summary>
internal sealed class Autoscaler(DeployedCluster cluster)
{
    private const long TerminationGraceUs = 5_000_000;

    private readonly RandomStream _random = new(cluster.World.Seed, "autoscaler");
    private readonly List<NodeId> _deleted = [];
    private int _ordered;

    /// <summary>True if no new machine is about to be created.</summary>
    public bool IsIdle => _ordered == 0;

    private SimulatedWorld World => cluster.World;

    /// <summary>Deletes any member's machine, unless the cluster would then have lost its majority for good.</summary>
    public void DeleteOne()
    {
        _deleted.RemoveAll(id =>
            cluster.Nodes.Any(node => node.Machine.Replica?.Status.AppliedConfiguration.WasRemoved(id) == true)
        );
        DeployedNode victim = cluster.Nodes[_random.Below(cluster.Nodes.Count)];
        if (
            _deleted.Count < World.Profile.Machines / 2
            && victim.Machine.MayRun
            && !_deleted.Contains(victim.Machine.Id)
        )
        {
            _deleted.Add(victim.Machine.Id);
            World.Coverage.Hit("leader's machine deleted", victim.Machine == World.Leader ? 1 : 0);
            World.Coverage.Hit("second machine deleted before the first was replaced", _deleted.Count - 1);
            Delete(victim);
        }
    }

    /// <summary>
    /// Replaces a node that has stopped because it was removed, and does not join again.
    /// </summary>
    public void OnEnded(SimulatedMachine machine)
    {
        if (machine.HasLeft)
        {
            _ordered++;
            World.Events.After(1, () =>
            {
                _ordered--;
                Replace(machine.Deployed!);
            });
        }
    }

    /// <summary>Deletes a machine at once, or after SIGTERM. A process that outlasts its grace is killed.</summary>
    private void Delete(DeployedNode victim)
    {
        if (victim.Machine.Replica is null || _random.OneIn(2))
        {
            Replace(victim);
            return;
        }

        _ordered++;
        victim.Terminate(() => Replace(victim));
        World.Events.After(TerminationGraceUs, () =>
        {
            _ordered--;
            Replace(victim);
        });
    }

    private void Replace(DeployedNode old)
    {
        if (!cluster.Nodes.Contains(old))
        {
            return;
        }

        cluster.Remove(old, cutsPower: _random.OneIn(2));
        string? name = _random.OneIn(4) ? old.Name : null;
        string? address = _random.OneIn(4) ? old.Address : null;
        _ordered++;
        World.Events.After(_random.Between(1, 1500 * cluster.DeadMemberTimeoutMs), () =>
        {
            _ordered--;
            World.Coverage.Hit("new machine got a dead one's name", name is null ? 0 : 1);
            World.Coverage.Hit("new machine got a dead one's address", address is null ? 0 : 1);
            SimulatedMachine machine = World.AddMachine(name, address);
            machine.Zone = old.Machine.Zone;
            cluster.Add(machine);
        });
    }
}
