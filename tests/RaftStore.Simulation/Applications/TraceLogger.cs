using Microsoft.Extensions.Logging;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>Writes a program's log to the trace. An error in the log fails the run.</summary>
internal sealed class TraceLogger(SimulatedWorld world, string program) : ILoggerFactory, ILogger
{
    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        string line = $"{program}: {formatter(state, exception)}";
        world.Trace.Print(line);
        if (logLevel >= LogLevel.Error)
        {
            world.Events.After(0, () => throw new SimulationFailureException(line, exception));
        }
    }

    public void Dispose()
    {
        // The trace belongs to the run.
    }
}
