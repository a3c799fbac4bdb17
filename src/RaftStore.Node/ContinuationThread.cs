namespace RaftStore.Node;

/// <summary>The thread on which a caller continues once it has its response.</summary>
public enum ContinuationThread
{
    /// <summary>The thread pool. The continuation may block or run for a long time.</summary>
    ThreadPool,

    /// <summary>
    /// The caller's continuation may run inline on the event loop's thread, if inlining is faster. The continuation
    /// must be short and must never block. Running inline saves a thread wake-up, which costs more than writing a short
    /// response.
    /// </summary>
    EventLoop,
}
