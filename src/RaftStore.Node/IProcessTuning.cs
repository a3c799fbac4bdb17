namespace RaftStore.Node;

/// <summary>
/// Optimizations that affect the whole process. A node applies no process-wide optimizations by default, because the
/// node may be embedded in another program. Only a program that owns its process should pass an implementation of this
/// interface to <see cref="Runtime.NodeRuntime"/>.
/// </summary>
public interface IProcessTuning
{
    /// <summary>
    /// Called on the snapshot thread after the node has dropped its state, and before it loads a snapshot. Once the
    /// state is dropped, few objects are alive, so a full garbage collection is quick. This method may block.
    /// </summary>
    void CollectGarbage();

    /// <summary>
    /// Called up to four times a second on the event loop's thread. This method must not throw or block.
    /// </summary>
    /// <param name="activeClients">
    /// The number of client connections that sent data since the last call, or the most requests that waited at once in
    /// that time, whichever is higher.
    /// </param>
    void OnLoadSampled(int activeClients);
}
