using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;

namespace RaftStore.Simulation.Machines;

/// <summary>Writes a host's log to the trace. A job that fails by itself ends the process, or the run.</summary>
internal sealed class ProcessLog(SimulatedWorld world, SimulatedMachine machine) : ILogger
{
    private readonly int _incarnation = machine.Incarnation;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        string line = formatter(state, exception);
        world.Trace.Print($"{machine.Name}: {line}");
        machine.Installation.OnLogged(eventId.Name, line);
        if (eventId.Name == nameof(NodeLog.JobFailed) && exception is not InjectedFailureException)
        {
            machine.Process!.Exit(exception!);
        }
    }

    public bool IsEnabled(LogLevel logLevel) => machine.Incarnation == _incarnation;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;
}
