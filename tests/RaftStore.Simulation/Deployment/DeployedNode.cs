using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// A node as its operator sees it: a name, an address, a machine, and a supervisor that restarts the process whenever
/// it exits.
/// </summary>
internal sealed class DeployedNode
{
    private readonly DeployedCluster _cluster;
    private readonly RandomStream _random;

    /// <summary>Increases with every stop, which cancels the start that was planned before.</summary>
    private int _stops;

    public DeployedNode(DeployedCluster cluster, SimulatedMachine machine, bool isCopy)
    {
        _cluster = cluster;
        _random = new RandomStream(World.Seed, $"supervisor {machine.Number}");
        Machine = machine;
        Address = machine.Address;
        IsCopy = isCopy;
        machine.Deployed = this;
    }

    public SimulatedMachine Machine { get; private set; }

    public string Name => Machine.Name;

    /// <summary>The peer address. Change it only while the process is down.</summary>
    public string Address { get; set; }

    public string ClientAddress => $"http://{Address}";

    /// <summary>True if the machine is a clone of another.</summary>
    public bool IsCopy { get; }

    /// <summary>
    /// The nodes in this node's <c>--cluster</c> or DNS name. Each start reads their current addresses.
    /// </summary>
    public IReadOnlyList<DeployedNode> Group { get; set; } = [];

    /// <summary>The running process, or null.</summary>
    public NodeProcess? Process { get; private set; }

    public NodeId Key => Machine.LinkId;

    private SimulatedWorld World => _cluster.World;

    /// <summary>Starts the process, unless it runs.</summary>
    public void Launch()
    {
        if (Process is null && !Machine.HasLeft)
        {
            Process = new NodeProcess(_cluster, this);
            World.Disks.Start(Machine, Process.Boot);
        }
    }

    /// <summary>Starts the process after a delay, unless the node is stopped again before.</summary>
    public void StartAfter(long delayUs)
    {
        int stops = _stops;
        World.Events.After(delayUs, () =>
        {
            if (stops == _stops)
            {
                Launch();
            }
        });
    }

    /// <summary>
    /// True for an exception that an operator's mistake may cause. Copies from different times may contradict each
    /// other.
    /// </summary>
    public bool Expects(Exception exception) =>
        exception is LostEntriesException || (exception is RaftInvariantException && IsCopy);

    /// <summary>Ends the process after an exception that it <see cref="Expects"/>.</summary>
    public void Exit(Exception exception)
    {
        if (exception is LostEntriesException)
        {
            Process!.Fail(exception);
        }
        else
        {
            Restart($"exit code 5: {exception.Message}");
        }
    }

    /// <summary>Ends the process, if there is one. The supervisor does not restart it.</summary>
    /// <param name="cutsPower">True if the machine loses power, so that no peer sees its connections end.</param>
    public void Stop(string why, bool cutsPower = false)
    {
        _stops++;
        EndProcess(cutsPower);
        World.Trace.Print($"{this} stops: {why}");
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
        Machine = World.AddMachine(Name, Address);
        Machine.Deployed = this;
        StartAfter(_random.Between(1, 1_000_000));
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
