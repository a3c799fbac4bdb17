namespace RaftStore.Services.Backup;

/// <summary>
/// A dedicated thread that may block. The simulator replaces it with one that runs in turn with the simulated machines.
/// </summary>
internal abstract class BlockingThread
{
    /// <summary>An ordinary thread, in real time.</summary>
    public static BlockingThread Real { get; } = new RealThread();

    /// <summary>Starts the thread. Call this method once.</summary>
    public virtual void Start(Supervisor supervisor, Action run) =>
        supervisor.StartThread(Job.Backups, "raftstore-backup", run);

    /// <summary>Blocks until a task has ended, with or without success. Call this method only on the thread.</summary>
    /// <returns>False if the timeout came first.</returns>
#pragma warning disable VSTHRD002 // Blocking is the purpose of this thread.
    public virtual bool Wait(Task task, TimeSpan timeout) => Task.WaitAny([task], timeout) >= 0;

    /// <summary>Blocks until a task has ended, and returns its result.</summary>
    public T Wait<T>(ValueTask<T> pending)
    {
        Task<T> task = pending.AsTask();
        Wait(task, Timeout.InfiniteTimeSpan);
        return task.GetAwaiter().GetResult();
    }
#pragma warning restore VSTHRD002

    private sealed class RealThread : BlockingThread;
}
