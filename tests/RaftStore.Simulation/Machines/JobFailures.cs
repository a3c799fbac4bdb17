using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// In some runs, makes jobs throw until the faults end. No watch and no backup may miss a change, and no lock its turn.
/// </summary>
internal sealed class JobFailures(SimulatedWorld world, SimulatedMachine machine)
{
    private readonly bool _isOn = AreOnIn(world);
    private readonly RandomStream _random = new(
        world.Seed,
        $"job failures in process {machine.Incarnation} of machine {machine.Number}"
    );

    /// <summary>True if jobs fail in this run.</summary>
    public static bool AreOnIn(SimulatedWorld world) => new RandomStream(world.Seed, "job failures").Below(4) == 0;

    /// <summary>The process's <see cref="Supervisor.Failpoint"/>.</summary>
    public void Draw(Job job)
    {
        if (
            _isOn
            && !world.IsHealed
            && (job == Job.WatchDispatch || job == Job.LockWaits || job == Job.Backups)
            && _random.Below(50) == 0
        )
        {
            world.Coverage.Hit("supervised job failed");
            world.Trace.Print($"the job '{job.Name}' fails on {machine.Id}");
            throw new InjectedFailureException();
        }
    }
}

/// <summary>Stands for a bug in a job.</summary>
internal sealed class InjectedFailureException() : Exception("This failure was injected.");
