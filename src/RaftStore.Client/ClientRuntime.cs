using System.Security.Cryptography;

namespace RaftStore.Client;

/// <summary>
/// Everything that the client takes from the runtime and that differs from run to run: threads, the system clock and
/// random numbers. The simulator replaces them, so that a seed replays exactly (ADR 40).
/// </summary>
/// <remarks>
/// A plain <c>await</c> needs nothing from here, because it continues on the thread that completes the task.
/// </remarks>
internal static class ClientRuntime
{
    private static readonly string RealHostAndProcess = FormattableString.Invariant(
        $"{Environment.MachineName}:{Environment.ProcessId}"
    );

    /// <summary>Set only while the simulator runs the client's code on this thread.</summary>
    [field: ThreadStatic]
    public static SimulatedRuntime? Simulated { get; set; }

    /// <summary>
    /// The clock for timeouts that must expire even if a test has stopped
    /// <see cref="RaftStoreClientOptions.TimeProvider"/>.
    /// </summary>
    public static TimeProvider SystemClock => Simulated?.Clock ?? TimeProvider.System;

    /// <summary>For jitter.</summary>
    public static Random Random => Simulated?.Random ?? Random.Shared;

    /// <summary>Names this process for operators.</summary>
    public static string HostAndProcess => Simulated?.HostAndProcess ?? RealHostAndProcess;

    private static TaskScheduler Scheduler => Simulated?.Scheduler ?? TaskScheduler.Default;

    /// <summary>Returns lower-case hex digits that no other process will choose.</summary>
    public static string UniqueHex(int digits) =>
        Simulated is { } simulated
            ? new string(simulated.Random.GetItems<char>("0123456789abcdef", digits))
            : RandomNumberGenerator.GetHexString(digits, lowercase: true);

    /// <summary>Runs work on the thread pool.</summary>
    public static Task Run(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.HideScheduler, Scheduler);

    /// <inheritdoc cref="Run(Action)"/>
    public static Task Run(Func<Task> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.HideScheduler, Scheduler).Unwrap();

    /// <inheritdoc cref="Run(Action)"/>
    public static Task<T> Run<T>(Func<Task<T>> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.HideScheduler, Scheduler).Unwrap();

    /// <summary>Runs work on the thread pool, after a task has succeeded or failed.</summary>
    public static Task<T> After<T>(Task task, Func<Task, T> work) =>
        task.ContinueWith(work, CancellationToken.None, TaskContinuationOptions.HideScheduler, Scheduler);

    /// <inheritdoc cref="After{T}"/>
    public static Task After(Task task, Action<Task> work) =>
        task.ContinueWith(work, CancellationToken.None, TaskContinuationOptions.HideScheduler, Scheduler);

    /// <summary>
    /// Marks a task whose awaiters the runtime resumes on the thread pool: one with
    /// <see cref="TaskCreationOptions.RunContinuationsAsynchronously"/>, or one that several callers await directly.
    /// Outside the simulator, this returns the task itself.
    /// </summary>
    public static Task OnPool(this Task task) => Simulated is null ? task : After(task, static ended => ended).Unwrap();

    /// <inheritdoc cref="OnPool(Task)"/>
    public static Task<T> OnPool<T>(this Task<T> task) =>
        Simulated is null ? task : After(task, static ended => (Task<T>)ended).Unwrap();

    /// <summary>Waits for a time. A cancelled wait continues on the thread pool.</summary>
    public static Task Delay(TimeSpan delay, TimeProvider clock, CancellationToken cancellationToken) =>
        Task.Delay(delay, clock, cancellationToken).OnPool();

    /// <summary>Cancels a token, and runs its callbacks on the thread pool.</summary>
    public static Task CancelAsync(CancellationTokenSource source) =>
        Simulated is null ? source.CancelAsync() : Run(source.Cancel);

    /// <summary>Runs work on a new thread, which may block and does not depend on the thread pool.</summary>
    public static void StartThread(string name, Action work)
    {
        if (Simulated is null)
        {
            new Thread(work.Invoke) { IsBackground = true, Name = name }.UnsafeStart();
        }
        else
        {
            _ = Run(work);
        }
    }

    /// <summary>Repeats a step on a new thread.</summary>
    /// <param name="step">Returns how long to sleep before the next step, or null to end the thread.</param>
    public static void StartLoop(string name, Func<TimeSpan?> step) => StartThread(name, () =>
        {
            while (step() is { } sleep)
            {
                if (Simulated is { } simulated)
                {
                    _ = After(Task.Delay(sleep, simulated.Clock), _ => StartLoop(name, step));
                    return;
                }

                Thread.Sleep(sleep);
            }
        });
}

/// <summary>
/// What the simulator gives one client in place of the thread pool, the system clock, random numbers and the process's
/// name.
/// </summary>
internal sealed record SimulatedRuntime(
    TaskScheduler Scheduler,
    TimeProvider Clock,
    Random Random,
    string HostAndProcess
);
