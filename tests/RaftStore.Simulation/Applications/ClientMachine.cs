using System.Runtime.ExceptionServices;
using RaftStore.Client;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>The machine of an application: its clock, its thread pool, and its links to the nodes.</summary>
/// <remarks>
/// A library must not resume on a <see cref="SynchronizationContext"/>, so <see cref="VirtualScheduler"/> cannot run
/// it. But without any context, an <c>await</c> continues on the thread that completes the task, which is the
/// simulator's. <see cref="ClientRuntime"/> turns all other work into events. A run fails if the client reads the clock
/// anywhere else, because the seed would then not replay.
/// </remarks>
internal sealed class ClientMachine : VirtualTimeProvider
{
    /// <summary>The longest time until a thread runs new work.</summary>
    private const long MaxSwitchUs = 50;

    /// <summary>How long a process needs after a pause to notice that its leases have expired.</summary>
    private const long WakeUpUs = 1_000;

    private readonly SimulatedRuntime _runtime;
    private readonly Dictionary<SimulatedMachine, long> _cutUntilUs = [];
    private long _resetsUntilUs;
    private volatile string? _escape;

    public ClientMachine(SimulatedWorld world, int number)
    {
        World = world;
        Number = number;
        Name = $"app{number}";
        world.Applications.Add(this);
        Random = new RandomStream(world.Seed, Name);
        _runtime = new SimulatedRuntime(
            Scheduler = new EventScheduler(this),
            this,
            new Random(Random.Below(int.MaxValue)),
            Name
        );
    }

    public SimulatedWorld World { get; }

    public int Number { get; }

    public string Name { get; }

    public RandomStream Random { get; }

    /// <summary>Takes the place of the thread pool.</summary>
    public TaskScheduler Scheduler { get; }

    /// <summary>No code of this machine runs before this time, in microseconds.</summary>
    public long PausedUntilUs { get; set; }

    /// <summary>True during a pause, and for a moment after it.</summary>
    public bool IsPaused => World.Events.NowUs < PausedUntilUs + WakeUpUs;

    /// <summary>True while a proxy resets every request except the probes.</summary>
    public bool AreRequestsReset => World.Events.NowUs < _resetsUntilUs;

    /// <summary>The names of the work that was started and has not finished.</summary>
    public List<string> Running { get; } = [];

    /// <summary>The time until the link to a node works again, in microseconds; 0 if it works.</summary>
    public long CutForUs(SimulatedMachine node) =>
        Math.Max(0, _cutUntilUs.GetValueOrDefault(node) - World.Events.NowUs);

    public void Cut(IReadOnlyList<SimulatedMachine> nodes, long durationMs)
    {
        World.Trace.Print(
            $"{Name} is cut off from {string.Join(", ", nodes.Select(node => node.Id))} for {durationMs} ms"
        );
        foreach (SimulatedMachine node in nodes)
        {
            _cutUntilUs[node] = World.Events.NowUs + Math.Max(1000 * durationMs, CutForUs(node));
        }
    }

    public void ResetRequests(long durationMs)
    {
        World.Trace.Print($"the requests of {Name} are reset for {durationMs} ms");
        _resetsUntilUs = World.Events.NowUs + (1000 * durationMs);
    }

    public override long GetTimestamp()
    {
        IsInside();
        return World.Events.NowUs;
    }

    public override void After(long delayUs, Action action)
    {
        if (IsInside())
        {
            Schedule(delayUs, action);
        }
    }

    /// <summary>Runs code on this machine after a delay, or once the machine resumes.</summary>
    public void Schedule(long delayUs, Action action) => World.Events.After(delayUs, () =>
        {
            if (PausedUntilUs > World.Events.NowUs)
            {
                Schedule(PausedUntilUs - World.Events.NowUs, action);
            }
            else
            {
                Run(action);
            }
        });

    /// <summary>Starts async code on this machine. An exception of that code fails the run.</summary>
    /// <returns>Completes when the code has finished.</returns>
    public Task Start(string name, Func<Task> work)
    {
        string fullName = $"{name} of {Name}";
        Running.Add(fullName);
        TaskCompletionSource finished = new();
        Schedule(0, () => _ = ObserveAsync());
        return finished.Task;

        async Task ObserveAsync()
        {
            try
            {
                await work();
                Running.Remove(fullName);
                finished.SetResult();
            }
            catch (Exception failure) when (IsInside())
            {
                Fail(failure);
            }
        }
    }

    /// <summary>
    /// Ends the run through an event, because the client would catch the exception, or nobody would await it.
    /// </summary>
    public void Fail(Exception failure) => World.Events.After(0, () => ExceptionDispatchInfo.Throw(failure));

    public Task DelayAsync(long delayMs) =>
        ClientRuntime.Delay(TimeSpan.FromMilliseconds(delayMs), this, CancellationToken.None);

    public void ThrowIfEscaped() =>
        SimAssert.That(_escape is null, $"the client has left the simulator; use ClientRuntime: {_escape}");

    private void Run(Action action)
    {
        SynchronizationContext? outer = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        ClientRuntime.Simulated = _runtime;
        try
        {
            action();
        }
        finally
        {
            ClientRuntime.Simulated = null;
            SynchronizationContext.SetSynchronizationContext(outer);
        }
    }

    private bool IsInside()
    {
        bool isInside = ReferenceEquals(ClientRuntime.Simulated, _runtime);
        if (!isInside)
        {
            _escape ??= Environment.StackTrace;
        }

        return isInside;
    }

    private sealed class EventScheduler(ClientMachine machine) : TaskScheduler
    {
        protected override void QueueTask(Task task) =>
            machine.After(machine.Random.Between(1, MaxSwitchUs), () => TryExecuteTask(task));

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task>? GetScheduledTasks() => null;
    }
}
