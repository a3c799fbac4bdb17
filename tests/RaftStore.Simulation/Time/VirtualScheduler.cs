using System.Runtime.ExceptionServices;

namespace RaftStore.Simulation.Time;

/// <summary>
/// Runs async code in a simulation, in place of the thread pool. Every continuation becomes an event, after a short
/// random delay. A run fails if a continuation reaches a real thread, because the seed would then not replay.
/// </summary>
/// <param name="time">
/// Schedules the events. If it drops them, as the clock of an ended process does, the code never resumes.
/// </param>
/// <param name="random">Draws the delays.</param>
internal sealed class VirtualScheduler(VirtualTimeProvider time, RandomStream random) : SynchronizationContext
{
    private const long MaxSwitchUs = 50;

    /// <summary>
    /// Flows with the code that a scheduler has started. The runtime reports every thread that resumes such code.
    /// </summary>
    private static readonly AsyncLocal<VirtualScheduler?> Owner = new(change => change.CurrentValue?.IsOnOwnThread());

    private readonly int _thread = Environment.CurrentManagedThreadId;
    private volatile string? _escape;

    /// <summary>The clock for the code that this scheduler runs.</summary>
    public TimeProvider Time => time;

    /// <summary>Runs async code up to its first wait. An exception of that code fails the run.</summary>
    public void Start(Func<Task> work) => Run(() => _ = ObserveAsync(work));

    /// <summary>Runs code at once. Async methods that it calls resume on this scheduler.</summary>
    public void Run(Action action)
    {
        if (_escape is not null)
        {
            throw new InvalidOperationException($"simulated code has continued on a real thread: {_escape}");
        }

        SynchronizationContext? outer = Current;
        SetSynchronizationContext(this);
        try
        {
            action();
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }

    /// <inheritdoc/>
    public override void Post(SendOrPostCallback d, object? state)
    {
        if (IsOnOwnThread())
        {
            time.After(random.Between(1, MaxSwitchUs), () => Run(() => d(state)));
        }
    }

    /// <inheritdoc/>
    public override SynchronizationContext CreateCopy() => this;

    private bool IsOnOwnThread()
    {
        bool isOwn = Environment.CurrentManagedThreadId == _thread;
        if (!isOwn)
        {
            _escape ??= Environment.StackTrace;
        }

        return isOwn;
    }

    private async Task ObserveAsync(Func<Task> work)
    {
        Owner.Value = this;
        try
        {
            await work();
        }
        catch (Exception failure)
        {
            // Nobody awaits this task, so the exception has to leave through an event.
            Post(_ => ExceptionDispatchInfo.Throw(failure), state: null);
        }
    }
}
