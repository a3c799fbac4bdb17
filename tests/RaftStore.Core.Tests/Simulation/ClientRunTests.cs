using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tests;

/// <summary>Applications that use the .NET client against the server's own endpoints.</summary>
public sealed class ClientRunTests
{
    [Fact]
    public async Task Clock_ReadOnTheThreadPool_FailsTheRun()
    {
        SimulatedWorld world = new(seed: 1, new FaultProfile());
        ClientMachine machine = new(world, number: 1);
        Task<long>? escaped = null;
        _ = machine.Start("inside", () => Task.FromResult(machine.GetTimestamp()));
        Assert.True(world.Events.Step());
        machine.ThrowIfEscaped();

        _ = machine.Start("outside", () => escaped = Task.Run(machine.GetTimestamp));
        Assert.True(world.Events.Step());
        await escaped!;

        Assert.Throws<SimulationFailureException>(machine.ThrowIfEscaped);
    }
}
