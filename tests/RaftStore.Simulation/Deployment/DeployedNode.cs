using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>A node as its operator sees it: a name, an address, a machine, and a supervisor that restarts the process whenever it exits.</summary>
/// <param name="isCopy">True if the machine is a clone of another.</param>
internal sealed class DeployedNode(DeploymentRun run, SimulatedMachine machine, bool isCopy)
{
    private readonly RandomStream _random = new(run.Seed, $"supervisor {machine.Number}");

    /// <summary>Increases with every stop, which cancels the start that was planned before.</summary>
    private int _stops;

    public SimulatedMachine Machine { get; private set; } = machine;

    public string Name => Machine.Name;

    /// <summary>The peer address. Change it only while the process is down.</summary>
    public string Address { get; set; } = machine.Address;

    public string ClientAddress => $"http://{Address}";

    public bool IsCopy => isCopy;

    /// <summary>The nodes in this node's <c>--cluster</c> or DNS name. Each start reads their current addresses.</summary>
    public IReadOnlyList<DeployedNode> Group { get; set; } = [];

    /// <summary>The running process, or null.</summary>
    public NodeProcess? Process { get; private set; }

    /// <summary>The machine's key in the simulated network. A member id would not tell a machine from its clone.</summary>
    public NodeId Key => new((uint)Machine.Number);

    /// <summary>Starts the process after a delay, unless the node is stopped again before.</summary>
    public void StartAfter(long delayUs)
    {
        int stops = _stops;
        run.Events.After(delayUs, () =>
        {
            if (stops == _stops && Process is null && !Machine.HasLeft)
            {
                Process = new NodeProcess(run, this);
                Process.Boot();
            }
        });
    }

    /// <summary>Ends the process, if there is one. The supervisor does not restart it.</summary>
    /// <param name="cutsPower">True if the machine loses power, so that no peer sees its connections end.</param>
    public void Stop(string why, bool cutsPower = false)
    {
        _stops++;
        EndProcess(cutsPower);
        run.Trace.Print($"{this} stops: {why}");
        if (Machine.IsUp && cutsPower)
        {
            Machine.PowerCut();
        }
        else if (Machine.IsUp)
        {
            Machine.Kill("its process has ended");
        }
    }

    /// <summary>Ends the process, and lets the supervisor restart it.</summary>
    public void Restart(string why, bool cutsPower = false)
    {
        Stop(why, cutsPower);
        StartAfter(_random.Between(100_000, 2_000_000));
    }

    /// <summary>Gives the node an empty disk, and starts it with the same flags.</summary>
    public void Wipe()
    {
        Stop("it gets an empty disk");
        Machine.Wipe();
        Machine = run.AddMachine(Name, Address);
        run.StartJoining(Machine);
    }

    /// <summary>Drops the process, without touching its machine.</summary>
    public void EndProcess(bool isSilent)
    {
        Process?.Transport?.Close(isSilent);
        Process?.Dispose();
        Process = null;
    }

    public override string ToString() => $"{(IsCopy ? "the copy of " : "")}{Name} at {Address}";
}
