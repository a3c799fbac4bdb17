using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Settings;
using RaftStore.Services.Backup;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Archiving;

/// <summary>What <c>--backup-to</c> adds to a process: the product's scheduler, on a thread of its own.</summary>
internal sealed class BackupProcess : ILoggerFactory, ILogger
{
    private readonly SimulatedWorld _world;

    public BackupProcess(SimulatedWorld world, SimulatedServices host, ServerSettings settings)
    {
        _world = world;
        Id = host.Node.Id;
        Thread = new SimulatedThread(host.MachineClock);
        Scheduler = new BackupScheduler(
            host.Node,
            settings,
            this,
            Thread,
            new BucketClient(world, world.Bucket!, $"{Id}", Thread)
        );
    }

    public NodeId Id { get; }

    public SimulatedThread Thread { get; }

    public BackupScheduler Scheduler { get; }

    public void Dispose() => Thread.Dispose();

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException("The trace is the only log.");

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        _world.Trace.Print($"{Id}: {formatter(state, exception)}");
        _world.Coverage.Hit(
            "changes compacted before they were archived",
            eventId.Name == nameof(BackupLog.Gap) ? 1 : 0
        );
    }

    public bool IsEnabled(LogLevel logLevel) => !Thread.HasEnded;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;
}
