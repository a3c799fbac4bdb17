namespace RaftStore.Node;

/// <summary>Receives the durations of a node's work, for histograms. The methods run on the event loop, so they must not block or throw.</summary>
public interface INodeObserver
{
    /// <summary>Called after each write to the log, with its duration including the sync.</summary>
    void LogSynced(TimeSpan duration);

    /// <summary>Called on the leader once for each group of writes proposed together, with the time from proposal to commit.</summary>
    void Committed(TimeSpan duration);

    /// <summary>Called whenever applied entries become visible to readers, with the time spent applying them.</summary>
    void Applied(TimeSpan duration);
}
