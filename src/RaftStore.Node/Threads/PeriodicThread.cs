namespace RaftStore.Node.Threads;

/// <summary>Runs an action repeatedly on a thread of its own.</summary>
/// <remarks>With a dedicated thread, each call of the action wakes only one thread. A <see cref="Timer"/> would wake several threads per call, and would fire
/// late while the thread pool is busy.</remarks>
public sealed class PeriodicThread : IDisposable
{
    private volatile bool _isStopped;

    /// <summary>Starts the thread.</summary>
    /// <param name="name">The thread's name.</param>
    /// <param name="intervalMs">The pause before each call, in milliseconds.</param>
    /// <param name="action">Must not throw.</param>
    public PeriodicThread(string name, int intervalMs, Action action)
    {
        IntervalMs = intervalMs;
        new Thread(Run) { Name = name, IsBackground = true }.UnsafeStart();

        void Run()
        {
            for (Thread.Sleep(IntervalMs); !_isStopped; Thread.Sleep(IntervalMs))
            {
                action();
            }
        }
    }

    /// <summary>The pause before each call, in milliseconds. The action may change it.</summary>
    public int IntervalMs { get; set; }

    /// <summary>Ends the thread. A call that has already begun is not awaited.</summary>
    public void Dispose() => _isStopped = true;
}
