using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Node.Runtime;
using RaftStore.Services.Backup;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Archiving;

/// <summary>One run of a node's program with <c>--backup-to</c>: a replica, and the product's scheduler on a thread of its own.</summary>
internal sealed class BackupProcess : ReplicaHost, ILoggerFactory, ILogger
{
    private readonly SimulatedWorld _world;

    public BackupProcess(
        SimulatedWorld world, SimulatedMachine machine, SimulatedBucket bucket, ServerSettings settings, NodeOptions options, NodeInitialState start)
        : base(settings, new MachineClock(machine))
    {
        _world = world;
        Replica replica = new(options with { Time = Time, TimeOfDayOffsetMs = Clock.TimeOfDayOffsetMs }, start, machine);
        Started = new StartedNode(machine.Identity!, replica, Clock.NowMs);
        Thread = new SimulatedThread((MachineClock)Time);
        Scheduler = new BackupScheduler(this, settings, this, Thread, new BucketClient(world, bucket, $"{machine.Id}", Thread));
    }

    public SimulatedThread Thread { get; }

    public BackupScheduler Scheduler { get; }

    /// <summary>Never cancelled, because a simulated process ends without warning.</summary>
    public override CancellationToken Stopping => CancellationToken.None;

    protected override StartedNode? Started { get; }

    // The scheduler catches every exception, so this one has to leave through an event.
    public override void Fail(Exception exception) =>
        _world.Events.After(0, () => throw new SimulationFailureException($"{Id} stops after a fatal error: {exception.Message}", exception));

    /// <summary>Ends the process.</summary>
    public void Dispose() => Thread.Dispose();

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException("The trace is the only log.");

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        _world.Trace.Print($"{Id}: {formatter(state, exception)}");
        _world.Coverage.Hit("changes compacted before they were archived", eventId.Name == nameof(BackupLog.Gap) ? 1 : 0);
    }

    public bool IsEnabled(LogLevel logLevel) => !Thread.HasEnded;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;
}
