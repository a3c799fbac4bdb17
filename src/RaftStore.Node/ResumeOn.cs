namespace RaftStore.Node;

/// <summary>The thread on which a caller continues once it has its response.</summary>
public enum ResumeOn
{
    /// <summary>The thread pool. The caller may block and take its time.</summary>
    ThreadPool,

    /// <summary>The event loop's thread, if that is faster. The caller promises to be quick and never to block. This saves waking another thread, which costs
    /// more than a short response.</summary>
    EventLoop,
}
