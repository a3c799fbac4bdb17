namespace RaftStore.Node.Threads;

/// <summary>The job of one of a node's two main threads.</summary>
internal enum ThreadRole
{
    /// <summary>Nothing more: the node is stopping.</summary>
    None,

    /// <summary>It runs the pump.</summary>
    EventLoop,

    /// <summary>It writes the log.</summary>
    Log,
}
