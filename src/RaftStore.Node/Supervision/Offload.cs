namespace RaftStore.Node.Supervision;

/// <summary>
/// Moves work to another thread for a caller that awaits it. That caller gets any exception, so this needs no
/// <see cref="Supervisor"/>.
/// </summary>
public static class Offload
{
    /// <summary>
    /// Runs a call on the thread pool, away from the caller's locks and its <see cref="SynchronizationContext"/>.
    /// </summary>
    public static Task RunAsync(Action call) => Task.Run(call);

    /// <inheritdoc cref="RunAsync(Action)"/>
    public static Task RunAsync(Func<Task> call) => Task.Run(call);

    /// <inheritdoc cref="RunAsync(Action)"/>
    public static Task<T> RunAsync<T>(Func<Task<T>> call) => Task.Run(call);

    /// <summary>
    /// Runs a call that may block for long on a thread of its own, which leaves the thread pool free for requests.
    /// </summary>
    public static Task<T> RunBlockingAsync<T>(Func<T> call) =>
        Task.Factory.StartNew(call, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Queues a work item behind the waiting work, without an allocation.</summary>
    /// <param name="item">May only resume async methods, which keep their exceptions in their tasks.</param>
    /// <param name="context">Where the item runs; null for the thread pool.</param>
    public static void Resume(IThreadPoolWorkItem item, SynchronizationContext? context = null)
    {
        if (context is null)
        {
            ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);
        }
        else
        {
            context.Post(static item => ((IThreadPoolWorkItem)item!).Execute(), item);
        }
    }
}
